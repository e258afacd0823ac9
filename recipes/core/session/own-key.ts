/** Idempotent requests on a key that a session owns. */

import { compare, type KeyValue, op } from '../../../client/index.js'
import { MergedWrites } from '../merging/merged-writes.js'
import { retryUntilSettled } from '../retry/retry-until-settled.js'
import { KeyFence, type KeyTraits } from './key-fence.js'
import type { SessionLease } from './session-lease.js'

/** A key of a session, as its `LocalLock` describes it. */
export interface OwnKey {
  readonly session: SessionLease
  readonly key: string
  readonly traits: KeyTraits | undefined
}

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
 * @param fence for a key that a later process may resume.
 * @returns undefined if the session is lost before a member responds. `sure` is false after a
 *   retry, since an earlier request may have deleted the key.
 */
export function deleteKey(
  session: SessionLease,
  key: string,
  createRevision: number,
  fence?: KeyFence,
): Promise<{ readonly deleted: boolean; readonly sure: boolean } | undefined> {
  const { client } = session
  const sent = unconfirmed.get(session) ?? new Map<string, number>()
  unconfirmed.set(session, sent.set(key, createRevision))
  let tries = 0
  const commit = async (isMerged: boolean) => {
    const all = fence?.createConditions() ?? [compare(key).createRevision('=', createRevision)]
    const write = op.delete(fence?.keys ?? key)
    const merged =
      isMerged &&
      deletions.tryCommit(client, { prefix: key, condition: all[0]!, guard: all[1], write })
    if (merged && (await merged)) return true
    return (
      await client
        .txn()
        .if(...all)
        .then(write)
        .commit()
    ).succeeded
  }
  const remove = async () => {
    let deleted = await commit(++tries === 1 && session.shouldMergeWrites)
    while (!deleted && fence !== undefined && (await fence.refresh()).length > 0) {
      // After `orphan()`, the change may be that of the successor.
      if (!session.alive) return undefined
      deleted = await commit(false)
    }
    sent.delete(key)
    return { deleted, sure: tries === 1 }
  }
  return retryUntilSettled(client, () => !session.alive, remove, session.signal)
}

/** Like {@link deleteKey}, for the key of a lock that no caller has been granted. */
export async function deleteLockKey(
  { session, key, traits }: OwnKey,
  token: number,
): Promise<void> {
  await deleteKey(session, key, token, new KeyFence(session, key, token, traits))
}

/** Deletes a key of this session that no object in this process holds. */
export async function deleteLeftoverKey(own: OwnKey): Promise<void> {
  const found = await readKey(own.session, own.key)
  if (found?.kv?.lease === own.session.id) await deleteLockKey(own, found.kv.createRevision)
}
