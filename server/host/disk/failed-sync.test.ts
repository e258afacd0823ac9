/** The system reports a lost write only to one sync of a descriptor, which may be another caller's. */

import * as fs from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, jest, test } from '@jest/globals'

const fdatasync = jest.fn<(fd: number, done: (error: Error | null) => void) => void>(fs.fdatasync)
jest.unstable_mockModule('node:fs', () => ({ ...fs, fdatasync }))
const { NodeDisk } = await import('./node.js')

const directory = await mkdtemp(join(tmpdir(), 'disk-'))
afterAll(() => rm(directory, { recursive: true }))

/** So many that a durable write needs a sync on every platform. */
const CHUNKS = Array.from({ length: 2000 }, () => Buffer.alloc(1))
const LOST_WRITE = Object.assign(new Error('EIO: i/o error, fdatasync'), { code: 'EIO' })

test.each([
  ['before its data is written', 'before'],
  ['after its data is written', 'after'],
])('a durable write fails if an overlapping sync reports an error %s', async (_name, when) => {
  const file = await new NodeDisk().open(join(directory, when), 'create')
  const started = Promise.withResolvers<(error: Error) => void>()
  fdatasync.mockImplementationOnce((_fd, done) => started.resolve(done))
  const overlapping = file.sync().catch(() => {})
  const endOverlapping = await started.promise

  // A sync that starts now succeeds at once, since the other one has taken the error.
  fdatasync.mockImplementationOnce((_fd, done) => done(null))
  const written = file.writeDurably(0, CHUNKS).catch((error) => error)
  while (when === 'after' && file.size < CHUNKS.length) await new Promise(setImmediate)
  endOverlapping(LOST_WRITE)
  await overlapping
  expect(await written).toBe(LOST_WRITE)

  await expect(file.writeDurably(0, CHUNKS)).resolves.toBeUndefined()
  await file.close()
})
