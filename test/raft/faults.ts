/**
 * Draws the faults for a run of the Raft simulation. This is swarm testing (Groce et al., 2012):
 * each seed disables some kinds of fault and draws widely varying rates for the rest, because
 * frequent faults can hide bugs that rare ones reveal.
 */

import type { SeededRandom } from '../support/random.js'

/** Faults, limits and rates for a run. Times are in ticks; `Infinity` disables a fault. */
export interface Faults {
  /** Initial number of voters. */
  readonly voters: number
  /** Duration of the phase with faults. */
  readonly chaosTicks: number
  readonly electionTicks: number
  readonly heartbeatTicks: number
  readonly preVote: boolean
  readonly checkQuorum: boolean
  readonly appendBytesMax: number
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
  readonly uncommittedBytesMax: number
  readonly applyBytesMax: number

  /** Minimum delay of a message. */
  readonly delayMin: number
  /** Mean of the random delay that is added to `delayMin`. */
  readonly delayMean: number
  readonly lossRate: number
  readonly duplicateRate: number
  /** Probability that a message takes `slowFactor` times as long. */
  readonly slowRate: number
  readonly slowFactor: number
  /** Mean interval at which an old message is delivered again. */
  readonly replayEvery: number
  readonly partitionEvery: number
  readonly partitionMean: number
  /** Probability that the sender is notified of an undeliverable message. */
  readonly reportRate: number
  /** Whether messages are encoded and decoded. */
  readonly encode: boolean

  readonly crashEvery: number
  readonly downMean: number
  /**
   * Mean interval at which a node is paused. Once it resumes, it receives everything that arrived
   * during the pause.
   */
  readonly pauseEvery: number
  readonly pauseMean: number
  /** Maximum deviation of a clock's speed, as a fraction of the exact speed. */
  readonly clockSkew: number

  readonly diskDelayMean: number
  readonly diskSlowRate: number
  /** Probability that the driver delays `ready()`, so that one call covers several inputs. */
  readonly lazyRate: number
  readonly applyDelayMean: number
  /** Mean time between two flushes of the state machine. */
  readonly backendMean: number
  readonly compactEvery: number
  /** Maximum number of entries that a compaction keeps. */
  readonly compactKeep: number
  readonly snapshotDelayMean: number
  readonly snapshotFailRate: number

  readonly proposeEvery: number
  readonly proposeBytesMax: number
  readonly readEvery: number
  readonly membershipEvery: number
  readonly transferEvery: number
  readonly campaignEvery: number
  /** Whether removed nodes keep running. */
  readonly zombies: boolean
}

/** Draws the faults for a run. */
export function drawFaults(random: SeededRandom): Faults {
  const heartbeatTicks = random.chance(0.7) ? 1 : random.between(2, 3)
  return {
    voters: random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 6, 7]),
    chaosTicks: random.between(200, 700),
    electionTicks: heartbeatTicks * random.between(5, 10),
    heartbeatTicks,
    checkQuorum: random.chance(0.7),
    preVote: random.chance(0.7),
    ...drawSizes(random),
    ...drawNetwork(random),
    ...drawNodes(random),
    ...drawStorage(random),
    ...drawWork(random),
  }
}

function drawSizes(random: SeededRandom) {
  const small = random.chance(0.5)
  return {
    appendBytesMax: small ? random.between(1, 300) : 1 << 20,
    inflightMessagesMax: small ? random.between(1, 4) : 256,
    inflightBytesMax: random.chance(0.3) ? random.between(300, 2000) : 1 << 24,
    uncommittedBytesMax: random.chance(0.3) ? random.between(200, 2000) : 1 << 24,
    applyBytesMax: random.chance(0.3) ? random.between(1, 300) : 1 << 20,
  }
}

function drawNetwork(random: SeededRandom) {
  const often = (rate: number, value: () => number) => (random.chance(rate) ? value() : 0)
  const seldom = (rate: number, value: () => number) => (random.chance(rate) ? value() : Infinity)
  return {
    delayMin: random.pick([0, 0.01, 0.1, 0.5]),
    delayMean: random.pick([0.01, 0.1, 0.3, 1, 2]),
    lossRate: often(0.5, () => random.pick([0.005, 0.02, 0.1, 0.3])),
    duplicateRate: often(0.5, () => random.pick([0.01, 0.1, 0.3])),
    slowRate: often(0.4, () => random.pick([0.01, 0.05, 0.2])),
    slowFactor: random.pick([5, 30, 100]),
    replayEvery: seldom(0.4, () => random.pick([2, 10, 40])),
    partitionEvery: seldom(0.6, () => random.between(15, 150)),
    partitionMean: random.between(5, 60),
    reportRate: random.pick([0, 0.3, 1]),
    encode: random.chance(0.25),
  }
}

function drawNodes(random: SeededRandom) {
  const seldom = (rate: number, value: () => number) => (random.chance(rate) ? value() : Infinity)
  return {
    crashEvery: seldom(0.6, () => random.between(10, 200)),
    downMean: random.between(1, 40),
    pauseEvery: seldom(0.3, () => random.between(20, 150)),
    pauseMean: random.between(3, 40),
    clockSkew: random.pick([0, 0.05, 0.3]),
  }
}

function drawStorage(random: SeededRandom) {
  const seldom = (rate: number, value: () => number) => (random.chance(rate) ? value() : Infinity)
  return {
    diskDelayMean: random.pick([0, 0.05, 0.3, 1.5]),
    diskSlowRate: random.chance(0.3) ? random.pick([0.01, 0.1]) : 0,
    lazyRate: random.chance(0.4) ? random.pick([0.1, 0.6]) : 0,
    applyDelayMean: random.chance(0.3) ? random.pick([0.2, 2]) : 0,
    backendMean: random.pick([0.1, 2, 20]),
    compactEvery: seldom(0.6, () => random.between(5, 60)),
    compactKeep: random.pick([0, 3, 20]),
    snapshotDelayMean: random.pick([0.1, 2, 10]),
    snapshotFailRate: random.chance(0.4) ? random.pick([0.1, 0.5]) : 0,
  }
}

function drawWork(random: SeededRandom) {
  const seldom = (rate: number, value: () => number) => (random.chance(rate) ? value() : Infinity)
  return {
    proposeEvery: random.pick([0.3, 1, 3, 10]),
    proposeBytesMax: random.pick([8, 100, 400]),
    readEvery: seldom(0.8, () => random.pick([0.5, 3])),
    membershipEvery: seldom(0.5, () => random.between(5, 60)),
    transferEvery: seldom(0.4, () => random.between(10, 80)),
    campaignEvery: seldom(0.2, () => random.between(5, 80)),
    zombies: random.chance(0.3),
  }
}
