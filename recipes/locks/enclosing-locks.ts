/** Knows the locks whose callbacks have started the current code, to explain a wait for one of them. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { ConclaveError } from '../../client/index.js'

/** The part of a handle that identifies its key. A handle for several keys has none. */
export interface EnclosingLock {
  readonly held: boolean
  readonly key?: string
  readonly fencingToken?: number
  /** Keeps the key after a loss, until {@link stopRetaining}; see retained-keys.ts. */
  retain(): void
  /** @param name only if the lock has this name. */
  stopRetaining(name?: string): void
}

const enclosing = new AsyncLocalStorage<readonly EnclosingLock[]>()
const running = new Set<EnclosingLock>()

/** Returns the locks that the callbacks around the caller still hold. */
export function findEnclosingLocks(): EnclosingLock[] {
  return enclosing.getStore()?.filter(({ held }) => held) ?? []
}

/** A callback that acquires its own lost lock again would wait for the key that it retains. */
export function releaseLostEnclosing(name: string): void {
  for (const lock of enclosing.getStore() ?? []) if (!lock.held) lock.stopRetaining(name)
}

/** Runs the callback of a lock, and retains the key for it. */
export async function runHolding<T>(lock: EnclosingLock, work: () => T | Promise<T>): Promise<T> {
  running.add(lock)
  lock.retain()
  try {
    const outer = enclosing.getStore()?.filter((one) => running.has(one)) ?? []
    return await enclosing.run([...outer, lock], work)
  } finally {
    running.delete(lock)
    lock.stopRetaining()
    // Up to Node 22, a storage slows down every promise of the process until it is disabled.
    if (running.size === 0) enclosing.disable()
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
