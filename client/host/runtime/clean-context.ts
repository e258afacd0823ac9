/** Keeps background work out of the asynchronous context of the request that happened to start it. */

import { AsyncResource } from 'node:async_hooks'

const TYPE = 'conclave.background'

const root = new AsyncResource(TYPE)
// A program may load this module during a request, and Node has no call that leaves all contexts.
// This symbol holds the inherited stores.
for (const key of Object.getOwnPropertySymbols(root))
  if (key.description === 'context_frame') Reflect.set(root, key, undefined)
// Otherwise `jest --detectOpenHandles` reports it. It still works as a scope.
root.emitDestroy()

const createScope = () => new AsyncResource(TYPE)

/**
 * Calls `work` where every `AsyncLocalStorage` is empty, and so outside of any trace. Each call has
 * its own scope, since `enterWith` changes the current one.
 */
export function runInCleanContext<T>(work: () => T): T {
  return root.runInAsyncScope(createScope).runInAsyncScope(work)
}
