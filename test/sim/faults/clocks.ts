/** Sets the rate and the stutter of each process's clock. */

import type { Simulation } from '../../simulator/simulation.js'
import type { Plan } from '../plans/plan.js'
import { DRIFT_MAX } from './process-faults.js'

/** Minimum TTL of a lease in milliseconds. */
const TTL_MS_MIN = 1_000

/** Sets the clocks of machines and client processes. */
export class ClockSetup {
  readonly #simulation: Simulation
  readonly #plan: Plan
  readonly #configured = new Set<string>()

  constructor(simulation: Simulation, plan: Plan) {
    this.#simulation = simulation
    this.#plan = plan
  }

  /** Sets the clocks of all machines and processes that have been added since the last call. */
  setAll(): void {
    const { clockDriftMax, stutter } = this.#plan
    for (const { name, clock } of [...this.#simulation.machines, ...this.#simulation.processes]) {
      if (this.#configured.has(name)) continue
      this.#configured.add(name)
      clock.rate = 1 + (2 * this.#simulation.fork(`rate ${name}`).next() - 1) * clockDriftMax
      clock.stutter = stutter ?? undefined
    }
  }
}

/** Returns the highest and lowest clock rate that the plan allows, for the checkers. */
export function clockRates({ clockDriftMax, faults, stutter }: Plan): {
  rateMax: number
  rateMin: number
} {
  const fault = faults.clockDrift === null ? 0 : DRIFT_MAX
  // The checkers know only rates, so a stutter counts as a higher rate over the shortest lease.
  const ahead = (stutter?.aheadMsMax ?? 0) / TTL_MS_MIN
  return {
    rateMax: (1 + clockDriftMax) * (1 + fault) * (1 + ahead),
    rateMin: (1 - clockDriftMax) * (1 - fault),
  }
}
