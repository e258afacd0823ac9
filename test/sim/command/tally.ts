/** Adds up the results of a batch. */

import { MATERIAL_KINDS, type MaterialKind } from '../runs/material-counts.js'
import type { SimulationResult } from '../runs/run-types.js'
import type { JobOutcome } from './job.js'

/** A run with a violation. */
export interface Failure {
  readonly seed: number
  readonly rule: string
  readonly message: string
  readonly lastEvents: readonly string[]
}

/** Number of records of one kind that the checkers got. */
export interface MaterialTotal {
  readonly kind: MaterialKind
  readonly sum: number
  /** Number of runs without such records. */
  readonly runsWithout: number
}

/** Totals of all runs. The second run of a seed counts only towards time and cost. */
export interface Totals {
  readonly passed: number
  readonly failed: number
  /** Number of seeds that ran a second time, so that their logs could be compared. */
  readonly repeated: number
  /** Seeds in which a slow member got more time to recover, in ascending order. */
  readonly exemptSeeds: readonly number[]
  /** Largest number of simulated steps in a run. */
  readonly stepsMax: number
  readonly simulatedMs: number
  readonly cpuMs: number
  readonly operations: number
  readonly commands: number
  readonly faults: Readonly<Record<string, number>>
  /** All kinds, including those with a sum of 0. */
  readonly material: readonly MaterialTotal[]
  /** Number of locks granted while an earlier holder still considered itself the holder. */
  readonly lockOverlaps: number
  readonly lockOverlapMsMax: number
  readonly leasesExpired: number
  readonly leaderChanges: number
  readonly membershipChanges: number
  readonly longestUnavailableMs: number
  /** Seed of the run in which the cluster was unavailable for `longestUnavailableMs`. */
  readonly longestUnavailableSeed: number | undefined
  /** Largest memory usage of a process after a run. */
  readonly memoryBytesMax: number
}

/** Maximum number of failures that are kept with their message. */
const FAILURES_MAX = 1_000

/** Adds up the outcomes of runs. */
export class Tally {
  /** The first failures, in the order in which the runs were completed. */
  readonly failures: Failure[] = []
  readonly #failedSeeds = new Set<number>()
  readonly #faults = new Map<string, number>()
  readonly #material = new Map<MaterialKind, { sum: number; runs: number }>()
  readonly #exemptSeeds: number[] = []
  #stepsMax = 0
  #lockOverlaps = 0
  #lockOverlapMsMax = 0
  #runs = 0
  #repeated = 0
  #simulatedMs = 0
  #cpuMs = 0
  #operations = 0
  #commands = 0
  #leasesExpired = 0
  #leaderChanges = 0
  #membershipChanges = 0
  #longestUnavailableMs = 0
  #longestUnavailableSeed: number | undefined
  #memoryBytesMax = 0

  /**
   * Adds the outcome of a run.
   *
   * @param isRepeat whether the seed has already been counted.
   * @returns the failure, if any.
   */
  add({ result, cost }: JobOutcome, isRepeat: boolean): Failure | undefined {
    this.#simulatedMs += result.simulatedMs
    this.#cpuMs += cost.cpuMs
    this.#memoryBytesMax = Math.max(this.#memoryBytesMax, cost.memoryBytes)
    if (isRepeat) this.#repeated++
    else this.#addOnce(result)
    if (result.violation === undefined) return undefined
    const { rule, message } = result.violation
    const failure = { seed: result.seed, rule, message, lastEvents: result.lastEvents }
    this.#failedSeeds.add(result.seed)
    if (this.failures.length < FAILURES_MAX) this.failures.push(failure)
    return failure
  }

  /** The current totals. */
  totals(): Totals {
    return {
      passed: this.#runs - this.#failedSeeds.size,
      failed: this.#failedSeeds.size,
      repeated: this.#repeated,
      exemptSeeds: [...this.#exemptSeeds].sort((a, b) => a - b),
      stepsMax: this.#stepsMax,
      simulatedMs: this.#simulatedMs,
      cpuMs: this.#cpuMs,
      operations: this.#operations,
      commands: this.#commands,
      faults: Object.fromEntries([...this.#faults].sort(([, a], [, b]) => b - a)),
      material: MATERIAL_KINDS.map((kind) => this.#getMaterialTotal(kind)),
      lockOverlaps: this.#lockOverlaps,
      lockOverlapMsMax: this.#lockOverlapMsMax,
      leasesExpired: this.#leasesExpired,
      leaderChanges: this.#leaderChanges,
      membershipChanges: this.#membershipChanges,
      longestUnavailableMs: this.#longestUnavailableMs,
      longestUnavailableSeed: this.#longestUnavailableSeed,
      memoryBytesMax: this.#memoryBytesMax,
    }
  }

  #getMaterialTotal(kind: MaterialKind): MaterialTotal {
    const { sum, runs } = this.#material.get(kind) ?? { sum: 0, runs: 0 }
    return { kind, sum, runsWithout: this.#runs - runs }
  }

  #addMaterial({ material, lockOverlap }: SimulationResult): void {
    for (const kind of MATERIAL_KINDS) {
      const number = material[kind] ?? 0
      const { sum, runs } = this.#material.get(kind) ?? { sum: 0, runs: 0 }
      this.#material.set(kind, { sum: sum + number, runs: runs + (number > 0 ? 1 : 0) })
    }
    this.#lockOverlaps += lockOverlap.grants
    this.#lockOverlapMsMax = Math.max(this.#lockOverlapMsMax, lockOverlap.longestMs)
  }

  #addOnce(result: SimulationResult): void {
    this.#runs++
    if (result.wasExempt) this.#exemptSeeds.push(result.seed)
    this.#stepsMax = Math.max(this.#stepsMax, result.steps ?? 0)
    this.#operations += result.operations
    this.#commands += result.commands
    this.#leasesExpired += result.leasesExpired
    this.#leaderChanges += result.leaderChanges
    this.#membershipChanges += result.membershipChanges
    this.#addMaterial(result)
    for (const [kind, count] of Object.entries(result.faults))
      this.#faults.set(kind, (this.#faults.get(kind) ?? 0) + count)
    if (result.longestUnavailableMs <= this.#longestUnavailableMs) return
    this.#longestUnavailableMs = result.longestUnavailableMs
    this.#longestUnavailableSeed = result.seed
  }
}

/** Sum of all faults. */
export function countFaults({ faults }: Totals): number {
  return Object.values(faults).reduce((sum, count) => sum + count, 0)
}
