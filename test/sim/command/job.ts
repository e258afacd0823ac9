/** Messages between the command and its worker processes. */

import type { Plan } from '../plans/plan.js'
import type { SimulationResult } from '../runs/run-types.js'

/** A run to execute. */
export interface Job {
  /** A seed from which the run's settings are drawn, or a plan that contains them. */
  readonly subject: { readonly seed: number } | { readonly plan: Plan }
  /** Destination of the event log: a file, or the standard output of the process. */
  readonly trace?: { readonly file: string } | 'stdout'
}

/** Resources used by a run. */
export interface RunCost {
  readonly cpuMs: number
  /** Resident memory of the process after the run. */
  readonly memoryBytes: number
}

/** Message from a worker: that it is ready, or the outcome of a run. */
export type WorkerResponse = { readonly ready: true } | JobOutcome

/** Outcome of a run. */
export interface JobOutcome {
  readonly result: SimulationResult
  readonly cost: RunCost
}

/** Creates the result of a run whose process failed. Only the seed and the violation are known. */
export function createFailedResult(seed: number, rule: string, message: string): SimulationResult {
  return {
    seed,
    violation: { rule, message },
    lastEvents: [],
    logHash: 0,
    logLines: 0,
    simulatedMs: 0,
    operations: 0,
    faults: {},
    material: {},
    lockOverlap: { grants: 0, longestMs: 0 },
    leasesExpired: 0,
    leaderChanges: 0,
    membershipChanges: 0,
    longestUnavailableMs: 0,
    commands: 0,
  }
}
