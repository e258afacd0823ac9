/**
 * Corrects the report of a worker that has lost its session, but whose key stays for running handlers.
 *
 * The dispatcher counts a report towards the limit on concurrency. Without a correction, the items
 * that such a worker has returned would use up that limit until its last handler ends.
 */

import { compare, op } from '../../../client/index.js'
import { commit } from '../../core/commits/commit.js'
import { CallMerger } from '../../core/merging/call-merger.js'
import { parseLimits } from '../store/limits.js'
import { parseWorkerReport } from '../store/messages.js'
import { encodeRecord, parseItemRecord } from '../store/records.js'
import { getCount, getFirstKeyValue, getKeyValues } from '../store/responses.js'
import type { Membership } from './membership.js'

/** Upper bound on the held items that are read. The rest count as this worker's. */
const ITEMS_MAX = 10_000

const corrections = new CallMerger<Membership, void>(([membership], client) =>
  commit({ client, signal: membership!.session.renewalEnded }, () => recount(membership!)),
)

/** Call it after the worker has returned an item. Does nothing for a live worker. Never rejects. */
export async function correctLostReport(membership: Membership): Promise<void> {
  const { session, key } = membership
  if (session.alive || session.renewalEnded.aborted || !session.retained.has(key)) return
  await corrections.add(session.client, key, membership).catch(() => {})
}

async function recount({ id, key, keys, session }: Membership): Promise<void> {
  const { client } = session
  const limits = await client.kv.get(keys.one('status/limits'))
  if (parseLimits(limits ?? undefined).concurrency === undefined) return
  const { responses } = await client
    .txn()
    .then(op.get(key), op.get(keys.all('v2/held'), { limit: ITEMS_MAX }))
    .commit()
  const [own, items] = [getFirstKeyValue(responses[0]), responses[1]]
  const report = parseWorkerReport(own)
  const held =
    getCount(items) - getKeyValues(items).filter((kv) => parseItemRecord(kv)?.worker !== id).length
  if (report === undefined || held >= report.held) return
  const value = encodeRecord({ ...report, slots: held, held, free: 0, ahead: undefined })
  // Each claim writes the key, so a delayed one either fails or makes this write fail.
  await client
    .txn()
    .if(compare(key).modRevision('=', own!.modRevision))
    .then(op.put(key, value, { lease: session.id }))
    .commit()
}
