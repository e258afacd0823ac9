/** Tests that a range read in slices has the same result as one read in a single turn. */

import { describe, expect, test } from '@jest/globals'
import {
  RangeRequest,
  RangeResponse,
  SortOrder,
  SortTarget,
} from '../../client/wire/generated/rpc.js'
import fc from '../../test/support/fast-check.js'
import { between, line, StoreSimulation, text } from '../../test/support/mvcc/store-simulation.js'
import { decodeKey } from './interval.js'
import { encodeRange } from './large-range.js'
import { executeRange, executeRangeSteps } from './range-query.js'
import { runAtOnce } from './steps.js'
import type { StoredKv } from './stored-kv.js'

/** Reads a range in slices, and calls `meanwhile` before each turn of the event loop. */
async function readInSlices(
  sim: StoreSimulation,
  request: RangeRequest,
  meanwhile: () => void = () => {},
) {
  const view = sim.store.view(request.revision)
  // Sorts by value take both ways.
  if (request.limit % 2 === 1) Object.defineProperty(view, 'heldKeysMax', { value: 0 })
  let done = false
  const response = encodeRange(view, request).finally(() => {
    done = true
    view.close()
  })
  let turns = 0
  while (!done) {
    meanwhile()
    turns++
    await sim.turn()
  }
  const { pieces, more, count } = await response
  const { kvs } = RangeResponse.decode(Buffer.concat(pieces))
  const lines = kvs.map((kv) => line({ ...kv, key: decodeKey(kv.key) } as StoredKv))
  return { lines, more, count, turns }
}

const ALL = { key: text('a'), rangeEnd: Uint8Array.of(0) }

async function openWithKeys(keys: number, sliceRecords: number): Promise<StoreSimulation> {
  const sim = await StoreSimulation.open(sliceRecords)
  for (let i = 0; i < keys; i++) sim.put(`k${String(i).padStart(3, '0')}`, `${i}`)
  return sim
}

test('a range read in slices has the same result as one read at once, even during writes and compactions', async () => {
  const filter = fc.oneof(
    { weight: 4, arbitrary: fc.constant(0) },
    fc.integer({ min: -1, max: 40 }),
  )
  const anyRequest = fc.record({
    key: fc.constantFrom('a', 'k000', 'k010', 'k020').map(text),
    rangeEnd: fc.constantFrom('\0', 'k015', 'z').map(text),
    limit: fc.integer({ min: -1, max: 20 }),
    sortOrder: fc.constantFrom(SortOrder.NONE, SortOrder.ASCEND, SortOrder.DESCEND),
    sortTarget: fc.constantFrom(
      SortTarget.KEY,
      SortTarget.VERSION,
      SortTarget.CREATE,
      SortTarget.MOD,
      SortTarget.VALUE,
    ),
    keysOnly: fc.boolean(),
    countOnly: fc.boolean(),
    // At revision 31, all keys exist. Later, every third one is deleted, then every second one is
    // put.
    revision: fc.constantFrom(0, 25, 31, 35, 45, 56),
    minModRevision: filter,
    maxModRevision: filter,
    minCreateRevision: filter,
    maxCreateRevision: filter,
  })
  await fc.assert(
    fc.property(anyRequest, fc.integer({ min: 1, max: 12 }), async (init, sliceRecords) => {
      const sim = await openWithKeys(30, sliceRecords)
      const name = (i: number) => `k${String(i).padStart(3, '0')}`
      for (let i = 0; i < 30; i += 3) sim.delete(name(i))
      for (let i = 0; i < 30; i += 2) sim.put(name(i), `again ${i}`)
      const request = RangeRequest.create(init)
      const { kvs, more, count } = executeRange(sim.store, request)
      for (const heldKeysMax of [0, 100]) {
        const added: StoredKv[] = []
        const sink = {
          stepKeys: sliceRecords,
          heldKeysMax,
          add: (kv: StoredKv) => added.push(kv) > 0,
        }
        const totals = runAtOnce(executeRangeSteps(sim.store, request, sink))
        expect([added.map(line), totals]).toEqual([kvs.map(line), { more, count }])
      }
      let next = 0
      const response = await readInSlices(sim, request, () => {
        if (next % 4 === 3) sim.store.compact(sim.store.revision)
        else if (next % 4 === 2) sim.delete(between('a'))
        else sim.put(name((next * 7) % 30), 'late')
        next++
      })
      expect(response).toMatchObject({ lines: kvs.map(line), more, count })
    }),
    { numRuns: 300 },
  )
})

describe('turns', () => {
  test('concurrent ranges take turns with each other and with other work', async () => {
    const sim = await openWithKeys(100, 10)
    const order: string[] = []
    const view = sim.store.view(0)
    const scan = async (name: string) => {
      let keys = 0
      await view.scan(between('a'), () => {
        if (keys++ % 10 === 0) order.push(name)
        return 0
      })
    }
    const both = Promise.all([scan('a'), scan('b')])
    // The first slice of each scan runs synchronously.
    expect(order).toEqual(['a', 'b'])
    for (let i = 0; i < 4; i++) {
      await sim.turn()
      order.push('-')
    }
    // Each '-' is other work that runs between two slices.
    expect(order.join('')).toBe('aba-b-a-b-')
    await both
    view.close()
  })

  test('a large sort takes several turns', async () => {
    const sim = await StoreSimulation.open()
    const transaction = sim.store.begin()
    for (let i = 0; i < 20_000; i++) transaction.put(`k${i}`, text(`${(i * 7919) % 20_000}`), 0n)
    transaction.end()
    const request = RangeRequest.create({ ...ALL, sortTarget: SortTarget.VALUE, limit: 0 })
    const { lines, turns } = await readInSlices(sim, request)
    const values = lines.map((each) => each.split(/[= ]/)[1]!)
    expect(values).toEqual([...values].sort())
    expect(turns).toBeGreaterThan(20)
  })
})

test('a compaction waits for reads that need versions it removes, but not for other reads', async () => {
  const sim = await openWithKeys(3, 10)
  const early = sim.store.view(2)
  sim.store.compact(4)
  const late = sim.store.view(4)
  for (let i = 0; i < 5; i++) await sim.turn()
  sim.put('k000', 'new')
  sim.store.compact(5)
  const seen: number[] = []
  await early.scan(between('a'), (_, { main }) => seen.push(main) && 0)
  expect(seen).toEqual([2])
  early.close()
  late.close()
  await sim.until(sim.store.compactionDone)
  expect(sim.rows()).toEqual(['3.0 k001', '4.0 k002', '5.0 k000'])
})

test('a read fails if its caller cancels it or the store is closed', async () => {
  const sim = await openWithKeys(150, 10)
  const controller = new AbortController()
  const { signal } = controller
  expect(await sim.store.view(0, () => signal).count(between('a'))).toBe(150)
  const view = sim.store.view(100, () => signal)
  controller.abort()
  await expect(view.count(between('a'))).rejects.toThrow(/cancel/i)
  sim.store.close()
  await expect(sim.store.view(100).count(between('a'))).rejects.toThrow('timed out')
})
