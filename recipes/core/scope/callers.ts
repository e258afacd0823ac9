/** Knows which callbacks and listeners have started the current code, to tell a call that waits for its caller. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { isPromise } from '../checks/promises.js'

/** A call of a callback or listener. Calls nest, as when a job takes a lock. */
export interface Caller {
  readonly isRunning: boolean
  /** The callback's coordinator, and the handle of its lock. */
  readonly recipes: readonly object[]
  readonly isListener?: boolean
  /** Called when the callback may stop because closing has aborted a lock that it holds. */
  interrupt?(error: Error): void
}

const storage = new AsyncLocalStorage<readonly Caller[]>()

/** Returns the running callbacks and listeners that have started the current code. */
export function listCallers(): Caller[] {
  return storage.getStore()?.filter(({ isRunning }) => isRunning) ?? []
}

/** Calls `work` as this caller. */
export function enterCaller<T>(caller: Caller, work: () => T): T {
  return storage.run([...listCallers(), caller], work)
}

/** Whether a listener, or a callback of this recipe, has started the current code and still runs. */
export function isCalledBack(recipe: object): boolean {
  return listCallers().some(({ isListener, recipes }) => isListener || recipes.includes(recipe))
}

/** Calls a listener, and returns its promise if it has one. @throws what the listener throws. */
export function callListener(listener: () => unknown): Promise<unknown> | undefined {
  const caller = { isRunning: true, recipes: [], isListener: true }
  const end = () => {
    caller.isRunning = false
  }
  let running: Promise<unknown> | undefined
  try {
    const result = enterCaller(caller, listener)
    if (isPromise(result)) running = Promise.resolve(result).finally(end)
    return running
  } finally {
    if (running === undefined) end()
  }
}
