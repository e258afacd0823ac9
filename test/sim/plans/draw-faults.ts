/**
 * Draws the faults for a run. This is swarm testing (Groce et al., 2012): each run disables most
 * kinds of fault and draws widely varying rates for the others, because frequent faults can hide
 * bugs that rare ones reveal.
 */

import type { SeededRandom } from '../../support/random.js'
import { logInteger, logUniform, tidyNumber } from './draw-shapes.js'
import { FAULT_KINDS, type FaultKind, type FaultSettings, type Faults } from './fault-kinds.js'

/** Bounds for the settings of one kind of fault, inclusive. */
interface Bounds {
  /** Relative probability of this kind. */
  readonly weight: number
  readonly everyMs: readonly [number, number]
  /** Bounds for the duration. Absent if the fault has none. */
  readonly forMs?: readonly [number, number]
  /** Bounds for the rate. Without them, the rate is 1. */
  readonly rate?: readonly [number, number]
}

const BOUNDS: Readonly<Record<FaultKind, Bounds>> = {
  kill: { weight: 2, everyMs: [500, 20_000], forMs: [20, 10_000] },
  stop: { weight: 1, everyMs: [1_000, 20_000], forMs: [20, 10_000] },
  powerLoss: { weight: 2, everyMs: [500, 20_000], forMs: [20, 10_000] },
  powerLossSome: { weight: 1, everyMs: [2_000, 20_000], forMs: [20, 5_000] },
  powerLossAll: { weight: 1, everyMs: [3_000, 20_000], forMs: [20, 2_000] },
  pause: { weight: 2, everyMs: [500, 20_000], forMs: [10, 60_000] },
  clockFreeze: { weight: 1, everyMs: [1_000, 20_000], forMs: [10, 10_000] },
  clockDrift: { weight: 1, everyMs: [1_000, 20_000], forMs: [1_000, 20_000] },
  wallStep: { weight: 1, everyMs: [1_000, 20_000] },
  pauseClient: { weight: 1, everyMs: [500, 20_000], forMs: [10, 20_000] },
  partition: { weight: 3, everyMs: [1_000, 20_000], forMs: [100, 15_000] },
  cutOneWay: { weight: 2, everyMs: [500, 20_000], forMs: [100, 15_000] },
  cutClients: { weight: 1, everyMs: [500, 20_000], forMs: [100, 10_000] },
  refuse: { weight: 1, everyMs: [500, 20_000], forMs: [100, 10_000] },
  resetConnections: { weight: 2, everyMs: [500, 20_000], forMs: [10, 5_000] },
  loss: { weight: 2, everyMs: [500, 20_000], forMs: [500, 20_000], rate: [0.005, 0.3] },
  duplicate: { weight: 1, everyMs: [500, 20_000], forMs: [500, 20_000], rate: [0.01, 0.3] },
  replay: { weight: 1, everyMs: [500, 20_000], forMs: [500, 20_000], rate: [0.005, 0.2] },
  reorder: { weight: 1, everyMs: [500, 20_000], forMs: [500, 20_000], rate: [0.01, 0.5] },
  slowLinks: { weight: 1, everyMs: [1_000, 20_000], forMs: [500, 10_000] },
  clog: { weight: 1, everyMs: [500, 20_000], forMs: [50, 5_000] },
  swizzleClog: { weight: 1, everyMs: [2_000, 20_000], forMs: [500, 5_000] },
  breakConnections: { weight: 2, everyMs: [200, 10_000] },
  readError: { weight: 1, everyMs: [2_000, 20_000], forMs: [100, 5_000], rate: [0.05, 0.5] },
  writeError: { weight: 1, everyMs: [2_000, 20_000], forMs: [100, 2_000], rate: [0.01, 0.5] },
  syncError: { weight: 1, everyMs: [2_000, 20_000], forMs: [100, 2_000], rate: [0.05, 1] },
  diskFull: { weight: 1, everyMs: [2_000, 20_000], forMs: [500, 10_000] },
  noSpace: { weight: 1, everyMs: [2_000, 20_000], forMs: [100, 5_000], rate: [0.05, 1] },
  shortRead: { weight: 1, everyMs: [1_000, 20_000], forMs: [500, 20_000], rate: [0.05, 0.5] },
  diskStall: { weight: 2, everyMs: [1_000, 20_000], forMs: [50, 60_000] },
  commitError: { weight: 1, everyMs: [2_000, 20_000], forMs: [100, 2_000], rate: [0.05, 1] },
  flip: { weight: 1, everyMs: [2_000, 20_000], forMs: [500, 5_000], rate: [0.1, 1] },
  rot: { weight: 1, everyMs: [3_000, 20_000], forMs: [500, 5_000] },
  addVoter: { weight: 1, everyMs: [2_000, 20_000] },
  addLearner: { weight: 1, everyMs: [2_000, 20_000] },
  promote: { weight: 1, everyMs: [500, 5_000] },
  remove: { weight: 1, everyMs: [2_000, 20_000] },
  replace: { weight: 1, everyMs: [3_000, 20_000], forMs: [100, 5_000] },
  updateUrls: { weight: 1, everyMs: [1_000, 10_000] },
  moveLeader: { weight: 1, everyMs: [500, 10_000] },
}

/** Probability that a kind of fault with weight 1 is enabled, by the intensity of the run. */
const PROBABILITIES = { calm: 0, mild: 0.06, swarm: 0.15, storm: 0.35 } as const

/** Draws the faults for a run. */
export function drawFaults(random: SeededRandom): Faults {
  const intensity = random.weighted({ calm: 1, mild: 8, swarm: 12, storm: 4 })
  const focus = random.pick(FAULT_KINDS)
  const faults = {} as Record<FaultKind, FaultSettings | null>
  for (const kind of FAULT_KINDS) {
    const { weight } = BOUNDS[kind]
    const settings = drawSettings(random, BOUNDS[kind])
    const isOn = random.chance(Math.min(0.8, weight * PROBABILITIES[intensity]))
    faults[kind] = isOn || (kind === focus && intensity !== 'calm') ? settings : null
  }
  return addRequiredFaults(random, faults)
}

function drawSettings(random: SeededRandom, bounds: Bounds): FaultSettings {
  const everyMs = logInteger(random, ...bounds.everyMs)
  const forMs = bounds.forMs === undefined ? 0 : logInteger(random, ...bounds.forMs)
  const rate = bounds.rate === undefined ? 1 : tidyNumber(logUniform(random, ...bounds.rate))
  return { everyMs, forMs, rate }
}

/** Enables faults that others need: promotions need learners; damaged machines need replacing. */
function addRequiredFaults(
  random: SeededRandom,
  faults: Record<FaultKind, FaultSettings | null>,
): Faults {
  if (faults.promote !== null) faults.addLearner ??= drawSettings(random, BOUNDS.addLearner)
  if (faults.addLearner !== null) faults.promote ??= drawSettings(random, BOUNDS.promote)
  if (faults.rot !== null) faults.replace ??= drawSettings(random, BOUNDS.replace)
  return faults
}
