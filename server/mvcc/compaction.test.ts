/** Tests which versions a compaction keeps, and that it resumes after a crash. */

import { describe, expect, test } from '@jest/globals'
import { ALL, changeLine, StoreSimulation, text } from '../../test/support/mvcc/store-simulation.js'
import { toPointInterval } from './interval.js'

const COMPACTED = 'required revision has been compacted'

describe('compact', () => {
  test('rejects the current compact revision and lower ones', async () => {
    const sim = await StoreSimulation.open()
    for (let i = 0; i < 4; i++) sim.put('a', `${i}`)
    sim.store.compact(3)
    expect(() => sim.store.compact(3)).toThrow(COMPACTED)
    expect(() => sim.store.compact(2)).toThrow(COMPACTED)
    expect(() => sim.store.compact(-1)).toThrow(COMPACTED)
    expect(sim.store.compactRevision).toBe(3)
  })

  test('rejects a revision above the newest one', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    expect(() => sim.store.compact(3)).toThrow('future revision')
    await sim.compact(2)
    expect(sim.lines()).toEqual(['a=1 2/2/1'])
  })

  test('accepts revisions 0 and 1 in an empty store, as etcd does', async () => {
    const sim = await StoreSimulation.open()
    sim.store.compact(0)
    await sim.compact(1)
    expect(sim.store.compactRevision).toBe(1)
  })

  test('makes reads below the revision fail immediately', async () => {
    const sim = await StoreSimulation.open()
    for (let i = 0; i < 4; i++) sim.put('a', `${i}`)
    sim.store.compact(3)
    expect(() => sim.lines(ALL, { revision: 2 })).toThrow(COMPACTED)
    expect(sim.lines(ALL, { revision: 3 })).toEqual(['a=1 2/3/2'])
    expect(sim.lines()).toEqual(['a=3 2/5/4'])
  })

  test('keeps the state at the revision, and all later versions', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    sim.put('b', '1')
    sim.put('a', '2')
    sim.put('a', '3')
    sim.put('a', '4')
    await sim.compact(5)
    expect(sim.rows()).toEqual(['3.0 b', '5.0 a', '6.0 a'])
  })

  test('keeps the later of two versions from the same transaction', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    const transaction = sim.store.begin()
    transaction.deleteRange(toPointInterval('a'))
    transaction.put('a', text('2'), 0n)
    transaction.end()
    await sim.compact(3)
    expect(sim.rows()).toEqual(['3.0t a', '3.1 a'])
    expect(sim.lines()).toEqual(['a=2 3/3/1'])
  })
})

describe('a tombstone', () => {
  /** Puts `a` at revision 2, deletes it at 3, and puts `b` at 4. */
  async function deleted(): Promise<StoreSimulation> {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    sim.delete('a')
    sim.put('b', '1')
    return sim
  }

  test('above the compact revision is kept, and so is the deleted version', async () => {
    const sim = await deleted()
    await sim.compact(2)
    expect(sim.rows()).toEqual(['2.0 a', '3.0t a', '4.0 b'])
    expect(sim.lines(ALL, { revision: 2 })).toEqual(['a=1 2/2/1'])
  })

  test('at the compact revision is kept, but the deleted version is removed', async () => {
    const sim = await deleted()
    await sim.compact(3)
    expect(sim.rows()).toEqual(['3.0t a', '4.0 b'])
    expect(sim.store.history(3, 10).changes.map(changeLine)).toEqual(['3: -a', '4: +b=1'])
  })

  test('below the compact revision is removed, which leaves no trace of the key', async () => {
    const sim = await deleted()
    await sim.compact(4)
    expect(sim.rows()).toEqual(['4.0 b'])
    sim.put('a', '2')
    expect(sim.lines(toPointInterval('a'))).toEqual(['a=2 5/5/1'])
  })

  test('kept by one compaction is removed by the next', async () => {
    const sim = await deleted()
    await sim.compact(3)
    await sim.compact(4)
    expect(sim.rows()).toEqual(['4.0 b'])
  })

  test('below the compact revision is removed even if the key has been re-created', async () => {
    const sim = await deleted()
    sim.put('a', '2')
    await sim.compact(4)
    expect(sim.rows()).toEqual(['4.0 b', '5.0 a'])
    expect(sim.lines(ALL, { revision: 4 })).toEqual(['b=1 4/4/1'])
    await sim.compact(5)
    expect(sim.lines(toPointInterval('a'))).toEqual(['a=2 5/5/1'])
  })

  test('at the compact revision survives a restart', async () => {
    const sim = await deleted()
    await sim.compact(3)
    await sim.restart()
    expect(sim.store.history(3, 10).changes.map(changeLine)).toEqual(['3: -a', '4: +b=1'])
    await sim.compact(4)
    expect(sim.rows()).toEqual(['4.0 b'])
  })
})

describe('compaction in slices', () => {
  /** Puts 2500 keys three times: revisions 2 to 7501. */
  async function large(): Promise<StoreSimulation> {
    const sim = await StoreSimulation.open()
    for (let round = 0; round < 3; round++)
      for (let i = 0; i < 2500; i++) sim.put(`key ${i}`, `${round}`)
    return sim
  }

  test('removes 1000 revisions per slice, while reads stay correct', async () => {
    const sim = await large()
    const before = sim.lines(ALL, { revision: 6000 })
    const sizes = new Set<number>()
    sim.store.compact(6000)
    let done = false
    sim.store.compactionDone.then(() => {
      done = true
    })
    while (!done) {
      sim.clock.advance(10)
      await sim.turn()
      sizes.add(sim.rows().length)
      expect(sim.lines(ALL, { revision: 6000 })).toEqual(before)
    }
    expect(sizes.size).toBeGreaterThanOrEqual(4)
    // The state at revision 6000 and all later versions.
    expect(sim.rows().length).toBe(2500 + 1501)
  })

  test('writes succeed while a compaction is running', async () => {
    const sim = await large()
    sim.store.compact(7501)
    while (sim.rows().length > 5000) {
      sim.clock.advance(10)
      await sim.turn()
    }
    sim.put('key 0', 'new')
    sim.delete('key 1')
    await sim.until(sim.store.compactionDone)
    expect(sim.lines(toPointInterval('key 0'))).toEqual(['key 0=new 2/7502/4'])
    expect(sim.lines(toPointInterval('key 0'), { revision: 7501 })).toEqual(['key 0=2 2/5002/3'])
    expect(sim.lines(toPointInterval('key 1'), { revision: 7501 })).toEqual(['key 1=2 3/5003/3'])
    expect(sim.rows().length).toBe(2502)
  })

  test('a slice can end between two versions of a key from the same transaction', async () => {
    const sim = await StoreSimulation.open()
    sim.put('x', '1') // 2
    const transaction = sim.store.begin()
    transaction.deleteRange(toPointInterval('x'))
    for (let i = 0; i < 1500; i++) transaction.put(`key ${i}`, text(''), 0n)
    transaction.put('x', text('2'), 0n)
    transaction.end() // 3
    sim.put('y', '1') // 4
    sim.put('x', '3') // 5
    await sim.compact(4)
    expect(sim.lines(toPointInterval('x'), { revision: 4 })).toEqual(['x=2 3/3/1'])
    expect(sim.rows().filter((row) => row.endsWith(' x'))).toEqual(['3.1501 x', '5.0 x'])
  })

  test('a compaction can be scheduled while another one is running', async () => {
    const sim = await large()
    sim.store.compact(3000)
    const first = sim.store.compactionDone
    sim.store.compact(5000)
    sim.store.compact(7501)
    await sim.until(first)
    expect(sim.lines(ALL, { revision: 7501 }).length).toBe(2500)
    await sim.until(sim.store.compactionDone)
    expect(sim.rows().length).toBe(2500)
  })

  test('after a crash in any slice, the compaction resumes and the revision is unchanged', async () => {
    for (const slices of [0, 1, 2, 3, 5]) {
      const sim = await large()
      sim.delete('key 7')
      await sim.backend.commit()
      sim.store.compact(7502)
      await sim.backend.commit()
      for (let i = 0; i < slices; i++) {
        sim.clock.advance(10)
        await sim.turn()
      }
      await sim.backend.commit()
      await sim.crash()
      expect([sim.store.revision, sim.store.compactRevision]).toEqual([7502, 7502])
      expect(sim.store.range(ALL, { countOnly: true }).count).toBe(2499)
      await sim.until(sim.store.compactionDone)
      expect(sim.rows().length).toBe(2500)
      expect(sim.put('key 7', 'again')).toBe(7503)
    }
  })

  test('the revision survives a restart even if all keys have been deleted and compacted', async () => {
    const sim = await StoreSimulation.open()
    sim.put('a', '1')
    sim.delete('a')
    const transaction = sim.store.begin()
    transaction.put('b', text('1'), 0n)
    transaction.deleteRange(toPointInterval('b'))
    transaction.end()
    await sim.compact(4)
    await sim.restart()
    expect(sim.store.revision).toBe(4)
    expect(sim.put('c', '1')).toBe(5)
  })

  test('closing the store stops a compaction, and reopening the store resumes it', async () => {
    const sim = await large()
    sim.store.compact(7501)
    await sim.turn()
    sim.store.close()
    await sim.store.compactionDone
    expect(sim.rows().length).toBeGreaterThan(2500)
    await sim.restart()
    await sim.until(sim.store.compactionDone)
    expect(sim.rows().length).toBe(2500)
  })

  test('a finished compaction does not run again after a restart', async () => {
    const sim = await large()
    await sim.compact(7501)
    await sim.restart()
    sim.backend.entries = () => {
      throw new Error('the records were read again')
    }
    await sim.until(sim.store.compactionDone)
    await sim.turn()
    expect(sim.fatal).toEqual([])
  })

  test('a compaction reads only the records written since the previous compaction', async () => {
    const sim = await large()
    await sim.compact(7501)
    sim.put('key 0', 'new')
    let seen = 0
    const entries = sim.backend.entries.bind(sim.backend)
    sim.backend.entries = (table, range) => {
      const all = [...entries(table, range)]
      seen += all.length
      return all
    }
    await sim.compact(7502)
    expect(seen).toBe(2)
  })
})
