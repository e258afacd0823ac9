/**
 * The plan for a run: its settings, drawn from a seed, as plain JSON.
 *
 * A plan contains everything that differs between runs. It can be stored, edited and run again, and
 * if its run fails, it can be reduced. The same plan always gives the same event log.
 */

import type { Tuning } from '../../../server/config/tuning.js'
import { forkRandom } from '../../support/fork-random.js'
import { SeededRandom } from '../../support/random.js'
import type { Stutter } from '../../support/simulator/sim-clock.js'
import type { WorkPlan } from '../../support/workloads/work-plan.js'
import { drawHangUps, type HangUpPlan } from '../faults/hang-ups.js'
import { drawMaintenance, type MaintenancePlan } from '../faults/maintenance.js'
import { drawPeerTls, type PeerTlsPlan } from '../faults/peer-tls.js'
import type { QueuePlan } from '../queues/queue-plan.js'
import type { ResetPlan } from '../runs/reset-run.js'
import { drawRunaway, type RunawayPlan } from '../runs/runaway-run.js'
import { type AuthPlan, drawAuth } from '../users/auth-plan.js'
import { drawFaults } from './draw-faults.js'
import { drawDisks, drawLinks } from './draw-machines.js'
import { drawMemberOptions, drawTuning } from './draw-members.js'
import { drawWorkFor } from './draw-work.js'
import type { BeyondPromise, Faults } from './fault-kinds.js'

/** Options of all members, named as in `MemberOptions`. */
export interface MemberPlan {
  readonly heartbeatIntervalMs: number
  readonly electionTimeoutMs: number
  readonly preVote: boolean
  readonly snapshotCount: number
  readonly snapshotCatchupEntries: number
  /** 0 stands for the default, which no run exceeds. */
  readonly quotaBackendBytes: number
  readonly watchProgressNotifyIntervalMs: number
  /** Missing in older stored plans. */
  readonly autoCompactionRetention?: string
}

/** Latency of a message: `minMs` plus an exponentially distributed time. The mean is `meanMs`. */
export interface LatencyPlan {
  readonly minMs: number
  readonly meanMs: number
}

/** Latencies between nodes. Each pair of nodes is either near or far apart. */
export interface LinksPlan {
  readonly near: LatencyPlan
  readonly far: LatencyPlan
  /** Probability that a pair of nodes is far apart: 0 is one data centre, 1 is several. */
  readonly farShare: number
}

/** Mean latency of disk operations in milliseconds, exponentially distributed. */
export interface DisksPlan {
  readonly callMsMean: number
  readonly syncMsMean: number
}

/** Everything that determines a run. */
export interface Plan {
  readonly seed: number
  /** Number of initial members, 1 to 7. */
  readonly members: number
  /** Duration of the fault phase in simulated milliseconds. */
  readonly safetyMs: number
  readonly member: MemberPlan
  /** Limits that differ from the defaults. */
  readonly tuning: Partial<Tuning>
  readonly links: LinksPlan
  readonly disks: DisksPlan
  /** Maximum relative deviation of a member's clock rate. */
  readonly clockDriftMax: number
  /** Random jumps of the clocks, as if work took time. They make long tasks yield earlier. */
  readonly stutter: Stutter | null
  readonly work: WorkPlan
  readonly faults: Faults
  /**
   * Faults beyond the guarantees: members may stop and lose data, but must not return data that was
   * never written.
   */
  readonly beyondPromise: BeyondPromise | null
  /** Replacements of the whole store. A run that has them has no other faults. */
  readonly resets?: ResetPlan
  /** Producers that never stop. Such a run has its own work and faults, and default limits. */
  readonly runaway?: RunawayPlan
  /** Users and changes to their permissions. Without it, authentication is disabled. */
  readonly auth?: AuthPlan
  /** Without it, members connect to each other in plain text. */
  readonly peerTls?: PeerTlsPlan
  /** Without it, there are no defragmentations and no corruption checks. */
  readonly maintenance?: MaintenancePlan
  /** Without it, no session has `releaseOn`. */
  readonly hangUps?: HangUpPlan
  /** Services that share a queue. Only the plans of `--workload queue` have them. */
  readonly queue?: QueuePlan
}

/** Percentages of runs with authentication and with TLS, among those whose store is never lost. */
const AUTH_PERCENT = 20
const PEER_TLS_PERCENT = 25
/** Percentage of the same runs that have maintenance. */
const MAINTENANCE_PERCENT = 10
/** Percentage of the same runs that have holders with lifelines. */
const HANG_UP_PERCENT = 25
/** Percentage of the same runs that have runaway producers instead. */
const RUNAWAY_PERCENT = 3
/** Percentage of runs that replace the store. */
const RESET_PERCENT = 8
/** Percentage of runs with faults beyond the guarantees. */
const BEYOND_PERCENT = 3
/** Segment length in runs that flip bits, unless the tuning sets a different one. */
const FLIPPED_SEGMENT_BYTES = 4_000
/**
 * Minimum number of uncommitted values for which a leader has room. With room for less than one,
 * values get through one at a time, and the leader drops most forwarded proposals, so neither an
 * operator's write nor the recovery of a full backend completes in time.
 */
const UNCOMMITTED_VALUES_MIN = 4
/** Size of the largest cron transactions in runs that replace the store. */
const CRON_TRANSACTION_BYTES = 1_100

/** Draws the plan for a seed. */
export function drawPlan(seed: number): Plan {
  const plan = drawBasePlan(seed)
  if (plan.resets !== undefined) return withRoomForCron(plan)
  if (plan.beyondPromise !== null) return plan
  const runaway = forkRandom(seed, 'runaway plan')
  if (runaway.chance(RUNAWAY_PERCENT / 100)) return { ...plan, runaway: drawRunaway(runaway) }
  const auth = forkRandom(seed, 'auth plan')
  const tls = forkRandom(seed, 'peer TLS plan')
  const maintenance = forkRandom(seed, 'maintenance plan')
  const hangUps = forkRandom(seed, 'hang-up plan')
  return {
    ...plan,
    ...(hangUps.chance(HANG_UP_PERCENT / 100) && { hangUps: drawHangUps(hangUps) }),
    ...(auth.chance(AUTH_PERCENT / 100) && { auth: drawAuth(auth) }),
    ...(tls.chance(PEER_TLS_PERCENT / 100) && { peerTls: drawPeerTls(tls) }),
    ...(maintenance.chance(MAINTENANCE_PERCENT / 100) && {
      maintenance: drawMaintenance(maintenance),
    }),
  }
}

/** Draws the plan for a seed, without authentication, TLS, maintenance and hang-ups. */
export function drawBasePlan(seed: number): Plan {
  const random = new SeededRandom(seed)
  // Each part has its own random source, so that a new draw in one does not change the others.
  const fork = () => new SeededRandom(random.between(0, 2 ** 48))
  const links = drawLinks(fork())
  const member = drawMemberOptions(fork(), links)
  const drawnTuning = drawTuning(fork(), links)
  const disks = drawDisks(fork())
  const work = drawWorkFor(fork(), member, links)
  const faults = drawFaults(fork())
  const tuning = withRoomForValues(withSegmentsToFlip(drawnTuning, faults), work.valueBytes)
  const rest = fork()
  const resets = drawResets(fork())
  return {
    seed,
    members: drawSize(rest),
    safetyMs: rest.between(20_000, 60_000),
    member,
    tuning,
    links,
    disks,
    clockDriftMax: rest.pick([0, 0, 0.001, 0.01, 0.02]),
    stutter: rest.chance(0.3)
      ? { chance: rest.pick([0.001, 0.02]), aheadMsMax: rest.pick([5, 20]) }
      : null,
    work,
    faults,
    beyondPromise: rest.chance(BEYOND_PERCENT / 100)
      ? rest.pick(['lyingDisks', 'majorityWiped', 'rotEverywhere'] as const)
      : null,
    ...(resets && { resets }),
  }
}

function drawResets(random: SeededRandom): ResetPlan | undefined {
  if (!random.chance(RESET_PERCENT / 100)) return undefined
  return { kind: random.pick(['emptied', 'restored'] as const), times: random.between(1, 3) }
}

/** Makes log segments short, so that there are several: bit flips exclude the last one. */
function withSegmentsToFlip(tuning: Partial<Tuning>, { flip }: Faults): Partial<Tuning> {
  return flip === null ? tuning : { walSegmentBytes: FLIPPED_SEGMENT_BYTES, ...tuning }
}

/** Adapts the limits to the clients of a run that replaces the store, which never free space. */
function withRoomForCron(plan: Plan): Plan {
  return {
    ...plan,
    member: { ...plan.member, quotaBackendBytes: 0 },
    tuning: withRoomForValues(plan.tuning, CRON_TRANSACTION_BYTES),
  }
}

/** Gives the leader room for several uncommitted values of this size. */
export function withRoomForValues(tuning: Partial<Tuning>, valueBytes: number): Partial<Tuning> {
  const { uncommittedBytesMax: drawn } = tuning
  if (drawn === undefined) return tuning
  return { ...tuning, uncommittedBytesMax: Math.max(drawn, UNCOMMITTED_VALUES_MIN * valueBytes) }
}

function drawSize(random: SeededRandom): number {
  return Number(random.weighted({ 1: 8, 2: 5, 3: 50, 4: 5, 5: 22, 6: 3, 7: 7 }))
}
