/** Writes the output of all connections at the end of a turn of the event loop. */

/** An object with buffered output. */
interface Flushable {
  flush(): void
}

/** Maximum delay of {@link FlushScheduler.delay}. */
const DELAY_MS = 10

/** Flushes the output of all connections of a listener together. */
export class FlushScheduler {
  #pending: Flushable[] = []
  #delayed: (() => void)[] = []
  readonly #flushAll = (): void => {
    const pending = this.#pending
    this.#pending = []
    for (const item of pending) item.flush()
  }
  readonly #runDelayed = (): void => {
    const delayed = this.#delayed
    this.#delayed = []
    for (const run of delayed) run()
  }

  /** Flushes `item` at the end of this turn of the event loop. */
  add(item: Flushable): void {
    // nextTick callbacks run before the event loop handles the next socket.
    if (this.#pending.length === 0) process.nextTick(this.#flushAll)
    this.#pending.push(item)
  }

  /** Calls `run` within 10 ms, together with other delayed functions. */
  delay(run: () => void): void {
    if (this.#delayed.length === 0) setTimeout(this.#runDelayed, DELAY_MS)
    this.#delayed.push(run)
  }
}
