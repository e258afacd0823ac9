/**
 * The storage device of a machine: how long file calls, syncs and database commits take.
 *
 * Syncs and commits share the device and complete in the order in which they started. If the
 * process is paused, completed operations take effect when it resumes.
 */

import type { Clock } from '../../client/host/clock.js'
import type { ProcessScheduler } from '../../testing/member-clock.js'
import type { DiskCall } from '../support/disk/disk-faults.js'
import { exponentialMs } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'

/** Dependencies of a {@link Device}. */
export interface DeviceOptions {
  /** Clock of the simulation, which shows true time. */
  readonly clock: Clock
  readonly random: SeededRandom
  /** Returns the process that uses the device. */
  readonly getProcess: () => ProcessScheduler
}

/** A storage device. Its durations can be changed at any time. */
export class Device {
  /** Mean duration of calls without a sync, in milliseconds. */
  callMsMean = 0.05
  /** Mean duration of a sync or commit, in milliseconds. */
  syncMsMean = 1
  /** True time until which no operation completes. */
  stallUntilMs = 0
  readonly #options: DeviceOptions
  #syncsEndMs = 0

  constructor(options: DeviceOptions) {
    this.#options = options
  }

  /** Resolves when a disk call is complete. */
  delay(call: DiskCall): Promise<void> {
    const isSync = call.operation === 'sync' || call.operation === 'syncDirectory'
    return new Promise((resolve) => this.#later(isSync, resolve))
  }

  /** Runs a commit once earlier syncs and commits are complete. */
  schedule(commit: () => void): void {
    this.#later(true, commit)
  }

  #later(isSync: boolean, run: () => void): void {
    const { clock, random, getProcess } = this.#options
    const nowMs = clock.now()
    const tookMs = exponentialMs(random, isSync ? this.syncMsMean : this.callMsMean)
    let endMs = Math.max(nowMs, this.stallUntilMs) + tookMs
    if (isSync) {
      endMs = Math.max(endMs, this.#syncsEndMs)
      this.#syncsEndMs = endMs
    }
    const process = getProcess()
    clock.after(endMs - nowMs, () => process.run(run))
  }
}
