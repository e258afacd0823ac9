/** A client's timers and time limits. All pending waits are rejected when the client closes. */

import { type ConclaveError, createAbortError, createError } from '../errors.js'
import { getRunningClock } from '../host/blocked-time.js'
import type { Clock } from '../host/clock.js'

/** Object that is closed together with the connection. */
export interface Closable {
  close(error: ConclaveError): void
}

/** Waits for timers and promises. Closing the client rejects all pending waits. */
export class Waits {
  readonly #clock: Clock
  readonly #closables = new Set<Closable>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves after `ms`. Rejects when the signal is aborted or the client closes. */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return this.#wait<void>(ms, signal, (resolve) => resolve())
  }

  /**
   * Applies a time limit to a promise. Also rejects when the signal is aborted or the client
   * closes. The work itself continues. Time in which the event loop is blocked does not count.
   *
   * @param createTimeoutError default: `deadline-exceeded`.
   */
  withTimeout<T>(
    work: Promise<T>,
    ms: number,
    signal?: AbortSignal,
    createTimeoutError: () => Error = () => createError('deadline-exceeded'),
  ): Promise<T> {
    return this.#wait<T>(ms, signal, (_resolve, reject) => reject(createTimeoutError()), work)
  }

  /** Registers an object to close. Returns a function that removes it. */
  registerClosable(closable: Closable): () => void {
    this.#closables.add(closable)
    return () => this.#closables.delete(closable)
  }

  /** Closes all registered objects, and rejects all pending waits with this error. */
  close(error: ConclaveError): void {
    for (const closable of [...this.#closables]) closable.close(error)
  }

  #wait<T>(
    ms: number,
    signal: AbortSignal | undefined,
    onTimeout: (resolve: (value: T) => void, reject: (error: Error) => void) => void,
    work?: Promise<T>,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) {
        work?.catch(() => {})
        return reject(createAbortError(signal.reason))
      }
      const settle = (resolveOrReject: () => void) => {
        timer.cancel()
        unregister()
        signal?.removeEventListener('abort', onAbort)
        resolveOrReject()
      }
      const onAbort = () => settle(() => reject(createAbortError(signal?.reason)))
      const unregister = this.registerClosable({ close: (error) => settle(() => reject(error)) })
      const clock = work === undefined ? this.#clock : getRunningClock(this.#clock)
      const timer = clock.after(ms, () => settle(() => onTimeout(resolve, reject)))
      signal?.addEventListener('abort', onAbort, { once: true })
      work?.then(
        (value) => settle(() => resolve(value)),
        (error) => settle(() => reject(error)),
      )
    })
  }
}
