/**
 * Runs a handler once, with a signal that aborts when the item is lost, the time limit is reached,
 * or the consumer stops. At the time limit, and when the consumer stops, the attempt ends even if
 * the handler ignores the signal.
 */

import { setMaxListeners } from 'node:events'
import { types } from 'node:util'
import { ConclaveError, type Keyspace } from '../../../client/index.js'
import type { Delivery } from './demand.js'
import type { ItemHandler } from './item.js'

/** The start of an arrow function without parameters, or with one plain or destructured parameter. */
const UNARY_ARROW = /^(async\s*)?(\w+|\(\s*(\w*|\{[\w\s,:]*\})\s*\))\s*=>/

/**
 * Whether a handler may read its second argument. Creating a signal takes 7 % of a consumer's
 * time. `length` would not tell: it leaves out defaults, rest parameters and `arguments`.
 */
export function mayReadSignal(handler: ItemHandler<never>): boolean {
  return !UNARY_ARROW.test(Function.prototype.toString.call(handler))
}

/** One call to a handler. */
export class HandlerAttempt<T> {
  /** Resolves when the attempt has ended, with what the handler threw if it failed. */
  readonly outcome: Promise<{ readonly error: unknown } | undefined>
  readonly delivery: Delivery<T>
  /** Whether the attempt has failed because an async codec rejected the value. */
  isValueRejected = false
  /** What the handler has returned. */
  result: unknown
  readonly #controller: AbortController | undefined
  #end: (outcome: { readonly error: unknown } | undefined) => void = () => {}

  /**
   * @param timeoutMs time limit of the attempt, in milliseconds; may be infinite.
   * @param needsSignal see {@link mayReadSignal}.
   */
  constructor(client: Keyspace, delivery: Delivery<T>, timeoutMs: number, needsSignal: boolean) {
    this.delivery = delivery
    if (needsSignal || types.isPromise(delivery.item.value)) {
      this.#controller = new AbortController()
      // The handler may pass the signal to any number of calls.
      setMaxListeners(0, this.#controller.signal)
    }
    const onTimeout = () =>
      this.#abort(
        new ConclaveError(
          'deadline-exceeded',
          `The handler did not return within ${timeoutMs} ms.`,
        ),
      )
    const timer = Number.isFinite(timeoutMs) ? client.clock.after(timeoutMs, onTimeout) : undefined
    delivery.claim.onAbort = (error) => this.#controller?.abort(error)
    this.outcome = new Promise((resolve) => {
      this.#end = (outcome) => {
        timer?.cancel()
        delivery.claim.onAbort = undefined
        resolve(outcome)
      }
    })
  }

  /** Calls the handler, after an async codec has decoded the value. Never rejects. */
  async start(handler: ItemHandler<T>): Promise<void> {
    const { item } = this.delivery
    const signal = this.#controller?.signal as AbortSignal
    try {
      if (types.isPromise(item.value)) {
        await item.value.catch((error) => {
          this.isValueRejected = !signal.aborted
          throw error
        })
        signal.throwIfAborted()
      }
      this.result = await handler(item, signal)
      this.#end(undefined)
    } catch (error) {
      this.#end({ error })
    }
  }

  /** Ends the attempt because the consumer closes. It does not count as failed. */
  interrupt(): void {
    this.delivery.claim.isInterrupted = true
    this.#abort(
      new ConclaveError('cancelled', 'The consumer was closed before the handler returned.'),
    )
  }

  #abort(error: ConclaveError): void {
    this.#end({ error })
    this.#controller?.abort(error)
  }
}
