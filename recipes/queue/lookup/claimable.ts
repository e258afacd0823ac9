/** Tells a queue without ready items from one whose dispatcher has not offered them yet. */

import { type Keyspace, op, type RequestOptions } from '../../../client/index.js'
import type { QueueKeys } from '../store/keys.js'
import { parseLimits } from '../store/limits.js'
import { getCount, getFirstKeyValue, sumCounts } from '../store/responses.js'
import { parseItem } from '../store/stored-item.js'
import { listItemRanges } from './locate.js'

/** Returns whether an item is ready, or is about to be made ready by the dispatcher. One request. */
export async function hasClaimableItem(
  client: Keyspace,
  keys: QueueKeys,
  options: RequestOptions,
): Promise<boolean> {
  const legacy = listItemRanges(keys).filter(({ prefix }) => prefix !== keys.all('v2').prefix)
  const ranges = [keys.all('v2/ready'), keys.all('v2/turn'), keys.all('status/group'), ...legacy]
  const { responses } = await client
    .txn()
    .then(
      op.get(keys.one('live/paused')),
      op.get(keys.one('status/limits')),
      op.get(keys.all('v2/later'), { limit: 1 }),
      ...[keys.all('v2/held'), ...ranges].map((range) => op.get(range, { countOnly: true })),
    )
    .commit(options)
  const [paused, limits, delayed, held, ...counts] = responses
  if (getCount(paused) > 0) return false
  const { concurrency } = parseLimits(getFirstKeyValue(limits))
  if (concurrency !== undefined && getCount(held) >= concurrency) return false
  const dueMs = parseItem(keys, getFirstKeyValue(delayed))?.record.dueMs
  return sumCounts(counts) > 0 || (dueMs !== undefined && dueMs <= client.clock.wall())
}
