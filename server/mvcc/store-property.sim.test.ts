/**
 * Tests the store against copies of all its earlier states, in random histories of transactions,
 * compactions, restarts and crashes.
 */

import { expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import {
  ALL,
  between,
  changeLine,
  line,
  StoreSimulation,
  text,
} from '../../test/support/mvcc/store-simulation.js'
import type { Interval } from './interval.js'
import { contains, toPointInterval } from './interval.js'
import type { StoredKv } from './stored-kv.js'

type Op =
  | { readonly kind: 'put'; readonly key: string; readonly value: string; readonly lease: bigint }
  | { readonly kind: 'delete'; readonly interval: Interval }

type Step =
  | { readonly kind: 'transaction'; readonly ops: readonly Op[] }
  | { readonly kind: 'compact'; readonly at: number }
  | { readonly kind: 'restart' | 'commit' | 'crash' | 'time' }

/** All states and changes by revision. */
class Model {
  states: Map<string, StoredKv>[] = [new Map(), new Map()]
  changes: string[] = ['', '']
  compacted = -1

  get revision(): number {
    return this.states.length - 1
  }

  transaction(ops: readonly Op[]): void {
    const state = new Map(this.states.at(-1))
    const modRevision = this.revision + 1
    const signs: string[] = []
    for (const op of ops) {
      if (op.kind === 'put') {
        const { key, lease } = op
        const before = state.get(key)
        const version = (before?.version ?? 0) + 1
        const createRevision = before?.createRevision ?? modRevision
        state.set(key, { key, createRevision, modRevision, version, value: text(op.value), lease })
        signs.push(`+${key}=${op.value}`)
      } else {
        for (const key of [...state.keys()].sort()) {
          if (!contains(op.interval, key)) continue
          state.delete(key)
          signs.push(`-${key}`)
        }
      }
    }
    if (signs.length === 0) return
    this.states.push(state)
    this.changes.push(`${modRevision}: ${signs.join(' ')}`)
  }

  at(revision: number, interval: Interval): StoredKv[] {
    const all = [...this.states[revision]!.values()].filter(({ key }) => contains(interval, key))
    return all.sort((a, b) => (a.key < b.key ? -1 : 1))
  }
}

function apply(sim: StoreSimulation, ops: readonly Op[]): void {
  const transaction = sim.store.begin()
  for (const op of ops) {
    if (op.kind === 'put') transaction.put(op.key, text(op.value), op.lease)
    else transaction.deleteRange(op.interval)
  }
  transaction.end()
}

function expectAlike(sim: StoreSimulation, model: Model): void {
  const { store } = sim
  expect([store.revision, store.compactRevision]).toEqual([model.revision, model.compacted])
  expect(store.keyCount).toBe(model.at(model.revision, ALL).length)
  const first = Math.max(model.compacted, 1)
  if (first > 1) expect(() => sim.lines(ALL, { revision: first - 1 })).toThrow('compacted')
  for (let revision = first; revision <= model.revision; revision++) {
    for (const interval of [ALL, between('b', 'd'), between('c'), toPointInterval('b')]) {
      const expected = model.at(revision, interval)
      expect(sim.lines(interval, { revision })).toEqual(expected.map(line))
      const limited = store.range(interval, { revision, limit: 2, keysOnly: true })
      expect(limited.count).toBe(expected.length)
      expect(limited.kvs.map(line)).toEqual(
        expected.slice(0, 2).map((kv) => line({ ...kv, value: text('') })),
      )
    }
  }
  const attached = model.at(model.revision, ALL).filter(({ lease }) => lease !== 0n)
  expect(store.leaseKeys()).toMatchObject(attached.map(({ key, lease }) => ({ key, lease })))
  // If the transaction at the compact revision overwrote its own changes, they may be compacted.
  const from = model.compacted > 0 ? model.compacted + 1 : 2
  const { changes, next } = store.history(from, 1000)
  expect(changes.map(changeLine)).toEqual(model.changes.slice(from))
  expect(next).toBe(Math.max(model.revision + 1, from))
  for (const { revision, events } of changes) {
    for (const { type, kv, prev } of events) {
      const before = model.states[revision - 1]!.get(kv.key)
      const known =
        before && revision - 1 >= model.compacted && !(type === 'put' && kv.version === 1)
      expect(prev && line(prev)).toBe(known ? line(before) : undefined)
    }
  }
}

/** Rewinds the model after a crash, which restores the state at the end of an earlier turn. */
function rewind(sim: StoreSimulation, model: Model, compactions: readonly number[]): void {
  model.states.length = sim.store.revision + 1
  model.changes.length = sim.store.revision + 1
  expect([-1, ...compactions]).toContain(sim.store.compactRevision)
  model.compacted = sim.store.compactRevision
}

const key = fc.constantFrom('a', 'b', 'b\0', 'c', 'd', '\xff')
const put = fc.record({
  kind: fc.constant('put' as const),
  key,
  value: fc.constantFrom('', '1', '2', 'a longer one'),
  lease: fc.constantFrom(0n, 0n, 7n, -1n),
})
const intervals = fc.oneof(
  key.map(toPointInterval),
  fc.tuple(key, fc.option(key, { nil: undefined })).map(([from, to]) => between(from, to)),
)
const remove = fc.record({ kind: fc.constant('delete' as const), interval: intervals })
const ops = fc.array(fc.oneof({ weight: 2, arbitrary: put }, remove), { maxLength: 4 })
const at = fc.double({ min: 0, max: 1, noNaN: true })
const other = fc.constantFrom<Step[]>(
  { kind: 'restart' },
  { kind: 'commit' },
  { kind: 'crash' },
  { kind: 'time' },
)
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: ops.map((ops): Step => ({ kind: 'transaction', ops })) },
  { weight: 3, arbitrary: at.map((at): Step => ({ kind: 'compact', at })) },
  { weight: 2, arbitrary: other },
)

async function runStep(sim: StoreSimulation, model: Model, step: Step, compactions: number[]) {
  switch (step.kind) {
    case 'transaction':
      apply(sim, step.ops)
      model.transaction(step.ops)
      return
    case 'compact': {
      const lowest = Math.max(model.compacted + 1, 1)
      if (lowest > model.revision) return
      const target = lowest + Math.floor(step.at * (model.revision - lowest))
      sim.store.compact(target)
      compactions.push(target)
      model.compacted = target
      return
    }
    case 'time':
      await sim.until(sim.store.compactionDone)
      return
    case 'commit':
      await sim.backend.commit()
      return
    case 'restart':
      await sim.restart()
      return
    case 'crash':
      await sim.crash()
      rewind(sim, model, compactions)
  }
}

test('reads at any revision return the right data after compactions, restarts and crashes', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
      const sim = await StoreSimulation.open()
      const model = new Model()
      const compactions: number[] = []
      for (const step of steps) {
        await runStep(sim, model, step, compactions)
        expectAlike(sim, model)
      }
      await sim.until(sim.store.compactionDone)
      expectAlike(sim, model)
      // Below the compact revision, each key has at most one version and no tombstone.
      const low = sim.rows().filter((row) => Number.parseInt(row, 10) < model.compacted)
      expect(low.length).toBeLessThanOrEqual(6)
      expect(low.filter((row) => row.includes('t '))).toEqual([])
      const hash = await sim.store.hash(0)
      await sim.restart()
      expect(await sim.store.hash(0)).toEqual(hash)
      expectAlike(sim, model)
      expect(sim.fatal).toEqual([])
    }),
    { numRuns: 150 },
  )
})

test('stores with the same history have the same hash, however far compaction has progressed', async () => {
  const steps = fc.array(fc.tuple(step, fc.boolean()), { maxLength: 30 })
  await fc.assert(
    fc.property(steps, async (steps) => {
      const eager = await StoreSimulation.open()
      const lazy = await StoreSimulation.open()
      const model = new Model()
      for (const [step, compare] of steps) {
        if (step.kind === 'restart') await lazy.restart()
        if (step.kind !== 'transaction' && step.kind !== 'compact') continue
        const before = model.compacted
        await runStep(eager, model, step, [])
        await eager.until(eager.store.compactionDone)
        // `lazy` removes nothing before the next turn of the event loop, in the next iteration.
        if (step.kind === 'transaction') apply(lazy, step.ops)
        else if (model.compacted > before) lazy.store.compact(model.compacted)
        if (!compare) continue
        for (let at = Math.max(model.compacted, 1); at <= model.revision; at++)
          expect(await lazy.store.hash(at)).toEqual(await eager.store.hash(at))
      }
    }),
    { numRuns: 300 },
  )
})
