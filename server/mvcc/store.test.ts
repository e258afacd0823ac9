/** Tests the store: revisions, write transactions, history and restarts. */

import { describe, expect, jest, test } from '@jest/globals'
import {
  ALL,
  between,
  changeLine,
  line,
  StoreSimulation,
  text,
} from '../../test/support/mvcc/store-simulation.js'
import { toPointInterval } from './interval.js'
import type { StoreEvent } from './store.js'
import type { Change } from './store-backend.js'

function changesOf(sim: StoreSimulation): Change[] {
  const changes: Change[] = []
  sim.store.onChange((change) => changes.push(change))
  return changes
}

describe('revisions', () => {
  test('start at 1, without a compact revision; the first write creates revision 2', async () => {
    const sim = await StoreSimulation.open()
    expect([sim.store.revision, sim.store.compactRevision]).toEqual([1, -1])
    expect(sim.put('a', '1')).toBe(2)
    expect(sim.store.revision).toBe(2)
  })

  test('all changes in a transaction share one main revision and have ascending sub revisions', async () => {
    const sim = await StoreSimulation.open()
    const transaction = sim.store.begin()
    transaction.put('b', text('1'), 0n)
    transaction.put('a', text('2'), 0n)
    transaction.deleteRange(toPointInterval('b'))
    expect(transaction.end().revision).toBe(2)
    expect(sim.rows()).toEqual(['2.0 b', '2.1 a', '2.2t b'])
  })

  test('a transaction without changes creates no revision and publishes nothing', async () => {
    const sim = await StoreSimulation.open()
    const changes = changesOf(sim)
    const transaction = sim.store.begin()
    transaction.range(ALL, {})
    expect(transaction.deleteRange(ALL)).toEqual([])
    expect(transaction.end()).toMatchObject({ revision: 1, events: [] })
    expect([sim.store.revision, changes]).toEqual([1, []])
  })

  test('a put of a live key keeps its create revision and increments its version', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', 'x')
    sim.put('a', 'y')
    sim.put('a', 'z')
    expect(sim.lines()).toEqual(['a=z 2/4/3'])
  })

  test('a put after a deletion re-creates the key at version 1', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', 'x')
    sim.put('a', 'y')
    sim.delete('a')
    sim.put('a', 'z')
    expect(sim.lines()).toEqual(['a=z 5/5/1'])
  })

  test('a deletion and a put in the same transaction re-create the key at version 1', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', 'x')
    const transaction = sim.store.begin()
    transaction.deleteRange(toPointInterval('a'))
    transaction.put('a', text('y'), 0n)
    transaction.end()
    expect(sim.lines()).toEqual(['a=y 3/3/1'])
    await sim.restart()
    expect(sim.lines()).toEqual(['a=y 3/3/1'])
  })

  test('putting the same value again creates a revision and an event', async () => {
    const sim = await StoreSimulation.open()
    const changes = changesOf(sim)
    sim.put('a', 'x')
    sim.put('a', 'x')
    expect(changes.map(changeLine)).toEqual(['2: +a=x', '3: +a=x'])
  })

  test('a deletion event has only the key and its mod revision', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', 'x', 7n)
    const changes = changesOf(sim)
    sim.delete('a')
    const nothing = new Uint8Array(0)
    expect([...changes[0]!.events][0]!.kv).toEqual({
      key: 'a',
      createRevision: 0,
      modRevision: 3,
      version: 0,
      value: nothing,
      lease: 0n,
    })
  })

  test('deleting nothing creates no revision', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', 'x')
    expect(sim.delete('b')).toBe(2)
    sim.delete('a')
    expect(sim.delete('a')).toBe(3)
  })

  test('deleting a range creates one revision for all its keys, in key order', async () => {
    const sim = await StoreSimulation.open()
    for (const key of ['c', 'a', 'b', 'd']) sim.put(key, key)
    const changes = changesOf(sim)
    expect(sim.delete(between('a', 'd'))).toBe(6)
    expect(changes.map(changeLine)).toEqual(['6: -a -b -c'])
    expect(sim.lines()).toEqual(['d=d 5/5/1'])
  })

  test('keys can contain any bytes, and are sorted in byte order', async () => {
    const sim = await StoreSimulation.open()
    const keys = ['\0', '\0\0', '\x7f', '\x80', '\xff', '\xff\xff', 'a']
    for (const key of keys) sim.put(key, 'x')
    expect(sim.store.range(ALL, {}).kvs.map(({ key }) => key)).toEqual([...keys].sort())
    expect(sim.store.range(toPointInterval('\0'), {}).count).toBe(1)
  })
})

describe('write transaction', () => {
  test('sees its own changes, and can still read the previous revision', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', 'old')
    sim.put('b', 'old')
    const transaction = sim.store.begin()
    transaction.put('a', text('new'), 0n)
    transaction.deleteRange(toPointInterval('b'))
    const lines = (revision?: number) =>
      transaction.range(ALL, revision === undefined ? {} : { revision }).kvs.map(line)
    expect(transaction.revision).toBe(3)
    expect(lines()).toEqual(['a=new 2/4/2'])
    expect(lines(4)).toEqual(['a=new 2/4/2'])
    expect(lines(3)).toEqual(['a=old 2/2/1', 'b=old 3/3/1'])
    expect(transaction.range(ALL, { countOnly: true }).count).toBe(1)
    expect([transaction.get('a')?.version, transaction.get('b')]).toEqual([2, undefined])
    transaction.end()
  })

  test('cannot read its own revision before its first change', async () => {
    const sim = await StoreSimulation.open()
    const transaction = sim.store.begin()
    expect(() => transaction.range(ALL, { revision: 2 })).toThrow('future revision')
    transaction.end()
  })

  test('returns the previous versions of puts and deletions', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1', 7n)
    sim.put('b', '2')
    const transaction = sim.store.begin()
    const { kv, prev } = transaction.put('a', text('3'), 8n)
    expect([line(kv), line(prev!)]).toEqual(['a=3 2/4/2 @8', 'a=1 2/2/1 @7'])
    expect(transaction.put('c', text('4'), 0n).prev).toBeUndefined()
    expect(transaction.deleteRange(ALL).map(line)).toEqual([
      'a=3 2/4/2 @8',
      'b=2 3/3/1',
      'c=4 4/4/1',
    ])
    transaction.end()
  })

  test('cannot be opened while another one is open, or used after it has ended', async () => {
    const sim = await StoreSimulation.open()
    const transaction = sim.store.begin()
    expect(() => sim.store.begin()).toThrow('has not ended')
    expect(() => sim.store.compact(1)).toThrow('during a write transaction')
    transaction.put('a', text('1'), 0n)
    expect([sim.store.get('a'), sim.lines(), sim.store.revision]).toEqual([undefined, [], 1])
    transaction.end()
    expect(() => transaction.put('b', text('2'), 0n)).toThrow('has ended')
    expect(() => transaction.end()).toThrow('has ended')
  })
})

describe('changes', () => {
  test('are published to all listeners in the same turn', async () => {
    const sim = await StoreSimulation.open()
    const first = changesOf(sim)
    const second: number[] = []
    const stop = sim.store.onChange(({ revision }) => second.push(revision, sim.store.revision))
    sim.put('a', '1')
    stop()
    sim.put('a', '2')
    expect(first.map(changeLine)).toEqual(['2: +a=1', '3: +a=2'])
    expect(second).toEqual([2, 2])
  })

  test('contain the previous version, except for newly created keys', async () => {
    const sim = await StoreSimulation.open()
    const changes = changesOf(sim)
    sim.put('a', '1')
    sim.put('a', '2')
    sim.delete('a')
    sim.put('a', '3')
    const prev = (event: StoreEvent) => event.prev && line(event.prev)
    expect(changes.flatMap(({ events }) => [...events].map(prev))).toEqual([
      undefined,
      'a=1 2/2/1',
      'a=2 2/3/2',
      undefined,
    ])
  })

  test('do not contain a previous version that has been compacted', async () => {
    const sim = await StoreSimulation.open()
    const changes = changesOf(sim)
    sim.put('a', '1')
    sim.put('a', '2')
    sim.put('a', '3')
    sim.store.compact(3)
    const [, second, third] = changes.map(({ events }) => [...events][0]!)
    expect([second!.prev, line(third!.prev!)]).toEqual([undefined, 'a=2 2/3/2'])
  })
})

describe('history', () => {
  async function openWithHistory(): Promise<StoreSimulation> {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    const transaction = sim.store.begin()
    transaction.put('b', text('2'), 0n)
    transaction.put('c', text('3'), 0n)
    transaction.end()
    sim.delete(between('a', 'c'))
    sim.put('a', '4')
    return sim
  }

  test('returns the published changes from any revision on', async () => {
    const sim = await openWithHistory()
    const { changes, next } = sim.store.history(2, 100)
    expect(changes.map(changeLine)).toEqual(['2: +a=1', '3: +b=2 +c=3', '4: -a -b', '5: +a=4'])
    expect(next).toBe(6)
    expect([...changes[2]!.events].map(({ prev }) => line(prev!))).toEqual([
      'a=1 2/2/1',
      'b=2 3/3/1',
    ])
    expect(sim.store.history(5, 100).changes.map(changeLine)).toEqual(['5: +a=4'])
    expect(sim.store.history(6, 100)).toEqual({ changes: [], next: 6 })
  })

  test('stops at the limit, but never in the middle of a revision', async () => {
    const sim = await openWithHistory()
    for (const limit of [2, 3]) {
      const { changes, next } = sim.store.history(2, limit)
      expect(changes.map(changeLine)).toEqual(['2: +a=1', '3: +b=2 +c=3'])
      expect(next).toBe(4)
    }
  })

  test('cannot be read below the compact revision', async () => {
    const sim = await openWithHistory()
    await sim.compact(4)
    expect(() => sim.store.history(3, 10)).toThrow('compacted')
    expect(sim.store.history(4, 10).changes.map(changeLine)).toEqual(['4: -a -b', '5: +a=4'])
  })
})

describe('restart', () => {
  test('keeps all revisions', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1', 5n)
    sim.put('b', '2')
    sim.put('a', '3')
    sim.delete('b')
    sim.put('b', '4', 6n)
    const linesByRevision = () => [2, 3, 4, 5, 6].map((revision) => sim.lines(ALL, { revision }))
    const before = linesByRevision()
    await sim.restart()
    expect(linesByRevision()).toEqual(before)
    expect([sim.store.revision, sim.store.keyCount]).toEqual([6, 2])
    expect(sim.put('b', '5')).toBe(7)
    expect(sim.lines()).toEqual(['a=3 2/4/2', 'b=5 6/7/2'])
  })

  test('restores the keys attached to leases', async () => {
    const sim = await StoreSimulation.open()
    sim.put('b', '1', 5n)
    sim.put('a', '1', 6n)
    sim.put('c', '1', 5n)
    sim.put('d', '1', 5n)
    sim.put('c', '2')
    sim.delete('d')
    const attached = [
      { key: 'a', lease: 6n },
      { key: 'b', lease: 5n },
    ]
    expect(sim.store.leaseKeys()).toMatchObject(attached)
    await sim.restart()
    expect(sim.store.leaseKeys()).toMatchObject(attached)
  })

  test('after a crash, uncommitted data and revisions are lost together', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    await sim.backend.commit()
    sim.put('a', '2')
    sim.put('b', '3')
    await sim.crash()
    expect([sim.store.revision, sim.lines()]).toEqual([2, ['a=1 2/2/1']])
  })

  test('after a crash, the writes of an unfinished transaction are removed', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    await sim.backend.commit()
    sim.put('b', '2')
    sim.put('a', '3')
    sim.backend.delete('meta', 'mvcc/revision')
    const revision = Buffer.alloc(8)
    revision.writeUInt32BE(2, 4)
    sim.backend.put('meta', 'mvcc/revision', revision)
    await sim.restart()
    expect([sim.store.revision, sim.lines(), sim.rows()]).toEqual([2, ['a=1 2/2/1'], ['2.0 a']])
    expect(sim.put('b', '4')).toBe(3)
  })

  test('fails if the database has data, but no revision', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    sim.backend.delete('meta', 'mvcc/revision')
    await expect(sim.restart()).rejects.toThrow('no revision')
  })

  test('reads many keys in slices, so that other work can run', async () => {
    const sim = await StoreSimulation.open()
    for (let i = 0; i < 3500; i++) sim.put(`key ${i}`, 'x')
    let open = true
    let turns = 0
    const count = () => {
      turns++
      if (open) setImmediate(count)
    }
    sim.store.close()
    await sim.backend.close()
    setImmediate(count)
    await sim.restart()
    open = false
    expect(sim.store.keyCount).toBe(3500)
    expect(turns).toBeGreaterThanOrEqual(3)
  })

  test('reopen() replaces the state with the contents of another backend', async () => {
    const sim = await StoreSimulation.open()
    const other = await StoreSimulation.open()
    sim.put('a', '1')
    other.put('b', '2', 3n)
    other.put('b', '3', 3n)
    await other.compact(3)
    const changes = changesOf(sim)
    const reopened = sim.store.reopen(other.backend)
    expect(() => sim.store.begin()).toThrow('being reopened')
    await reopened
    expect(sim.lines()).toEqual(['b=3 2/3/2 @3'])
    expect([sim.store.revision, sim.store.compactRevision]).toEqual([3, 3])
    sim.put('c', '4')
    expect(changes.map(changeLine)).toEqual(['4: +c=4'])
  })
})

test.each(['ends', 'is cut short by close'])(
  'waiting for a transaction uses no turns of the event loop until it %s',
  async (end) => {
    const sim = await StoreSimulation.open()
    const soon = jest.spyOn(sim.clock, 'soon')
    const transaction = sim.store.begin()
    const onEnd = jest.fn()
    const waiting = sim.store.waitForTransactionEnd().then(onEnd)
    expect(soon).not.toHaveBeenCalled()
    await sim.clock.run(1_000)
    expect(onEnd).not.toHaveBeenCalled()
    if (end === 'ends') transaction.end()
    else sim.store.close()
    await waiting
  },
)
