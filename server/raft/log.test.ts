/** The in-memory log, and which of its entries are durable. */

import { describe, expect, test } from '@jest/globals'
import { type Entry, EntryType } from '../../client/wire/generated/raft.js'
import fc from '../../test/support/fast-check.js'
import { RaftLog } from './log.js'

const NO_LIMIT = Number.POSITIVE_INFINITY

function entriesFrom(index: number, ...terms: number[]): Entry[] {
  return terms.map((term, place) => ({
    term,
    index: index + place,
    type: EntryType.NORMAL,
    data: new Uint8Array(10),
  }))
}

/** Creates a log that follows a snapshot at index 1, term 1. */
function logOf(...terms: number[]): RaftLog {
  return new RaftLog({ index: 1, term: 1 }, entriesFrom(2, ...terms), 1, 1)
}

function termsOf(log: RaftLog): number[] {
  return log.slice(log.first, log.last, NO_LIMIT).map((entry) => entry.term)
}

describe('log', () => {
  test('returns the terms of its entries and of the entry before them', () => {
    const log = logOf(1, 2, 2)
    expect([0, 1, 2, 3, 4, 5].map((index) => log.term(index))).toEqual([
      undefined,
      1,
      1,
      2,
      2,
      undefined,
    ])
  })

  test.each([0, 1, 100, 9_000, 70_000])(
    'keeps little more memory than the data of applied entries of %d bytes',
    (size) => {
      const log = logOf()
      const entries = entriesFrom(2, ...Array(200).fill(1)).map((entry) => ({
        ...entry,
        data: new Uint8Array(256 * 1024).fill(entry.index).subarray(7, 7 + size),
      }))
      log.append(entries)
      log.beginWrite(1)
      log.endWrite(1)
      log.commitTo(log.last)
      log.appliedTo(log.deliver(NO_LIMIT).at(-1)!.index)
      const kept = log.slice(log.first, log.last, NO_LIMIT)
      expect(kept.every(({ data }, i) => Buffer.compare(data, entries[i]!.data) === 0)).toBe(true)
      const buffers = [...new Set(kept.map(({ data }) => data.buffer))]
      const bytes = buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)
      expect(bytes).toBeLessThanOrEqual(2 * 200 * size + 64 * 1024)
    },
  )

  test('refuses gaps and decreasing terms', () => {
    const log = logOf(1, 2)
    expect(() => log.append(entriesFrom(5, 2))).toThrow('entry 5 follows entry 3')
    expect(() => log.append(entriesFrom(4, 1))).toThrow('term 1 follows 2')
  })

  test('slice() returns at least one entry, and otherwise no more than the limit', () => {
    const log = logOf(1, 1, 1, 1)
    expect(log.slice(2, 5, 1)).toHaveLength(1)
    expect(log.slice(2, 5, 2 * 26)).toHaveLength(2)
    expect(log.slice(3, 4, NO_LIMIT).map((entry) => entry.index)).toEqual([3, 4])
  })

  test('refuses an inconsistent initial state', () => {
    const before = { index: 5, term: 1 }
    expect(() => new RaftLog(before, [], 0, 4)).toThrow('before the snapshot')
    expect(() => new RaftLog(before, [], 0, 6)).toThrow('after the last entry')
    expect(() => new RaftLog(before, [], 7, 5)).toThrow('commit index 7')
  })
})

describe('appendAfter()', () => {
  test('refuses entries if the one before them does not match', () => {
    const log = logOf(1, 2)
    expect(log.appendAfter({ index: 3, term: 3 }, entriesFrom(4, 3))).toBeUndefined()
    expect(log.appendAfter({ index: 9, term: 2 }, [])).toBeUndefined()
    expect(termsOf(log)).toEqual([1, 2])
  })

  test('does not shorten a longer log that matches', () => {
    const log = logOf(1, 2, 2)
    expect(log.appendAfter({ index: 1, term: 1 }, entriesFrom(2, 1))).toBe(2)
    expect(termsOf(log)).toEqual([1, 2, 2])
  })

  test('replaces entries from the first conflict on', () => {
    const log = logOf(1, 2, 2)
    expect(log.appendAfter({ index: 1, term: 1 }, entriesFrom(2, 1, 3))).toBe(3)
    expect(termsOf(log)).toEqual([1, 3])
  })

  test('does not replace committed entries', () => {
    const log = logOf(1, 2, 2)
    log.commitTo(3)
    expect(() => log.appendAfter({ index: 2, term: 1 }, entriesFrom(3, 3))).toThrow(
      'committed entry 3',
    )
  })
})

describe('durability', () => {
  test('advances with each write', () => {
    const log = logOf()
    log.append(entriesFrom(2, 1))
    expect(log.beginWrite(1).entries).toHaveLength(1)
    log.append(entriesFrom(3, 1, 1))
    expect(log.beginWrite(2).entries.map((entry) => entry.index)).toEqual([3, 4])
    log.commitTo(4)
    expect(log.deliver(NO_LIMIT)).toEqual([])
    log.endWrite(1)
    expect(log.durable).toBe(2)
    expect(log.deliver(NO_LIMIT).map((entry) => entry.index)).toEqual([2])
    log.endWrite(2)
    expect(log.deliver(NO_LIMIT).map((entry) => entry.index)).toEqual([3, 4])
    expect(log.deliver(NO_LIMIT)).toEqual([])
  })

  test('does not cover entries that were overwritten during their write', () => {
    const log = logOf()
    log.append(entriesFrom(2, 1, 1, 1))
    log.beginWrite(1)
    log.appendAfter({ index: 2, term: 1 }, entriesFrom(3, 2, 2))
    log.endWrite(1)
    expect(log.durable).toBe(2)
    log.beginWrite(2)
    log.endWrite(2)
    expect(log.durable).toBe(4)
  })

  test('does not cover entries that were overwritten and restored', () => {
    const log = logOf()
    const first = entriesFrom(2, 1, 1)
    log.append(first)
    log.beginWrite(1)
    log.appendAfter({ index: 1, term: 1 }, entriesFrom(2, 2))
    log.beginWrite(2)
    log.appendAfter({ index: 1, term: 1 }, first)
    // Write 1 is on disk. Write 2, which replaces it, is pending.
    log.endWrite(1)
    expect(log.durable).toBe(1)
    log.endWrite(2)
    expect(log.durable).toBe(1)
    log.beginWrite(3)
    log.endWrite(3)
    expect(log.durable).toBe(3)
  })

  test('covers a snapshot once it has been written', () => {
    const log = logOf(1, 1)
    log.append(entriesFrom(4, 1))
    log.beginWrite(1)
    log.restore({ index: 10, term: 3, confState: undefined })
    log.append(entriesFrom(11, 3))
    log.commitTo(11)
    expect(log.isRestoring).toBe(true)
    log.endWrite(1)
    expect(log.durable).toBeLessThan(10)
    expect(log.deliver(NO_LIMIT)).toEqual([])
    expect(log.beginWrite(2)).toMatchObject({ snapshot: { index: 10 }, entries: [{ index: 11 }] })
    log.endWrite(2)
    expect(log.isRestoring).toBe(false)
    expect(log.deliver(NO_LIMIT).map((entry) => entry.index)).toEqual([11])
  })
})

test('a write does not count after a snapshot has replaced the log', () => {
  const log = logOf()
  log.append(entriesFrom(2, 1, 1, 1, 1))
  log.beginWrite(1)
  log.restore({ index: 4, term: 3, confState: undefined })
  log.endWrite(1)
  expect(log.isRestoring).toBe(true)
})

describe('compaction', () => {
  test('keeps the term of the last removed entry', () => {
    const log = logOf(1, 2, 3)
    log.commitTo(4)
    log.deliver(NO_LIMIT)
    log.appliedTo(3)
    log.compact(3)
    expect([log.first, log.term(2), log.term(3), log.term(4)]).toEqual([4, undefined, 2, 3])
  })

  test('is refused for entries that are not applied', () => {
    expect(() => logOf(1, 2).compact(2)).toThrow('not applied yet')
  })
})

test('findConflictByTerm() returns the same position as a linear search', async () => {
  const terms = fc.array(fc.nat(3), { maxLength: 12 }).map((steps) => {
    let term = 1
    return steps.map((step) => (term += step))
  })
  await fc.assert(
    fc.property(terms, fc.integer({ min: 1, max: 16 }), fc.nat(20), (held, index, term) => {
      const log = logOf(...held)
      let walk = Math.min(index, log.last)
      while (walk >= 1 && log.term(walk)! > term) walk--
      const expected = walk >= 1 ? { index: walk, term: log.term(walk) } : { index: 0, term: 0 }
      expect(log.findConflictByTerm(index, term)).toEqual(expected)
    }),
    { numRuns: 3_000 },
  )
})
