/** Knows whether a call to `close()` comes from a listener, so that they do not wait for each other. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { isPromise } from '../checks/promises.js'

/** A listener that has returned a promise. */
export interface RunningListener {
  readonly promise: Promise<unknown>
  /** Whether it has made a call to `close()` that is still pending. */
  isClosing(): boolean
}

const enclosing = new AsyncLocalStorage<{ closeCount: number }>()
let runningCount = 0

/** Calls a listener. Returns undefined if it has finished. @throws what the listener throws. */
export function callListener(listener: () => unknown): RunningListener | undefined {
  const state = { closeCount: 0 }
  let promise: Promise<unknown> | undefined
  runningCount++
  try {
    const result = enclosing.run(state, listener)
    if (isPromise(result)) promise = Promise.resolve(result)
    return promise && { promise, isClosing: () => state.closeCount > 0 }
  } finally {
    if (promise === undefined) endListener()
    else promise.then(endListener, endListener)
  }
}

/** Up to Node 22, a storage slows down every promise of the process until it is disabled. */
function endListener(): void {
  if (--runningCount === 0) enclosing.disable()
}

/** Returns `closing`. Until that settles, no `close()` waits for the listener that makes this call. */
export function exemptCaller<T>(closing: Promise<T>): Promise<T> {
  const state = enclosing.getStore()
  if (state === undefined) return closing
  const end = () => state.closeCount--
  state.closeCount++
  closing.then(end, end)
  return closing
}
