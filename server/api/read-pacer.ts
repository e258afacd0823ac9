/**
 * Spreads reads of large values over several turns of the event loop.
 *
 * All linearizable reads that waited for the same read index continue at the same time. Without
 * pauses, they would block the event loop, and fill the memory before any response has been sent.
 */

import { cancelled } from '../../client/host/calls/failure.js'
import type { CallContext } from '../../client/host/calls/service.js'
import type { Clock } from '../../client/host/clock.js'
import { SLICE_BYTES } from '../mvcc/slices.js'

/** Reads of fewer bytes are not counted: the limit on open calls bounds their total. */
const COUNTED_BYTES_MIN = 8 * 1024

/** The bytes that the unary reads of one member may still read in this turn. */
export class ReadPacer {
  readonly #clock: Clock
  #turnBytes = 0
  /** Resolves in the next turn. Undefined if nothing has been counted in this one. */
  #nextTurn: Promise<void> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the pause that a read needs, or undefined if it may run now. Ask again after the pause.
   * The pause rejects with `Cancelled` if the caller has given up.
   */
  findPause(context: CallContext): Promise<void> | undefined {
    const pause = this.#turnBytes >= SLICE_BYTES ? this.#nextTurn : context.waitForReader?.()
    return pause?.then(() => {
      if (context.signal.aborted) throw cancelled()
    })
  }

  /** Counts the bytes of a read. */
  record(bytes: number): void {
    if (bytes < COUNTED_BYTES_MIN) return
    this.#turnBytes += bytes
    this.#nextTurn ??= new Promise((resolve) =>
      this.#clock.soon(() => {
        this.#turnBytes = 0
        this.#nextTurn = undefined
        resolve()
      }),
    )
  }
}
