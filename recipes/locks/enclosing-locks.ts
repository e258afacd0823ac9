/** Knows the locks whose callbacks have started the current code, to explain a wait for one of them. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { ConclaveError } from '../../client/index.js'

/** The part of a handle that identifies its key. A handle for several keys has none. */
export interface EnclosingLock {
  readonly held: boolean
  readonly key?: string
  readonly fencingToken?: number
}

const enclosing = new AsyncLocalStorage<readonly EnclosingLock[]>()
let runningCount = 0

/** Returns the locks that the callbacks around the caller still hold. */
export function findEnclosingLocks(): EnclosingLock[] {
  return enclosing.getStore()?.filter(({ held }) => held) ?? []
}

/** Runs the callback of a lock. */
export async function runHolding<T>(lock: EnclosingLock, work: () => T | Promise<T>): Promise<T> {
  runningCount++
  try {
    return await enclosing.run([...findEnclosingLocks(), lock], work)
  } finally {
    // Up to Node 22, a storage slows down every promise of the process until it is disabled.
    if (--runningCount === 0) enclosing.disable()
  }
}

/** Returns advice if a callback around the caller is this holder, and otherwise undefined. */
export function describeOwnHold(holder: ConclaveError['heldBy']): string | undefined {
  const isHolder = ({ key, fencingToken }: EnclosingLock) =>
    key === holder?.key && fencingToken === holder?.fencingToken
  if (holder === undefined || !findEnclosingLocks().some(isHolder)) return undefined
  return 'This call comes from the callback that holds the lock, so it waits for itself. Move it out of the callback, or do its work there directly.'
}

/** Throws the error of a wait, with advice if the caller has waited for its own callback. */
export function rethrowNamingOwnHold(error: unknown): never {
  if (!(error instanceof ConclaveError)) throw error
  const { code, message, cause, timeoutReason, heldBy } = error
  const advice = describeOwnHold(heldBy)
  if (advice === undefined) throw error
  throw new ConclaveError(code, `${message} ${advice}`, { cause, timeoutReason, heldBy })
}
