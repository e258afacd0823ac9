/** Turns an unclaimed item that has no attempts left into a dead letter. */

import { compare, type Keyspace, type KeyValue, op } from '../../client/index.js'
import { type Failure, recordFailure } from '../failure-record.js'
import { retryUntilSettled } from '../retry/retry-until-settled.js'
import { findLostAttempt } from './attempts.js'
import type { QueueKeys } from './keys.js'
import type { KnownItem } from './known-item.js'
import {
  createDeadRecord,
  type DeadRecord,
  encodeRecord,
  getFirstKeyValue,
  type ItemRecord,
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
  const record = createDeadRecord(client, item!, describeFailure(item!))
  const encoded = encodeRecord(record)
  let isRetry = false
  const move = async () => {
    // If an earlier request was applied, the dead letter has this record.
    const reads = isRetry ? [op.get(keys.deadItem(id)), op.get(keys.value(id))] : []
    isRetry = true
    const { succeeded, responses } = await client
      .txn()
      .if(compare(keys.item(id)).modRevision('=', itemRevision), compare(keys.claim(id)).missing())
      .then(op.put(keys.deadItem(id), encoded), op.delete(keys.item(id)), op.get(keys.value(id)))
      .else(...reads)
      .commit()
    const isMoved = succeeded || getFirstKeyValue(responses[0])?.text() === encoded
    return isMoved ? { record, kv: getFirstKeyValue(responses.at(-1)) } : undefined
  }
  return retryUntilSettled(client, () => signal.aborted || client.closed, move, signal)
}

function describeFailure(record: ItemRecord): Failure {
  const { error } = record
  // The last attempt failed in a consumer with a higher `attemptsMax`, or of an older version.
  if (error !== undefined && findLostAttempt(record) === undefined) return { message: error }
  const earlier = error === undefined ? '' : ` An earlier attempt failed with: ${error}`
  return recordFailure({ message: `${WORKER_LOST_MESSAGE}${earlier}`, code: 'lost' })
}
