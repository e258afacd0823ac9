/** Tracks the callbacks of a coordinator that are running, and whether a call comes from one. */

/** Upper bound on the frames between a callback and its call to `close()`. */
const FRAMES_MAX = 200

let instanceCount = 0

/** The running callbacks of one coordinator. */
export class RunningHandlers {
  readonly #runs = new Set<{ readonly label: string }>()
  /** Name of the function that awaits the callbacks, different for each coordinator. */
  readonly #frameName = `coordinator${++instanceCount}Callback`
  readonly #call = {
    async [this.#frameName]<T>(callback: () => T | Promise<T>): Promise<T> {
      return await callback()
    },
  }[this.#frameName]!
  #onIdle: (() => void) | undefined

  /**
   * Whether one of the callbacks awaits the caller, according to the asynchronous stack trace. An
   * `AsyncLocalStorage` would slow down every promise of the program: locks by half on Node 20.
   */
  get includesCaller(): boolean {
    if (this.#runs.size === 0) return false
    const { stackTraceLimit } = Error
    // Fails without an error if the program has frozen the built-in objects.
    Reflect.set(Error, 'stackTraceLimit', FRAMES_MAX)
    const trace: { stack?: string } = {}
    Error.captureStackTrace(trace)
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
    return String(trace.stack).includes(this.#frameName)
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
      return await this.#call(callback)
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
