/** Encoding, receiving and installing snapshots, with crashes and damaged files. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import type { Clock } from '../../client/host/clock.js'
import { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import fc from '../../test/support/fast-check.js'
import { REQUEST_BYTES_LIMIT } from '../config/limits.js'
import type { Database, DatabaseReader, Databases } from '../host/database/database.js'
import { LmdbDatabases } from '../host/database/lmdb.js'
import { MemoryDatabases } from '../host/database/memory.js'
import type { Disk, File, OpenMode } from '../host/disk/disk.js'
import { SnapshotDecoder } from './snapshot-decoder.js'
import { findSnapshots, snapshotName } from './snapshot-file.js'
import {
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameKind,
  frameCrc,
  MAGIC,
  SnapshotDamaged,
  SnapshotEncoder,
} from './snapshot-format.js'
import { installSnapshot } from './snapshot-install.js'
import { SnapshotReceiver } from './snapshot-receiver.js'
import { CHUNK_BYTES_MAX, streamSnapshot } from './snapshot-stream.js'

const TABLES = ['kv', 'lease', 'meta']

/** A clock that counts the calls to `soon`. */
class CountingClock implements Clock {
  turns = 0
  now = () => 0
  wall = () => 0
  after = () => ({ cancel: () => {} })
  soon(run: () => void): void {
    this.turns++
    setImmediate(run)
  }
}

/** Thrown by the call during which the power fails. */
class PowerLoss extends Error {}

/**
 * A disk that loses unsynced data and directory entries in a power failure. Call number `lossAt`
 * takes effect and then throws {@link PowerLoss}.
 */
class FragileDisk implements Disk {
  lossAt = Number.POSITIVE_INFINITY
  calls = 0
  #names = new Map<string, { bytes: Buffer; durable: Buffer }>()
  #durableNames = new Map(this.#names)

  powerLoss(): void {
    this.#names = new Map(this.#durableNames)
    for (const content of this.#names.values()) content.bytes = Buffer.from(content.durable)
    this.lossAt = Number.POSITIVE_INFINITY
    this.calls = 0
  }
  paths = () => [...this.#names.keys()].sort()
  bytes = (path: string) => this.#content(path).bytes
  damage(path: string, change: (bytes: Buffer) => Buffer): void {
    this.#content(path).bytes = change(Buffer.from(this.bytes(path)))
  }
  async open(path: string, mode: OpenMode): Promise<File> {
    if (mode === 'create') {
      if (this.#names.has(path)) throw Object.assign(new Error(path), { code: 'EEXIST' })
      this.#names.set(path, { bytes: Buffer.alloc(0), durable: Buffer.alloc(0) })
    }
    this.#step()
    const content = this.#content(path)
    return {
      get size() {
        return content.bytes.length
      },
      // Returns fewer bytes than requested, as a real disk may.
      readAt: async (offset, length) =>
        new Uint8Array(content.bytes.subarray(offset, offset + Math.ceil(length * 0.7))),
      writeAt: async (offset, chunks) => {
        expect(offset).toBe(content.bytes.length)
        content.bytes = Buffer.concat([content.bytes, ...chunks])
        this.#step()
      },
      writeDurably: async () => {
        throw new Error('snapshot files are not written with writeDurably')
      },
      sync: async () => {
        content.durable = Buffer.from(content.bytes)
        this.#step()
      },
      truncate: async () => expect(true).toBe(false),
      close: async () => this.#step(),
    }
  }
  async rename(from: string, to: string): Promise<void> {
    this.#names.set(to, this.#content(from))
    this.#names.delete(from)
    this.#step()
  }
  async remove(path: string): Promise<void> {
    this.#content(path)
    this.#names.delete(path)
    this.#step()
  }
  async list(directory: string): Promise<string[]> {
    return this.paths().flatMap((path) =>
      path.startsWith(`${directory}/`) ? [path.slice(directory.length + 1)] : [],
    )
  }
  async syncDirectory(): Promise<void> {
    this.#durableNames = new Map(this.#names)
    this.#step()
  }
  makeDirectory = async () => {}
  lock = async () => async () => {}

  #content(path: string) {
    const content = this.#names.get(path)
    if (!content) throw Object.assign(new Error(path), { code: 'ENOENT' })
    return content
  }
  #step(): void {
    if (++this.calls >= this.lossAt) throw new PowerLoss()
  }
}

const metadataOf = (index: number) =>
  SnapshotMetadata.create({ index, term: 3, confState: { voters: [1n, 2n], learners: [7n] } })

type Content = Record<string, Record<string, Uint8Array>>

async function databaseWith(content: Content, databases = new MemoryDatabases(), path = 'source') {
  const database = await databases.open(path, TABLES)
  await database.write(
    Object.entries(content).flatMap(([table, entries]) =>
      Object.entries(entries).map(([key, value]) => ({ table, key, value })),
    ),
  )
  return database
}

const contentOf = (reader: DatabaseReader) =>
  TABLES.map((table) =>
    [...reader.entries(table)].map(([k, v]) => [k, Buffer.from(v).toString('hex')]),
  )

async function collect(stream: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  for await (const chunk of stream) chunks.push(chunk)
  return Buffer.concat(chunks)
}

/** Encodes a small snapshot that has every kind of frame. */
async function smallSnapshot(index = 9, value = Buffer.from('one')): Promise<Buffer> {
  const database = await databaseWith({
    kv: { a: value, b: Buffer.alloc(0) },
    meta: { index: Buffer.from('9') },
  })
  return collect(
    streamSnapshot(database.snapshot(), TABLES, metadataOf(index), new CountingClock()),
  )
}

async function receive(disk: Disk, bytes: Uint8Array, index = 9, chunkBytes = 50): Promise<string> {
  const receiver = new SnapshotReceiver({ disk, directory: 'snap', metadata: metadataOf(index) })
  for (let at = 0; at < bytes.length; at += chunkBytes)
    await receiver.write(bytes.subarray(at, at + chunkBytes))
  return receiver.finish()
}

describe('snapshot', () => {
  test('restores all tables, no matter how it was split into chunks', async () => {
    const key = fc.string({ minLength: 1, maxLength: 40, unit: 'binary-ascii' })
    const value = fc.oneof(
      fc.uint8Array({ maxLength: 100 }),
      fc.nat(150_000).map((length) => new Uint8Array(length).fill(length)),
    )
    const table = fc.dictionary(key, value, { maxKeys: 40 })
    await fc.assert(
      fc.property(
        fc.record({ kv: table, lease: table, meta: table }),
        fc.integer({ min: 1, max: 100_000 }),
        async (content, chunkBytes) => {
          const databases = new MemoryDatabases()
          const source = await databaseWith(content, databases)
          const old = await databaseWith({ kv: { old: Buffer.from('gone') } }, databases, 'target')
          await old.close()
          const disk = new FragileDisk()
          const snapshot = source.snapshot()
          const stream = streamSnapshot(snapshot, TABLES, metadataOf(5), new CountingClock())
          const path = await receive(disk, await collect(stream), 5, Math.max(chunkBytes, 500))
          disk.powerLoss()
          expect(await findSnapshots(disk, 'snap')).toEqual([{ path, metadata: metadataOf(5) }])
          const options = { disk, databases, path, databasePath: 'target', tables: TABLES }
          expect(await installSnapshot(options)).toEqual(metadataOf(5))
          const target = await databases.open('target', TABLES)
          expect(contentOf(target)).toEqual(contentOf(source))
        },
      ),
      { numRuns: 20 },
    )
  })

  test.each(['memory', 'LMDB'])(
    'contains the data as it was when streaming started, without later writes (%s)',
    async (kind) => {
      const directory = mkdtempSync(join(tmpdir(), 'snapshot-'))
      const databases = kind === 'LMDB' ? new LmdbDatabases() : new MemoryDatabases()
      const database = await databases.open(join(directory, 'db'), TABLES)
      const writes = [...Array(2000).keys()].map((n) => ({
        table: 'kv',
        key: String(n).padStart(4, '0'),
        value: new Uint8Array(300).fill(n),
      }))
      await database.write(writes)
      const snapshot = database.snapshot()
      const before = contentOf(snapshot)
      const found = new Map<string, string[][]>(TABLES.map((table) => [table, []]))
      const decoder = new SnapshotDecoder({
        onMetadata: () => {},
        onRecords: (table, entries) =>
          found.get(table)!.push(...entries.map(([k, v]) => [k, Buffer.from(v).toString('hex')])),
      })
      for await (const chunk of streamSnapshot(
        snapshot,
        TABLES,
        metadataOf(1),
        new CountingClock(),
      )) {
        decoder.feed(chunk)
        await database.write(
          writes
            .slice(0, 100)
            .map(({ key }) => ({ table: 'kv', key: `${key}x`, value: new Uint8Array(9) })),
        )
        await database.write(writes.slice(1000).map((write) => ({ ...write, value: undefined })))
      }
      expect(decoder.isFinished).toBe(true)
      expect([...found.values()]).toEqual(before)
      await database.close()
      rmSync(directory, { recursive: true })
    },
  )

  test('is streamed without reading ahead, and yields to the event loop between chunks', async () => {
    const database = await databaseWith({})
    for (let n = 0; n < 20; n++) {
      const batch = [...Array(1000).keys()].map((m) => ({
        table: 'kv',
        key: `${n}-${m}`,
        value: new Uint8Array(1000),
      }))
      await database.write(batch)
    }
    await database.write([{ table: 'meta', key: 'large', value: new Uint8Array(1_500_000) }])
    const snapshot = database.snapshot()
    let read = 0
    const counting: DatabaseReader = {
      get: snapshot.get.bind(snapshot),
      *entries(table, range) {
        for (const entry of snapshot.entries(table, range)) {
          read += entry[1].length
          yield entry
        }
      },
    }
    const clock = new CountingClock()
    let [sent, buffered, ahead] = [0, 0, 0]
    const decoder = new SnapshotDecoder({ onMetadata: () => {}, onRecords: () => {} })
    for await (const chunk of streamSnapshot(counting, TABLES, metadataOf(1), clock)) {
      expect(chunk.length).toBeLessThanOrEqual(CHUNK_BYTES_MAX)
      sent += chunk.length
      ahead = Math.max(ahead, read - sent)
      decoder.feed(chunk)
      buffered = Math.max(buffered, decoder.bufferedBytes)
    }
    expect(sent).toBeGreaterThan(21_000_000)
    // Only a value that is larger than a chunk is buffered completely. An entry that does not fit
    // into one chunk is read again for the next.
    expect(ahead).toBeLessThan(1_500_000 + 500_000)
    expect(buffered).toBeLessThan(1_600_000)
    expect(clock.turns).toBeGreaterThan(300)
  })

  test('is rejected if truncated at any byte', async () => {
    const bytes = await smallSnapshot()
    for (let length = 0; length < bytes.length; length++) {
      const disk = new FragileDisk()
      await expect(receive(disk, bytes.subarray(0, length))).rejects.toThrow(SnapshotDamaged)
      expect(disk.paths()).toEqual([])
    }
  })

  test('is rejected if a frame with a correct checksum ends inside its table name or a record', () => {
    const encoder = new SnapshotEncoder()
    const start = Buffer.from(encoder.encodeMetadata(metadataOf(9)))
    const whole = encoder.encodeRecords('lease', [['key', Buffer.from('value')]])
    const nameEnd = FRAME_HEADER_BYTES + 2 + 'lease'.length
    for (let length = FRAME_HEADER_BYTES + 1; length < whole.length; length++) {
      // A frame without records is valid.
      if (length === nameEnd) continue
      const frame = Buffer.from(whole.subarray(0, length))
      frame.writeUInt32LE(length - FRAME_HEADER_BYTES, 0)
      frame.writeUInt32LE(frameCrc(frame, start.readUInt32LE(MAGIC.length + 4)), 4)
      const decoder = new SnapshotDecoder({ onMetadata: () => {}, onRecords: () => {} })
      expect(() => decoder.feed(Buffer.concat([start, frame]))).toThrow(
        length < nameEnd ? 'an incomplete table name' : 'an incomplete record',
      )
    }
  })

  test('is rejected if any bit is flipped', async () => {
    const bytes = await smallSnapshot()
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const flipped = Buffer.from(bytes)
      flipped[bit >> 3]! ^= 1 << (bit & 7)
      const disk = new FragileDisk()
      await expect(receive(disk, flipped)).rejects.toThrow(SnapshotDamaged)
      expect(disk.paths()).toEqual([])
    }
  })

  test('is rejected if data follows its end, or if frames are missing, reordered or duplicated', async () => {
    const bytes = await smallSnapshot()
    await expect(receive(new FragileDisk(), Buffer.concat([bytes, bytes]))).rejects.toThrow(
      'after its end',
    )
    await expect(
      receive(new FragileDisk(), Buffer.concat([bytes, Buffer.alloc(1)]), 9, 1e6),
    ).rejects.toThrow('after its end')
    const encoder = new SnapshotEncoder()
    const [head, one, two] = [
      encoder.encodeMetadata(metadataOf(9)),
      encoder.encodeRecords('kv', [['a', Buffer.from('1')]]),
      encoder.encodeRecords('kv', [['b', Buffer.from('2')]]),
    ]
    const foot = encoder.encodeFooter()
    await receive(new FragileDisk(), Buffer.concat([head, one, two, foot]))
    for (const frames of [
      [head, one, foot],
      [head, two, one, foot],
      [head, one, one, two, foot],
      [one, two, foot],
      [head, foot],
    ]) {
      await expect(receive(new FragileDisk(), Buffer.concat(frames))).rejects.toThrow(
        SnapshotDamaged,
      )
    }
    expect(one[8]).toBe(FrameKind.RECORDS)
  })

  test('is rejected if its metadata differs from the announced metadata', async () => {
    const disk = new FragileDisk()
    await expect(receive(disk, await smallSnapshot(9), 10)).rejects.toThrow('announced')
    expect(disk.paths()).toEqual([])
  })

  test('can be received by two receivers at the same time', async () => {
    const disk = new FragileDisk()
    const bytes = await smallSnapshot()
    const receivers = [1, 2].map(
      () => new SnapshotReceiver({ disk, directory: 'snap', metadata: metadataOf(9) }),
    )
    for (const receiver of receivers) await receiver.write(bytes.subarray(0, 60))
    for (const receiver of receivers) await receiver.write(bytes.subarray(60))
    const paths = [await receivers[0]!.finish(), await receivers[1]!.finish()]
    expect(disk.paths()).toEqual([paths[0]])
    expect(disk.bytes(paths[1]!)).toEqual(bytes)
  })

  test('leaves no file behind after an abort', async () => {
    const disk = new FragileDisk()
    const receiver = new SnapshotReceiver({ disk, directory: 'snap', metadata: metadataOf(9) })
    const bytes = await smallSnapshot()
    const writing = receiver.write(bytes.subarray(0, 60))
    await receiver.abort()
    await writing.catch(() => {})
    await expect(receiver.write(bytes.subarray(60))).rejects.toThrow('is closed')
    await expect(receiver.finish()).rejects.toThrow('is closed')
    expect(disk.paths()).toEqual([])
    await receiver.abort()
  })

  test('is either complete or absent if the power fails at any point while it is being received', async () => {
    // Large enough for several writes.
    const bytes = await smallSnapshot(9, Buffer.alloc(2.5 * 2 ** 20, 'one'))
    const whole = new FragileDisk()
    const path = await receive(whole, bytes, 9, CHUNK_BYTES_MAX)
    for (let step = 1; step <= whole.calls; step++) {
      const disk = new FragileDisk()
      disk.lossAt = step
      await expect(receive(disk, bytes, 9, CHUNK_BYTES_MAX)).rejects.toThrow(PowerLoss)
      disk.powerLoss()
      const found = await findSnapshots(disk, 'snap')
      expect(disk.paths()).toEqual(found.map(({ path }) => path))
      if (found.length > 0) expect(disk.bytes(path).equals(bytes)).toBe(true)
      expect(await receive(disk, bytes, 9, CHUNK_BYTES_MAX)).toBe(path)
      disk.powerLoss()
      expect(await findSnapshots(disk, 'snap')).toEqual([{ path, metadata: metadataOf(9) }])
    }
    expect(whole.calls).toBeGreaterThan(6)
  })

  test('is listed by findSnapshots only if it is complete, and partial files are removed', async () => {
    const disk = new FragileDisk()
    expect(await findSnapshots(disk, 'snap')).toEqual([])
    const paths: string[] = []
    for (const index of [300, 20, 1000]) {
      paths.push(await receive(disk, await smallSnapshot(index), index))
    }
    await disk.open('snap/x.snap.0.part', 'create')
    await disk.open('snap/notes.txt', 'create')
    expect((await findSnapshots(disk, 'snap')).map(({ metadata }) => metadata.index)).toEqual([
      20, 300, 1000,
    ])
    expect(disk.paths()).not.toContain('snap/x.snap.0.part')
    disk.damage(paths[0]!, (bytes) => bytes.subarray(0, -1))
    disk.damage(paths[1]!, (bytes) => {
      bytes[20]! ^= 1
      return bytes
    })
    expect((await findSnapshots(disk, 'snap')).map(({ metadata }) => metadata.index)).toEqual([
      1000,
    ])
    expect(disk.paths()).toContain('snap/notes.txt')
    expect(snapshotName(metadataOf(255))).toBe('00000000000000ff-0000000000000003.snap')
  })

  test('is not installed if its file is damaged', async () => {
    const disk = new FragileDisk()
    const bytes = await smallSnapshot()
    const path = await receive(disk, bytes)
    const databases = new MemoryDatabases()
    await (await databaseWith({ kv: { old: Buffer.from('1') } }, databases, 'target')).close()
    const options = { disk, databases, path, databasePath: 'target', tables: TABLES }
    for (let at = 0; at < bytes.length; at++) {
      disk.damage(path, () => {
        const changed = Buffer.from(bytes)
        changed[at]! ^= 0x10
        return changed
      })
      await expect(installSnapshot(options)).rejects.toThrow(SnapshotDamaged)
    }
    disk.damage(path, () => bytes.subarray(0, -30))
    await expect(installSnapshot(options)).rejects.toThrow('ends early')
    const target = await databases.open('target', TABLES)
    expect(contentOf(target)[0]).toEqual([['old', '31']])
  })

  test('is not installed if it contains an unknown table', async () => {
    const disk = new FragileDisk()
    const path = await receive(disk, await smallSnapshot())
    const databases = new MemoryDatabases()
    const options = { disk, databases, path, databasePath: 'target', tables: ['kv'] }
    await expect(installSnapshot(options)).rejects.toThrow('table meta')
  })

  test('replaces the database completely or not at all if the process crashes at any step', async () => {
    const disk = new FragileDisk()
    const content: Content = { kv: {}, lease: {}, meta: { index: Buffer.from('9') } }
    for (let n = 0; n < 9000; n++) content['kv']![`k${n}`] = Buffer.alloc(60, String(n))
    const source = await databaseWith(content)
    const expected = contentOf(source)
    const stream = streamSnapshot(source.snapshot(), TABLES, metadataOf(9), new CountingClock())
    const path = await receive(disk, await collect(stream), 9, 65_536)
    for (let step = 0, done = false; !done; step++) {
      const databases = new MemoryDatabases()
      await (await databaseWith({ kv: { old: Buffer.from('1') } }, databases, 'target')).close()
      const old = [[['old', '31']], [], []]
      const crashing = new CrashingDatabases(databases, step >> 1, step % 2 === 1)
      const options = { disk, path, databasePath: 'target', tables: TABLES }
      done = await installSnapshot({ ...options, databases: crashing }).then(
        () => true,
        (error) => {
          expect(error).toBeInstanceOf(PowerLoss)
          return false
        },
      )
      databases.crash()
      const after = await databases.open('target', TABLES)
      const found = contentOf(after)
      await after.close()
      expect(done ? [expected] : [old, expected]).toContainEqual(found)
      await installSnapshot({ ...options, databases })
      expect(contentOf(await databases.open('target', TABLES))).toEqual(expected)
      // Crashes before and after each of: remove, open, at least two writes, close, replace.
      if (done) expect(step).toBeGreaterThanOrEqual(12)
    }
  })
})

/** Databases in a process that crashes during one call, before or after the call takes effect. */
class CrashingDatabases implements Databases {
  #calls = 0
  constructor(
    readonly inner: Databases,
    /** Number of the call during which the process crashes. The first call is 0. */
    readonly crashAt: number,
    /** Whether that call takes effect. */
    readonly withEffect: boolean,
  ) {}

  async open(path: string, tables: readonly string[]): Promise<Database> {
    const database = await this.#step(() => this.inner.open(path, tables))
    return {
      get: database.get.bind(database),
      entries: database.entries.bind(database),
      snapshot: database.snapshot.bind(database),
      sizes: database.sizes.bind(database),
      write: (batch) => this.#step(() => database.write(batch)),
      close: () => this.#step(() => database.close()),
    }
  }
  replace = (from: string, to: string) => this.#step(() => this.inner.replace(from, to))
  remove = (path: string) => this.#step(() => this.inner.remove(path))

  async #step<T>(call: () => Promise<T>): Promise<T> {
    const number = this.#calls++
    if (number < this.crashAt) return call()
    if (number === this.crashAt && this.withEffect) await call()
    throw new PowerLoss()
  }
}

test('the largest request fits into a frame', () => {
  expect(FRAME_BYTES_MAX - REQUEST_BYTES_LIMIT).toBeGreaterThan(64 * 1024)
})
