/** The methods of the Lock service. */

import { cancelled } from '../../../client/host/calls/failure.js'
import type {
  LockRequest,
  LockResponse,
  UnlockRequest,
  UnlockResponse,
} from '../../../client/wire/generated/lock.js'
import { KV } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { CallerStore } from './caller-store.js'
import { QueueEntry } from './queue-entry.js'
import { ifCreatedAt, resolveLease, toQueueKey, toQueueRange } from './queue-keys.js'

/**
 * Acquires a lock, waiting for earlier holders. A call that fails deletes its key.
 *
 * @throws `mutex: session is expired` if the key was deleted meanwhile; the errors of Txn and Range
 */
export async function lock(store: CallerStore, request: LockRequest): Promise<LockResponse> {
  await store.identify()
  const { name } = request
  const lease = await resolveLease(store, request.lease)
  const key = toQueueKey(name, lease)
  // All members apply this transaction, and counting the keys is cheaper than finding the oldest.
  const count = { requestRange: { ...toQueueRange(name), countOnly: true } }
  const enqueued = await store.call(KV.txn, {
    compare: ifCreatedAt(key, 0),
    success: [{ requestPut: { key, lease } }, count],
    failure: [{ requestRange: { key } }, count],
  })
  const entry = new QueueEntry(store, name, key, enqueued)
  try {
    let { header } = enqueued
    if (enqueued.responses[1]!.responseRange!.count > 1) {
      await entry.waitForPredecessors()
      const current = await store.call(KV.range, { key })
      // A key that was deleted and created again is at the end of the queue.
      if (current.kvs[0]?.createRevision !== entry.createRevision)
        throw new RpcError(Status.UNKNOWN, 'mutex: session is expired')
      header = current.header
    }
    if (store.isCancelled) throw cancelled()
    return { header, key }
  } catch (error) {
    await entry.withdraw()
    throw error
  }
}

/** Releases a lock by deleting its key. @throws the errors of DeleteRange */
export async function unlock(store: CallerStore, { key }: UnlockRequest): Promise<UnlockResponse> {
  const { header } = await store.call(KV.deleteRange, { key })
  return { header }
}
