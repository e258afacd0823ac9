/** Turns an unclaimed item that has no attempts left into a dead letter. */

import { compare, type Keyspace, type KeyValue, op, type Txn } from '../../client/index.js'
import { type Failure, recordFailure } from '../core/failure-record.js'
import { retryUntilSettled } from '../core/retry/retry-until-settled.js'
import { findLostAttempt } from './attempts.js'
import { writeFailure } from './failure-write.js'
import type { QueueKeys } from './keys.js'
import type { KnownItem } from './known-item.js'
import {
  createDeadRecord,
  type DeadRecord,
  encodeRecord,
  getFirstKeyValue,
  type ItemRecord,
  withFailure,
} from './records.js'

const WORKER_LOST_MESSAGE = 'The worker that held the item crashed or lost its connection.'

/**
 * Moves the item, and retries until the cluster responds or the signal aborts.
 *
 * @returns its record and value; undefined if it has changed, or another consumer has moved it.
 */
export async function moveExhaustedItem(
  client: Keyspace,
  keys: QueueKeys,
  { id, record: item, itemRevision }: KnownItem,
  signal: AbortSignal,
): Promise<{ readonly record: DeadRecord; readonly kv: KeyValue | undefined } | undefined> {
  const failure = describeFailure(item!)
  const record = createDeadRecord(client, item!, failure)
  const sent = new Set<unknown>()
  const commit = async (txn: Txn, stored: Failure) => {
    const encoded = encodeRecord(withFailure(record, stored))
    // If an earlier request was applied, the dead letter has its record.
    const reads = sent.size > 0 ? [op.get(keys.deadItem(id)), op.get(keys.value(id))] : []
    sent.add(encoded)
    const { succeeded, responses } = await txn
      .if(compare(keys.item(id)).modRevision('=', itemRevision), compare(keys.claim(id)).missing())
      .then(op.put(keys.deadItem(id), encoded), op.delete(keys.item(id)), op.get(keys.value(id)))
      .else(...reads)
      .commit()
    const isMoved = succeeded || sent.has(getFirstKeyValue(responses[0])?.text())
    return isMoved ? { record, kv: getFirstKeyValue(responses.at(-1)) } : undefined
  }
  const move = () => writeFailure(client, keys, failure, commit)
  return retryUntilSettled(client, () => signal.aborted || client.closed, move, signal)
}

function describeFailure(record: ItemRecord): Failure {
  const { error } = record
  // The last attempt failed in a consumer with a higher `attemptsMax`, or of an older version.
  if (error !== undefined && findLostAttempt(record) === undefined) return { message: error }
  const earlier = error === undefined ? '' : ` An earlier attempt failed with: ${error}`
  return recordFailure({ message: `${WORKER_LOST_MESSAGE}${earlier}`, code: 'lost' })
}
