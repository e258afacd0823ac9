/** Events whose names and arguments the compiler checks. */

import { EventEmitter } from 'eventemitter3'
import { checkFunction } from './checks.js'
import { runCallbackInCleanContext } from './host/runtime/clean-context.js'
import { type Known, rejectUnknownEvent } from './options/known-names.js'

/** Listener for one event. */
export type Listener<T> = (event: T) => void

/** Calls listeners for an emitter whose owner waits for them. */
interface ListenerRunner {
  runListener(call: () => unknown): unknown
}

/**
 * Event emitter with typed events. Allocates nothing until the first listener is added.
 *
 * An error thrown by a listener does not affect the others. It is rethrown in a later microtask,
 * where it becomes an uncaught exception.
 */
export class TypedEvents<Events extends object> {
  readonly #known: Known<keyof Events & string>
  readonly #onError: ((error: unknown) => void) | undefined
  readonly #runner: ListenerRunner | undefined
  #emitter: EventEmitter | undefined

  /**
   * @param known the names of all events.
   * @param onError receives what listeners throw or reject with, which is then not rethrown.
   */
  constructor(
    known: Known<keyof Events & string>,
    onError?: (error: unknown) => void,
    runner?: ListenerRunner,
  ) {
    this.#runner = runner
    this.#known = known
    this.#onError = onError
  }

  /**
   * Adds a listener. A listener that is added twice is called twice.
   *
   * @throws {ConclaveError} `invalid-argument`: unknown event, or not a function.
   */
  on<K extends keyof Events & string>(name: K, listener: Listener<Events[K]>): void {
    checkListener(name, listener, this.#known)
    this.#emitter ??= new EventEmitter()
    this.#emitter.on(name, listener)
  }

  /** Removes a listener, even if it was added several times. */
  off<K extends keyof Events & string>(name: K, listener: Listener<Events[K]>): void {
    checkListener(name, listener, this.#known)
    this.#emitter?.off(name, listener)
  }

  /** Whether an event has listeners. */
  has(name: keyof Events & string): boolean {
    return this.#emitter !== undefined && this.#emitter.listenerCount(name) > 0
  }

  /** Calls each listener in a clean context. The emitter's own `emit` would stop at the first error. */
  emit<K extends keyof Events & string>(name: K, event: Events[K]): void {
    if (this.#emitter === undefined) return
    for (const listener of this.#emitter.listeners(name)) {
      try {
        const call = () => (listener as Listener<Events[K]>)(event)
        const result = runCallbackInCleanContext(() =>
          this.#runner ? this.#runner.runListener(call) : call(),
        )
        if (this.#onError && result) Promise.resolve(result).catch(this.#onError)
      } catch (error) {
        ;(this.#onError ?? throwLater)(error)
      }
    }
  }
}

/**
 * Checks that the event is known and that the listener is a function.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkListener(name: unknown, listener: unknown, known: Known<string>): void {
  rejectUnknownEvent(name, known)
  checkFunction(listener, 'The listener')
}

/** Throws an error in a later microtask, where it becomes an uncaught exception. */
export function throwLater(error: unknown): void {
  queueMicrotask(() => {
    throw error
  })
}
