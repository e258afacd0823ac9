/**
 * Lets clients that change the same item take turns. Otherwise each round of reads and writes has
 * one winner, and the cost of a call grows with the number of clients.
 */

import { FairAccess, type FairnessParts } from '../../core/fairness/fair-access.js'
import { waitAtMost } from '../../core/waiting/time-limit.js'
import type { WaitContext } from '../../core/waiting/wait-context.js'
import { retryRequest } from '../store/guarded.js'
import type { QueueKeys } from '../store/keys.js'
import { hashName } from '../store/positions.js'

/** Upper bound on the time that a slow client can claim for its turn, in milliseconds. */
const HOLD_MS_MAX = 2_000
/** How long the key of a waiting client lasts at least, in milliseconds. */
const KEEP_MS = 60_000

const toSegment = (id: string) => `${hashName(id)}/`

/** The turn of one call that changes an item. */
export class ItemTurn implements Disposable {
  readonly #waiting: WaitContext
  readonly #access: FairAccess
  readonly #pointerKey: string
  readonly #attemptsBeforeLine: number
  #attempts = 0
  #attemptedAtMs: number

  /**
   * @param isRemoval whether the call retries once before it waits. Of many such calls, all but the
   *   first then find the item gone.
   */
  constructor(waiting: WaitContext, keys: QueueKeys, id: string, isRemoval = false) {
    this.#waiting = waiting
    this.#access = FairAccess.of(waiting.client, keys.all('line').prefix, id, toSegment)
    this.#pointerKey = keys.in('at', id)
    this.#attemptsBeforeLine = this.#access.hasJustWaited ? 0 : isRemoval ? 2 : 1
    this.#attemptedAtMs = waiting.client.clock.now()
  }

  /** Waits in line if others compete for the item. @throws the error that ended the call. */
  async beginAttempt(): Promise<void> {
    if (this.#attempts++ >= this.#attemptsBeforeLine) await this.#take()
    this.#attemptedAtMs = this.#waiting.client.clock.now()
  }

  /** Sends a change that makes way for the line, or that passes the turn on. */
  commit<Result extends { readonly succeeded: boolean }>(
    send: (parts: FairnessParts) => Promise<Result>,
  ): Promise<Result> {
    // A call makes way only once, because it cannot join the line if the database is full.
    return this.#access.commit(this.#waiting, { looks: this.#attempts === 1 }, send)
  }

  /** Leaves the line. */
  [Symbol.dispose](): void {
    this.#access.end(this.#waiting)
  }

  async #take(): Promise<void> {
    const waiting = this.#waiting
    const { client, signal } = waiting
    const holdMs = Math.min(HOLD_MS_MAX, 2 * (client.clock.now() - this.#attemptedAtMs))
    const taking = this.#access.take(waiting, { holdMs, keepMsMax: KEEP_MS })
    const checkMs = Math.min(KEEP_MS, (client.timeoutMs ?? KEEP_MS) / 2)
    // The default time limit is for a silent cluster, so a long line must not look like one.
    while (!(await waitAtMost(client, taking, checkMs)))
      await retryRequest(waiting, () => client.kv.get(this.#pointerKey, { signal }))
  }
}
