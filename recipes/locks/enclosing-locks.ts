/** Knows the locks whose callbacks have started the current code, to explain a wait for one of them. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import { listCallers } from '../core/scope/callers.js'
import { ReadLock } from './rwlock-handles.js'

/** The part of a handle that identifies its key. A handle for several keys has none. */
export interface EnclosingLock {
  readonly held: boolean
  readonly key?: string
  readonly fencingToken?: number
  /** The read lock into which a write lock has been downgraded. */
  readonly successor?: EnclosingLock | undefined
  /** @param name only if the lock has this name. */
  stopRetaining(name?: string): void
}

/** Advice for a call that waits for a lock which its own callback holds. */
const OWN_HOLD_ADVICE =
  'This process holds the lock in the callback that made this call, so it waits for itself. Move the call out of the callback, or do its work there directly.'

/** Returns the locks of the callbacks around the caller, held or not. */
function listEnclosingLocks(): EnclosingLock[] {
  const isLock = (one: object): one is EnclosingLock => 'stopRetaining' in one
  return listCallers()
    .flatMap(({ recipes }) => recipes.filter(isLock))
    .map((lock) => lock.successor ?? lock)
}

/** Returns the locks that the callbacks around the caller still hold. */
export function findEnclosingLocks(): EnclosingLock[] {
  return listEnclosingLocks().filter(({ held }) => held)
}

/** Whether a callback around the caller holds this read lock. An error may name another reader. */
export function isReadByCaller(client: Keyspace, name: string): boolean {
  return findEnclosingLocks()
    .filter((lock) => lock instanceof ReadLock)
    .some(({ ownership }) => ownership.session.client === client && ownership.work.name === name)
}

/** A callback that acquires its own lost lock again would wait for the key that it retains. */
export function releaseLostEnclosing(name: string): void {
  for (const lock of listEnclosingLocks()) if (!lock.held) lock.stopRetaining(name)
}

/** Returns advice if a callback around the caller is this holder, and otherwise undefined. */
export function describeOwnHold(holder: ConclaveError['heldBy']): string | undefined {
  const isHolder = ({ key, fencingToken }: EnclosingLock) =>
    key === holder?.key && fencingToken === holder?.fencingToken
  if (holder === undefined || !findEnclosingLocks().some(isHolder)) return undefined
  return OWN_HOLD_ADVICE
}

/** Throws the error of a wait, with advice if the caller has waited for its own callback. */
export function rethrowNamingOwnHold(error: unknown): never {
  if (!(error instanceof ConclaveError)) throw error
  const { code, message, cause, timeoutReason, heldBy } = error
  const advice = describeOwnHold(heldBy)
  if (advice === undefined) throw error
  throw new ConclaveError(code, `${message} ${advice}`, { cause, timeoutReason, heldBy })
}
