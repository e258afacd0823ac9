/** Tests that the value cache respects its limit and never returns stale values. */

import { expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { ALL, StoreSimulation } from '../../test/support/mvcc/store-simulation.js'
import { KeyEntry } from './key-index.js'
import type { StoredKv } from './stored-kv.js'
import { ValueCache } from './value-cache.js'

function kvOf(entry: KeyEntry, size: number): StoredKv {
  const value = new Uint8Array(size).fill(size)
  return { key: entry.key, createRevision: 2, modRevision: 2, version: 1, value, lease: 0n }
}

test('stays below its limit and evicts the oldest entries first', async () => {
  const reads = fc.array(fc.tuple(fc.nat(30), fc.nat(9000)), { maxLength: 300 })
  await fc.assert(
    fc.property(reads, fc.constantFrom(0, 5000, 100_000), (reads, bytesMax) => {
      const cache = new ValueCache(bytesMax)
      const entries = Array.from({ length: 31 }, (_, i) => new KeyEntry(`${i}`))
      for (const [i, size] of reads) {
        const entry = entries[i]!
        if (entry.cached) continue
        const kept = cache.keep(entry, kvOf(entry, size))
        expect(Buffer.alloc(size, size % 256).equals(kept.value)).toBe(true)
        expect(cache.bytes).toBeLessThanOrEqual(bytesMax)
        const held = entries.flatMap(({ cached }) => cached ?? [])
        const bytes = held.reduce((sum, kv) => sum + 200 + kv.key.length + kv.value.length, 0)
        expect(bytes).toBeLessThanOrEqual(cache.bytes)
      }
    }),
  )
})

test('keeps values until it is full, then evicts the oldest one', () => {
  const cache = new ValueCache(100_000)
  const entries = Array.from({ length: 100 }, (_, i) => new KeyEntry(`${100 + i}`))
  for (const entry of entries) cache.keep(entry, kvOf(entry, 1000 - 203))
  expect(entries.every(({ cached }) => cached?.value.length === 797)).toBe(true)
  cache.keep(new KeyEntry('new'), kvOf(new KeyEntry('new'), 797))
  expect(entries.map(({ cached }) => cached !== undefined)).toEqual([
    false,
    ...Array(99).fill(true),
  ])
})

test('a large value does not evict the others', () => {
  const cache = new ValueCache(100_000)
  const [small, large] = [new KeyEntry('small'), new KeyEntry('large')]
  cache.keep(small, kvOf(small, 100))
  cache.keep(large, kvOf(large, 5000))
  expect([small.cached?.value.length, large.cached]).toEqual([100, undefined])
})

test('a read after a put or a deletion never returns a stale value', async () => {
  const sim = await StoreSimulation.open()
  for (let i = 0; i < 300; i++) {
    sim.put('a', `${i}`)
    expect(sim.lines(ALL)).toEqual([`a=${i} 2/${i + 2}/${i + 1}`])
    expect(sim.lines(ALL)).toEqual([`a=${i} 2/${i + 2}/${i + 1}`])
  }
  sim.delete('a')
  expect(sim.lines(ALL)).toEqual([])
  expect(sim.store.get('a')).toBeUndefined()
})
