/** Runs the simulation's workloads on a cluster of processes, and checks their history. */

import type { Client } from '../../../client/index.js'
import { checkRevisions } from '../../checkers/check-revisions.js'
import { checkClientWatch } from '../../checkers/client-watch.js'
import { checkLeaseExpirations } from '../../checkers/lease-expirations.js'
import { checkRegisterSample } from '../../checkers/linearizability/register-sample.js'
import { checkLocks } from '../../checkers/lock-rules.js'
import type { Operation, Violation } from '../../checkers/operation.js'
import { intentOf } from '../../checkers/recorder.js'
import type { StoreHistory } from '../../checkers/store-history.js'
import { checkWatch } from '../../checkers/watch-rules.js'
import { forkRandom } from '../fork-random.js'
import type { ChangeObserver } from './change-observer.js'
import type { Material } from './material.js'
import { NO_WORK } from './table.js'
import type { WorkPlan } from './work-plan.js'
import { startWorkloads, type Workloads } from './workloads.js'

/** Names of the clients that run the workloads. */
export const CLIENTS = ['c1', 'c2', 'c3', 'c4', 'c5']

/** Starts the workloads. `connect` returns the client for each of {@link CLIENTS}. */
export function startRealWorkloads(
  seed: number,
  stepsPerSecond: number,
  connect: (name: string) => Client,
): Workloads {
  const environment = {
    clock: { now: () => performance.now() },
    log: { add: () => {} },
    fork: (name: string) => forkRandom(seed, name),
    process: (name: string) => ({ connect: () => connect(name) }),
  }
  return startWorkloads(environment, createWorkPlan(stepsPerSecond))
}

/** Runs all checkers. The observer must have read the last revision. */
export function checkHistory(
  operations: readonly Operation[],
  material: Material,
  observer: ChangeObserver,
): { violations: Violation[]; storeHistory: StoreHistory; leasesExpired: number } {
  // The observer's watch does not show compactions.
  const compacted = operations.flatMap(({ call }) =>
    call.kind === 'compaction' ? [call.request.revision] : [],
  )
  const storeHistory = { ...observer.storeHistory(), compactRevision: Math.max(-1, ...compacted) }
  const leases = checkLeaseExpirations(material.leases, storeHistory, observer.observedMs)
  const violations = [
    ...material.violations,
    ...leases.violations,
    ...checkRevisions(operations, storeHistory),
    ...checkRegisterSample(operations),
    ...checkLocks(material.locks, operations, storeHistory),
    ...material.watchTraces.flatMap((trace) => checkWatch(trace, storeHistory)),
    ...[observer.record(), ...material.clientWatches].flatMap((one) =>
      checkClientWatch(one, storeHistory),
    ),
  ]
  return { violations, storeHistory, leasesExpired: leases.expired }
}

/** All workloads except compaction, which could remove events before the observer reads them. */
function createWorkPlan(stepsPerSecond: number): WorkPlan {
  return {
    clients: CLIENTS.length,
    pipelineShare: 0,
    sessionTtlSeconds: 5,
    stepsPerSecond,
    stepsUnderWayMax: 8,
    operationsMax: 1_000_000,
    weights: {
      ...NO_WORK,
      ...{ registers: 30, append: 20, transactions: 10 },
      ...{ watch: 2, clientWatch: 3, lease: 8, mutex: 5, election: 2 },
    },
    keys: 6,
    valueBytes: 0,
    timeoutMsMin: 500,
    timeoutMsMax: 3_000,
    slowReaderMs: 20,
    compactionIntervalMs: 60_000,
    watchersMax: 3,
    leaseTtlSecondsMin: 2,
    leaseTtlSecondsMax: 5,
    locks: 2,
  }
}

/** Whether an operation is a write that has succeeded. */
export function isAcknowledgedWrite({ call, answer }: Operation): boolean {
  return answer?.kind === 'ok' && intentOf(call) === 'write'
}
