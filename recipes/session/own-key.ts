/** Idempotent requests on a key that a session owns. */

import { compare, type KeyValue, op } from '../../client/index.js'
import { retryUntilSettled } from '../retry/retry-until-settled.js'
import type { Session } from './session.js'

/** Reads a key. Returns undefined if the session is lost before a member responds. */
export function readKey(
  session: Session,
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
  session: Session,
  key: string,
  createRevision: number,
): Promise<{ readonly deleted: boolean; readonly sure: boolean } | undefined> {
  let tries = 0
  const remove = async () => {
    tries++
    const { succeeded } = await session.client
      .txn()
      .if(compare(key).createRevision('=', createRevision))
      .then(op.delete(key))
      .commit()
    return { deleted: succeeded, sure: tries === 1 }
  }
  return retryUntilSettled(session.client, () => !session.alive, remove, session.signal)
}

/** Deletes a key of this session that no object in this process holds. */
export async function deleteLeftoverKey(session: Session, key: string): Promise<void> {
  const found = await readKey(session, key)
  if (found?.kv?.lease === session.id) await deleteKey(session, key, found.kv.createRevision)
}
