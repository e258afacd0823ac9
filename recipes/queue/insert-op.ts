/**
 * The nested transaction that enqueues one item exactly once.
 *
 * It puts the value, the record and a marker with the nonce of the call, on the condition that
 * there is no marker, item or dead letter with the same id. If the request is retried, the nonce
 * shows that the item was enqueued; see marker-lease.ts for why it is enqueued at most once.
 * Removing an item replaces its marker with a receipt, which stops only the call that enqueued it.
 */

import {
  compare,
  type Keyspace,
  type Lease,
  type Op,
  type OpResult,
  op,
  type Txn,
} from '../../client/index.js'
import type { QueueKeys } from './keys.js'
import type { NewItem } from './new-item.js'
import { encodeRecord, getFirstKeyValue } from './records.js'

/**
 * Upper bound on the items in one transaction. Producers of all versions keep to it, and
 * queue-room.ts relies on that.
 */
export const ITEMS_PER_TXN = 31

/** Upper bound on the values of several calls in one transaction, in bytes. */
const MERGED_BYTES_MAX = 256 * 1024

/** Start of the message for an enqueue whose outcome is unknown. */
export const DOUBT_TEXT = 'The items may have been enqueued'

/** Result of enqueuing an item. */
export interface Enqueued {
  readonly id: string
  /** Whether the id was already in use. In that case, nothing was enqueued. */
  readonly duplicate: boolean
}

/** An item, and the nonce of the call that enqueues it. */
export interface Insert {
  readonly item: NewItem
  readonly nonce: string
}

/** Returns the first calls that can share a transaction of at most `itemsMax` items. */
export function takeFittingCalls<Call extends { readonly items: readonly NewItem[] }>(
  calls: Iterable<Call>,
  itemsMax: number,
): Call[] {
  const batch: Call[] = []
  const ids = new Set<string>()
  let bytes = 0
  for (const call of calls) {
    // A transaction must not write a key twice.
    if (ids.size + call.items.length > itemsMax || call.items.some(({ id }) => ids.has(id))) break
    for (const { id, record } of call.items) {
      ids.add(id)
      bytes += record.bytes
    }
    if (batch.length > 0 && bytes > MERGED_BYTES_MAX) break
    batch.push(call)
  }
  return batch
}

/** @param place position of the item in its transaction. */
export function createInsertOp(keys: QueueKeys, insert: Insert, place: number, lease: Lease): Op {
  const { id, isIdRandom } = insert.item
  const markers = [keys.seen(id), keys.receipt(id, insert.nonce)]
  const absentKeys = isIdRandom ? markers : [...markers, keys.item(id), keys.deadItem(id)]
  return op.txn({
    compare: absentKeys.map((key) => compare(key).missing()),
    success: createPuts(keys, insert, place, lease),
    failure: markers.map((key) => op.get(key)),
  })
}

/**
 * Creates a transaction for items that all have random ids. None of them can be a duplicate, so one
 * receipt replaces their conditions: it exists only if an earlier request has enqueued them all.
 */
export function createJointInsertTxn(
  client: Keyspace,
  keys: QueueKeys,
  items: readonly NewItem[],
  nonce: string,
  lease: Lease,
): Txn {
  const receipt = keys.receipt(items[0]!.id, 'batch')
  const txn = client.txn().if(compare(receipt).missing())
  for (const [place, item] of items.entries())
    txn.then(...createPuts(keys, { item, nonce }, place, lease))
  return txn.then(op.put(receipt, '', { lease }))
}

function createPuts(keys: QueueKeys, { item, nonce }: Insert, place: number, lease: Lease): Op[] {
  const { id, value, record } = item
  return [
    op.put(keys.value(id), value),
    op.put(keys.item(id), encodeRecord({ ...record, place })),
    op.put(keys.seen(id), nonce, { lease }),
  ]
}

/** Creates an operation that only finds out whether an earlier request has enqueued the item. */
export function createLookupOp(keys: QueueKeys, { item: { id }, nonce }: Insert): Op {
  return op.txn({ success: [op.get(keys.seen(id)), op.get(keys.receipt(id, nonce))] })
}

/** Whether the call with this nonce has enqueued the item, now or with an earlier request. */
export function isInserted(result: OpResult | undefined, nonce: string): boolean {
  if (result?.type !== 'txn') return false
  const [first, receipt] = result.responses
  if (first?.type === 'put' || getFirstKeyValue(receipt) !== undefined) return true
  return getFirstKeyValue(first)?.text() === nonce
}
