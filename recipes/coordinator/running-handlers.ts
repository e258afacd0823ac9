/** Tracks the callbacks of a coordinator that are running, and whether a call comes from one. */

import { AsyncLocalStorage } from 'node:async_hooks'

interface Run {
  readonly label: string
}

/** One for all coordinators, since each storage slows down every promise on Node 22 and earlier. */
const currentRun = new AsyncLocalStorage<Run>()

/** The running callbacks of one coordinator. */
export class RunningHandlers {
  readonly #runs = new Set<Run>()
  #onIdle: (() => void) | undefined

  /** Whether the caller is one of the callbacks, or was started by one that is still running. */
  get includesCaller(): boolean {
    const run = currentRun.getStore()
    return run !== undefined && this.#runs.has(run)
  }

  /** The distinct labels of the callbacks. */
  get labels(): string[] {
    return [...new Set([...this.#runs].map(({ label }) => label))]
  }

  /** @param label such as "the job 'invoices'". */
  async run<T>(label: string, callback: () => T | Promise<T>): Promise<T> {
    const run = { label }
    this.#runs.add(run)
    try {
      return await currentRun.run(run, callback)
    } finally {
      this.#runs.delete(run)
      if (this.#runs.size === 0) this.#onIdle?.()
    }
  }

  /** Resolves when no callback is running. Only one caller can wait. */
  waitUntilIdle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve
      if (this.#runs.size === 0) resolve()
    })
  }
}
