/** Writes the output of all connections at the end of a turn of the event loop. */

/** An object with buffered output. */
interface Flushable {
  flush(): void
}

/** Flushes the output of all connections of a listener together. */
export class FlushScheduler {
  #pending: Flushable[] = []
  /** Functions by their maximum delay. */
  readonly #delayed = new Map<number, (() => void)[]>()
  readonly #flushAll = (): void => {
    const pending = this.#pending
    this.#pending = []
    for (const item of pending) item.flush()
  }
  readonly #runDelayed = (delayMs: number): void => {
    const delayed = this.#delayed.get(delayMs)!
    this.#delayed.delete(delayMs)
    for (const run of delayed) run()
  }

  /** Flushes `item` at the end of this turn of the event loop. */
  add(item: Flushable): void {
    // nextTick callbacks run before the event loop handles the next socket.
    if (this.#pending.length === 0) process.nextTick(this.#flushAll)
    this.#pending.push(item)
  }

  /** Calls `run` within `delayMs`, together with other functions that have this delay. */
  delay(run: () => void, delayMs: number): void {
    if (this.#delayed.get(delayMs)?.push(run)) return
    this.#delayed.set(delayMs, [run])
    setTimeout(this.#runDelayed, delayMs, delayMs)
  }
}
