/** The request of the short path (free-lock.ts), and the cleanup after it. */

import { prefixEnd } from '../../client/index.js'
import { CompareTarget, commitWire, toBytes } from '../../client/internal.js'
import { hasCode, isOutcomeUnknown } from '../core/errors.js'
import { trackRequest } from '../core/retry/unanswered-requests.js'
import { type LocalLock, markWaiting } from '../core/session/local-lock.js'
import { deleteLockKey, readKey } from '../core/session/own-key.js'
import { KeyOwnership } from './lock-protocol.js'
import { RecentJoins } from './recent-joins.js'

/** The mutex whose key is to be created. */
export interface FreeKeyRequest {
  readonly name: string
  /** Subject of error messages, such as "The lock 'a'". */
  readonly label: string
  readonly owner: string
}

/**
 * Creates the key if its queue is empty. The request has no signal, so that its outcome is known.
 *
 * @param localLock must be free.
 * @returns undefined if the key is not granted, or no longer wanted. It is then deleted.
 * @throws {ConclaveError} `permission-denied`. Other errors are left to the join that follows.
 */
export async function takeFreeKey(
  localLock: LocalLock,
  { name, label, owner }: FreeKeyRequest,
  isWanted: () => boolean,
): Promise<KeyOwnership | undefined> {
  const { session } = localLock
  const { client } = session
  void localLock.acquire(undefined)
  const waitingKey = markWaiting(localLock)
  const settle = trackRequest(client)
  let token: number | undefined
  let failure: unknown
  try {
    const key = toBytes(localLock.key, 'key')
    const prefix = key.subarray(0, key.lastIndexOf(0x2f) + 1)
    const isEmpty = {
      target: CompareTarget.CREATE,
      key: prefix,
      rangeEnd: prefixEnd(prefix),
      createRevision: 0,
    }
    const requestPut = { key, value: toBytes(owner, 'value'), lease: session.id }
    const response = await commitWire(client, { compare: [isEmpty], success: [{ requestPut }] })
    if (response.succeeded) token = response.header!.revision
    else RecentJoins.of(client).recordWrongPrediction(`${name}/`)
  } catch (error) {
    RecentJoins.of(client).record(`${name}/`, false)
    failure = error
  }
  settle()
  const isCertain = waitingKey?.end() ?? true
  if (token !== undefined && isCertain && session.alive && isWanted()) {
    const held = new KeyOwnership(localLock, label, token)
    held.work = { kind: 'lock', name }
    return held
  }
  try {
    if (isOutcomeUnknown(failure)) token = await findLateKey(localLock)
    if (token !== undefined && session.alive) await deleteLockKey(localLock, token)
  } catch {
    localLock.deleteKeyLater()
  }
  localLock.release()
  if (hasCode(failure, 'permission-denied')) throw failure
  return undefined
}

/** Returns the key's create revision after a request without a response, which may still arrive. */
async function findLateKey(localLock: LocalLock): Promise<number | undefined> {
  let found: Awaited<ReturnType<typeof readKey>>
  try {
    found = await readKey(localLock.session, localLock.key)
    return found?.kv?.createRevision
  } finally {
    localLock.watchForStrayKey(found?.revision ?? 0)
  }
}
