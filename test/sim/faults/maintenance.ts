/**
 * Simulates an operator who defragments members, and has enabled the corruption checks. A false
 * alarm stops all writes, so the run fails.
 */

import { ConclaveError } from '../../../client/index.js'
import type { MemberOptions } from '../../../server/config/config.js'
import type { SeededRandom } from '../../support/random.js'
import type { Fleet } from '../runs/fleet.js'

const REQUEST_MS = 3_000

/** Intervals of the maintenance in one run, in milliseconds. */
export interface MaintenancePlan {
  /** Mean time between calls of Defragment, which may overlap. */
  readonly defragmentEveryMs: number
  readonly checkEveryMs: number
}

/** Draws the intervals. */
export function drawMaintenance(random: SeededRandom): MaintenancePlan {
  return {
    defragmentEveryMs: random.pick([300, 2_000, 5_000]),
    checkEveryMs: random.pick([500, 3_000]),
  }
}

/** Enables the leader's checks. A false alarm stops all writes, so the run fails to recover. */
export function toCheckOptions({ checkEveryMs }: MaintenancePlan): MemberOptions {
  return {
    corruptCheckTimeMs: checkEveryMs,
    compactHashCheck: true,
    compactHashCheckTimeMs: checkEveryMs,
  }
}

/** Calls Defragment on random members. */
export class Defragmenter {
  /** Number of calls that have succeeded. */
  completed = 0
  readonly #fleet: Fleet
  readonly #onCrash: (error: unknown) => void
  #isStopped = false

  constructor(fleet: Fleet, onCrash: (error: unknown) => void) {
    this.#fleet = fleet
    this.#onCrash = onCrash
  }

  /** Makes calls until {@link stop}. */
  begin(plan: MaintenancePlan, random: SeededRandom): void {
    this.#fleet.simulation.clock.after(random.exponential(plan.defragmentEveryMs), () => {
      if (this.#isStopped) return
      void this.#defragment(random.pick(this.#fleet.machines).machine.clientUrl)
      this.begin(plan, random)
    })
  }

  stop(): void {
    this.#isStopped = true
  }

  async #defragment(endpoint: string): Promise<void> {
    const client = this.#fleet.operatorClient([endpoint])
    try {
      await client.maintenance.defragment(endpoint, { timeoutMs: REQUEST_MS })
      this.completed++
    } catch (error) {
      if (!(error instanceof ConclaveError)) this.#onCrash(error)
    } finally {
      client.close()
    }
  }
}
