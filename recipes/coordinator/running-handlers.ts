/** Tracks the work for which a closing coordinator waits. */

/** Running callbacks or requests. */
export class RunningHandlers {
  readonly #runs = new Set<{ readonly label: string }>()
  #onIdle: (() => void) | undefined

  /** The distinct labels of the callbacks. */
  get labels(): string[] {
    return [...new Set([...this.#runs].map(({ label }) => label))]
  }

  /** @param label such as "the job 'invoices'". */
  async run<T>(label: string, callback: () => T | Promise<T>): Promise<T> {
    const run = { label }
    this.#runs.add(run)
    try {
      return await callback()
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
