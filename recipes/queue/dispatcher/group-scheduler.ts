/**
 * Activates the next item of each group that has room: moves it from `group/` to the end of `turn/`,
 * where it can be claimed. That is one more move for each item, but the dispatcher never has to
 * read past the backlog of a busy group.
 *
 * Invariants, which hold however many dispatchers run:
 *
 * - An item has a key under `active/` from this move until it ends, so also through its retries.
 * - A move takes the oldest items of a group, no more than the group had room for when they were
 *   read. A competing move takes the same first item, so one of the two fails.
 * - Whatever may let a group advance puts its key under `status/group/`. That key is deleted only
 *   if it is unchanged since the group was read.
 */

import { compare, type Op, type OpResult, op } from '../../../client/index.js'
import { hasCode } from '../../core/errors.js'
import { withRemainingDelay } from '../store/delays.js'
import { chooseKey, createPutOps, getActiveKey } from '../store/moves.js'
import { createPosition, createStem, hashName, NUMBER_DIGITS, toHex } from '../store/positions.js'
import {
  getCount,
  getFirstKeyValue,
  getKeyValues,
  getNested,
  hasSucceeded,
} from '../store/responses.js'
import { compareAges, isUnchanged, parseItem, type StoredItem } from '../store/stored-item.js'
import type { DispatcherContext, Task } from './context.js'
import { GroupList } from './group-list.js'

const GROUPS_PER_TXN = 64
/** Room in a transaction for groups from the watch, besides the listed ones. */
const CHANGED_GROUPS_MIN = 16
/** Upper bound on the items that one move takes from a group. */
const ACTIVATIONS_MAX = 8
/** A server counts all keys in the range of a read, so reads of long groups span this many revisions. */
const SPAN = 256

/** The items of a group that are to be activated, and the last operation of that transaction. */
interface Activation {
  readonly hash: string
  readonly items: readonly StoredItem[]
  readonly last: Op
}

/** Serves the groups that have changed. */
export class GroupScheduler {
  readonly #context: DispatcherContext
  readonly #task: Task
  /** Hashes of the groups that the watch has reported. */
  readonly #changed = new Set<string>()
  readonly #list: GroupList
  /** For long groups, the revision of the last item that was activated. */
  readonly #longGroups = new Map<string, number>()

  constructor(context: DispatcherContext) {
    this.#context = context
    this.#list = new GroupList(context)
    this.#task = context.createTask(() => this.#serve())
  }

  /** Serves these groups, and at first all that had changed before the election. */
  request(hashes: readonly string[]): void {
    for (const hash of hashes) this.#add(hash)
    this.#task.request()
  }

  #add(hash: string): void {
    if (this.#changed.size < this.#context.sizes.groupsMax) this.#changed.add(hash)
    else this.#list.needsPass = true
  }

  async #serve(): Promise<number | undefined> {
    const list = this.#list
    const batch = new Set(await list.take(GROUPS_PER_TXN))
    const listedCount = batch.size
    for (const hash of this.#changed) {
      if (batch.size >= Math.max(GROUPS_PER_TXN, listedCount + CHANGED_GROUPS_MIN)) break
      this.#changed.delete(hash)
      batch.add(hash)
    }
    if (batch.size === 0) return list.needsPass ? 0 : undefined
    const context = this.#context
    const {
      limits: { groupConcurrency = 1 },
      hasLimits,
    } = context
    const hashes = [...batch]
    const reads = await context.commit(
      hashes.map((hash) => this.#createRead(hash, groupConcurrency)),
    )
    const plans = await Promise.all(
      reads.map((read, i) => this.#plan(hashes[i]!, read, groupConcurrency)),
    )
    const activations = this.#withoutOvertaking(plans, listedCount)
    // Groups that advance together are served in the order of their items.
    const order = activations.flatMap(({ items }) => items).sort(compareAges)
    const toOp = ({ items, last }: Activation) =>
      op.txn({
        compare: [hasLimits, ...items.map(isUnchanged)],
        success: [
          ...items.flatMap((item) =>
            this.#createActivationOps(item, reads[0]!.revision, order.indexOf(item)),
          ),
          last,
        ],
      })
    for (const [i, { result }] of (await context.commit(activations.map(toOp))).entries())
      if (!hasSucceeded(result)) this.#add(activations[i]!.hash)
    return 0
  }

  /** While the list has more groups, leaves those from the watch to it, unless they are more urgent. */
  #withoutOvertaking(
    plans: readonly (Activation | undefined)[],
    listedCount: number,
  ): Activation[] {
    const getPriority = (plan?: Activation) => plan?.items[0]?.record.priority ?? Infinity
    const lowest = Math.min(...plans.slice(0, listedCount).map(getPriority))
    return plans.flatMap((plan, i) => {
      if (plan === undefined) return []
      if (i < listedCount || !this.#list.hasMore || getPriority(plan) > lowest) return plan
      this.#list.needsPass = true
      return []
    })
  }

  #createRead(hash: string, concurrency: number): Op {
    const { keys } = this.#context
    const prefix = keys.in('v2/group', `${hash}/`)
    const last = this.#longGroups.get(hash)
    const range =
      last === undefined ? { prefix } : { from: prefix, to: prefix + toHex(last + SPAN) }
    return op.txn({
      success: [
        op.get(keys.in('status/group', hash)),
        op.get({ prefix: keys.in('active', `${hash}/`) }, { countOnly: true }),
        op.get(range, { limit: Math.min(concurrency, ACTIVATIONS_MAX) }),
      ],
    })
  }

  /** Returns undefined if the group needs no write, or must be read again. */
  async #plan(
    hash: string,
    { result, revision }: { result: OpResult; revision: number },
    concurrency: number,
  ): Promise<Activation | undefined> {
    const { keys, sizes } = this.#context
    const [status, active, page] = getNested(result)
    const changed = getFirstKeyValue(status)
    if (changed === undefined) return undefined
    const [count, kvs] = [getCount(page), getKeyValues(page)]
    const wasLong = this.#longGroups.has(hash)
    if (wasLong && count === kvs.length) {
      this.#longGroups.delete(hash)
      return void this.#add(hash)
    }
    const room = Math.max(0, concurrency - getCount(active))
    let items = kvs.flatMap((kv) => parseItem(keys, kv) ?? [])
    if (room > 0 && items.length > 0 && count > kvs.length) {
      try {
        items = await this.#findOldest(hash, items, revision)
      } catch (error) {
        if (!hasCode(error, 'compacted')) throw error
        return void this.#add(hash)
      }
      if (wasLong || (count > sizes.longGroupItems && this.#longGroups.size < sizes.groupsMax))
        this.#longGroups.set(hash, items.at(-1)!.revision)
    }
    items = items.sort(compareAges).slice(0, room)
    if (items.length === ACTIVATIONS_MAX && Math.min(room, count) > ACTIVATIONS_MAX)
      return { hash, items, last: op.put(changed.key, '') }
    const served = [changed.key, ...(items.length === count ? [keys.in('waiting', hash)] : [])]
    const last = op.txn({
      compare: [compare(changed.key).modRevision('=', changed.modRevision)],
      success: served.map((key) => op.delete(key)),
    })
    return { hash, items, last }
  }

  /** Replaces the first items by key with as many of the oldest; see positions.ts. */
  async #findOldest(hash: string, first: StoredItem[], revision: number): Promise<StoredItem[]> {
    const { client, keys } = this.#context
    const prefix = keys.in('v2/group', `${hash}/`)
    let from = `${first.at(-1)!.key}\0`
    let oldest = first.toSorted(compareAges)
    for (let span = SPAN; ; span *= 4) {
      const floor = Number.parseInt(from.slice(prefix.length, prefix.length + NUMBER_DIGITS), 16)
      const maxCreateRevision = oldest.at(-1)!.revision - 1
      if (!(floor < maxCreateRevision)) return oldest
      const range = { from, to: prefix + toHex(Math.min(maxCreateRevision, floor + span)) }
      const options = { revision, maxCreateRevision, limit: first.length }
      const { kvs, more } = await this.#context.retry(() => client.kv.getAll(range, options))
      const older = kvs.flatMap((kv) => parseItem(keys, kv) ?? [])
      oldest = [...oldest, ...older].sort(compareAges).slice(0, first.length)
      from = more ? `${kvs.at(-1)!.keyString}\0` : range.to
    }
  }

  #createActivationOps(item: StoredItem, floor: number, place: number): Op[] {
    const { client, keys } = this.#context
    const { id } = item
    const record = { ...withRemainingDelay(client, item.record), place, revision: undefined }
    const position = createPosition(record.priority, createStem(floor, hashName(id)), 0)
    return [
      op.delete(item.key),
      op.put(getActiveKey(keys, record.group!, id), ''),
      ...createPutOps(keys, chooseKey(keys, position, record), { id, position }, record),
    ]
  }
}
