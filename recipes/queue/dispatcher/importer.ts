/**
 * Moves unclaimed items from the legacy keys into today's, at their original revisions.
 *
 * While legacy consumers run, it moves only as many as today's workers have room for. Otherwise
 * it moves all, the most urgent first. The legacy keys have no order, so it keeps a list of them.
 */

import {
  type Compare,
  compare,
  type KeyValue,
  type Op,
  op,
  type WatchEvent,
} from '../../../client/index.js'
import { SortedList } from '../../core/sorted-list.js'
import { LegacyKeys, parseLegacyHolder, parseLegacyItem } from '../legacy/layout.js'
import { createReplacementOps, guardLocated } from '../lookup/changes.js'
import { locateItems } from '../lookup/locate.js'
import { createDelay } from '../store/delays.js'
import { getEnding } from '../store/keys.js'
import { createReturnOps } from '../store/moves.js'
import { createPosition, createStem, hashName } from '../store/positions.js'
import type { ItemRecord } from '../store/records.js'
import { compareItems, isUnchanged, type StoredItem } from '../store/stored-item.js'
import { watchAll } from '../store/watch-all.js'
import { type DispatcherContext, MOVES_PER_TXN, type Task } from './context.js'
import { compareDueTimes, type TimedItem, toTimedItem } from './delayed-items.js'

const PAGE_KEYS = 2_000

/** The dispatcher's importer. */
export class Importer {
  readonly #context: DispatcherContext
  readonly #keys: LegacyKeys
  /** By id, with the end of the delay on the monotonic clock. */
  readonly #items = new Map<string, TimedItem>()
  readonly #ready = new SortedList<TimedItem>(compareItems)
  readonly #delayed = new SortedList<TimedItem>(compareDueTimes)
  /** The keys of claims, and those of consumers with their slots. */
  readonly #claims = new Set<string>()
  readonly #consumers = new Map<string, number>()
  readonly #task: Task
  #moving: StoredItem | undefined
  #wantedCount = 0

  constructor(context: DispatcherContext) {
    this.#context = context
    this.#keys = new LegacyKeys(context.keys)
    this.#task = context.createTask(() => this.#importBatch())
  }

  /** The first item that is about to become ready. Later ones must wait for it. */
  get next(): StoredItem | undefined {
    return this.#consumers.size > 0 ? undefined : (this.#moving ?? this.#ready.first)
  }

  get hasConsumers(): boolean {
    return this.#consumers.size > 0
  }

  /** Number of items that legacy consumers would take, and do not find in their keys. */
  get consumerRoom(): number {
    let room = -this.#claims.size - this.#ready.size
    for (const slots of this.#consumers.values()) room += slots
    return room
  }

  /** Lists the legacy keys, and then follows them. */
  async start(): Promise<void> {
    const { client, signal } = this.#context
    let revision = 0
    for await (const page of client.kv.pages(this.#keys.all, { signal, pageSize: PAGE_KEYS })) {
      revision = page.revision
      for (const kv of page.kvs) this.#apply(kv, 'listed')
    }
    const onEvents = (events: readonly WatchEvent[]) => {
      for (const { type, kv } of events) this.#apply(kv, type)
      this.#task.request()
    }
    this.#context.run(watchAll(client, revision, signal, [[this.#keys.all, onEvents]]))
    this.#task.request()
  }

  /** Sets the number of items for which today's workers have room. */
  want(count: number): void {
    const hasGrown = count > this.#wantedCount
    this.#wantedCount = count
    if (hasGrown && this.#items.size > 0) this.#task.request()
  }

  #apply(kv: KeyValue, type: 'listed' | 'put' | 'delete'): void {
    const [key, keys, { client }] = [kv.keyString, this.#keys, this.#context]
    const id = getEnding(key)
    if (key.startsWith(keys.consumers.prefix)) {
      if (type === 'delete') this.#consumers.delete(key)
      else this.#consumers.set(key, parseLegacyHolder(kv).slots ?? 0)
      return
    }
    this.#unlist(this.#items.get(id))
    if (key === keys.claim(id)) this.#claims[type === 'delete' ? 'delete' : 'add'](key)
    else if (key === keys.item(id)) {
      const item = parseLegacyItem(kv)
      if (item) this.#items.set(id, toTimedItem(client, item, type === 'put'))
      else this.#items.delete(id)
    }
    const item = this.#items.get(id)
    if (item !== undefined && !this.#claims.has(keys.claim(id)))
      (item.dueAtMs > client.clock.now() ? this.#delayed : this.#ready).add(item)
  }

  #unlist(item: TimedItem | undefined): void {
    if (item !== undefined) for (const list of [this.#ready, this.#delayed]) list.delete(item)
  }

  async #importBatch(): Promise<number | undefined> {
    const { clock } = this.#context.client
    const isShared = this.#consumers.size > 0
    const batch: TimedItem[] = []
    while (batch.length < Math.min(MOVES_PER_TXN, isShared ? this.#wantedCount : MOVES_PER_TXN)) {
      const delayed = this.#delayed.first
      const waitMs = delayed ? delayed.dueAtMs - clock.now() : undefined
      const item = this.#ready.first ?? (isShared && waitMs! > 0 ? undefined : delayed)
      if (item === undefined && batch.length === 0) return waitMs
      if (item === undefined) break
      if (item !== delayed) this.#moving ??= item
      // If the move fails, the watch reports why, and lists the item again.
      this.#unlist(item)
      batch.push(item)
    }
    if (batch.length === 0) return undefined
    const moved = await this.#context.move(batch.map((item) => this.#createMove(item)))
    const others = batch.filter((_, i) => !moved[i])
    if (others.length > 0) await this.#replaceNamesakes(others)
    this.#moving = undefined
    return 0
  }

  #guard(item: StoredItem): Compare[] {
    return [isUnchanged(item), compare(this.#keys.claim(item.id)).missing()]
  }

  #toRecord({ id, record, dueAtMs }: TimedItem): ItemRecord {
    const { client } = this.#context
    const delay = createDelay(client, Math.max(0, Math.ceil(dueAtMs - client.clock.now())))
    return { ...record, ...delay, id, rejectedBy: undefined }
  }

  #createMove(item: TimedItem): Op {
    const { keys } = this.#context
    const { id, revision, record } = item
    const position = createPosition(record.priority, createStem(revision - 1, hashName(id)), 0)
    const namesakes = [keys.in('at', id), keys.in('v2/ready', id), keys.in('v2/held', id)]
    return op.txn({
      compare: [...this.#guard(item), ...namesakes.map((key) => compare(key).missing())],
      success: createReturnOps(keys, { ...item, position }, this.#toRecord(item)),
    })
  }

  /** A legacy producer cannot see today's keys. If it uses an id again, that acts as an upsert. */
  async #replaceNamesakes(items: readonly TimedItem[]): Promise<void> {
    const context = this.#context
    const { client, keys } = context
    const listMore = (id: string) => [this.#keys.item(id), this.#keys.claim(id)]
    for (let left = items; left.length > 0; ) {
      const ids = left.map(({ id }) => id)
      const all = await context.retry(() => locateItems(client, keys, ids, {}, listMore))
      const ops: Op[] = []
      left = left.filter((item, i) => {
        const found = all[i]!
        const [stored, claim] = found.more
        if (stored?.modRevision !== item.modRevision || claim !== undefined) return false
        const conditions = [...this.#guard(item), ...guardLocated(keys, found)]
        if (found.item?.folder !== 'legacy') {
          const replacement = createReplacementOps(keys, found, this.#toRecord(item))
          ops.push(op.txn({ compare: conditions, success: [...replacement, op.delete(item.key)] }))
        } else if (found.pointer)
          ops.push(op.txn({ compare: conditions, success: [op.delete(found.pointer.key)] }))
        else ops.push(this.#createMove(item))
        return true
      })
      await context.commit(ops)
    }
  }
}
