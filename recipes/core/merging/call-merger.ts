/** Collects concurrent calls, so that one transaction can serve several of them. */

import type { Clock } from '../../../client/index.js'

/** How a {@link CallMerger} forms and sends its batches. */
export interface CallMergerOptions<Call> {
  /** Returns how many calls, from this index on, fit into one transaction. At least 1. */
  readonly countFitting: (calls: readonly Call[], from: number) => number
  /** As soon as this many calls wait, they are sent. Default: no limit. */
  readonly waitingMax?: number
  /** Serves the calls of one transaction. Must not reject. */
  readonly send: (calls: Call[]) => Promise<void>
  /** Called when all calls have been served. */
  readonly onIdle?: () => void
}

/**
 * Sends calls in order, and never waits for a response. While no transaction is in flight, a call
 * waits only for a microtask; otherwise for the end of the turn of the event loop.
 */
export class CallMerger<Call> {
  readonly #clock: Clock
  readonly #options: CallMergerOptions<Call>
  #waiting: Call[] = []
  #inFlightCount = 0

  constructor(clock: Clock, options: CallMergerOptions<Call>) {
    this.#clock = clock
    this.#options = options
  }

  add(call: Call): void {
    const count = this.#waiting.push(call)
    if (count === this.#options.waitingMax) this.flush()
    if (count > 1) return
    if (this.#inFlightCount > 0) this.#clock.soon(this.flush)
    else void Promise.resolve().then(this.flush)
  }

  /** Sends the waiting calls now. */
  readonly flush = (): void => {
    const { countFitting, send } = this.#options
    const calls = this.#waiting
    this.#waiting = []
    for (let from = 0; from < calls.length; ) {
      const batch = calls.slice(from, from + countFitting(calls, from))
      from += batch.length
      this.#inFlightCount++
      void send(batch).then(this.#onServed)
    }
  }

  readonly #onServed = (): void => {
    if (--this.#inFlightCount === 0 && this.#waiting.length === 0) this.#options.onIdle?.()
  }
}
