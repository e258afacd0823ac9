/** The options and the result that all kinds of runs share. */

import type { HoldOverlap } from '../../checkers/lock-rules.js'
import type { MaterialCounts } from './material-counts.js'

/** Result of a run. */
export interface SimulationResult {
  readonly seed: number
  /**
   * The first violation. The rule comes from a checker, or is `liveness`, `hung`, `banned global`,
   * or, for an unexpected error, `crash`.
   */
  readonly violation?: { readonly rule: string; readonly message: string }
  /** Whether a slow member got more time to recover. Default false. */
  readonly wasExempt?: boolean
  /** Number of timers and turns that the simulated clock ran. Missing if the process failed. */
  readonly steps?: number
  /** The last lines of the event log. */
  readonly lastEvents: readonly string[]
  /** Hash and number of all lines in the event log. They are the same for each run of a plan. */
  readonly logHash: number
  readonly logLines: number
  readonly simulatedMs: number
  /** Number of checked operations. */
  readonly operations: number
  /** Number of faults that took effect, by kind, such as failed calls and lost messages. */
  readonly faults: Readonly<Record<string, number>>
  /** Amount of input that the checkers had, by kind. Missing kinds are 0. */
  readonly material: MaterialCounts
  /** Times when two clients held the same lock because of their clocks. This is not a violation. */
  readonly lockOverlap: HoldOverlap
  /** Number of leases that a leader revoked because they had expired. */
  readonly leasesExpired: number
  readonly leaderChanges: number
  /** Number of committed membership changes. */
  readonly membershipChanges: number
  /** Longest time between two acknowledged writes in the fault phase, in simulated milliseconds. */
  readonly longestUnavailableMs: number
  /** Number of committed commands. */
  readonly commands: number
}

/** Options for a run. */
export interface SimulationOptions {
  /** Called with every line of the event log. */
  readonly onLine?: (line: string) => void
  /** Called before every step: a timer or a turn of the simulated clock. */
  readonly onStep?: () => void
  /** A run with more steps violates the rule `hung`. Default 20 million. */
  readonly stepsMax?: number
}
