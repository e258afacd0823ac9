/** Counters, sequences and worker ids. */

import { Counter, Sequence, WorkerIds } from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'
import { createHandleRows } from './locks.js'

const counter = (s: Side, name = s.name) => new Counter(s.keyspace, name)
const workerIds = (s: Side) =>
  new WorkerIds(s.keyspace, s.name, { quarantineMs: s.choose().pick([0, 1_000]) })

async function useCounter(s: Scene) {
  if (s.random.chance(0.5)) await counter(s.other).add(7)
  return counter(s)
}

async function useWorkerIds(s: Scene) {
  if (s.random.chance(0.5)) await workerIds(s.other).acquire()
  return workerIds(s)
}

const sequence = (s: Scene) =>
  new Sequence(s.keyspace, s.name, { blockSize: s.random.pick([1, 10]) })

export const COUNTER_ROWS = [
  ...rows('Counter', 'reads timeoutMs', useCounter, { get: (one, c) => one.get(c.options) }),
  ...rows('Counter', 'writes timeoutMs', useCounter, {
    add: (one, c) => one.add(1, c.options),
    set: async (one, c) => void (await one.set(100 + c.i, c.options)),
  }),
  ...rows('Counter', 'writes timeoutMs', nothing, {
    compareAndSet: (_, c) => counter(c, c.id).compareAndSet(0, 1, c.options),
  }),
  // Each call takes more numbers than a block has left.
  ...rows('Sequence', 'writes timeoutMs', sequence, { next: (one, c) => one.next(10, c.options) }),

  ...rows('WorkerIds', 'writes waitMs', useWorkerIds, {
    acquire: (ids, c) => ids.acquire(c.options),
  }),
  ...rows('WorkerIds', 'writes timeoutMs', useWorkerIds, {
    tryAcquire: (ids, c) => ids.tryAcquire(c.options),
  }),
  ...rows('WorkerIds', 'reads timeoutMs', useWorkerIds, {
    participants: (ids, c) => ids.participants(c.options),
  }),
  // With a quarantine, a release sends no request.
  ...createHandleRows('WorkerId', '', (s) => new WorkerIds(s.keyspace, s.name).acquire()),
]
