/**
 * Runs a handler once, with a signal that aborts when the item is lost, the time limit is reached,
 * or the consumer stops. At the time limit, and when the consumer stops, the attempt ends even if
 * the handler ignores the signal. The item then stays claimed while the handler has time to stop.
 */

import { setMaxListeners } from 'node:events'
import { types } from 'node:util'
import { ConclaveError, type Keyspace } from '../../../client/index.js'
import { Retention } from '../../core/session/retained-keys.js'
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
  /** Set once the attempt has ended early. Resolves when the handler has returned or is overdue. */
  stopped: Promise<void> | undefined
  /** Keeps the worker's key, and so the item, after a loss of the session. */
  readonly #retention: Retention
  #onStopped: (() => void) | undefined
  #hasStarted = false
  #hasEnded = false
  readonly #controller: AbortController | undefined
  #end: (outcome: { readonly error: unknown } | undefined) => void = () => {}

  /**
   * @param timeoutMs time limit of the attempt, in milliseconds; may be infinite.
   * @param needsSignal see {@link mayReadSignal}.
   */
  constructor(client: Keyspace, delivery: Delivery<T>, timeoutMs: number, needsSignal: boolean) {
    this.delivery = delivery
    const { membership, work } = delivery.claim
    this.#retention = new Retention(membership.session, membership.key, work)
    if (needsSignal || types.isPromise(delivery.item.value)) {
      this.#controller = new AbortController()
      // The handler may pass the signal to any number of calls.
      setMaxListeners(0, this.#controller.signal)
    }
    const onTimeout = () =>
      this.#abort(
        'timeout',
        new ConclaveError(
          'deadline-exceeded',
          `The handler did not return within ${timeoutMs} ms.`,
        ),
      )
    const timer = Number.isFinite(timeoutMs) ? client.clock.after(timeoutMs, onTimeout) : undefined
    delivery.claim.onAbort = (error) => this.#controller?.abort(error)
    this.outcome = new Promise((resolve) => {
      this.#end = (outcome) => {
        this.#hasEnded = true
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
      this.#hasStarted = true
      this.result = await handler(item, signal)
      this.#end(undefined)
    } catch (error) {
      this.#end({ error })
    }
    this.#retention.markReturned()
    this.#onStopped?.()
  }

  /**
   * Ends the attempt because the consumer closes. It does not count as failed.
   *
   * @param stopMs how long the handler has to stop, unless a coordinator closes.
   */
  interrupt(stopMs: number): void {
    if (this.#hasEnded) return
    this.delivery.claim.isInterrupted = true
    const text = 'The consumer was closed before the handler returned.'
    this.#abort('closing', new ConclaveError('cancelled', text), stopMs)
  }

  /** Called once the item is settled or lost, and the handler has stopped or is overdue. */
  end(): void {
    this.#retention.end()
    this.#onStopped?.()
  }

  #abort(cause: 'timeout' | 'closing', error: ConclaveError, stopMs?: number): void {
    if (this.#hasStarted)
      this.stopped = new Promise((resolve) => {
        this.#onStopped = resolve
        this.#retention.limit(cause, resolve, stopMs)
      })
    this.#end({ error })
    this.#controller?.abort(error)
  }
}
