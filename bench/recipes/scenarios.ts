/** All scenarios of `npm run bench -- recipes` by name. */

import { barrier, groupJoins, jobs, latch, restoredKeys, rounds, terms } from './coordination.js'
import { etcd3Lock, etcd3Transfers } from './etcd3-scenarios.js'
import { permits, readers, threeLocks, workerIds, writers } from './held-resources.js'
import { contendedLock, failOver, uncontendedLock } from './locks.js'
import { manyJobs } from './many-jobs.js'
import { consume, enqueue, queueLatency } from './queues.js'
import type { Scenario } from './scenario.js'
import { transfers } from './transfers.js'
import { counter, limiter, publish, sequence, settings, topicLatency } from './values.js'
import { cacheConsistentReads, cacheReads, registrations } from './views.js'

/** The scenario for our client, and for etcd3 if it has the recipe. */
export interface Row {
  readonly ours: Scenario
  readonly etcd3?: Scenario
}

/** In the order in which they run. */
export const SCENARIOS: Readonly<Record<string, Row>> = {
  lock: { ours: uncontendedLock, etcd3: etcd3Lock },
  'lock-10': { ours: contendedLock(10) },
  'lock-100': { ours: contendedLock(100) },
  'stm-1%': { ours: transfers(0.01), etcd3: etcd3Transfers(0.01) },
  'stm-10%': { ours: transfers(0.1), etcd3: etcd3Transfers(0.1) },
  'stm-50%': { ours: transfers(0.5), etcd3: etcd3Transfers(0.5) },
  enqueue: { ours: enqueue },
  consume: { ours: consume },
  'queue-latency': { ours: queueLatency },
  'fail-over': { ours: failOver },
  cache: { ours: cacheReads },
  'cache-consistent': { ours: cacheConsistentReads },
  registry: { ours: registrations },
  read: { ours: readers },
  write: { ours: writers },
  semaphore: { ours: permits },
  multilock: { ours: threeLocks },
  'worker-id': { ours: workerIds },
  counter: { ours: counter },
  sequence: { ours: sequence },
  'rate-limiter': { ours: limiter },
  config: { ours: settings },
  publish: { ours: publish },
  'topic-latency': { ours: topicLatency },
  'double-barrier': { ours: rounds },
  barrier: { ours: barrier },
  latch: { ours: latch },
  group: { ours: groupJoins },
  'persistent-node': { ours: restoredKeys },
  'leader-selector': { ours: terms },
  cron: { ours: jobs },
  'cron-1000': { ours: manyJobs(1_000) },
  'cron-10000': { ours: manyJobs(10_000) },
  'cron-100000': { ours: manyJobs(100_000) },
}
