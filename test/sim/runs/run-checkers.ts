/** Passes the records of a completed run to all checkers, and returns the first violation. */

import { checkAccesses } from '../../checkers/access-rules.js'
import { checkApplications } from '../../checkers/application-rules.js'
import { checkDoubleBarriers } from '../../checkers/check-double-barriers.js'
import {
  type ClockBounds,
  checkLossNotifications,
} from '../../checkers/check-loss-notifications.js'
import { checkRevisions } from '../../checkers/check-revisions.js'
import { checkClientWatch } from '../../checkers/client-watch.js'
import type { CommittedEntry } from '../../checkers/committed.js'
import { checkCron } from '../../checkers/cron-rules.js'
import { checkCronTimes, findMoveMs, readCronPuts } from '../../checkers/cron-times.js'
import { checkGroups } from '../../checkers/group-rules.js'
import { checkHandOvers } from '../../checkers/hand-over-rules.js'
import { type CalmPeriod, checkLeases } from '../../checkers/lease-rules.js'
import { checkRegisterSample } from '../../checkers/linearizability/register-sample.js'
import { checkLocks } from '../../checkers/lock-rules.js'
import { replayLog } from '../../checkers/log-replay.js'
import type { Operation, Violation } from '../../checkers/operation.js'
import { checkPipeline, type PipelineResult } from '../../checkers/pipeline-rules.js'
import { checkQueues } from '../../checkers/queue-rules.js'
import { checkSafeHalt, type MemberExit } from '../../checkers/safe-halt.js'
import { checkSwaps } from '../../checkers/swap-rules.js'
import { checkTickFates } from '../../checkers/tick-fates.js'
import { checkWatch } from '../../checkers/watch-rules.js'
import { CRON_GROUP } from '../../support/workloads/cron.js'
import type { Material } from '../../support/workloads/material.js'
import { QUEUE_ATTEMPTS_MAX } from '../../support/workloads/queue.js'
import { clockRates } from '../faults/clocks.js'
import type { Plan } from '../plans/plan.js'

/** Input for the checkers. */
export interface SimulationMaterial {
  readonly plan: Plan
  readonly committed: readonly CommittedEntry[]
  readonly operations: readonly Operation[]
  readonly material: Material
  /** Processes whose calls use the pipeline. */
  readonly pipelined: ReadonlySet<string>
  /** Members that shut down after a fatal error. */
  readonly ends: readonly MemberExit[]
  /** The period without faults at the end; undefined if there was none. */
  readonly calm: CalmPeriod | undefined
  /** Whether a client process was paused at a given true time. */
  readonly pauses: (process: string, ms: number) => boolean
}

/** Result of the checkers. */
export interface CheckResult {
  /** The first violation. */
  readonly violation: Violation | undefined
  readonly pipeline: PipelineResult
  /** Number of times that a worker became the dispatcher of a queue. */
  readonly dispatcherTerms: number
}

/** Runs the checkers in order until one reports a violation. */
export function runCheckers(evidence: SimulationMaterial): CheckResult {
  const { committed, operations, material, pipelined } = evidence
  const replayed = replayLog(committed)
  const { storeHistory } = replayed
  const pipeline = checkPipeline({ operations, log: storeHistory.log ?? [], pipelined })
  const cronPuts = readCronPuts(storeHistory.events, CRON_GROUP)
  const checks: (() => readonly Violation[])[] = [
    () => material.violations,
    () => checkAccesses(material.accesses, committed),
    () => replayed.violations,
    () => checkRevisions(operations, storeHistory),
    () => pipeline.violations,
    () =>
      material.watchTraces.flatMap((trace) =>
        withRulePrefix('watch', checkWatch(trace, storeHistory)),
      ),
    () =>
      material.clientWatches.flatMap((one) =>
        withRulePrefix('client watch', checkClientWatch(one, storeHistory)),
      ),
    () =>
      checkLeases({
        ...clockRates(evidence.plan),
        records: material.leases,
        committed: storeHistory.log ?? [],
        events: storeHistory.events,
        calm: evidence.calm,
      }),
    // Check only why members exited. The other checkers cover the responses more strictly.
    () => checkSafeHalt({ operations: [], turns: [], ends: evidence.ends }),
    () => checkRegisterSample(operations),
    () => checkLocks(material.locks, operations, storeHistory),
    () =>
      checkLossNotifications({
        ...storeHistory,
        grants: material.locks.grants,
        clocks: toClockBounds(evidence.plan),
        pauses: evidence.pauses,
      }),
    () => checkDoubleBarriers(material.visits, storeHistory),
    () => checkGroups(material.groups, storeHistory),
    () => checkSwaps(material.swaps, storeHistory.events),
    () =>
      checkQueues(material.queues, storeHistory.events, QUEUE_ATTEMPTS_MAX, {
        applied: replayed.applied,
        driftMax: evidence.plan.clockDriftMax,
        aheadMsMax: evidence.plan.stutter?.aheadMsMax ?? 0,
      }),
    // Jobs named `once-<n>` run a single time. The workload may move that time back.
    () =>
      checkCron(material.cronCalls, {
        overlaps: !isSteady(evidence.plan),
        reorders: /^once/,
        requestOf: (call) => findMoveMs(call, cronPuts),
      }),
    () => checkCronTimes(material.cronCalls, cronPuts),
    () => checkTickFates(storeHistory.events),
    () =>
      checkHandOvers(material.handOvers, {
        events: storeHistory.events,
        committed,
        applied: replayed.applied,
        electionTimeoutMs: evidence.plan.member.electionTimeoutMs,
      }),
    () => checkApplications(material.applications, storeHistory.events),
  ]
  const dispatcherTerms = storeHistory.events.filter(
    ({ kv }) => kv.version > 0 && kv.key.endsWith('/control/dispatcher'),
  ).length
  for (const check of checks) {
    const [first] = check()
    if (first !== undefined) return { violation: first, pipeline, dispatcherTerms }
  }
  return { violation: undefined, pipeline, dispatcherTerms }
}

/** Returns bounds for all clocks. Faults change the clock rates of members, but not of clients. */
function toClockBounds(plan: Plan): ClockBounds {
  return {
    serverRateMax: clockRates(plan).rateMax,
    holderRateMin: 1 - plan.clockDriftMax,
    holderAheadMsMax: plan.stutter?.aheadMsMax ?? 0,
  }
}

/**
 * Whether all clocks run at the same rate. If they do, a holder learns of a loss before its lease
 * expires, so no two holders overlap.
 */
function isSteady(plan: Plan): boolean {
  const { rateMax, rateMin } = clockRates(plan)
  return rateMax === 1 && rateMin === 1
}

function withRulePrefix(checker: string, violations: readonly Violation[]): Violation[] {
  return violations.map((one) => ({ ...one, rule: `${checker}: ${one.rule}` }))
}
