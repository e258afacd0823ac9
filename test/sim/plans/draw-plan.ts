/** Draws the plan for a run from its seed. */

import type { Tuning } from '../../../server/config/tuning.js'
import { forkRandom } from '../../support/fork-random.js'
import { SeededRandom } from '../../support/random.js'
import { drawHangUps } from '../faults/hang-ups.js'
import { drawMaintenance } from '../faults/maintenance.js'
import { drawPeerTls } from '../faults/peer-tls.js'
import { drawAuth } from '../users/auth-plan.js'
import { drawFaults } from './draw-faults.js'
import { drawDisks, drawLinks } from './draw-machines.js'
import { drawMemberOptions, drawTuning } from './draw-members.js'
import { drawWorkFor } from './draw-work.js'
import type { Faults } from './fault-kinds.js'
import type { Plan, ResetPlan, RunawayPlan } from './plan.js'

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

/** Draws the producers. One burst of all of them can exceed the quota. */
function drawRunaway(random: SeededRandom): RunawayPlan {
  return {
    quotaBackendBytes: random.between(2, 4) * 2 ** 20,
    producers: random.between(1, 6),
    burst: random.pick([1, 5, 20]),
    valueBytes: random.pick([3_000, 20_000, 60_000]),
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
