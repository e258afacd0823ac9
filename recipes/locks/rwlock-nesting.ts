/**
 * Keeps a call from waiting forever for the callback that has made it, under the same read-write lock.
 *
 * A call that the callback does not await gets the lock after that callback, however long it takes. So
 * a wait is changed only once the callback is known to await it:
 *
 * | the callback has | the call |
 * | --- | --- |
 * | a read lock, and the call is a read | shares that lock, since a writer may wait between the two |
 * | any other lock | fails with `busy` after 10 s, unless it has a limit of its own |
 * | lost its lock | frees the key that the callback retains, after 10 s |
 */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import { checkSignal, sleep } from '../../client/internal.js'
import { onAbort } from '../core/retry/abort.js'
import type { WaitLimitOptions } from '../core/waiting/wait-limit.js'
import { listAwaiters, nameAwaiter } from './await-chain.js'
import { listEnclosingLocks, OWN_HOLD_ADVICE } from './enclosing-locks.js'
import type { LockHandle } from './lock-handle.js'
import type { KeyOwnership } from './lock-protocol.js'
import { ReadLock, WriteLock } from './rwlock-handles.js'
import type { RWKind } from './rwlock-keys.js'
import { LOCK_WAIT_MS } from './use-lock.js'

/** A request for one side of a lock. */
export interface SideRequest {
  readonly client: Keyspace
  readonly name: string
  readonly kind: RWKind
  /** Subject of error messages. */
  readonly label: string
  readonly options: WaitLimitOptions
  acquire(options: WaitLimitOptions): Promise<KeyOwnership>
}

/** Bounds on the interval at which a nested call looks for an awaiting callback, in milliseconds. */
const CHECK_MS_MIN = 50
const CHECK_MS_MAX = 1_000

/** Calls the callback of a lock so that its nested calls can recognize it. */
export function callUnder<Lock extends LockHandle, T>(
  lock: Lock,
  work: (lock: Lock) => T | Promise<T>,
): Promise<T> {
  return nameAwaiter(toAwaiterName(lock), () => work(lock))()
}

/** Acquires a side of the lock. The caller must await or return the promise, and add no other waiter. */
export function acquireSide(request: SideRequest): Promise<KeyOwnership> {
  const outers = listEnclosingLocks()
    .filter((lock) => lock instanceof ReadLock || lock instanceof WriteLock)
    .filter(({ released, ownership }) => !released && ownership.work.name === request.name)
  return outers.length === 0 ? request.acquire(request.options) : acquireNested(request, outers)
}

async function acquireNested(request: SideRequest, outers: LockHandle[]): Promise<KeyOwnership> {
  const { client, kind, label, options } = request
  const { signal, waitMs = Number.POSITIVE_INFINITY } = options
  checkSignal(signal)
  const [stop, settled] = [new AbortController(), new AbortController()]
  const removeListener = signal && onAbort(signal, () => stop.abort(signal.reason))
  const acquired = request.acquire({ ...options, signal: stop.signal })
  const onSettled = () => {
    removeListener?.()
    settled.abort()
  }
  acquired.then(onSettled, onSettled)
  const withdraw = () => {
    stop.abort()
    acquired.then((held) => held.release()).catch(() => {})
  }
  const hasLimit = Number.isFinite(waitMs)
  let hasWarned = hasLimit
  for (let waitedMs = 0; outers.some(({ released }) => !released); ) {
    const delayMs = Math.min(Math.max(waitedMs, CHECK_MS_MIN), CHECK_MS_MAX)
    await sleep(client.clock, delayMs, settled.signal)
    if (settled.signal.aborted) break
    waitedMs += delayMs
    const isOverdue = waitedMs >= LOCK_WAIT_MS
    if (!isOverdue && (kind === 'write' || !outers.some(isReading))) continue
    const names = listAwaiters()
    const outer = outers.find((lock) => !lock.released && names.includes(toAwaiterName(lock)))
    if (outer === undefined) {
      if (hasWarned || !isOverdue || !outers.some(({ held }) => held)) continue
      hasWarned = true
      client.log?.warn(
        `${label} was requested ${LOCK_WAIT_MS} ms ago from a callback that still holds that lock. If the callback waits for this call, neither ends: move the call out of the callback, or pass waitMs.`,
      )
    } else if (!(await isInStore(client, outer)) || stop.signal.aborted) continue
    else if (kind === 'read' && isReading(outer)) {
      withdraw()
      return outer.ownership.addHandle()
    } else if (isOverdue && !outer.held) outer.stopRetaining()
    else if (isOverdue && !hasLimit) {
      withdraw()
      const { owner, key, fencingToken, ownership } = outer
      const heldBy = { owner, key, fencingToken, leaseId: ownership.session.id }
      const message = `${label} did not become free within ${LOCK_WAIT_MS} ms. ${OWN_HOLD_ADVICE}`
      throw new ConclaveError('busy', message, { timeoutReason: 'busy', heldBy })
    }
  }
  return acquired
}

function toAwaiterName({ key }: LockHandle): string {
  return `callback of ${key}`
}

function isReading(lock: LockHandle): boolean {
  return lock instanceof ReadLock && lock.held
}

/** Another client may have another namespace or cluster, where the same name is another lock. */
async function isInStore(client: Keyspace, lock: LockHandle): Promise<boolean> {
  if (lock.ownership.session.client === client) return true
  const kv = await client.kv.get(lock.key, { timeoutMs: CHECK_MS_MAX }).catch(() => undefined)
  return kv?.createRevision === lock.fencingToken
}
