/** How much a topic without a retention keeps for its cursors. */

import type { Keyspace } from '../../client/index.js'
import { RETAINED_COUNT_MAX } from './retention.js'
import { parseValueBytes, type TopicStore } from './topic-store.js'

const UNREAD_BYTES_MAX = 64 * 2 ** 20
/** An idle topic drops nothing, and no topic drops the messages of another, so each gets little. */
const QUOTA_SHARE_MAX = 1 / 16
/** Estimate of what a message takes in the database besides its value, in bytes. */
const MESSAGE_BYTES = 512

function getQuotaShare({ quotaBytes = Number.POSITIVE_INFINITY }: Keyspace): number {
  return QUOTA_SHARE_MAX * quotaBytes
}

/** Returns an upper bound on the values that a topic keeps for its cursors, in bytes. */
export function getUnreadBytesMax(client: Keyspace): number {
  return Math.min(UNREAD_BYTES_MAX, getQuotaShare(client))
}

/**
 * Reads all keys of a topic. Returns the revision of the newest message that exceeds the limits, or 0,
 * and the number of messages after it.
 */
export async function findUnreadFloor(
  store: TopicStore,
): Promise<{ revision: number; keptCount: number }> {
  const { client, messages } = store
  const all: { revision: number; bytes: number }[] = []
  for await (const kv of client.kv.stream(messages, { keysOnly: true }))
    all.push({ revision: kv.createRevision, bytes: parseValueBytes(kv.keyString) })
  all.sort((a, b) => b.revision - a.revision)
  let [count, bytes] = [0, 0]
  for (; count < Math.min(all.length, RETAINED_COUNT_MAX); count++) {
    bytes += all[count]!.bytes
    if (bytes > UNREAD_BYTES_MAX || bytes + count * MESSAGE_BYTES > getQuotaShare(client)) break
  }
  return { revision: all[count]?.revision ?? 0, keptCount: count }
}
