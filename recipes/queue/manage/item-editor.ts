/** Changes, cancels and removes items by their ids. */

import { type KeyValue, type Lease, type Op, op } from '../../../client/index.js'
import { describeValue, invalidArgument } from '../../../client/internal.js'
import { withKeyedLock } from '../../core/waiting/keyed-lock.js'
import { runRequests } from '../../core/waiting/run-requests.js'
import type { WaitContext, WaitOptions } from '../../core/waiting/wait-context.js'
import { LegacyQueue } from '../legacy/legacy-queue.js'
import {
  createDeleteOps,
  createReplacementOps,
  createRewriteOps,
  createValueOps,
} from '../lookup/changes.js'
import { type Located, listItemRanges } from '../lookup/locate.js'
import type { NewItem } from '../producer/new-item.js'
import type { Producer } from '../producer/producer.js'
import { createDelay, withRemainingDelay } from '../store/delays.js'
import type { EncodedValue } from '../store/item-value.js'
import type { KeepOptions } from '../store/keep.js'
import { changeAll } from '../store/key-batches.js'
import { getEnding } from '../store/keys.js'
import { createGroupCleanUp } from '../store/moves.js'
import { createOutcomeOps, isKept } from '../store/outcomes.js'
import { findStem, hashName } from '../store/positions.js'
import { parseItemRecord } from '../store/records.js'
import type { StoredItem } from '../store/stored-item.js'
import { createDeadRemoval } from './dead-letters.js'
import type { Change, ChangeContext, ItemChanger, ItemWrites } from './item-changer.js'

/** What to change about a waiting item. Fields that are undefined stay as they are. */
export interface ItemChanges {
  readonly value?: EncodedValue
  readonly priority?: number | undefined
  readonly delayMs?: number | undefined
}

/** The changes by id for one queue. */
export class ItemEditor {
  readonly #changer: ItemChanger
  readonly #keep: KeepOptions | undefined

  constructor(changer: ItemChanger, keep: KeepOptions | undefined) {
    this.#changer = changer
    this.#keep = keep
  }

  /** Changes a ready or delayed item. Returns false if there is none. */
  update(
    id: string,
    { value, priority, delayMs }: ItemChanges,
    options: WaitOptions,
  ): Promise<boolean> {
    const { client, keys } = this.#changer
    const change: Change = (found) => {
      const { item, holder } = found
      if (item === undefined || holder !== undefined) return undefined
      const ops = createRewriteOps(keys, found, {
        ...withRemainingDelay(client, item.record),
        ...(value !== undefined && { ...value.fields, rejectedBy: undefined }),
        ...(priority !== undefined && { priority }),
        ...(delayMs !== undefined && createDelay(client, delayMs)),
      })
      return { ops: value ? [...ops, ...createValueOps(keys, item, value)] : ops }
    }
    return this.#changer.changeOne(id, options, change, value?.fields.bytes)
  }

  /** Overwrites the item with this id, whatever its state, or else enqueues it. */
  upsert(id: string, fresh: NewItem, producer: Producer, options: WaitOptions): Promise<void> {
    const changer = this.#changer
    const [{ keys }, { record, large }] = [changer, fresh]
    const overwrite: Change = (found) => {
      const { item } = found
      if (item === undefined) return undefined
      if (record.group !== undefined && record.group !== item.record.group)
        throw invalidArgument(
          `The item ${id} in the queue '${keys.name}' is not in the group ${describeValue(record.group)}, and upsert() cannot move it. Remove it first.`,
        )
      return {
        ops: [
          ...createReplacementOps(keys, found, record),
          ...createValueOps(keys, item, { fields: record, large }),
        ],
      }
    }
    const free: Change = (found, context) =>
      !found.item && (found.seen || found.dead || found.pointer || findStem(id))
        ? this.#createRemoval(found, context)
        : undefined
    const upsert = async (waiting: WaitContext, turn?: Promise<void>) => {
      if (turn) await turn
      while ((await changer.change([id], waiting, overwrite, record.bytes)) === 0) {
        await changer.change([id], waiting, free)
        const [enqueued] = await producer.enqueueWithin([fresh], waiting, false)
        if (!enqueued!.duplicate) return
      }
    }
    const info = { label: `the upsert of the item ${id} in the queue '${keys.name}'` }
    // The lock is that of `runInOrder`. It comes before the turn, so that later changes wait.
    return producer.runCall({ method: 'upsert', items: [fresh] }, info, options, (waiting, turn) =>
      withKeyedLock(waiting, keys.in('at', id), () => upsert(waiting, turn)),
    )
  }

  /** Removes a ready or delayed item, or a dead letter. Returns false if there is none. */
  remove(id: string, options: WaitOptions): Promise<boolean> {
    return this.#removeOne(id, options, (found, context) =>
      !found.holder && (found.item || found.dead || found.pointer)
        ? this.#createRemoval(found, context)
        : undefined,
    )
  }

  /** Removes a waiting item, or tells the worker of a claimed one. Returns false if there is none. */
  cancel(id: string, options: WaitOptions): Promise<boolean> {
    const { keys } = this.#changer
    return this.#removeOne(id, options, (found, context) => {
      const [{ item, holder }, { lease }] = [found, context]
      if (item === undefined) return undefined
      if (holder === undefined || item.folder === 'legacy') {
        const removal = this.#createRemoval(found, context, isKept(this.#keep, item.record))
        if (holder === undefined) return removal
        return { ops: [...removal.ops, new LegacyQueue(keys).createCancelledNotice(holder)] }
      }
      const ops = createRewriteOps(keys, found, { ...item.record, isCancelled: true })
      const notice = op.put(keys.one('control/cancelled'), id, { lease: lease ?? holder.lease })
      return { ops: [...ops, notice, ...this.#createFreeingOps(found, lease)] }
    })
  }

  /** Removes all ready and delayed items. Returns their number. */
  purge(options: WaitOptions): Promise<number> {
    const changer = this.#changer
    const { client, keys } = changer
    let hasGroups = false
    const change: Change = (found, context) => {
      hasGroups ||= found.item?.folder === 'group'
      return found.item && !found.holder ? this.#createRemoval(found, context) : undefined
    }
    const info = { label: `the purge of the queue '${keys.name}'` }
    return runRequests(client, info, options, async (waiting) => {
      const remove = (kvs: readonly KeyValue[]) => {
        const ids = kvs.map((kv) => parseItemRecord(kv)?.id ?? getEnding(kv.keyString))
        return changer.change([...new Set(ids)], waiting, change)
      }
      // Waiting items only move to keys that come later in this order.
      const ranges = listItemRanges(keys).reverse()
      const getAge = (kv: KeyValue) =>
        kv.keyString.startsWith(keys.all('v2/turn').prefix)
          ? 0
          : (parseItemRecord(kv)?.revision ?? kv.createRevision)
      let count = 0
      for (const range of ranges) count += await changeAll(client, range, waiting, remove, getAge)
      if (hasGroups) await this.#cleanUpGroups('', waiting)
      return count
    })
  }

  #removeOne(id: string, options: WaitOptions, change: Change): Promise<boolean> {
    return this.#changer.runInOrder(id, options, async (waiting) => {
      let item: StoredItem | undefined
      const count = await this.#changer.change([id], waiting, (found, context) => {
        item = found.item
        return change(found, context)
      })
      if (item?.folder === 'group') await this.#cleanUpGroups(hashName(item.record.group!), waiting)
      return count > 0
    })
  }

  /** Leaves no keys of groups that have become empty. If this fails, the next dispatcher does it. */
  async #cleanUpGroups(hash: string, { signal }: WaitContext): Promise<void> {
    const { client, keys } = this.#changer
    try {
      if ((await client.kv.count({ prefix: keys.in('v2/group', hash) }, { signal })) === 0)
        await client.txn().then(createGroupCleanUp(keys, hash)).commit({ signal })
    } catch {
      // The items are removed, so the call has succeeded.
    }
  }

  #createRemoval(found: Located, { lease, resultLease }: ChangeContext, keeps = false): ItemWrites {
    const [{ client, keys }, { id, item }] = [this.#changer, found]
    const freeing = this.#createFreeingOps(found, lease)
    if (item === undefined) {
      const { ops = [], departure } = found.dead ? createDeadRemoval(keys, found) : {}
      return { ops: [...ops, op.delete(keys.in('at', id)), ...freeing], departure }
    }
    const { record } = item
    const targets = {
      lease: record.terms?.keepsResult ? resultLease : undefined,
      kept: keeps && lease ? record : undefined,
    }
    const outcome = createOutcomeOps(client, keys, item, { state: 'cancelled' }, targets)
    const departure = item.folder === 'group' ? undefined : record.group
    return { ops: [...createDeleteOps(keys, item), ...outcome, ...freeing], departure }
  }

  /** The marker is replaced with a receipt, so that the id can be enqueued again at once. */
  #createFreeingOps({ id, seen }: Located, lease: Lease | undefined): Op[] {
    const { keys } = this.#changer
    if (lease === undefined) return []
    const ops = findStem(id) ? [op.put(keys.receipt(id, 'removed'), '', { lease })] : []
    return seen
      ? [...ops, op.delete(seen.key), op.put(keys.receipt(id, seen.text()), '', { lease })]
      : ops
  }
}
