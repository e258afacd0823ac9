/** Detects that the other side of a connection no longer responds. */

/** Longest delay that a timer supports, in milliseconds. */
const TIMER_MS_MAX = 2_147_483_647

/** Options of a {@link KeepAlive}. */
export interface KeepAliveOptions {
  /** Time without data after which the other side is pinged, in milliseconds. */
  readonly intervalMs: number
  /** Time in milliseconds within which the other side must send something after a ping. */
  readonly timeoutMs: number
  readonly sendPing: () => void
  /** Called if the other side has sent nothing. */
  readonly onTimeout: () => void
}

/** Pings the other side when it is silent. */
export class KeepAlive {
  readonly #options: KeepAliveOptions
  #timer: NodeJS.Timeout | undefined
  #hasReceived = false
  #isPingPending = false

  constructor(options: KeepAliveOptions) {
    this.#options = options
  }

  start(): void {
    if (this.#timer !== undefined) return
    this.#hasReceived = false
    this.#wait(this.#options.intervalMs, () => this.#onInterval())
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#isPingPending = false
  }

  /** Records that data has arrived. */
  onReceived(): void {
    this.#hasReceived = true
    if (!this.#isPingPending) return
    this.stop()
    this.start()
  }

  #onInterval(): void {
    this.#timer = undefined
    if (this.#hasReceived) {
      this.start()
      return
    }
    this.#isPingPending = true
    this.#options.sendPing()
    this.#wait(this.#options.timeoutMs, () => this.#onPingTimeout())
  }

  #onPingTimeout(): void {
    // If this process was paused, the response may have arrived without having been read yet. The
    // event loop reads sockets before it runs this callback.
    setImmediate(() => {
      if (this.#isPingPending) this.#options.onTimeout()
    })
  }

  #wait(ms: number, run: () => void): void {
    this.#timer = setTimeout(run, Math.min(ms, TIMER_MS_MAX)).unref()
  }
}
