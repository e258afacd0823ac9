/** Writes the records that a coordinator keeps for people. No work waits for a write, or fails with it. */

import type { Keyspace, Timer } from '../../client/index.js'
import { runInCleanContext } from '../../client/internal.js'
import { waitAtMost } from '../core/waiting/time-limit.js'

/** Upper bound on the time that closing waits for the last write, in milliseconds. */
const CLOSE_MS_MAX = 500

/**
 * Brings the store up to date with what has been recorded. Never rejects.
 *
 * @returns after how many milliseconds to call it again; undefined if there is nothing left to do.
 */
type Write = (closed: AbortSignal) => Promise<number | undefined>

/** Makes one write at a time, in the background. Its timers do not keep the process alive. */
export class RecordWriter {
  /** Resolves when the writes that are due have ended. Undefined before the first. */
  writing: Promise<void> | undefined
  readonly #client: Keyspace
  readonly #write: Write
  readonly #closed = new AbortController()
  #timer: Timer | undefined
  #isQueued = false
  #isClosing = false

  constructor(client: Keyspace, write: Write) {
    this.#client = client
    this.#write = write
  }

  /** Writes as soon as the current write has ended. */
  writeNow(): void {
    if (this.#isQueued || this.#isClosing || this.#client.closed) return
    this.#isQueued = true
    const write = async () => {
      this.#isQueued = false
      this.#timer?.cancel()
      const againMs = this.#isClosing ? undefined : await this.#write(this.#closed.signal)
      this.#timer = undefined
      if (againMs !== undefined) this.writeAfter(againMs)
    }
    this.writing = runInCleanContext(() => Promise.resolve(this.writing).then(write))
  }

  /** Writes after this many milliseconds, unless a timer for a write is pending or its write runs. */
  writeAfter(ms: number): void {
    if (this.#timer !== undefined || this.#isClosing) return
    this.#timer = this.#client.clock.after(ms, () => this.writeNow())
    this.#timer.release?.()
  }

  /** Stops, after a last write that gets at most 500 ms and `leftMs` milliseconds. Never rejects. */
  async close(leftMs: number, last: (closed: AbortSignal) => Promise<unknown>): Promise<void> {
    this.#isClosing = true
    this.#timer?.cancel()
    if (leftMs > 0 && !this.#client.closed) {
      const written = Promise.resolve(this.writing).then(() => last(this.#closed.signal))
      await waitAtMost(this.#client, written, Math.min(leftMs, CLOSE_MS_MAX)).catch(() => {})
    }
    this.#closed.abort()
  }
}
