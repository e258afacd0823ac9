/** Tests which durable writes block the event loop. */

import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals'
import type { File } from './disk.js'
import { allowBlockingWrites, NodeDisk } from './node.js'

const directory = await mkdtemp(join(tmpdir(), 'disk-'))
const path = join(directory, 'log')
const file: File = await new NodeDisk().open(path, 'create')
let writeMs = 0

/** Appends bytes. Returns whether the write was complete without a turn of the event loop. */
async function blocks(length: number, mayBlock: boolean): Promise<boolean> {
  let nowMs = 0
  jest.spyOn(performance, 'now').mockImplementation(() => (nowMs += writeMs))
  const end = file.size + length
  const written = file.writeDurably(file.size, [Buffer.alloc(length, 1)], mayBlock)
  for (let i = 0; i < 10; i++) await Promise.resolve()
  const hasBlocked = file.size === end
  await written
  expect(await readFile(path)).toEqual(Buffer.alloc(end, 1))
  return hasBlocked
}

beforeAll(() => file.writeDurably(0, [Buffer.alloc(1, 1)]))
afterEach(() => void jest.restoreAllMocks())
afterAll(async () => {
  await file.close()
  await rm(directory, { recursive: true })
})

test('no write blocks the event loop of a program that embeds a server', async () => {
  expect(await blocks(10, true)).toBe(false)
})

describe('in a process that only runs a server', () => {
  const canBlock = process.platform === 'linux'
  beforeAll(allowBlockingWrites)

  test('only small writes block, and only if the caller allows it', async () => {
    expect(await blocks(10, true)).toBe(canBlock)
    expect(await blocks(10, false)).toBe(false)
    expect(await blocks(20_000, true)).toBe(false)
  })

  test('writes stop blocking while the disk is slow', async () => {
    writeMs = 30
    await blocks(10, true)
    writeMs = 0
    expect(await blocks(10, true)).toBe(false)
    for (let i = 0; i < 5; i++) await blocks(10, true)
    expect(await blocks(10, true)).toBe(canBlock)
  })
})
