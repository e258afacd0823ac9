/**
 * The kinds of faults, and their settings in the plan for a run.
 *
 * Each kind has its own random source, so removing one from a plan does not change what is drawn
 * for the others.
 */

/** Faults that affect processes, power and clocks. */
export const PROCESS_FAULTS = [
  'kill',
  'stop',
  'powerLoss',
  'powerLossSome',
  'powerLossAll',
  'pause',
  'clockFreeze',
  'clockDrift',
  'wallStep',
  'pauseClient',
] as const

/** Network faults. */
export const NETWORK_FAULTS = [
  'partition',
  'cutOneWay',
  'cutClients',
  'refuse',
  'resetConnections',
  'loss',
  'duplicate',
  'replay',
  'reorder',
  'slowLinks',
  'clog',
  'swizzleClog',
  'breakConnections',
] as const

/** Disk faults that a member must tolerate or shut down on. */
export const DISK_FAULTS = [
  'readError',
  'writeError',
  'syncError',
  'diskFull',
  'noSpace',
  'shortRead',
  'diskStall',
  'commitError',
  'flip',
  'rot',
] as const

/** Membership changes made by operators. They are not faults, but reveal as many bugs. */
export const MEMBERSHIP_FAULTS = [
  'addVoter',
  'addLearner',
  'promote',
  'remove',
  'replace',
  'updateUrls',
  'moveLeader',
] as const

/** All kinds. */
export const FAULT_KINDS = [
  ...PROCESS_FAULTS,
  ...NETWORK_FAULTS,
  ...DISK_FAULTS,
  ...MEMBERSHIP_FAULTS,
] as const

/** A kind of fault. */
export type FaultKind = (typeof FAULT_KINDS)[number]

/** Faults that no cluster is guaranteed to survive; see beyond-faults.ts. */
export type BeyondPromise = 'lyingDisks' | 'majorityWiped' | 'rotEverywhere'

/** Settings for one kind of fault in a run. */
export interface FaultSettings {
  /** Mean time between two faults of this kind, in milliseconds. */
  readonly everyMs: number
  /** Mean duration in milliseconds; 0 for faults without a duration. */
  readonly forMs: number
  /** Probability that a message or disk call is affected; 1 for faults of other kinds. */
  readonly rate: number
}

/** Settings for every kind of fault; null disables a kind. */
export type Faults = Readonly<Record<FaultKind, FaultSettings | null>>
