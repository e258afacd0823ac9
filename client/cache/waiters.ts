/** Callers waiting for a cache to reach a revision. */

import { Waits } from '../connection/waits.js'
import type { ConclaveError } from '../errors.js'
import type { Clock } from '../host/clock.js'

interface Waiter {
  revision: number
  readonly resolve: () => void
  readonly reject: (error: ConclaveError) => void
}

/** Resolves waiting callers when the cache reaches the revision that they need. */
export class CacheWaiters {
  /** Waits that can time out or be aborted. */
  readonly waits: Waits
  readonly #createTimeoutError: () => ConclaveError
  readonly #waiters = new Set<Waiter>()
  /** No caller is waiting for a revision below this one. */
  #lowest = Number.POSITIVE_INFINITY

  /** @param createTimeoutError creates the error for a caller that has timed out. */
  constructor(clock: Clock, createTimeoutError: () => ConclaveError) {
    this.waits = new Waits(clock)
    this.#createTimeoutError = createTimeoutError
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0
  }

  /**
   * Resolves when the cache has reached the revision. With revision 0, resolves when the range has
   * been listed.
   */
  async waitFor(
    revision: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    let waiter: Waiter | undefined
    const reached = new Promise<void>((resolve, reject) => {
      waiter = { revision, resolve, reject }
      this.#waiters.add(waiter)
    })
    this.#lowest = Math.min(this.#lowest, revision)
    try {
      await this.withTimeout(reached, timeoutMs, signal)
    } finally {
      this.#waiters.delete(waiter!)
    }
  }

  /** Applies a time limit and a signal to a promise. */
  withTimeout<T>(work: Promise<T>, timeoutMs: number, signal: AbortSignal | undefined): Promise<T> {
    if (timeoutMs === Number.POSITIVE_INFINITY && signal === undefined) return work
    return this.waits.withTimeout(
      work,
      Math.min(timeoutMs, TIMEOUT_MS_MAX),
      signal,
      this.#createTimeoutError,
    )
  }

  /** Resolves the callers that are waiting for this revision or an earlier one. */
  notifyReached(revision: number): void {
    if (revision < this.#lowest) return
    this.#lowest = Number.POSITIVE_INFINITY
    for (const waiter of [...this.#waiters]) {
      if (waiter.revision > revision) this.#lowest = Math.min(this.#lowest, waiter.revision)
      else {
        this.#waiters.delete(waiter)
        waiter.resolve()
      }
    }
  }

  /**
   * Makes all callers wait for the range to be listed again, instead of for a revision. Called when
   * the store has been replaced, since revisions of the old store mean nothing in the new one.
   */
  forgetRevisions(): void {
    for (const waiter of this.#waiters) waiter.revision = 0
    this.#lowest = 0
  }

  /** Rejects the callers that are waiting for a revision. */
  rejectAll(error: ConclaveError): void {
    for (const { reject } of this.#waiters) reject(error)
    this.#waiters.clear()
  }

  /** Rejects all waits, including later ones. */
  close(error: ConclaveError): void {
    this.rejectAll(error)
    this.waits.close(error)
  }
}

/** Longest delay that a timer supports, in milliseconds. */
const TIMEOUT_MS_MAX = 2_147_483_647
