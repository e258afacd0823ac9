/**
 * The transaction that enqueues items exactly once.
 *
 * It puts a receipt on the condition that there is none; see marker-lease.ts. An item with a chosen
 * id also requires that the id is free, and puts a marker with the transaction's nonce, which shows
 * after a lost response that it was no duplicate. Removing the item replaces that with a receipt.
 */

import {
  type Compare,
  compare,
  type Op,
  type OpResult,
  op,
  type Txn,
  type TxnResult,
} from '../../../client/index.js'
import { isOutcomeUnknown } from '../../core/errors.js'
import { markBacklog } from '../../core/no-room.js'
import { waitForAbort } from '../../core/retry/abort.js'
import { LegacyQueue, type ProducerRoute } from '../legacy/legacy-queue.js'
import type { InsertTarget } from '../store/marker-lease.js'
import { createAddOps, createGroupArrivals } from '../store/moves.js'
import { createOutcomeDeletions } from '../store/outcomes.js'
import { createPosition, createStem, findStem } from '../store/positions.js'
import { createNonce } from '../store/records.js'
import { getCount, getFirstKeyValue, getNested, hasSucceeded } from '../store/responses.js'
import type { NewItem } from './new-item.js'
import { noteEnqueue, type RevisionFloor } from './revision-floor.js'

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

/** More parts for the transaction. Their operations come last. */
export interface InsertExtras {
  readonly conditions?: readonly Compare[]
  readonly success?: readonly Op[]
  readonly failure?: readonly Op[]
  readonly signal?: AbortSignal
}

/** Returns the first calls that can share a transaction of at most `itemsMax` items. */
export function takeFittingCalls<Call extends { readonly items: readonly NewItem[] }>(
  calls: Iterable<Call>,
  itemsMax: number,
): Call[] {
  const batch: Call[] = []
  const ids = new Set<string | undefined>()
  let [count, bytes] = [0, 0]
  for (const call of calls) {
    count += call.items.length
    // A transaction must not write a key twice.
    if (count > itemsMax || call.items.some(({ id }) => ids.has(id))) break
    for (const { id, record } of call.items) {
      if (id !== undefined) ids.add(id)
      bytes += record.bytes
    }
    if (batch.length > 0 && bytes > MERGED_BYTES_MAX) break
    batch.push(call)
  }
  return batch
}

/** Returns the number of markers and receipts that these items need. */
export function countMarkers(items: readonly NewItem[]): number {
  return items.filter(({ id }) => id !== undefined).length + 1
}

/** Items with their positions. It can be sent any number of times. */
export class InsertBatch {
  /** Whether a request without a response may have enqueued the items. */
  isInDoubt = false
  readonly #target: InsertTarget
  readonly #legacy: LegacyQueue
  readonly #items: readonly NewItem[]
  readonly #floor: RevisionFloor
  readonly #nonce: string
  readonly #receipt: string
  readonly #positions: readonly string[]

  constructor(target: InsertTarget, items: readonly NewItem[], floor: RevisionFloor) {
    this.#target = target
    this.#legacy = new LegacyQueue(target.keys)
    this.#items = items
    this.#floor = floor
    this.#nonce = createNonce(target.client)
    const stem = createStem(floor.revision, this.#nonce)
    this.#receipt = target.keys.receipt(stem, 'batch')
    this.#positions = items.map(({ record }, place) => createPosition(record.priority, stem, place))
  }

  /** @returns no `enqueued` if the extra conditions have failed. */
  async commit(
    extras: InsertExtras,
  ): Promise<{ result: TxnResult; enqueued: Enqueued[] | undefined }> {
    const { signal } = extras
    for (;;) {
      const route = this.#legacy.chooseRoute(this.#target.client)
      if (route.legacy)
        await Promise.race([route.legacy, ...(signal ? [waitForAbort(signal)] : [])])
      const result = await this.#createTxn(route, extras)
        .commit({ signal })
        .catch((error: unknown) => {
          this.isInDoubt ||= isOutcomeUnknown(error)
          throw error
        })
      noteEnqueue(this.#target, this.#floor, result.revision)
      const responses = [...result.responses]
      const isRedirected = (route.legacy || !result.succeeded) && route.update(responses.shift())
      if (result.succeeded || getCount(responses.shift()) > 0)
        return {
          result,
          enqueued: this.#items.map((_, place) => this.#readResult(place, responses[place])),
        }
      if (!isRedirected) return { result, enqueued: undefined }
    }
  }

  #createTxn(
    route: ProducerRoute,
    { conditions = [], success = [], failure = [] }: InsertExtras,
  ): Txn {
    const [{ client, keys }, { lease }, items] = [this.#target, this.#floor, this.#items]
    const txn = markBacklog(client.txn(), route.backlog)
      .if(compare(this.#receipt).missing(), ...route.conditions, ...conditions)
      .then(...(route.legacy ? [route.probe] : []))
      .then(...items.map((item, place) => this.#createInsertOp(item, place, route)))
      .then(
        ...createGroupArrivals(
          keys,
          items.map(({ record }) => record.group),
        ),
      )
      .then(op.put(this.#receipt, '', { lease }), ...success)
      .else(route.probe, op.get(this.#receipt))
    if (this.isInDoubt) {
      const listMarkers = (id: string) => [keys.in('seen', id), keys.receipt(id, this.#nonce)]
      txn.else(
        ...items.map(({ id }) =>
          op.txn({ success: (id ? listMarkers(id) : []).map((key) => op.get(key)) }),
        ),
      )
      // This put fails if the markers have been deleted with their lease.
      txn.else(op.put(`${this.#receipt}-lease`, '', { lease }))
    }
    return txn.else(...failure)
  }

  #createInsertOp(item: NewItem, place: number, route: ProducerRoute): Op {
    const { keys } = this.#target
    const position = this.#positions[place]!
    const { id = position, large, isRemembered } = item
    const record = { ...item.record, place }
    const ops =
      route.legacy && LegacyQueue.supports(record)
        ? this.#legacy.createPutOps(id, record)
        : createAddOps(keys, { id, position }, record)
    if (large !== undefined) ops.push(op.put(keys.in('value', id), large))
    if (item.id === undefined) return ops.length === 1 ? ops[0]! : op.txn({ success: ops })
    const marker = isRemembered ? keys.in('seen', id) : keys.receipt(id, this.#nonce)
    ops.push(
      op.put(marker, this.#nonce, { lease: this.#floor.lease }),
      ...createOutcomeDeletions(keys, id),
    )
    const isMissing = (key: string) => compare(key).missing()
    const isIdFree = [marker, keys.in('at', id), keys.in('dead', id)].map(isMissing)
    isIdFree.push(this.#legacy.guardUnused(id))
    const insertIf = (all: readonly Compare[]) => op.txn({ compare: all, success: ops })
    const stem = findStem(id)
    if (stem === undefined) return insertIf(isIdFree)
    // A generated id has no marker. The receipt of its transaction counts, until the item is removed.
    isIdFree.push(isMissing(keys.in('v2/ready', id)), isMissing(keys.in('v2/held', id)))
    if (!isRemembered) return insertIf(isIdFree)
    const isRemoved = compare(keys.receipt(id, 'removed')).exists()
    const recent = insertIf([...isIdFree, isMissing(keys.receipt(stem, 'batch'))])
    return op.txn({ compare: [isRemoved], success: [insertIf(isIdFree)], failure: [recent] })
  }

  #readResult(place: number, result: OpResult | undefined): Enqueued {
    const { id } = this.#items[place]!
    if (id === undefined) return { id: this.#positions[place]!, duplicate: false }
    const [first, receipt] = getNested(result)
    const isNew = first?.type === 'put' || hasSucceeded(first) || getCount(receipt) > 0
    return { id, duplicate: !isNew && getFirstKeyValue(first)?.text() !== this.#nonce }
  }
}
