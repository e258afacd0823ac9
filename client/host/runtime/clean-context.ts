/** Keeps background work out of the asynchronous context of the request that happened to start it. */

import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { shareWithCopies } from '../../copies.js'

const TYPE = 'conclave.background'

const root = new AsyncResource(TYPE)
// A program may load this module during a request, and Node has no call that leaves all contexts.
// This symbol holds the inherited stores.
for (const key of Object.getOwnPropertySymbols(root))
  if (key.description === 'context_frame') Reflect.set(root, key, undefined)
// Otherwise `jest --detectOpenHandles` reports it. It still works as a scope.
root.emitDestroy()

const createScope = () => new AsyncResource(TYPE)
const background = shareWithCopies('background', new AsyncLocalStorage<true>())
const backgroundRoot = root.runInAsyncScope(() => background.run(true, createScope))
backgroundRoot.emitDestroy()

/**
 * Calls our own background work where every `AsyncLocalStorage` of the program is empty, and so outside
 * of any trace. Each call has its own scope, since `enterWith` changes the current one.
 */
export function runInCleanContext<T>(work: () => T): T {
  return backgroundRoot.runInAsyncScope(createScope).runInAsyncScope(work)
}

/** Like {@link runInCleanContext} for a callback of the program, which is no background work. */
export function runCallbackInCleanContext<T>(callback: () => T): T {
  return root.runInAsyncScope(createScope).runInAsyncScope(callback)
}

/** Whether {@link runInCleanContext} has started the current code. */
export function isBackgroundWork(): boolean {
  return background.getStore() === true
}
