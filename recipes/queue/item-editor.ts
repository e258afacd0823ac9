/**
 * Changes and removes items by their ids.
 *
 * A change reads the item's keys, and then writes on the condition that they are unchanged and that
 * the claim is too. It also puts a receipt, which shows after a lost response that the change was
 * applied. If the database is full, it does without, so that items can still be removed.
 */

import {
  compare,
  type Keyspace,
  type KeyValue,
  type Lease,
  type Op,
  op,
} from '../../client/index.js'
import { hasCode, isOutcomeUnknown } from '../core/errors.js'
import { isNoRoom, markBacklog } from '../core/no-room.js'
import type { LeasePool } from '../core/session/lease-pool.js'
import { runRequests } from '../core/waiting/run-requests.js'
import { runInTurn } from '../core/waiting/turn.js'
import type { WaitContext, WaitOptions } from '../core/waiting/wait-context.js'
import { findLostAttempt } from './attempts.js'
import { explainFullStore } from './errors.js'
import { createDoubtError, retryRequest } from './guarded.js'
import { changeAll } from './key-batches.js'
import { parseId, type QueueKeys } from './keys.js'
import type { NewItem } from './new-item.js'
import type { Producer } from './producer.js'
import {
  createNonce,
  encodeRecord,
  getFirstKeyValue,
  type ItemRecord,
  parseItemRecord,
} from './records.js'
import { createDelay } from './retry-rule.js'

/** What to change about a waiting item. Fields that are undefined stay as they are. */
export interface ItemChanges {
  readonly value?: { readonly encoded: Uint8Array | string; readonly bytes: number }
  readonly priority?: number | undefined
  readonly delayMs?: number | undefined
}

/** The keys of one item. */
interface StoredItem {
  readonly id: string
  readonly item: KeyValue | undefined
  readonly claim: KeyValue | undefined
  readonly dead: KeyValue | undefined
  readonly seen: KeyValue | undefined
}

/** Returns the operations that change an item, or undefined to leave it as it is. */
type Change = (stored: StoredItem, lease: Lease | undefined) => Op[] | undefined

/** Changes the items of one queue. */
export class ItemEditor {
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  readonly #markerLease: LeasePool

  constructor(client: Keyspace, keys: QueueKeys, markerLease: LeasePool) {
    this.#client = client
    this.#keys = keys
    this.#markerLease = markerLease
  }

  /** Changes a ready or delayed item. Returns false if there is none. */
  update(id: string, changes: ItemChanges, options: WaitOptions): Promise<boolean> {
    const keys = this.#keys
    const change: Change = ({ item, claim }) => {
      const record = item && parseItemRecord(item)
      if (record === undefined || claim !== undefined) return undefined
      const put = op.put(keys.item(id), encodeRecord(this.#applyChanges(record, changes)))
      return changes.value ? [put, op.put(keys.value(id), changes.value.encoded)] : [put]
    }
    return this.#changeOne(id, options, change, changes.value?.bytes)
  }

  /** Overwrites the item with this id, whatever its state, or else enqueues it. */
  upsert(item: NewItem, producer: Producer, options: WaitOptions): Promise<void> {
    return this.#runInOrder(item.id, options, async (waiting) => {
      const change = (one: Change) => this.#change([item.id], waiting, one, item.record.bytes)
      while ((await change((stored) => this.#createOverwrite(stored, item))) === 0) {
        await change((stored, lease) =>
          !stored.item && (stored.seen || stored.dead)
            ? this.#createRemoval(stored, lease)
            : undefined,
        )
        const [enqueued] = await producer.enqueueWithin([item], waiting, false)
        if (!enqueued!.duplicate) return
      }
    })
  }

  /** Removes a ready or delayed item, or a dead letter. Returns false if there is none. */
  remove(id: string, options: WaitOptions): Promise<boolean> {
    return this.#changeOne(id, options, (stored, lease) =>
      stored.item || stored.dead ? this.#createRemoval(stored, lease) : undefined,
    )
  }

  /** Removes all ready and delayed items. Returns their number. */
  purge(options: WaitOptions): Promise<number> {
    const { items, name } = this.#keys
    const info = { label: `the purge of the queue '${name}'` }
    return runRequests(this.#client, info, options, (waiting) =>
      changeAll(this.#client, items, waiting, (kvs) => {
        const ids = kvs.map((kv) => parseId(items, kv))
        return this.#change(ids, waiting, (stored, lease) =>
          stored.item ? this.#createRemoval(stored, lease) : undefined,
        )
      }),
    )
  }

  #applyChanges(record: ItemRecord, { value, priority, delayMs }: ItemChanges): ItemRecord {
    // Consumers count a delay from the write of the record, so only its rest is written again.
    const { delayMs: oldMs = 0, dueMs = 0, ...rest } = record
    const leftMs = Math.max(0, Math.min(oldMs, dueMs - this.#client.clock.wall()))
    return {
      ...rest,
      ...(value !== undefined && { bytes: value.bytes, rejectedBy: undefined }),
      ...(priority !== undefined && { priority }),
      ...createDelay(this.#client, delayMs ?? leftMs),
    }
  }

  /**
   * A claim is written again, which tells its consumer to leave the item in the queue; see
   * item-claim.ts. A consumer of version 0.1 would delete the item, so it loses its claim.
   */
  #createOverwrite({ id, item, claim }: StoredItem, { record, value }: NewItem): Op[] | undefined {
    if (item === undefined && claim === undefined) return undefined
    const keys = this.#keys
    const old = item && parseItemRecord(item)
    const encoded = encodeRecord({ ...record, place: old?.place ?? 0 })
    const ops = [op.put(keys.item(id), encoded), op.put(keys.value(id), value)]
    if (claim === undefined) return ops
    const keepsClaim =
      claim.version > 1 || (old !== undefined && findLostAttempt(old) !== undefined)
    const touch = op.put(claim.key, '', { ignoreValue: true, ignoreLease: true })
    return [...ops, keepsClaim ? touch : op.delete(claim.key)]
  }

  /** The marker is replaced with a receipt, so that the id can be enqueued again at once. */
  #createRemoval({ id, claim, seen }: StoredItem, lease: Lease | undefined): Op[] | undefined {
    if (claim !== undefined) return undefined
    const keys = this.#keys
    const ops = [keys.item(id), keys.deadItem(id), keys.value(id)].map((key) => op.delete(key))
    if (seen === undefined || lease === undefined) return ops
    return [...ops, op.delete(keys.seen(id)), op.put(keys.receipt(id, seen.text()), '', { lease })]
  }

  async #changeOne(
    id: string,
    options: WaitOptions,
    change: Change,
    valueBytes = 0,
  ): Promise<boolean> {
    return (
      (await this.#runInOrder(id, options, (waiting) =>
        this.#change([id], waiting, change, valueBytes),
      )) > 0
    )
  }

  #runInOrder<T>(
    id: string,
    options: WaitOptions,
    run: (waiting: WaitContext) => Promise<T>,
  ): Promise<T> {
    const info = { label: `the change of the item ${id} in the queue '${this.#keys.name}'` }
    return runRequests(this.#client, info, options, (waiting) =>
      runInTurn(waiting, this.#keys.item(id), () => run(waiting)),
    )
  }

  /**
   * Changes up to 100 items, each on its own. Returns how many it has changed.
   *
   * @param valueBytes size of the new value. Only one that is larger than the old needs room.
   */
  async #change(
    ids: readonly string[],
    waiting: WaitContext,
    change: Change,
    valueBytes = 0,
  ): Promise<number> {
    const nonce = createNonce(this.#client)
    let [pending, count, inDoubt, isFull] = [ids, 0, false, false]
    const changePending = async () => {
      const { stored, receiptCount } = await this.#read(pending, nonce, waiting)
      count += receiptCount
      pending = stored.filter((one) => change(one, undefined) !== undefined).map(({ id }) => id)
      if (pending.length === 0) return
      const lease = isFull
        ? undefined
        : await waiting.race(this.#markerLease.get(2 * pending.length), 0)
      const planned = stored.flatMap((one) => {
        const ops = change(one, lease)
        return ops === undefined ? [] : [{ id: one.id, op: this.#guard(one, ops, nonce, lease) }]
      })
      pending = planned.map(({ id }) => id)
      if (pending.length === 0) return
      const txn = this.#client.txn().then(...planned.map((one) => one.op))
      if (stored.some(({ item }) => item && valueBytes > (parseItemRecord(item)?.bytes ?? 0)))
        markBacklog(txn, this.#keys.values.prefix)
      const { responses } = await txn.commit({ signal: waiting.signal }).catch((error: unknown) => {
        inDoubt ||= isOutcomeUnknown(error) && !hasCode(error, 'no-space')
        throw error
      })
      pending = pending.filter((_, i) => !(responses[i]?.type === 'txn' && responses[i].succeeded))
      count += planned.length - pending.length
    }
    const recover = (error: unknown) => {
      if (hasCode(error, 'lease-not-found')) this.#markerLease.reset()
      else if (isNoRoom(error)) throw explainFullStore(error, this.#keys.name)
      else if (hasCode(error, 'no-space') && !isFull) isFull = true
      else throw error
    }
    try {
      while (pending.length > 0) await retryRequest(waiting, changePending).catch(recover)
      return count
    } catch (error) {
      throw inDoubt ? createDoubtError('The change may have been applied', error) : error
    }
  }

  /** Reads the keys of the items that this call has not changed yet, and counts the others. */
  async #read(ids: readonly string[], nonce: string, { signal }: WaitContext) {
    const keys = this.#keys
    const reads = ids.map((id) => {
      const all = [keys.item(id), keys.claim(id), keys.deadItem(id), keys.seen(id)]
      return op.txn({ success: [...all, keys.receipt(id, nonce)].map((key) => op.get(key)) })
    })
    const { responses } = await this.#client
      .txn()
      .then(...reads)
      .commit({ signal })
    const stored = responses.flatMap((result, i): StoredItem[] => {
      const kvs = result.type === 'txn' ? result.responses.map(getFirstKeyValue) : []
      const [item, claim, dead, seen, receipt] = kvs
      return receipt === undefined ? [{ id: ids[i]!, item, claim, dead, seen }] : []
    })
    return { stored, receiptCount: ids.length - stored.length }
  }

  #guard(
    { id, item, claim, dead, seen }: StoredItem,
    ops: readonly Op[],
    nonce: string,
    lease: Lease | undefined,
  ): Op {
    const keys = this.#keys
    return op.txn({
      compare: [
        compare(keys.item(id)).modRevision('=', item?.modRevision ?? 0),
        compare(keys.deadItem(id)).modRevision('=', dead?.modRevision ?? 0),
        compare(keys.claim(id)).modRevision('=', claim?.modRevision ?? 0),
        // Without an item, the conditions above can hold again after another item with this id.
        ...(item ? [] : [compare(keys.seen(id)).modRevision('=', seen?.modRevision ?? 0)]),
      ],
      success: lease ? [...ops, op.put(keys.receipt(id, nonce), '', { lease })] : ops,
    })
  }
}
