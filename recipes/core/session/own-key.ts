/** Idempotent requests on a key that a session owns. */

import { compare, type KeyValue, op } from '../../../client/index.js'
import { MergedWrites } from '../merging/merged-writes.js'
import { retryUntilSettled } from '../retry/retry-until-settled.js'
import type { SessionLease } from './session-lease.js'

const deletions = new MergedWrites()
/** For each session, the create revisions of keys whose deletion has no response yet. */
const unconfirmed = new WeakMap<SessionLease, Map<string, number>>()

/** Whether a deletion of this key was sent and may still be applied, even if its call has failed. */
export function mayBeDeleted(session: SessionLease, key: string, createRevision: number): boolean {
  return unconfirmed.get(session)?.get(key) === createRevision
}

/** Reads a key. Returns undefined if the session is lost before a member responds. */
export function readKey(
  session: SessionLease,
  key: string,
): Promise<{ readonly kv: KeyValue | undefined; readonly revision: number } | undefined> {
  const read = async () => {
    const { kvs, revision } = await session.client.kv.getAll({ from: key, to: `${key}\0` })
    return { kv: kvs[0], revision }
  }
  return retryUntilSettled(session.client, () => !session.alive, read, session.signal)
}

/**
 * Deletes a key if it still has the given create revision.
 *
 * @returns undefined if the session is lost before a member responds. `sure` is false after a
 *   retry, since an earlier request may have deleted the key.
 */
export function deleteKey(
  session: SessionLease,
  key: string,
  createRevision: number,
): Promise<{ readonly deleted: boolean; readonly sure: boolean } | undefined> {
  const { client } = session
  const sent = unconfirmed.get(session) ?? new Map<string, number>()
  unconfirmed.set(session, sent.set(key, createRevision))
  let tries = 0
  const remove = async () => {
    tries++
    const condition = compare(key).createRevision('=', createRevision)
    const write = op.delete(key)
    const isMerged = session.shouldMergeWrites && tries === 1
    const deleted =
      (isMerged && !!(await deletions.tryCommit(client, { prefix: key, condition, write }))) ||
      (await client.txn().if(condition).then(write).commit()).succeeded
    sent.delete(key)
    return { deleted, sure: tries === 1 }
  }
  return retryUntilSettled(client, () => !session.alive, remove, session.signal)
}

/** Deletes a key of this session that no object in this process holds. */
export async function deleteLeftoverKey(session: SessionLease, key: string): Promise<void> {
  const found = await readKey(session, key)
  if (found?.kv?.lease === session.id) await deleteKey(session, key, found.kv.createRevision)
}
