/** The write-ahead log: opening, appending, segments, disk errors and repairs. */

import { describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Entry, HardState } from '../../client/wire/generated/raft.js'
import { FaultDisk } from '../../test/support/disk/fault-disk.js'
import { Wal, WalDamaged, WalFailed } from './wal.js'
import { RECORD_HEADER_BYTES, RecordType, RecordWriter, recordBytes } from './wal-record.js'
import { SEGMENT_HEADER_BYTES } from './wal-segment.js'

const DIRECTORY = '/wal'
const IDENTITY = { clusterId: 0xfedc_ba98_7654_3210n, memberId: 9n }

/** A log directory on a simulated disk. */
function setup(segmentBytes = 1 << 20, reserveBytes = 0) {
  const disk = new FaultDisk()
  const fatal: Error[] = []
  const calls: string[] = []
  disk.onPoint = ({ operation, phase }) => {
    if (phase === 'before') calls.push(operation)
  }
  const options = () => ({
    disk: disk.mount(),
    directory: DIRECTORY,
    segmentBytes,
    reserveBytes,
    onFatal: (reason: Error) => void fatal.push(reason),
  })
  return { disk, fatal, calls, options, names: () => disk.names.list(DIRECTORY) }
}

function entry(index: number, term = 1, bytes = 10): Entry {
  return { index, term, type: 0, data: new Uint8Array(bytes).fill(index) }
}

function appended(wal: Wal, batch: Omit<Parameters<Wal['append']>[0], 'mustSync'>): Promise<void> {
  return new Promise((done) => wal.append({ ...batch, mustSync: true }, done))
}

const marker = (index: number, term = 1) => ({ index, term, confState: undefined })
const indexes = (entries: readonly Entry[]) => entries.map(({ index }) => index)
const settled = () => new Promise((resolve) => setImmediate(resolve))

describe('an opened log', () => {
  test('contains the ids, entries, hard state and snapshot that were written', async () => {
    const { options } = setup()
    const confState = {
      voters: [1n, 2n],
      learners: [3n],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: true,
    }
    const snapshot = { index: 7, term: 2, confState }
    const wal = await Wal.create({ ...options(), ...IDENTITY, snapshot })
    const entries = [entry(8, 2, 0), { ...entry(9, 3, 5), type: 1 as const }, entry(10, 3, 100_000)]
    await appended(wal, { entries, hardState: { term: 3, vote: 2n, commit: 9 } })
    await wal.close()
    const { contents } = await Wal.open(options())
    expect(contents).toEqual({
      ...IDENTITY,
      snapshot,
      entries,
      hardState: { term: 3, vote: 2n, commit: 9 },
    })
  })

  test('is empty if nothing has been appended', async () => {
    const { options } = setup()
    expect(await Wal.exists(options().disk, DIRECTORY)).toBe(false)
    await Wal.create({ ...options(), ...IDENTITY })
    expect(await Wal.exists(options().disk, DIRECTORY)).toBe(true)
    const { contents } = await Wal.open(options())
    expect(contents).toMatchObject({
      entries: [],
      hardState: HardState.create(),
      snapshot: marker(0, 0),
    })
  })

  test('does not contain overwritten entries, or any entries that followed them', async () => {
    const { options } = setup(300)
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    for (let index = 1; index <= 9; index++) await appended(wal, { entries: [entry(index)] })
    await appended(wal, { entries: [entry(4, 2), entry(5, 2)] })
    await wal.close()
    const { contents } = await Wal.open(options())
    expect(contents.entries.map(({ index, term }) => `${index}/${term}`)).toEqual([
      '1/1',
      '2/1',
      '3/1',
      '4/2',
      '5/2',
    ])
  })

  test('contains the entries after a local snapshot, but no entries from before a snapshot that another member sent', async () => {
    const { options } = setup()
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    await appended(wal, { entries: [1, 2, 3, 4, 5].map((index) => entry(index)) })
    await appended(wal, { snapshot: marker(3), hardState: { term: 1, vote: 0n, commit: 3 } })
    await wal.close()
    const { wal: again, contents } = await Wal.open(options())
    expect(indexes(contents.entries)).toEqual([4, 5])
    await appended(again, { snapshot: marker(4, 2), entries: [entry(5, 2)] })
    await again.close()
    const last = await Wal.open(options())
    expect(last.contents.snapshot).toEqual(marker(4, 2))
    expect(last.contents.entries).toEqual([entry(5, 2)])
    expect(last.contents.hardState.commit).toBe(4)
  })
})

describe('group commit', () => {
  test('writes and syncs once for all appends in a turn, and once more for those that arrive during the sync', async () => {
    const { options, calls, disk } = setup()
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    calls.length = 0
    const done: number[] = []
    let arrived = 0
    disk.onPoint = ({ operation, phase }) => {
      if (phase === 'before') calls.push(operation)
      if (operation !== 'sync' || phase !== 'before' || arrived++ > 0) return
      for (let index = 11; index <= 20; index++)
        wal.append({ entries: [entry(index)], mustSync: true }, () => done.push(index))
    }
    for (let index = 1; index <= 10; index++)
      wal.append({ entries: [entry(index)], mustSync: true }, () => done.push(index))
    await settled()
    expect(calls).toEqual(['write', 'sync', 'write', 'sync'])
    expect(done).toEqual(Array.from({ length: 20 }, (_, at) => at + 1))
  })

  test('holds back an append that only updates the commit index until the next append or close', async () => {
    const { options, calls } = setup()
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    await appended(wal, { entries: [entry(1)] })
    calls.length = 0
    const done: string[] = []
    const appendCommit = (commit: number) =>
      wal.append({ hardState: { term: 1, vote: 0n, commit }, mustSync: false }, () =>
        done.push(`commit ${commit}`),
      )
    appendCommit(1)
    await appended(wal, { entries: [entry(2)] })
    expect(calls).toEqual(['write', 'sync'])
    expect(done).toEqual(['commit 1'])
    appendCommit(2)
    await wal.close()
    const { contents } = await Wal.open(options())
    expect(contents.hardState.commit).toBe(2)
  })

  test('does not copy large data', async () => {
    const { options } = setup()
    const walOptions = options()
    const chunks: Uint8Array[] = []
    const open = walOptions.disk.open.bind(walOptions.disk)
    walOptions.disk.open = async (path, mode) => {
      const file = await open(path, mode)
      const writeDurably = file.writeDurably.bind(file)
      file.writeDurably = (offset, list) => {
        chunks.push(...list)
        return writeDurably(offset, list)
      }
      return file
    }
    const wal = await Wal.create({ ...walOptions, ...IDENTITY })
    const large = entry(2, 1, 5000)
    chunks.length = 0
    await appended(wal, { entries: [entry(1), large, entry(3)] })
    expect(chunks).toHaveLength(3)
    expect(chunks[1]).toBe(large.data)
  })
})

describe('segments', () => {
  test('are removed once the last snapshot covers all their entries', async () => {
    const { options, names } = setup(600)
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    for (let index = 1; index <= 40; index++) await appended(wal, { entries: [entry(index)] })
    const all = names()
    expect(all.length).toBeGreaterThan(4)
    await wal.release(40)
    expect(names()).toEqual(all)
    await appended(wal, { snapshot: marker(30), hardState: { term: 1, vote: 0n, commit: 30 } })
    await wal.release(20)
    const some = names()
    expect(some.length).toBeLessThan(all.length)
    await wal.release(40)
    expect(names().length).toBeLessThan(some.length)
    await wal.close()
    const { contents } = await Wal.open(options())
    expect(contents).toMatchObject({ ...IDENTITY, snapshot: marker(30) })
    expect(indexes(contents.entries)).toEqual([31, 32, 33, 34, 35, 36, 37, 38, 39, 40])
  })

  test('are removed if a crash has left them incomplete', async () => {
    const { options, names, disk } = setup()
    await (await Wal.create({ ...options(), ...IDENTITY })).close()
    await (await disk.mount().open(`${DIRECTORY}/x.unfinished`, 'create')).close()
    await Wal.open(options())
    expect(names()).toEqual(['0000000000000001-0000000000000001.log'])
  })
})

describe('a disk error', () => {
  test.each([
    ['write', 'EIO', 'The disk reported an error'],
    ['write', 'ENOSPC', 'The disk is full: free space'],
    ['sync', 'EIO', 'The disk reported an error'],
  ] as const)(
    'during a %s (%s) is reported once, and the appends are neither acknowledged nor retried',
    async (operation, code, remedy) => {
      const { options, disk, fatal, calls } = setup()
      const wal = await Wal.create({ ...options(), ...IDENTITY })
      await appended(wal, { entries: [entry(1)] })
      const done: number[] = []
      disk.faults = (call) => (call.operation === operation ? code : undefined)
      calls.length = 0
      for (let index = 2; index <= 4; index++)
        wal.append({ entries: [entry(index)], mustSync: true }, () => done.push(index))
      await settled()
      disk.faults = () => undefined
      wal.append({ entries: [entry(5)], mustSync: true }, () => done.push(5))
      await expect(wal.release(1)).rejects.toThrow(WalFailed)
      await settled()
      expect(done).toEqual([])
      expect(calls.filter((call) => call === operation)).toHaveLength(1)
      expect(fatal).toHaveLength(1)
      expect(fatal[0]).toMatchObject({ code: 'WAL_FAILED', diskCode: code })
      expect(fatal[0]!.message).toContain(remedy)
      expect(fatal[0]!.message).toContain('All writes acknowledged before this error are safe')
      await wal.close()
      disk.crash()
      const { contents } = await Wal.open(options())
      expect(contents.entries[0]).toEqual(entry(1))
    },
  )
})

describe('the log', () => {
  test.each<[string, Parameters<Wal['append']>[0], string]>([
    [
      'a gap between entries',
      { entries: [entry(7)], mustSync: true },
      'entry 7 is out of sequence',
    ],
    ['an entry before the snapshot', { entries: [entry(2)], mustSync: true }, 'entry 2'],
    ['an older snapshot', { snapshot: marker(1), mustSync: true }, 'older than the log'],
    [
      'a commit index beyond the log',
      { hardState: { term: 1, vote: 0n, commit: 6 }, mustSync: true },
      'beyond the last entry, 5',
    ],
  ])('rejects %s', async (_name, batch, message) => {
    const { options } = setup()
    const wal = await Wal.create({ ...options(), ...IDENTITY, snapshot: marker(2) })
    await appended(wal, { entries: [entry(3), entry(4), entry(5)] })
    expect(() => wal.append(batch, () => {})).toThrow(message)
  })

  test('cannot be created if it exists, or opened if it does not', async () => {
    const { options } = setup()
    await Wal.create({ ...options(), ...IDENTITY })
    await expect(Wal.create({ ...options(), ...IDENTITY })).rejects.toThrow('already')
    await expect(Wal.open({ ...options(), directory: '/nowhere' })).rejects.toThrow(
      'no write-ahead log',
    )
  })

  test('rejects calls once it is closed, except another close', async () => {
    const { options } = setup()
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    await wal.close()
    await wal.close()
    expect(() => wal.append({ mustSync: true }, () => {})).toThrow('closed')
    await expect(wal.release(1)).rejects.toThrow('closed')
  })
})

describe('a damaged log', () => {
  /** Size of the record of an entry with 30 bytes of data, whose index, term and type take 20. */
  const ENTRY_RECORD_BYTES = recordBytes(20 + 30)
  async function createLog() {
    const harness = setup()
    const wal = await Wal.create({ ...harness.options(), ...IDENTITY })
    for (let index = 1; index <= 5; index++) await appended(wal, { entries: [entry(index, 1, 30)] })
    const path = `${DIRECTORY}/${harness.names()[0]}`
    return { ...harness, wal, path, bytes: harness.disk.contents(path) }
  }

  test('keeps all complete appends after being truncated at any byte, and accepts new ones', async () => {
    const { options, disk, path, bytes, wal } = await createLog()
    await wal.close()
    const start = bytes.length - 5 * ENTRY_RECORD_BYTES
    for (let size = bytes.length - 1; size >= start; size--) {
      const file = await disk.mount().open(path, 'write')
      await file.truncate(0)
      await file.writeAt(0, [bytes.subarray(0, size)])
      const { wal: again, contents } = await Wal.open(options())
      const count = contents.entries.length
      expect(indexes(contents.entries)).toEqual([1, 2, 3, 4, 5].slice(0, count))
      expect(count).toBe(Math.floor((size - start) / ENTRY_RECORD_BYTES))
      await appended(again, { entries: [entry(count + 1, 2)] })
      await again.close()
      expect((await Wal.open(options())).contents.entries.at(-1)).toEqual(entry(count + 1, 2))
    }
  })

  test('is repaired if zeros or garbage follow the last record', async () => {
    for (const noise of [0, 0xaa]) {
      const { options, disk, path, bytes } = await createLog()
      const file = await disk.mount().open(path, 'write')
      await file.writeAt(bytes.length, [new Uint8Array(5000).fill(noise)])
      const { contents } = await Wal.open(options())
      expect(indexes(contents.entries)).toEqual([1, 2, 3, 4, 5])
      expect(disk.contents(path).length).toBe(bytes.length)
    }
  })

  test('is repaired even if the data of its incomplete last entry looks like a log record', async () => {
    const { options, disk, path, bytes, wal } = await createLog()
    // The last field of the segment header is its CRC.
    const segmentCrc = Buffer.from(bytes).readUInt32LE(SEGMENT_HEADER_BYTES - 4)
    // This record would be valid as the first one of the segment. It says that the first 1 TiB of
    // the file was durable, which would prove that the incomplete entry is damage.
    const forged = new RecordWriter(segmentCrc, SEGMENT_HEADER_BYTES, segmentCrc, 2 ** 40)
    forged.add(RecordType.ENTRY, false, new Uint8Array(20))
    // Records start at multiples of 8 bytes. An entry's index, term and type take 20 bytes, so 4
    // more align the forged record.
    const impostor = { ...entry(6), data: Buffer.concat([new Uint8Array(4), ...forged.finish()]) }
    await appended(wal, { entries: [impostor] })
    const all = disk.contents(path)
    const file = await disk.mount().open(path, 'write')
    // Erases the header of the last entry, as if a power failure had interrupted the write.
    await file.writeAt(bytes.length, [new Uint8Array(RECORD_HEADER_BYTES)])
    const { contents } = await Wal.open(options())
    expect(indexes(contents.entries)).toEqual([1, 2, 3, 4, 5])
    expect(disk.contents(path).length).toBeLessThan(all.length)
  })

  test('is rejected if the damaged part was synced', async () => {
    const { options, disk, path, bytes } = await createLog()
    // Damages the fourth entry. The record of the fifth entry says that the fourth was durable.
    disk.flipBit(path, bytes.length - 1.5 * ENTRY_RECORD_BYTES)
    const opening = Wal.open(options())
    await expect(opening).rejects.toThrow(WalDamaged)
    await expect(opening).rejects.toMatchObject({ code: 'WAL_DAMAGED', file: path })
    await expect(opening).rejects.toThrow('remove this member from the cluster')
    expect(disk.contents(path).length).toBe(bytes.length)
  })

  test('is rejected if a segment is missing, or has been replaced by another file', async () => {
    const { options, disk, names } = setup(200)
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    for (let index = 1; index <= 9; index++) await appended(wal, { entries: [entry(index)] })
    await wal.close()
    const [first, second, third] = names() as [string, string, string]
    const at = (name: string) => `${DIRECTORY}/${name}`
    await disk.mount().rename(at(second), '/aside')
    await expect(Wal.open(options())).rejects.toThrow('segment 2 is missing')
    await disk.mount().rename('/aside', at(second))
    await disk.mount().rename(at(third), '/aside')
    const file = await disk.mount().open(at(third), 'create')
    await file.writeAt(0, [disk.contents(at(first))])
    await expect(Wal.open(options())).rejects.toThrow('has the name of another segment')
    await file.writeAt(0, [new Uint8Array(200)])
    await expect(Wal.open(options())).rejects.toThrow('is not a segment')
  })
})

describe('the preallocated zeros after the last record', () => {
  const RESERVE_BYTES = 10_000

  test('keep the size of the file constant while appends replace them', async () => {
    const { disk, options, names } = setup(1 << 20, RESERVE_BYTES)
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    await appended(wal, { entries: [entry(1)] })
    await settled()
    const path = `${DIRECTORY}/${names()[0]}`
    const { length } = disk.contents(path)
    expect(length).toBeGreaterThan(RESERVE_BYTES)
    for (let index = 2; index <= 20; index++) await appended(wal, { entries: [entry(index)] })
    expect(disk.contents(path)).toHaveLength(length)
    for (let index = 21; index <= 120; index++) await appended(wal, { entries: [entry(index)] })
    await settled()
    expect(disk.contents(path).length).toBeGreaterThan(length)
  })

  test('are not mistaken for an interrupted write after a crash', async () => {
    const { disk, options } = setup(1 << 20, RESERVE_BYTES)
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    await appended(wal, { entries: [entry(1), entry(2)] })
    await settled()
    disk.crash()
    const warnings: unknown[] = []
    const log = { ...silentLog, warn: (...line: unknown[]) => void warnings.push(line) }
    const { contents } = await Wal.open({ ...options(), log })
    expect(indexes(contents.entries)).toEqual([1, 2])
    expect(warnings).toEqual([])
  })

  test('are removed when the log is closed and when a segment is full', async () => {
    const { disk, options, names } = setup(2000, RESERVE_BYTES)
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    for (let index = 1; index <= 60; index++) await appended(wal, { entries: [entry(index)] })
    await wal.close()
    expect(names().length).toBeGreaterThan(2)
    // The last append may exceed the segment size of 2000 bytes.
    for (const name of names())
      expect(disk.contents(`${DIRECTORY}/${name}`).length).toBeLessThan(2200)
  })

  test('are optional: appends succeed even if the disk has no space for them', async () => {
    const { disk, options } = setup(1 << 20, RESERVE_BYTES)
    const wal = await Wal.create({ ...options(), ...IDENTITY })
    disk.capacityBytes = disk.usedBytes + 5_000
    for (let index = 1; index <= 20; index++) await appended(wal, { entries: [entry(index)] })
    await wal.close()
    const { contents } = await Wal.open(options())
    expect(contents.entries).toHaveLength(20)
  })
})
