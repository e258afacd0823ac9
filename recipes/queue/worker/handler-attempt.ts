/**
 * Runs a handler once. At its time limit the attempt ends, whatever the handler returns, and so it does
 * when the consumer stops a handler that has taken its signal. The item then stays claimed while the
 * handler has time to stop.
 */

import { types } from 'node:util'
import { type Activity, recipeTelemetry } from '../../../client/internal.js'
import { Callback, type Outcome } from '../../core/callbacks/callback.js'
import type { Scope } from '../../core/scope/scope.js'
import { createStopError } from '../errors.js'
import { measureWaitMs } from '../manage/queue-telemetry.js'
import type { Delivery } from './demand.js'
import type { ItemHandler, QueueItem } from './item.js'

/** One call to a handler. */
export class HandlerAttempt<T> {
  /** Resolves when the attempt has ended. An aborted handler counts as having thrown the reason. */
  readonly outcome: Promise<Outcome>
  readonly delivery: Delivery<T>
  /** Retains the worker's key, and so the item, after a loss of the session. */
  readonly callback: Callback
  /** Whether the attempt has failed because an async codec rejected the value. */
  isValueRejected = false
  /** Set once the attempt has ended early. Resolves when the handler has returned or is abandoned. */
  stopped: Promise<void> | undefined
  readonly #activity: Activity | undefined
  #onStopped: (() => void) | undefined
  #isDecoding = false
  #end: ((outcome: Outcome) => void) | undefined

  constructor(delivery: Delivery<T>, scope: Scope, timeoutMs: number) {
    const { item, claim } = delivery
    const { session, key, keys } = claim.membership
    this.#activity = recipeTelemetry.observer?.start(session.client.clock, {
      type: 'queue.handler',
      name: keys.name,
      id: item.id,
      attempt: item.attempt,
      waitedMs: measureWaitMs(session.client, delivery.readyMs),
      trace: claim.record.terms?.trace,
    })
    this.delivery = delivery
    this.outcome = new Promise((resolve) => {
      this.#end = resolve
    })
    this.callback = new Callback(scope, session, key, claim.work, {
      timeoutMs,
      activity: this.#activity,
      onStop: (cause, error) => {
        if (this.#isDecoding) this.callback.forfeit()
        if (cause === 'timeout' || cause === 'closing')
          this.callback.onForfeit(() => this.#cutShort(error))
      },
    })
    claim.callback = this.callback
  }

  /** Calls the handler, after an async codec has decoded the value. */
  start(handler: ItemHandler<T>): void {
    const { item } = this.delivery
    const { callback } = this
    const call = () =>
      handler.length === 1
        ? (handler as (item: QueueItem<T>) => unknown)(item)
        : handler(item, callback.signal)
    callback.start(
      types.isPromise(item.value) ? () => this.#decode().then(call) : call,
      (outcome) => {
        this.#finish(callback.state === 'returned' ? outcome : { thrown: callback.stop! })
        this.#onStopped?.()
      },
    )
  }

  /** Ends the span, as failed if the handler has thrown or called `nack`. */
  endSpan(thrown: Outcome['thrown']): void {
    const { nacked, isInterrupted } = this.delivery.claim
    const failure = thrown ?? nacked
    if (failure !== undefined) this.callback.failSpan(failure.error)
    this.#activity?.end(failure === undefined ? 'success' : isInterrupted ? 'aborted' : 'failure')
  }

  /**
   * Aborts the handler because the consumer closes. The attempt does not count as failed.
   *
   * @param stopMs how long the handler has to stop, unless a coordinator closes.
   */
  interrupt(stopMs: number): void {
    if (this.#end === undefined) return
    const { claim } = this.delivery
    claim.isInterrupted = true
    const text = 'The consumer was closed before the handler returned.'
    const error = createStopError(text, () => claim.willRunAgain)
    this.callback.abort('closing', error, stopMs)
  }

  async #decode(): Promise<void> {
    const { callback } = this
    this.#isDecoding = true
    await (this.delivery.item.value as Promise<unknown>).catch((error) => {
      this.isValueRejected = callback.stop === undefined
      throw error
    })
    if (callback.stop !== undefined) throw callback.stop.error
    this.#isDecoding = false
  }

  #cutShort(error: Error): void {
    if (this.#end !== undefined && !this.#isDecoding)
      this.stopped = new Promise((resolve) => {
        this.#onStopped = resolve
      })
    this.#finish({ thrown: { error } })
  }

  #finish(outcome: Outcome): void {
    this.#end?.(outcome)
    this.#end = undefined
  }
}
