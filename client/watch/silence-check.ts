/**
 * Notices a watch stream whose member is frozen. Pings do not show that behind a proxy that
 * forwards gRPC, since the proxy answers them itself.
 */

import { computeBackoffMs } from '../backoff.js'
import type { Clock, Timer } from '../host/clock.js'

/** Time between checks. It doubles with each failure, since a large response may take that long. */
const INTERVAL = { minMs: 10_000, maxMs: 600_000 }

/** What the check does with its stream. */
export interface CheckedStream {
  /** Sends a request to which the member must respond. */
  probe(): void
  restart(reason: string): void
}

/** Probes a stream after one silent interval, and restarts it after a second one. */
export class SilenceCheck {
  readonly #clock: Clock
  readonly #stream: CheckedStream
  #state: 'heard' | 'silent' | 'probed' = 'silent'
  #failures = 0
  #timer: Timer | undefined

  constructor(clock: Clock, stream: CheckedStream) {
    this.#clock = clock
    this.#stream = stream
  }

  /** Starts checking a new stream. */
  start(): void {
    this.#wait('silent')
  }

  stop(): void {
    this.#timer?.cancel()
  }

  recordMessage(): void {
    if (this.#state === 'probed') this.#failures = 0
    this.#state = 'heard'
  }

  #wait(state: 'silent' | 'probed'): void {
    this.stop()
    this.#state = state
    this.#timer = this.#clock.after(computeBackoffMs(INTERVAL, this.#failures), () => this.#check())
  }

  #check(): void {
    if (this.#state === 'heard') this.#wait('silent')
    else if (this.#state === 'silent') {
      this.#wait('probed')
      this.#stream.probe()
    } else {
      this.#failures++
      this.#stream.restart('the member does not respond on the watch stream')
    }
  }
}
