/** The guarantees of `Disk`, tested with each implementation. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from '@jest/globals'
import { FaultDisk } from '../../../test/support/disk/fault-disk.js'
import type { Disk } from './disk.js'
import { MemoryDisk } from './memory.js'
import { NodeDisk } from './node.js'

const real = await mkdtemp(join(tmpdir(), 'disk-'))
afterAll(() => rm(real, { recursive: true }))

const bytes = (text: string) => Buffer.from(text)
const text = (found: Uint8Array) => Buffer.from(found).toString()

describe.each<[string, () => Disk, string]>([
  ['NodeDisk', () => new NodeDisk(), real],
  ['MemoryDisk', () => new MemoryDisk(), '/memory'],
  ['FaultDisk', () => new FaultDisk().mount(), '/fault'],
])('%s', (_name, make, root) => {
  let count = 0
  async function start(): Promise<{ disk: Disk; at: (name: string) => string; directory: string }> {
    const disk = make()
    const directory = join(root, `d${++count}`, 'deep')
    await disk.makeDirectory(directory)
    return { disk, directory, at: (name) => join(directory, name) }
  }

  test('returns the written data, and nothing beyond the end of the file', async () => {
    const { disk, at } = await start()
    const file = await disk.open(at('a'), 'create')
    await file.writeAt(0, [bytes('hello '), new Uint8Array(0), bytes('world')])
    await file.writeAt(6, [bytes('there, world')])
    expect(file.size).toBe(18)
    expect(text(await file.readAt(0, 100))).toBe('hello there, world')
    expect(text(await file.readAt(6, 5))).toBe('there')
    expect((await file.readAt(18, 5)).length).toBe(0)
    expect((await file.readAt(500, 5)).length).toBe(0)
    await file.sync()
    await file.close()
    const again = await disk.open(at('a'), 'read')
    expect(again.size).toBe(18)
    expect(text(await again.readAt(13, 5))).toBe('world')
    await again.close()
  })

  test('writes thousands of chunks in one call', async () => {
    const { disk, at } = await start()
    const file = await disk.open(at('a'), 'create')
    const chunks = Array.from({ length: 3000 }, (_, i) => bytes(`${i},`))
    await file.writeAt(2, chunks)
    const expected = `\0\0${chunks.map(text).join('')}`
    expect(text(await file.readAt(0, file.size))).toBe(expected)
    await file.close()
  })

  test('writes durably, also after the file was renamed', async () => {
    const { disk, at } = await start()
    const file = await disk.open(at('a'), 'create')
    await file.writeAt(0, [bytes('0123456789')])
    await disk.rename(at('a'), at('b'))
    await file.writeDurably(2, [bytes('ab'), bytes('cd')])
    await file.writeDurably(
      10,
      Array.from({ length: 3000 }, () => bytes('xy')),
    )
    expect(file.size).toBe(6010)
    await file.close()
    await expect(file.writeDurably(0, [bytes('z')])).rejects.toMatchObject({ code: 'EBADF' })
    const again = await disk.open(at('b'), 'read')
    expect(text(await again.readAt(0, 12))).toBe('01abcd6789xy')
    await again.close()
  })

  test('fills gaps with zeros when writing beyond the end', async () => {
    const { disk, at } = await start()
    const file = await disk.open(at('a'), 'create')
    await file.writeAt(0, [bytes('abcdef')])
    await file.truncate(2)
    expect(file.size).toBe(2)
    await file.writeAt(4, [bytes('z')])
    expect([...(await file.readAt(0, 10))]).toEqual([97, 98, 0, 0, 122])
    await file.truncate(8)
    expect(file.size).toBe(8)
    expect((await file.readAt(5, 10)).length).toBe(3)
    await file.close()
  })

  test('does not share memory with its callers', async () => {
    const { disk, at } = await start()
    const file = await disk.open(at('a'), 'create')
    const given = bytes('abc')
    await file.writeAt(0, [given])
    given.fill(0)
    const got = await file.readAt(0, 3)
    got.fill(0)
    expect(text(await file.readAt(0, 3))).toBe('abc')
    await file.close()
  })

  test('creates only new files, and opens only existing ones', async () => {
    const { disk, at } = await start()
    await expect(disk.open(at('a'), 'read')).rejects.toMatchObject({ code: 'ENOENT' })
    await expect(disk.open(at('a'), 'write')).rejects.toMatchObject({ code: 'ENOENT' })
    await (await disk.open(at('a'), 'create')).close()
    await expect(disk.open(at('a'), 'create')).rejects.toMatchObject({ code: 'EEXIST' })
    await expect(disk.open(at('no/a'), 'create')).rejects.toMatchObject({ code: 'ENOENT' })
  })

  test('rejects writes to closed and read-only files', async () => {
    const { disk, at } = await start()
    const file = await disk.open(at('a'), 'create')
    await file.close()
    await file.close()
    await expect(file.writeAt(0, [bytes('a')])).rejects.toMatchObject({ code: 'EBADF' })
    const reader = await disk.open(at('a'), 'read')
    await expect(reader.writeAt(0, [bytes('a')])).rejects.toThrow()
    await reader.close()
  })

  test('lists, renames and removes files', async () => {
    const { disk, at, directory } = await start()
    for (const name of ['c', 'a', 'b']) {
      const file = await disk.open(at(name), 'create')
      await file.writeAt(0, [bytes(name)])
      await file.close()
    }
    await disk.makeDirectory(at('sub/deep'))
    expect(await disk.list(directory)).toEqual(['a', 'b', 'c', 'sub'])
    await disk.rename(at('c'), at('a'))
    await disk.remove(at('b'))
    await disk.syncDirectory(directory)
    expect(await disk.list(directory)).toEqual(['a', 'sub'])
    const file = await disk.open(at('a'), 'read')
    expect(text(await file.readAt(0, 1))).toBe('c')
    await file.close()
    await expect(disk.remove(at('b'))).rejects.toMatchObject({ code: 'ENOENT' })
    await expect(disk.rename(at('b'), at('x'))).rejects.toMatchObject({ code: 'ENOENT' })
    await expect(disk.list(at('no'))).rejects.toMatchObject({ code: 'ENOENT' })
  })

  test('creating an existing directory has no effect', async () => {
    const { disk, directory } = await start()
    await disk.makeDirectory(directory)
    expect(await disk.list(directory)).toEqual([])
  })

  test('an open file stays readable after it has been removed', async () => {
    const { disk, at } = await start()
    const file = await disk.open(at('a'), 'create')
    await file.writeAt(0, [bytes('abc')])
    await disk.remove(at('a'))
    expect(text(await file.readAt(0, 3))).toBe('abc')
    await file.close()
  })

  test('locks a directory until the lock is released', async () => {
    const { disk, directory } = await start()
    const release = await disk.lock(directory)
    await expect(disk.lock(directory)).rejects.toMatchObject({ code: 'ELOCKED' })
    await release()
    await release()
    const again = await disk.lock(directory)
    await again()
  })
})
