/** A lock that belongs to no process: finds, renews and releases it. take-hold.ts takes it. */

import { compare, type Keyspace, type KeyValue, op } from '../../client/index.js'
import { commit } from '../core/commits/commit.js'
import { hasCode, LostError } from '../core/errors.js'
import type { Scope } from '../core/scope/scope.js'
import { limitCall, type WaitOptions } from '../core/waiting/limits.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'
import { isHold, toHoldKey } from './hold-keys.js'

/**
 * A lock that belongs to no process. It ends when it is released, or `ttlSeconds` after it was taken
 * or renewed. It can end late, but never early. `JSON.stringify` writes its two fields.
 */
export interface Hold {
  /** A random string for `findHold`. Any caller that has it can renew and release the hold. */
  readonly id: string
  /** Higher than the token of every earlier holder of the lock. */
  readonly fencingToken: number
  /**
   * Starts the TTL again.
   *
   * @throws {LostError} if the hold has expired or was released, or its key was deleted.
   * @throws {ConclaveError} `unavailable`, `deadline-exceeded`, `permission-denied`, `closed`, ….
   */
  renew(options?: WaitOptions): Promise<void>
  /**
   * Ends the hold. Does nothing if it has ended, so it never affects a later holder.
   *
   * @throws {ConclaveError} `unavailable`, `deadline-exceeded`, `permission-denied`, `closed`, ….
   */
  release(options?: WaitOptions): Promise<void>
}

/** What is stored about a hold. */
type StoredHold = Pick<KeyValue, 'createRevision' | 'lease'>

/** Returns the handle of a hold. @param scope has the path of the lock as its name. */
export function createHold(scope: Scope, id: string, { createRevision, lease }: StoredHold): Hold {
  const { client, name } = scope
  const renew = async (waiting: WaitContext) => {
    // The lease outlives a key that an operator has deleted.
    if ((await readHold(waiting, name, id))?.createRevision !== createRevision)
      throw new LostError(`The hold '${name}'`, 'expired')
    await client.lease.keepAliveOnce(lease, { signal: waiting.signal }).catch((error: unknown) => {
      if (!hasCode(error, 'lease-not-found')) throw error
      throw new LostError(`The hold '${name}'`, 'expired', error)
    })
  }
  const release = async ({ signal }: WaitContext) => {
    const key = toHoldKey(name, id)
    const txn = client.txn().if(compare(key).createRevision('=', createRevision))
    // The deletion ends the hold. A lease that stays, as that of another user does, expires empty.
    await Promise.all([
      txn.then(op.delete(key)).commit({ signal }),
      revoke(client, lease, signal).catch(() => {}),
    ])
  }
  return {
    id,
    fencingToken: createRevision,
    renew: (options = {}) => send(scope, options, renew),
    release: (options = {}) => send(scope, options, release),
  }
}

/** Implements `Coordinator.findHold`. An id often comes from a request, so it may be anything. */
export async function findHold(scope: Scope, id: string, options: WaitOptions) {
  if (typeof id !== 'string') return undefined
  const kv = await send(scope, options, (waiting) => readHold(waiting, scope.name, id))
  return kv && createHold(scope, id, kv)
}

/** Revokes the lease of a hold, which deletes its key. Idempotent. */
export async function revoke(client: Keyspace, lease: bigint, signal?: AbortSignal): Promise<void> {
  await client.lease.revoke(lease, { signal }).catch((error: unknown) => {
    if (!hasCode(error, 'lease-not-found')) throw error
  })
}

async function readHold({ client, signal }: WaitContext, path: string, id: string) {
  const kv = (await client.kv.get(toHoldKey(path, id), { signal })) ?? undefined
  return isHold(kv) ? kv : undefined
}

/** Repeats idempotent requests within the limits of a call, for which `close()` waits. */
async function send<T>(
  scope: Scope,
  options: WaitOptions,
  request: (waiting: WaitContext) => Promise<T>,
): Promise<T> {
  scope.checkAccepts('everything')
  const { client, name, work } = scope
  const run = (waiting: WaitContext) => commit(waiting, () => request(waiting))
  const sent = runWait(client, { label: `the hold '${name}'` }, limitCall(client, options), run)
  return work.track(sent).catch((error: unknown) => scope.rethrow(error))
}
