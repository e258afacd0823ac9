/**
 * Takes a hold. The caller acquires the lock as usual, with a key of its own on its session's lease, so
 * a waiter dies with its process. It then moves that key to a new lease, which no process renews.
 *
 * The move requires the key's create revision. So it keeps the place and the fencing token, and a
 * request that arrives after the end of the hold changes nothing. A session frees only the keys that
 * are on its own lease.
 */

import { compare, type Keyspace, op } from '../../client/index.js'
import { randomId, runInCleanContext } from '../../client/internal.js'
import { commit, commitUntil } from '../core/commits/commit.js'
import { hasCode } from '../core/errors.js'
import type { SessionScope } from '../core/scope/session-scope.js'
import type { LocalLock } from '../core/session/local-lock.js'
import type { Session } from '../core/session/session.js'
import { type Limits, shareWaitLimit, type WaitLimitOptions } from '../core/waiting/limits.js'
import { waitWithCloseTimeout } from '../core/waiting/time-limit.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'
import { acquireWithin } from './acquire-within.js'
import { createHold, type Hold, revoke } from './hold.js'
import { toHoldKey } from './hold-keys.js'
import type { KeyOwnership } from './key-ownership.js'
import { LockAcquirer } from './lock-acquirer.js'
import { LockQueue } from './lock-queue.js'

const ID_BYTES = 16

/** An id belongs to a place in the queue, which can pass to a later caller; see shared-places.ts. */
const ids = new WeakMap<LocalLock, string>()

/** Implements `Coordinator.hold`. @param scope has the path of the lock as its name. */
export async function takeHold(
  scope: SessionScope,
  ttlSeconds: number,
  wait: WaitLimitOptions,
): Promise<Hold> {
  const { client, name } = scope
  const limit = shareWaitLimit(client, wait.waitMs)
  const acquirer = new LockAcquirer(scope, 'mutex', (session) => createSlot(session, name))
  const request = acquirer.createRequest(new LockQueue(client, name), scope.sessions.owner)
  // With a label of their own, holds share no places with the callers of the lock.
  const label = `The hold '${name}'`
  const held = await acquirer.acquire({ ...request, label }, wait)
  const keep = async (waiting: WaitContext) => {
    const lease = randomId(client.random)
    try {
      await commit(waiting, () => moveKey(waiting, held, lease, ttlSeconds))
      waiting.throwIfEnded()
    } catch (error) {
      await scope.work.track(undo(client, held, lease))
      throw error
    }
    held.disown()
    return createHold(scope, ids.get(held.localLock)!, { createRevision: held.fencingToken, lease })
  }
  const acquire = (limits: Limits) => runWait(client, { label, withdraws: true }, limits, keep)
  return acquireWithin({ ...wait, waitMs: limit.forWait() }, { label, acquire }).catch(
    (error: unknown) => scope.rethrow(error),
  )
}

function createSlot(session: Session, path: string): LocalLock {
  const id = Buffer.from(session.client.random.bytes(ID_BYTES)).toString('hex')
  const localLock = session.getLocalLock(toHoldKey(path, id))
  ids.set(localLock, id)
  return localLock
}

/** Idempotent. Each attempt starts the TTL again. @throws {LostError} if the key is gone. */
async function moveKey(waiting: WaitContext, held: KeyOwnership, id: bigint, ttlSeconds: number) {
  const { client, signal } = waiting
  const { key, fencingToken, session } = held
  for (;;)
    try {
      await client.lease.grant(ttlSeconds, { id, signal }).catch((error: unknown) => {
        if (!hasCode(error, 'lease-exists')) throw error
        return client.lease.keepAliveOnce(id, { signal })
      })
      const txn = client.txn().if(compare(key).createRevision('=', fencingToken))
      const moved = await txn.then(op.put(key, session.owner, { lease: id })).commit({ signal })
      if (moved.succeeded) return
      throw held.lose('deleted')
    } catch (error) {
      // The requests have taken longer than the TTL.
      if (!hasCode(error, 'lease-not-found')) throw error
    }
}

/** Frees the key, on whichever lease it is. Goes on in the background after 3 s. Never rejects. */
async function undo(client: Keyspace, held: KeyOwnership, lease: bigint): Promise<void> {
  const [isOver, send] = [() => client.closed, () => revoke(client, lease)]
  const released = held.release().catch(() => {})
  const revoked = released.then(() => runInCleanContext(() => commitUntil(client, isOver, send)))
  await waitWithCloseTimeout(client, revoked).catch(() => {})
}
