/**
 * Acquires several mutexes in one transaction, which creates a key in each queue if all are empty.
 *
 * All keys get the same create revision, which is the fencing token for each mutex. If the outcome
 * of the transaction is unknown, the attempt deletes the keys that it finds and starts again: they
 * may be those of an earlier caller, and not first in their queues. If the transaction is applied
 * after the attempt has given up, the local locks delete its keys.
 */

import { compare, op } from '../../client/index.js'
import { commit } from '../core/commits/commit.js'
import type { LocalLock } from '../core/session/local-lock.js'
import { readKey } from '../core/session/own-key.js'
import type { Session } from '../core/session/session.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { KeyOwnership } from './key-ownership.js'
import { leave } from './lock-protocol.js'

/**
 * Returns the ownership of each mutex, in the order of the names. Undefined if one is not free.
 *
 * @param names sorted, so that two attempts of a session cannot wait for each other's local locks.
 */
export async function acquireAllKeys(
  session: Session,
  names: readonly string[],
  owner: string,
  waiting: WaitContext,
): Promise<KeyOwnership[] | undefined> {
  const localLocks: LocalLock[] = []
  let token: number | undefined
  let all: KeyOwnership[] | undefined
  try {
    for (const name of names) {
      const localLock = session.getLocalLock(session.keyUnder(name))
      if (!localLock.tryAcquire() && (await localLock.wait(waiting, { isTry: true })))
        return undefined
      localLocks.push(localLock)
    }
    token = await createKeys(session, names, localLocks, owner, waiting)
    if (token === undefined) return undefined
    waiting.throwIfEnded()
    all = names.map((name, i) => {
      const terms = { label: `The lock '${name}'`, work: { kind: 'lock', name } } as const
      return new KeyOwnership(localLocks[i]!, localLocks[i]!.toOwnKey(token!), terms)
    })
    return all
  } finally {
    if (all === undefined) await Promise.all(localLocks.map((one) => leave(one, token)))
  }
}

/** Returns the create revision of the keys. Undefined if a mutex is not free. */
async function createKeys(
  session: Session,
  names: readonly string[],
  localLocks: readonly LocalLock[],
  owner: string,
  waiting: WaitContext,
): Promise<number | undefined> {
  const txn = session.client
    .txn()
    .if(...names.map((name) => compare({ prefix: `${name}/` }).missing()))
    .then(...localLocks.map(({ key }) => op.put(key, owner, { lease: session.id })))
    .else(...localLocks.map(({ key }) => op.get(key)))
  const settle = async () => {
    session.check()
    const found = await readKey(session, localLocks[0]!.key)
    for (const localLock of localLocks) localLock.watchForStrayKey(found?.revision ?? 0)
    if (found?.kv !== undefined) await deleteAll(localLocks)
    return undefined
  }
  // Like the join of a single lock, so that calls keep their order.
  await undefined
  for (;;) {
    const waitingKeys = localLocks.flatMap((localLock) => localLock.markWaiting() ?? [])
    const result = await commit(waiting, () => txn.commit(), { session, settle })
    // From here on, the renewal thread leaves the keys alone.
    const isWithdrawn = waitingKeys.map((key) => key.end()).includes(false)
    if (result.succeeded && !isWithdrawn) return result.revision
    const left = localLocks.filter(
      (_, i) => result.succeeded || result.responses[i]!.kvs.length > 0,
    )
    if (left.length === 0) return undefined
    await deleteAll(left)
  }
}

async function deleteAll(localLocks: readonly LocalLock[]): Promise<void> {
  const deletions = localLocks.map((localLock) => localLock.deleteLeftover())
  // No local lock may pass on while its key is being deleted.
  await Promise.allSettled(deletions)
  await Promise.all(deletions)
}
