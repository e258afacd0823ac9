/** Knows which callbacks and listeners have started the current code, so that none waits for itself. */

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Keyspace } from '../../../client/index.js'
import { promiseWithResolvers } from '../../../client/internal.js'
import { isPromise } from '../checks/promises.js'
import { ObservedPromise } from './observed-promise.js'
import { type AwaitedCallback, OwnClose } from './own-close.js'

/** A call of a callback or listener. Calls nest, as when a job takes a lock. */
export interface Caller {
  readonly isRunning: boolean
  /** The objects that wait for the callback when they close, and the handle of its lock. */
  readonly recipes: readonly object[]
  /** For a listener, the number of its pending calls to `close()`. */
  closeCount?: number
}

const storage = new AsyncLocalStorage<readonly Caller[]>()
let runningCount = 0

/** Returns the running callbacks and listeners that have started the current code. */
export function listCallers(): Caller[] {
  return storage.getStore()?.filter(({ isRunning }) => isRunning) ?? []
}

/** Calls `work` as this caller. Call {@link leaveCaller} when it no longer runs. */
export function enterCaller<T>(caller: Caller, work: () => T): T {
  runningCount++
  return storage.run([...listCallers(), caller], work)
}

/** Up to Node 22, a storage slows down every promise of the process until it is disabled. */
export function leaveCaller(): void {
  if (--runningCount === 0) storage.disable()
}

/** Returns the callbacks of a recipe that have started the current code. */
export function listCallersOf(recipe: object): Caller[] {
  return listCallers().filter(({ recipes }) => recipes.includes(recipe))
}

/**
 * Calls a listener. Unless that has finished, returns its promise, and a function that tells whether
 * it waits for a `close()`.
 *
 * @throws what the listener throws.
 */
export function callListener(listener: () => unknown) {
  const caller = { isRunning: true, recipes: [], closeCount: 0 }
  let promise: Promise<unknown> | undefined
  try {
    const result = enterCaller(caller, listener)
    if (isPromise(result)) promise = Promise.resolve(result)
    return promise && { promise, isClosing: () => caller.closeCount > 0 }
  } finally {
    if (promise === undefined) leaveCaller()
    else promise.then(leaveCaller, leaveCaller)
  }
}

/** Returns `closing`. Until that settles, no `close()` waits for the listener that makes this call. */
export function exemptCaller<T>(closing: Promise<T>): Promise<T> {
  const listener = listCallers().findLast(({ closeCount }) => closeCount !== undefined)
  if (listener === undefined) return closing
  const end = () => listener.closeCount!--
  listener.closeCount!++
  closing.then(end, end)
  return closing
}

/**
 * Returns the promise for a call to a recipe's `close()`. If the caller is one of the recipe's own
 * callbacks, and code waits for the promise, it may resolve before that callback has ended; see
 * own-close.ts. Return it to the program as it is, since an `async` method would wait for it.
 *
 * @param listCallbacks returns the callbacks for which closing still waits.
 */
export function waitForClosing(
  recipe: object,
  client: Keyspace,
  closing: Promise<void>,
  listCallbacks: () => readonly AwaitedCallback[],
): Promise<void> {
  const own = listCallersOf(recipe)
  if (own.length === 0) return exemptCaller(closing)
  const all = listCallers()
  const early = promiseWithResolvers<void>()
  const onWait = () => OwnClose.of(recipe, client, listCallbacks).add(own, all, early.resolve)
  return ObservedPromise.of(exemptCaller(Promise.race([closing, early.promise])), onWait)
}
