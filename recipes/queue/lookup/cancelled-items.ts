/**
 * Ends the cancelled items that their workers can no longer end, for example after a crash.
 *
 * For users, such an item has already ended. The first process that finds it deletes it: the
 * dispatcher, or any call that is about to change its id.
 */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import { hasCode } from '../../core/errors.js'
import type { KeepOptions } from '../store/keep.js'
import type { QueueKeys } from '../store/keys.js'
import { createDeleteOps, createGroupDepartures } from '../store/moves.js'
import { createOutcomeOps, getResultLeases, isKept } from '../store/outcomes.js'
import { isUnchanged, type StoredItem } from '../store/stored-item.js'
import { createKeyReader, type Located, locateItems } from './locate.js'

/** The queue of a cancelled item, with this process's option `keep`. */
export interface KeepingQueue {
  readonly client: Keyspace
  readonly keys: QueueKeys
  readonly keep?: KeepOptions | undefined
}

/** Whether an item is cancelled, and no worker holds it. */
function isAbandoned({ item, holder }: Located): boolean {
  return item?.record.isCancelled === true && holder === undefined
}

/** Deletes an item and stores its outcome. Returns false if the caller has to read it again. */
export async function endCancelledItem(
  { client, keys, keep }: KeepingQueue,
  item: StoredItem,
  options: RequestOptions = {},
): Promise<boolean> {
  const [{ record }, leases] = [item, getResultLeases(client, keys)]
  const createDeletion = () =>
    client
      .txn()
      .if(isUnchanged(item))
      .then(...createDeleteOps(keys, item), ...createGroupDepartures(keys, [record.group]))
  try {
    const targets = {
      lease: record.terms?.keepsResult ? await leases.get(1) : undefined,
      kept: isKept(keep, record) ? record : undefined,
    }
    const outcome = createOutcomeOps(client, keys, item, { state: 'cancelled' }, targets)
    const txn = createDeletion().then(...outcome)
    return (await txn.commit(options)).succeeded
  } catch (error) {
    if (hasCode(error, 'no-space')) return (await createDeletion().commit(options)).succeeded
    if (!hasCode(error, 'lease-not-found')) throw error
    leases.reset()
    return false
  }
}

/** Like `locateItems`, but first ends the abandoned items among them. */
export async function locateForChange(
  queue: KeepingQueue,
  ids: readonly string[],
  listMore: (id: string) => string[],
  options: RequestOptions,
): Promise<Located[]> {
  for (;;) {
    const all = await locateItems(createKeyReader(queue.client, options), queue.keys, ids, listMore)
    const abandoned = all.filter(isAbandoned)
    if (abandoned.length === 0) return all
    await Promise.all(abandoned.map(({ item }) => endCancelledItem(queue, item!, options)))
  }
}
