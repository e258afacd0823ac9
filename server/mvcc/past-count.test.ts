/** Tests that counts and scans at any revision are exact, and do not visit every key. */

import { expect, test } from '@jest/globals'
import { RangeRequest, SortOrder } from '../../client/wire/generated/rpc.js'
import fc from '../../test/support/fast-check.js'
import { StoreSimulation, text } from '../../test/support/mvcc/store-simulation.js'
import { contains } from './interval.js'
import { type KeyEntry, KeyIndex } from './key-index.js'
import { countRangeKeys, encodeRange } from './large-range.js'
import { executeRange } from './range-query.js'

const toKey = (i: number) => `k${String(i).padStart(5, '0')}`
const KEYS = 8_000
const ALL_KEYS = Array.from({ length: 9_000 }, (_, i) => toKey(i))
const joinKeys = (entries: readonly { key: string }[]) => entries.map(({ key }) => key).join()

async function openFilled() {
  const sim = await StoreSimulation.open(100)
  const write = sim.store.begin()
  for (let i = 0; i < KEYS; i++) write.put(toKey(i), text('v'), 0n)
  const { revision } = write.end()
  const page = { key: text('k'), rangeEnd: text('l'), limit: 10, revision }
  return { sim, request: RangeRequest.create(page) }
}

/** Reads a page at once and in slices. Returns the number of keys that both have visited. */
async function readPage(sim: StoreSimulation, request: RangeRequest): Promise<number> {
  const before = sim.store.visitedKeys
  const view = sim.store.view(request.revision)
  let isDone = false
  const sliced = encodeRange(view, request).finally(() => {
    isDone = true
    view.close()
  })
  while (!isDone) await sim.turn()
  expect(await sliced).toMatchObject({ count: KEYS, more: true })
  expect(executeRange(sim.store, request)).toMatchObject({ count: KEYS, more: true })
  return sim.store.visitedKeys - before
}

test('a page at a past revision visits only the keys near later changes', async () => {
  const { sim, request } = await openFilled()
  sim.put(`${toKey(4_000)}-new`, 'v')
  expect(await readPage(sim, request)).toBeLessThan(KEYS / 10)
})

test('if keys have changed everywhere, further pages at that revision do not count them again', async () => {
  const { sim, request } = await openFilled()
  const write = sim.store.begin()
  for (let i = 0; i < KEYS; i += 10) write.deleteKey(toKey(i))
  write.end()
  await readPage(sim, request)
  sim.put(`${toKey(4_000)}-new`, 'v')
  expect(await readPage(sim, request)).toBeLessThan(KEYS / 10)
})

test('a page at a past revision skips the keys that were created later', async () => {
  const { sim, request } = await openFilled()
  const write = sim.store.begin()
  for (let i = 0; i < KEYS; i++) write.put(`${toKey(5)}/${i}`, text('v'), 0n)
  write.end()
  expect(await readPage(sim, request)).toBeLessThan(KEYS / 10)
})

test('reads and deletions do not visit the keys that were deleted earlier', async () => {
  const { sim, request } = await openFilled()
  const write = sim.store.begin()
  for (let i = 0; i < KEYS; i++) if (i % 3_000 !== 2_000) write.deleteKey(toKey(i))
  const past = write.end().revision
  sim.put(toKey(KEYS), 'v')
  const before = sim.store.visitedKeys
  for (const revision of [0, past])
    for (const sortOrder of [SortOrder.ASCEND, SortOrder.DESCEND])
      for (const limit of [0, 1]) {
        const { count } = executeRange(sim.store, { ...request, revision, sortOrder, limit })
        expect(count).toBe(revision === past ? 2 : 3)
      }
  const last = sim.store.begin()
  expect(last.deleteRange({ from: 'k', to: 'l' })).toHaveLength(3)
  last.end()
  expect(sim.store.visitedKeys - before).toBeLessThan(50)
})

test.each([1, 50])('a read of the last %i keys visits few others', async (limit) => {
  const { sim, request } = await openFilled()
  const last = { ...request, revision: 0, sortOrder: SortOrder.DESCEND, limit }
  const before = sim.store.visitedKeys
  const { kvs, ...totals } = executeRange(sim.store, last)
  expect(joinKeys(kvs)).toBe(`${ALL_KEYS.slice(KEYS - limit, KEYS).reverse()}`)
  expect(totals).toEqual({ count: KEYS, more: true })
  expect(sim.store.visitedKeys - before).toBeLessThan(limit + 20)
  expect(countRangeKeys(sim.store, last, sim.store.revision)).toBe(limit)
})

test('counts, scans and changes equal those of single keys while the index grows and is compacted', async () => {
  const place = fc.nat(6_000)
  const step = fc.record({
    kind: fc.constantFrom('put', 'put', 'delete', 'deleteRun', 'compact'),
    first: place,
    length: fc.nat(3_000),
    stride: fc.constantFrom(1, 1, 7, 500),
  })
  const check = fc.property(
    fc.array(step, { minLength: 8, maxLength: 14 }),
    fc.tuple(place, fc.option(place), fc.constantFrom(1, 200, Number.POSITIVE_INFINITY)),
    (steps, [start, end, keysMax]) => {
      const index = new KeyIndex()
      const interval = { from: toKey(start >> 2), to: end === null ? undefined : toKey(end) }
      let oldest = 1
      for (const [at, { kind, first, length, stride }] of steps.entries()) {
        const main = at + 1
        const keys = Array.from({ length: length / stride }, (_, i) => toKey(first + i * stride))
        const live = keys.flatMap((key) => index.get(key) ?? []).filter(({ isLive }) => isLive)
        if (kind === 'put') for (const key of keys) index.put(index.get(key), key, main, 0, 0n)
        else if (kind === 'delete') for (const entry of live) index.delete(entry, main, 0)
        else if (kind === 'deleteRun') index.deleteRun(live, main, 0)
        else {
          oldest = Math.max(oldest, main - 2)
          for (const key of ALL_KEYS) {
            const entry = index.get(key)
            if (entry && !entry.isLive && entry.main <= oldest)
              index.compact(entry.key, entry, true)
          }
        }
        const entries = ALL_KEYS.filter((key) => contains(interval, key)).flatMap(
          (key) => index.get(key) ?? [],
        )
        // Most steps ask for the same revision as the step before, whose totals are remembered.
        const past = Math.max(oldest, main - (main % 5))
        let counted = 0
        for (let from: string | undefined = interval.from; from !== undefined;) {
          const part = index.countAt({ from, to: interval.to }, past, keysMax)
          counted += part.weight
          from = part.next
        }
        expect(counted).toBe(entries.filter((entry) => entry.versionAt(past)).length)
        for (const revision of [past, Math.max(oldest, main - 1), main, undefined]) {
          const visited: KeyEntry[] = []
          index.scan(interval, (entry) => visited.push(entry) > 0, revision)
          const wasLive = (entry: KeyEntry) => entry.versionAt(revision ?? main)
          const found = revision === undefined ? visited : visited.filter(wasLive)
          expect(joinKeys(found)).toBe(joinKeys(entries.filter(wasLive)))
          const reversed: KeyEntry[] = []
          index.scan(interval, (entry) => reversed.push(entry) > 0, revision, true)
          expect(joinKeys(reversed.reverse())).toBe(joinKeys(visited))
        }
        expect(index.findChange(interval, past + 1, Number.POSITIVE_INFINITY)).toBe(
          Math.min(...entries.map((entry) => entry.findChange(past + 1))),
        )
      }
    },
  )
  await fc.assert(check, { numRuns: 20 })
})
