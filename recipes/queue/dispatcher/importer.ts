/**
 * Imports items from the "legacy" keys of versions 0.1 and 0.2, where today's workers cannot claim.
 *
 * While legacy consumers run, it imports only due items for which today's workers have room, so
 * that both versions have work. It does the same while legacy producers fill a queue with
 * `lengthMax`, because these count only their own keys. Otherwise it imports all, the most urgent
 * first.
 *
 * An import deletes the legacy item and writes the new one in one transaction, on the condition
 * that the item is unchanged and unclaimed. So the two versions never both get an item.
 */

import { type KeyValue, type Op, op, type WatchEvent } from '../../../client/index.js'
import { getDelayClock } from '../../../client/internal.js'
import type { SortedList } from '../../core/sorted-list.js'
import { type LegacyItemCache, LegacyQueue } from '../legacy/legacy-queue.js'
import { createReplacementOps, guardLocated } from '../lookup/changes.js'
import { createKeyReader, type Located, locateItems } from '../lookup/locate.js'
import { createDelay, type TimedItem } from '../store/delays.js'
import { toInlineValue } from '../store/item-value.js'
import type { ItemRecord } from '../store/records.js'
import { getFirstKeyValue } from '../store/responses.js'
import { compareItems, type StoredItem } from '../store/stored-item.js'
import { watchAll } from '../store/watch-all.js'
import { type DispatcherContext, MOVES_PER_TXN, type Task } from './context.js'

const PAGE_KEYS = 2_000
/**
 * Upper bound on a value that an import moves into its record, which makes claims cheaper, in bytes.
 * A full queue has no room for more copies of larger ones.
 */
const COPIED_BYTES_MAX = 64

/** Imports in the background, for as long as its dispatcher runs. */
export class Importer {
  /** The legacy items and consumers, as far as the watch has reported them. */
  readonly cache: LegacyItemCache
  readonly #context: DispatcherContext
  readonly #legacy: LegacyQueue
  readonly #task: Task
  /** The most urgent ready item of the batch that is being imported. */
  #firstInFlight: StoredItem | undefined
  #workerRoom = 0
  #hasSeenTail = false

  constructor(context: DispatcherContext) {
    this.#context = context
    this.#legacy = new LegacyQueue(context.keys)
    this.cache = this.#legacy.createCache(context.client)
    this.#task = context.createTask(() => this.#importBatch())
  }

  /** Fills the cache, and then keeps it up to date and imports after each change. */
  async start(): Promise<void> {
    const { client, signal } = this.#context
    const range = this.#legacy.ranges.all
    let revision = 0
    for await (const page of client.kv.pages(range, { signal, pageSize: PAGE_KEYS })) {
      revision = page.revision
      for (const kv of page.kvs) this.cache.apply(kv, 'listed')
    }
    const onEvents = (events: readonly WatchEvent[]) => {
      for (const { type, kv } of events) this.cache.apply(kv, type)
      this.#task.request()
    }
    this.#context.run(watchAll(client, revision, signal, [[range, onEvents]]))
    this.#task.request()
  }

  /** Whether an item that must be delivered before this one is about to be imported. */
  precedes(item: StoredItem): boolean {
    const next = this.#firstInFlight ?? this.cache.ready.first
    return !this.cache.hasConsumers && next !== undefined && compareItems(next, item) < 0
  }

  /** Sets the number of further items for which today's workers have room. */
  setWorkerRoom(count: number): void {
    const hasGrown = count > this.#workerRoom
    this.#workerRoom = count
    if (hasGrown && this.cache.hasItems) this.#task.request()
  }

  /** Returns the time until the next batch, in milliseconds; undefined to wait for a change. */
  async #importBatch(): Promise<number | undefined> {
    const { ready, delayed, hasConsumers, hasProducers } = this.cache
    const isOnDemand = hasConsumers || (hasProducers && (await this.#hasLengthMax()))
    const nowMs = getDelayClock(this.#context.client.clock).now()
    for (const item of takeFirst(delayed, PAGE_KEYS, nowMs)) ready.add(item)
    const countMax = isOnDemand ? Math.min(MOVES_PER_TXN, this.#workerRoom) : MOVES_PER_TXN
    const batch = takeFirst(ready, countMax)
    this.#firstInFlight = batch[0]
    if (!isOnDemand) batch.push(...takeFirst(delayed, countMax - batch.length))
    if (batch.length === 0) return delayed.first && delayed.first.dueAtMs - nowMs
    // During a read, idle legacy consumers would claim all of the items.
    const values = hasConsumers ? undefined : await this.#readSmallValues(batch)
    const moved = await this.#context.move(
      batch.map((item) => this.#createImport(item, values?.get(item))),
    )
    let failed = batch.filter((_, i) => !moved[i])
    while (failed.length > 0) failed = await this.#resolveConflicts(failed)
    this.#firstInFlight = undefined
    return 0
  }

  async #hasLengthMax(): Promise<boolean> {
    const { client, keys } = this.#context
    this.#hasSeenTail ||=
      (await this.#context.retry(() => client.kv.get(keys.one('tail')))) !== null
    return this.#hasSeenTail
  }

  /** Reads the values that move into records. A later change of one also changes its item. */
  async #readSmallValues(items: readonly TimedItem[]) {
    const context = this.#context
    const small = items.filter(({ record }) => record.bytes <= COPIED_BYTES_MAX)
    const reads = await context.commit(small.map(({ id }) => op.get(context.keys.in('value', id))))
    return new Map(small.map((item, i) => [item, getFirstKeyValue(reads[i]!.result)]))
  }

  /** Moves an item, unless today's keys have its id. */
  #createImport(item: TimedItem, value?: KeyValue): Op {
    return this.#legacy.createImportOp(item, {
      ...this.#toRecord(item),
      ...(value && toInlineValue(value.value)),
    })
  }

  /** Finds out why imports have failed, and tries once more. Returns the items to check again. */
  async #resolveConflicts(items: readonly TimedItem[]): Promise<TimedItem[]> {
    const context = this.#context
    const [reader, ids] = [createKeyReader(context.client, {}), items.map(({ id }) => id)]
    const all = await context.retry(() =>
      locateItems(reader, context.keys, ids, (id) => this.#legacy.listKeys(id)),
    )
    const ops = items.map((item, i) => this.#createResolution(item, all[i]!))
    await context.commit(ops.flatMap((one) => one ?? []))
    return items.filter((_, i) => ops[i] !== undefined)
  }

  /** Returns the next write for an item whose import has failed; undefined if it needs none. */
  #createResolution(item: TimedItem, found: Located): Op | undefined {
    const { keys } = this.#context
    const [stored, claim] = found.more
    // The item is gone, changed or claimed. If it can be imported later, the watch reports that.
    if (stored?.modRevision !== item.modRevision || claim !== undefined) return undefined
    const conditions = [...this.#legacy.guardUnclaimed(item), ...guardLocated(keys, found)]
    // A legacy producer cannot see today's keys, and has reused an id. That acts as an upsert.
    if (found.item?.folder !== 'legacy') {
      const replacement = createReplacementOps(keys, found, this.#toRecord(item))
      return op.txn({ compare: conditions, success: [...replacement, op.delete(item.key)] })
    }
    // The key `at/<id>` points to no item, and only blocks the id.
    if (found.pointer)
      return op.txn({ compare: conditions, success: [op.delete(found.pointer.key)] })
    // The other item with this id has ended meanwhile.
    return this.#createImport(item)
  }

  /** Returns the record for today's keys, with what is left of the delay. */
  #toRecord({ id, record, dueAtMs }: TimedItem): ItemRecord {
    const { client } = this.#context
    const delay = createDelay(
      client,
      Math.max(0, Math.ceil(dueAtMs - getDelayClock(client.clock).now())),
    )
    return { ...record, ...delay, id, rejectedBy: undefined }
  }
}

/** Removes and returns the first items of a list, as long as they are due by the given time. */
function takeFirst(
  list: SortedList<TimedItem>,
  countMax: number,
  dueByMs = Number.POSITIVE_INFINITY,
): TimedItem[] {
  const taken: TimedItem[] = []
  for (let item = list.first; item && taken.length < countMax; item = list.first) {
    if (item.dueAtMs > dueByMs) break
    list.delete(item)
    taken.push(item)
  }
  return taken
}
