/**
 * Ends a worker process whose run is in an endless loop that never returns to the simulated clock.
 *
 * A second thread measures the CPU time since the last step. Unlike real time, that does not pass
 * while the process waits for a core.
 */

import { writeSync } from 'node:fs'
import { isMainThread, Worker, workerData } from 'node:worker_threads'

/** Start of the line that the watchdog writes to stderr before it ends the process. */
export const WATCHDOG_MESSAGE = 'The run made no simulated step'

const CHECK_INTERVAL_MS = 250

/** Watches the runs of this process. */
export class Watchdog {
  /** Shared with the thread: changes with each step, and is 0 between runs. */
  readonly #step = new Int32Array(new SharedArrayBuffer(4))
  #steps = 0

  /** @param cpuMsMax CPU time that may pass between two steps. */
  constructor(cpuMsMax: number) {
    const workerData = { step: this.#step, cpuMsMax }
    new Worker(new URL(import.meta.url), { workerData, execArgv: [] }).unref()
  }

  /** Starts the measurement again. */
  reset(): void {
    Atomics.store(this.#step, 0, ++this.#steps)
  }

  /** Stops the measurement until the next {@link reset}. */
  suspend(): void {
    Atomics.store(this.#step, 0, 0)
  }
}

function watch(shared: Int32Array, cpuMsMax: number): void {
  let last = { step: 0, cpuMs: 0 }
  setInterval(() => {
    const { user, system } = process.cpuUsage()
    const now = { step: Atomics.load(shared, 0), cpuMs: (user + system) / 1000 }
    if (now.step === 0 || now.step !== last.step) last = now
    if (now.cpuMs - last.cpuMs <= cpuMsMax) return
    // In a thread, process.stderr needs the main thread, and process.exit() ends only the thread.
    try {
      writeSync(2, `\n${WATCHDOG_MESSAGE} in ${cpuMsMax / 1000} s of CPU time\n`)
    } finally {
      process.kill(process.pid, 'SIGKILL')
    }
  }, CHECK_INTERVAL_MS)
}

if (!isMainThread && workerData?.cpuMsMax !== undefined) watch(workerData.step, workerData.cpuMsMax)
