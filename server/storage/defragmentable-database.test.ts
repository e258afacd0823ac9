/** Defragmentation beside writes, snapshots and `close`, and with a fault at each step. */

import { linkSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { nodeClock } from '../../client/host/clock-node.js'
import { SeededRandom } from '../../test/support/random.js'
import { IS_POSIX, POSIX, testWithTools } from '../../test/support/skip.js'
import type { DatabaseReader, Databases, DatabaseWrite } from '../host/database/database.js'
import { LmdbDatabases } from '../host/database/lmdb.js'
import { MemoryDatabases } from '../host/database/memory.js'
import { DiskError } from '../host/disk/disk-error.js'
import { DefragmentableDatabase } from './defragmentable-database.js'
import { TABLES } from './tables.js'

let directory: string
let path: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'conclave-defrag-'))
  path = join(directory, 'db')
})
afterEach(() => rmSync(directory, { recursive: true }))

const open = (databases: Databases) =>
  DefragmentableDatabase.open({ databases, clock: nodeClock, path, sliceRecords: 5 })
const createMemoryDatabases = () => new MemoryDatabases({ schedule: setImmediate })

function readAll(reader: DatabaseReader): Record<string, string> {
  return Object.fromEntries(
    TABLES.flatMap((table) =>
      [...reader.entries(table)].map(([key, value]) => [`${table}/${key}`, value.join()]),
    ),
  )
}

/** Writes random batches, and keeps the records that the database must have. */
class Writer {
  acknowledged: Record<string, string> = {}
  /** Includes the batch that is being written. */
  attempted: Record<string, string> = {}
  readonly #random = new SeededRandom(1)

  constructor(readonly database: DefragmentableDatabase) {}

  async write(length = 6): Promise<void> {
    const pick = (count: number) => Math.floor(this.#random.next() * count)
    const batch: DatabaseWrite[] = Array.from({ length }, () => ({
      table: TABLES[pick(TABLES.length)]!,
      key: `key${['', '\0', '\0\0', 'a', '\xff'][pick(5)]}${['', '\0', 'b', '\x80'][pick(4)]}`,
      value: pick(4) === 0 ? undefined : new Uint8Array(pick(4)).fill(pick(256)),
    }))
    this.attempted = { ...this.acknowledged }
    for (const { table, key, value } of batch) {
      if (value) this.attempted[`${table}/${key}`] = value.join()
      else delete this.attempted[`${table}/${key}`]
    }
    await this.database.write(batch)
    this.acknowledged = this.attempted
  }

  async writeDuring(work: Promise<unknown>): Promise<void> {
    let isDone = false
    void Promise.allSettled([work]).then(() => (isDone = true))
    while (!isDone) await this.write()
    await this.write()
  }
}

async function openFilled(databases: Databases) {
  const database = await open(databases)
  const writer = new Writer(database)
  await writer.write(200)
  return { database, writer }
}

async function readAfterRestart(databases: Databases): Promise<Record<string, string>> {
  const database = await open(databases)
  const records = readAll(database)
  await database.close()
  return records
}

async function addFreeSpace(database: DefragmentableDatabase): Promise<void> {
  for (const value of [new Uint8Array(4e6), undefined])
    await database.write([{ table: 'kv', key: 'a', value }])
}

type Step = <T>(name: string, call: () => Promise<T>) => Promise<T>

/** Passes each call that a defragmentation makes for its copy through `step`. */
function withSteps(inner: Databases, step: Step): Databases {
  return {
    async open(at, tables, options) {
      if (at === path) return inner.open(at, tables)
      const database = await step('open', () => inner.open(at, tables, options))
      const write = database.write.bind(database)
      database.write = (batch) => step('write', () => write(batch))
      return database
    },
    replace: (from, to) => step('replace', () => inner.replace(from, to)),
    remove: (at) => inner.remove(at),
  }
}

describe.each([
  ['LMDB', (): Databases => new LmdbDatabases()],
  ['memory', createMemoryDatabases],
])('%s', (_name, create) => {
  test('keeps all writes that are made meanwhile', async () => {
    const databases = create()
    const { database, writer } = await openFilled(databases)
    for (let round = 0; round < 10; round++) {
      const done = database.defragment()
      await Promise.all([done, writer.writeDuring(done)])
      expect(readAll(database)).toEqual(writer.acknowledged)
    }
    await database.close()
    expect(await readAfterRestart(databases)).toEqual(writer.acknowledged)
  })

  test('snapshots stay readable after their file has been replaced', async () => {
    const { database, writer } = await openFilled(create())
    const held = []
    for (let round = 0; round < 3; round++) {
      held.push({ snapshot: database.snapshot(), records: writer.acknowledged })
      await writer.write()
      await database.defragment()
    }
    for (const { snapshot, records } of held) expect(readAll(snapshot)).toEqual(records)
    held[0]!.snapshot.close()
    await writer.write()
    expect(readAll(database)).toEqual(writer.acknowledged)
    await database.close()
  })

  test('later calls share one more run, which frees what the first run has copied', async () => {
    let runs = 0
    const { database } = await openFilled(
      withSteps(create(), (name, call) => {
        if (name === 'open') runs++
        return call()
      }),
    )
    const first = database.defragment()
    await addFreeSpace(database)
    await Promise.all([first, database.defragment(), database.defragment()])
    expect(runs).toBe(2)
    expect(database.sizes().totalBytes).toBeLessThan(1e6)
    await database.close()
  })

  test.each(['open', 'write', 'replace'])('close() during %s loses nothing', async (when) => {
    let closing: Promise<void> | undefined
    const databases = withSteps(create(), (name, call) => {
      if (name === when) closing ??= database.close()
      return call()
    })
    const { database, writer } = await openFilled(databases)
    const [{ status }] = await Promise.allSettled([database.defragment()])
    await closing
    expect(status).toBe(when === 'replace' ? 'fulfilled' : 'rejected')
    expect(readdirSync(directory).join()).not.toContain('defrag')
    expect(await readAfterRestart(databases)).toEqual(writer.acknowledged)
  })
})

test('the file shrinks, and values that were read from the old one stay valid', async () => {
  const { database } = await openFilled(new LmdbDatabases())
  const value = Buffer.alloc(300_000, 7)
  await database.write([{ table: 'kv', key: 'z', value }])
  await addFreeSpace(database)
  const read = [database.get('kv', 'z')!, [...database.entries('kv', { from: 'z' })][0]![1]]
  expect(statSync(path).size).toBeGreaterThan(4e6)
  await database.defragment()
  expect(statSync(path).size).toBeLessThan(1e6)
  // On Windows, the copy keeps its own name until it is closed.
  if (IS_POSIX) expect(readdirSync(directory).sort()).toEqual(['db', 'db-lock'])
  for (const bytes of read) expect(value.equals(bytes)).toBe(true)
  await database.close()
})

async function expectOldFileStaysWhole(user: 'hard link' | 'snapshot'): Promise<void> {
  const database = await open(new LmdbDatabases())
  const value = Buffer.alloc(20e6, 7)
  await database.write([{ table: 'kv', key: 'a', value }])
  const snapshot = user === 'snapshot' ? database.snapshot() : undefined
  if (!snapshot) linkSync(path, `${path}.link`)
  await database.defragment()
  const old = snapshot ?? (await new LmdbDatabases().open(`${path}.link`, TABLES))
  expect(value.equals(old.get('kv', 'a')!)).toBe(true)
  await old.close()
  await database.close()
}

test('a large old file stays whole for a snapshot', () => expectOldFileStaysWhole('snapshot'))

testWithTools(POSIX, 'a large old file stays whole for a hard link', () =>
  expectOldFileStaysWhole('hard link'),
)

test('stops before the disk is full, and removes the copy', async () => {
  const databases = new LmdbDatabases()
  let freeMiB = 70
  databases.readFreeBytes = async () => freeMiB-- * 2 ** 20
  const { database, writer } = await openFilled(databases)
  await expect(database.defragment()).rejects.toThrow('Try again when the disk has 65 MiB free')
  expect(readdirSync(directory).sort()).toEqual(['db', 'db-lock'])
  await writer.write()
  expect(readAll(database)).toEqual(writer.acknowledged)
  await database.close()
})

test('ends although records are appended faster than a slice copies them', async () => {
  const { database } = await openFilled(createMemoryDatabases())
  const value = new Uint8Array(2 ** 20)
  let isDone = false
  void database.defragment().then(() => (isDone = true))
  let count = 1000
  while (!isDone && count < 5000)
    await database.write([1, 2, 3, 4].map(() => ({ table: 'kv', key: `z${count++}`, value })))
  expect(isDone).toBe(true)
  expect([...database.entries('kv', { from: 'z' })].length).toBe(count - 1000)
})

describe.each([false, true])('at each step (the step takes effect: %s)', (hasEffect) => {
  /** Defragments under load, and calls `fault` at one step. Returns that step's name. */
  async function runWithFault(at: number, fault: (inner: MemoryDatabases) => Promise<never>) {
    const inner = createMemoryDatabases()
    let steps = 0
    let onFault: (name: string) => void
    const reached = new Promise<string>((resolve) => (onFault = resolve))
    const { database, writer } = await openFilled(
      withSteps(inner, async (name, call) => {
        if (steps++ !== at) return call()
        if (hasEffect && name !== 'open') await call()
        onFault(name)
        return fault(inner)
      }),
    )
    const done = database.defragment()
    const results = Promise.allSettled([done, writer.writeDuring(done)])
    return { inner, database, writer, results, name: await reached }
  }

  test('a crash leaves all acknowledged batches', async () => {
    for (let at = 0, name = ''; name !== 'replace'; at++) {
      const run = await runWithFault(at, (inner) => {
        inner.crash(at % 2)
        return new Promise(() => {})
      })
      const { acknowledged, attempted } = run.writer
      expect([acknowledged, attempted]).toContainEqual(await readAfterRestart(run.inner))
      expect(readAll(await run.inner.open(`${path}.defrag`, TABLES))).toEqual({})
      name = run.name
    }
  })

  test('a full disk fails the call, and stops writes only if the rename fails', async () => {
    for (let at = 0, name = ''; name !== 'replace'; at++) {
      const run = await runWithFault(at, () => Promise.reject(new DiskError('ENOSPC', path)))
      name = run.name
      expect(await run.results).toMatchObject([
        { reason: { message: expect.stringContaining('MiB free') } },
        { status: name === 'replace' ? 'rejected' : 'fulfilled' },
      ])
      if (name !== 'replace') await run.database.defragment()
      await run.database.close()
      expect(await readAfterRestart(run.inner)).toEqual(run.writer.acknowledged)
    }
  })
})
