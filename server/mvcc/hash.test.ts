/** Tests that HashKV depends only on the history, not on the progress of a compaction. */

import { describe, expect, test } from '@jest/globals'
import { between, StoreSimulation, text } from '../../test/support/mvcc/store-simulation.js'
import { crc32c } from '../storage/crc32c.js'
import { toPointInterval } from './interval.js'

/** Opens a store with a small, fixed history. */
async function openWithHistory(): Promise<StoreSimulation> {
  const sim = await StoreSimulation.open()
  sim.put('a', '1') // 2
  sim.put('b', '1') // 3
  sim.put('a', '2') // 4
  sim.delete('b') // 5
  sim.put('c', '1') // 6
  sim.put('a', '3') // 7
  sim.delete('c') // 8
  sim.put('b', '2') // 9
  return sim
}

function hashOfRows(sim: StoreSimulation, keep: (row: string) => boolean = () => true): number {
  const rows = sim.rows()
  let hash = crc32c(Buffer.from('key'))
  let at = 0
  for (const [key, record] of sim.backend.entries('kv')) {
    if (keep(rows[at++]!)) hash = crc32c(record, crc32c(Buffer.from(key, 'latin1'), hash))
  }
  return hash
}

describe('hash', () => {
  test('of an empty store is the CRC-32C of the word "key"', async () => {
    const sim = await StoreSimulation.open()
    expect(await sim.store.hash(0)).toEqual({
      hash: crc32c(Buffer.from('key')),
      compactRevision: -1,
      revision: 1,
    })
  })

  test('covers backend keys and records up to the revision, in order', async () => {
    const sim = await openWithHistory()
    const { hash, revision } = await sim.store.hash(0)
    expect([hash, revision]).toEqual([hashOfRows(sim), 9])
    const early = await sim.store.hash(4)
    expect(early).toEqual({
      hash: hashOfRows(sim, (row) => Number.parseInt(row, 10) <= 4),
      compactRevision: -1,
      revision: 4,
    })
  })

  test('cannot be computed for revisions below the compact revision or above the newest one', async () => {
    const sim = await openWithHistory()
    await sim.compact(5)
    await expect(sim.store.hash(4)).rejects.toThrow('compacted')
    await expect(sim.store.hash(10)).rejects.toThrow('future revision')
    expect(await sim.store.hash(5)).toMatchObject({ revision: 5, compactRevision: 5 })
  })

  test('includes compacted versions only if they are the newest at the hashed revision', async () => {
    const sim = await openWithHistory()
    await sim.compact(5)
    // At revision 9, a has version 7.0 and b has 9.0, so 4.0 (a) and 5.0t (b) are left out.
    expect(sim.rows()).toEqual(['4.0 a', '5.0t b', '6.0 c', '7.0 a', '8.0t c', '9.0 b'])
    const late = (row: string) => Number.parseInt(row, 10) > 5
    expect((await sim.store.hash(9)).hash).toBe(hashOfRows(sim, late))
    // At revision 6, a still has version 4.0.
    const at6 = (row: string) => row === '4.0 a' || row === '6.0 c'
    expect((await sim.store.hash(6)).hash).toBe(hashOfRows(sim, at6))
  })

  test('does not change as a compaction progresses', async () => {
    for (let compact = 2; compact <= 9; compact++) {
      const done = await openWithHistory()
      await done.compact(compact)
      const pending = await openWithHistory()
      pending.store.compact(compact)
      for (let revision = compact; revision <= 9; revision++)
        expect(await pending.store.hash(revision)).toEqual(await done.store.hash(revision))
    }
  })

  test('does not change when a compaction removes the last key', async () => {
    const emptied = async () => {
      const sim = await openWithHistory()
      sim.delete(between('')) // 10
      return sim
    }
    for (let compact = 2; compact <= 10; compact++) {
      const done = await emptied()
      await done.compact(compact)
      const pending = await emptied()
      pending.store.compact(compact)
      expect(await pending.store.hash(10)).toEqual(await done.store.hash(10))
    }
  })

  test('ignores writes and compactions that start during the computation', async () => {
    const grow = async () => {
      const sim = await StoreSimulation.open()
      for (let i = 0; i < 2500; i++) sim.put(`key ${i}`, '1') // 2 to 2501
      // Last keys first, so that a compaction would begin with the records that are hashed last.
      for (let i = 2499; i >= 0; i--) sim.put(`key ${i}`, '2')
      await sim.compact(2501)
      return sim
    }
    const calm = await grow()
    const busy = await grow()
    const hashing = busy.store.hash(2501)
    busy.put('key 2400', 'new')
    busy.store.compact(5001)
    expect(await busy.until(hashing)).toEqual(await calm.until(calm.store.hash(2501)))
    await busy.until(busy.store.compactionDone)
    expect(busy.rows().length).toBe(2501)
  })

  test('equals the hash that etcd 3.4.23 returns after the same commands', async () => {
    const sim = await openWithHistory()
    const transaction = sim.store.begin()
    transaction.deleteRange(toPointInterval('a'))
    transaction.put('d', text('9'), 0n)
    transaction.deleteRange(toPointInterval('c'))
    transaction.put('e', text('8'), 0n)
    transaction.end() // 10
    const hash = async (revision: number) => (await sim.store.hash(revision)).hash
    expect(await hash(2)).toBe(2587454935)
    expect(await hash(5)).toBe(1416966122)
    expect(await hash(10)).toBe(1816400704)
    await sim.compact(4)
    expect([await hash(6), await hash(9)]).toEqual([2664599291, 2234856274])
    await sim.compact(5)
    expect([await hash(6), await hash(9)]).toEqual([709067906, 1354552807])
    await sim.compact(9)
    expect(await hash(10)).toBe(1168522539)
    sim.delete(between('')) // 11
    expect(await hash(11)).toBe(4093068091)
    await sim.compact(11)
    expect(await hash(11)).toBe(1084519789)
  })

  test('for clients stays the same when its revision is compacted, but not for peers', async () => {
    const [sim, restarted] = [await openWithHistory(), await openWithHistory()]
    const before = await sim.store.hash(7)
    sim.store.compact(7, true)
    expect(await sim.until(sim.store.hashForClient(7))).toEqual(before)
    await restarted.compact(7)
    await restarted.restart()
    expect(await sim.store.hash(7)).toEqual(await restarted.store.hashForClient(7))
    await sim.compact(9)
    expect(await sim.store.hashForClient(7)).toEqual(before)
  })

  test('fails if the store is closed during the computation', async () => {
    const sim = await StoreSimulation.open()
    for (let i = 0; i < 1500; i++) sim.put(`key ${i}`, 'x')
    const hashing = sim.store.hash(0)
    sim.store.close()
    await expect(hashing).rejects.toThrow('closed while a hash was computed')
  })
})
