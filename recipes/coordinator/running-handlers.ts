/** Tracks the work for which a closing coordinator waits. */

import { LinkedList } from '../../client/internal.js'

/** Running callbacks or requests. */
export class RunningHandlers {
  readonly #runs = new LinkedList<string>()
  #onIdle: (() => void) | undefined

  /** The distinct labels of the callbacks. */
  get labels(): string[] {
    return [...new Set(this.#runs)]
  }

  /** @param label such as "the job 'invoices'". */
  async run<T>(label: string, callback: () => T | Promise<T>): Promise<T> {
    const run = this.#runs.add(label)
    try {
      return await callback()
    } finally {
      run.remove()
      if (this.#runs.first === undefined) this.#onIdle?.()
    }
  }

  /** Resolves when no callback is running. Only one caller can wait. */
  waitUntilIdle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve
      if (this.#runs.first === undefined) resolve()
    })
  }
}
