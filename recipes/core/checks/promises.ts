/** Detects results of callbacks whose work is not done: promises, Observables and generators. */

import type { ConclaveError } from '../../../client/index.js'
import { invalidArgument, readProperty } from '../../../client/internal.js'

/** Whether a value is a promise, including one of another realm or library. */
export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof readProperty(value, 'then') === 'function'
}

/** Whether a value is an Observable or a generator, including one that a compiler has rewritten. */
export function isLazyResult(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  const has = (method: string) => typeof readProperty(value, method) === 'function'
  return (has('subscribe') && (has('pipe') || has('forEach'))) || (has('next') && has('throw'))
}

/** Whether a value is a promise. If so, its rejection is ignored, since no caller awaits it. */
export function discardPromise(value: unknown): boolean {
  if (!isPromise(value)) return false
  Promise.resolve(value).catch(() => {})
  return true
}

/** Creates the error for a callback that returned a promise. */
export function createPromiseError(callback: string): ConclaveError {
  return invalidArgument(`${callback} returned a promise. Use a function that is not async.`)
}

/**
 * Returns the result of a callback.
 *
 * @throws {ConclaveError} `invalid-argument`: it is a promise.
 */
export function checkSynchronous<T>(result: T, callback: string): T {
  if (discardPromise(result)) throw createPromiseError(callback)
  return result
}
