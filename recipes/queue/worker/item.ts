/** The object that represents a claimed item. */

import type { Compare, Op } from '../../../client/index.js'
import {
  type AnyOptionTable,
  checkBoolean,
  checkList,
  checkOptions,
  type OptionTable,
} from '../../../client/internal.js'
import { checkInternalCall } from '../../core/checks/values.js'
import { rethrowUnlessLost } from '../../core/errors.js'
import { checkDelay } from '../store/delays.js'
import { ItemClaim } from './item-claim.js'
import type { NackOptions, RetryRule } from './retry-rule.js'

const NACK_OPTIONS: OptionTable<NackOptions> = { delayMs: true, reason: true, retry: checkBoolean }

const RELEASE_OPTIONS: AnyOptionTable = { delayMs: true }

const ACK_OPTIONS: AnyOptionTable = { also: true, result: true }

/**
 * A claimed item. No other consumer can get it until it is returned or lost.
 *
 * @example
 * const [item] = await new Queue<string>(client, 'mails').claim()
 * try {
 *   console.log(item?.value)
 *   await item?.ack()
 * } catch (error) {
 *   await item?.nack({ reason: error })
 * }
 */
export class QueueItem<T = unknown> implements AsyncDisposable {
  readonly value: T
  readonly id: string
  readonly priority: number
  /** The group that the producer has named, if any. */
  readonly group: string | undefined
  /**
   * Number of this attempt, starting at 1. Attempts that ended in a crash count too. An attempt that
   * was interrupted, for example by `close()`, is repeated with the same number.
   */
  readonly attempt: number
  /**
   * Increases with every claim in the queue. Pass it to systems that the handler changes, so that
   * they can reject a worker that has lost the item.
   */
  readonly fencingToken: number
  readonly #claim: ItemClaim
  readonly #rule: RetryRule

  /** @internal */
  constructor(claim: ItemClaim, value: T, retryRule: RetryRule) {
    checkInternalCall(claim instanceof ItemClaim, 'QueueItem', 'queue.claim()')
    this.value = value
    this.id = claim.id
    this.priority = claim.record.priority
    this.group = claim.record.group
    this.attempt = claim.record.attempts
    this.fencingToken = claim.token
    this.#claim = claim
    this.#rule = retryRule
  }

  /**
   * Aborts with a `LostError` shortly before the lease ends and another consumer can get the item,
   * and with the code `cancelled` after `Queue.cancel`. For a handler, it also aborts after
   * `handlerTimeoutMs`, and when its closing consumer waits no longer. Does not abort on `ack` or `nack`.
   *
   * Closing also uses the code `cancelled`. The reason is then a `ConclaveError` whose `willRunAgain`
   * tells the two apart.
   *
   * If a handler has never read this, its return still counts after an outage or an abort at closing.
   */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  /**
   * Whether this process holds the item. Also checks the lease deadline. A handler that has seen
   * false is treated like one that has read its signal.
   */
  get held(): boolean {
    return this.#claim.askIfHeld()
  }

  /** Returns transaction conditions that fail once the item is no longer held. */
  guard(): Compare[] {
    return this.#claim.guard()
  }

  /**
   * Reports the progress of this attempt, which `Queue.get` shows. It is written in the background,
   * at most twice a second, and the last value wins.
   *
   * @param value JSON of up to 64 KiB. Anything else is logged, and `get` shows it as `problem`. The
   *   call never throws, so it cannot make the attempt fail.
   */
  progress(value: unknown): void {
    this.#claim.reportProgress(value)
  }

  /**
   * Acknowledges the item, which removes it from the queue. Retries until the server responds or
   * the session is lost. For a handler that keeps its item through an outage, it retries until the
   * cluster is back.
   *
   * @param options.also operations for the same transaction, at most 100. Use it to store a result
   *   exactly once.
   * @param options.result what `Queue.run` and `Queue.result` resolve with: JSON of up to 64 KiB.
   * @throws {LostError} if the item was lost. Another consumer then gets it. None of the operations
   *   in `also` was applied, unless the session was lost before the server responded.
   * @throws {NotHeldError} if the item has already been acknowledged or returned.
   */
  async ack(
    options: { readonly also?: readonly Op[] | undefined; readonly result?: unknown } = {},
  ): Promise<void> {
    checkOptions(options, ACK_OPTIONS)
    const { also = [] } = options
    checkList(also, 'also', "[op.put('result', 'done')]")
    await this.#claim.ack(options.result, also)
  }

  /**
   * Returns the item as failed. It is delivered again after a delay, or becomes a dead letter after
   * the last attempt.
   *
   * @returns whether it became a dead letter.
   * @throws {ConclaveError} `invalid-argument`; otherwise same as {@link ack}.
   */
  async nack(options: NackOptions = {}): Promise<boolean> {
    checkOptions(options, NACK_OPTIONS)
    const { delayMs, retry, reason = 'The handler returned the item without a reason.' } = options
    if (delayMs !== undefined) checkDelay(delayMs)
    if (this.held) this.#claim.nacked = { error: reason }
    if (!this.#claim.isInterrupted) return this.#rule.fail(this.#claim, { reason, delayMs, retry })
    await this.#claim.release()
    return false
  }

  /**
   * Returns the item without counting the attempt. Throws the same errors as {@link nack}.
   *
   * @param options.delayMs delay before the item is ready again, in milliseconds, up to 100 years.
   *   A negative one means now. Default: 0.
   */
  async release(options: { readonly delayMs?: number | undefined } = {}): Promise<void> {
    checkOptions(options, RELEASE_OPTIONS)
    const { delayMs = 0 } = options
    checkDelay(delayMs)
    await this.#claim.release(delayMs)
  }

  /** Returns the item as failed, unless it was already acknowledged, returned or lost. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.held) await this.nack().catch(rethrowUnlessLost)
  }
}

/**
 * Processes one item, and may return its result. The signal is the same as `item.signal`. It aborts
 * when the item is lost or cancelled, when `handlerTimeoutMs` has elapsed, and when the consumer was
 * closed and its `drainMs` have elapsed.
 *
 * A handler whose `length` is 1 gets no second argument. If it does not read `item.signal` either, its
 * return counts also after an outage or an abort at closing. Any other handler has taken its signal.
 */
export type ItemHandler<T = unknown, Result = unknown> = (
  item: QueueItem<T>,
  signal: AbortSignal,
) => Result | PromiseLike<Result>
