/**
 * A copy of the legacy keys in memory. They are sorted by id, so finding the most urgent item takes
 * all records. A legacy consumer keeps such a copy too.
 */

import type { Keyspace, KeyValue } from '../../../client/index.js'
import { getDelayClock } from '../../../client/internal.js'
import { SortedList } from '../../core/sorted-list.js'
import { compareDueTimes, type TimedItem, toTimedItem } from '../store/delays.js'
import { getEnding } from '../store/keys.js'
import { compareItems } from '../store/stored-item.js'
import { hasLegacyProducer, type LegacyKeys, parseLegacyHolder, parseLegacyItem } from './layout.js'

/** The legacy items and consumers of one queue. */
export class LegacyItemCache {
  /**
   * The unclaimed items, in the order of delivery. The caller may remove one, which returns when it
   * or its claim changes.
   */
  readonly ready = new SortedList<TimedItem>(compareItems)
  /** The same for those that were not due when they last changed, by the end of their delay. */
  readonly delayed = new SortedList<TimedItem>(compareDueTimes)
  readonly #client: Keyspace
  readonly #keys: LegacyKeys
  readonly #itemsById = new Map<string, TimedItem>()
  readonly #idsOfLegacyProducers = new Set<string>()
  readonly #claimedIds = new Set<string>()
  readonly #slotsByConsumer = new Map<string, number>()

  constructor(client: Keyspace, keys: LegacyKeys) {
    this.#client = client
    this.#keys = keys
  }

  get hasItems(): boolean {
    return this.#itemsById.size > 0
  }

  /** Whether version 0.1 or 0.2 has enqueued one of the items. */
  get hasProducers(): boolean {
    return this.#idsOfLegacyProducers.size > 0
  }

  get hasConsumers(): boolean {
    return this.#slotsByConsumer.size > 0
  }

  /** Number of items that legacy consumers would take, and do not find in their keys. */
  get consumerRoom(): number {
    let room = -this.#claimedIds.size - this.ready.size
    for (const slots of this.#slotsByConsumer.values()) room += slots
    return room
  }

  /** Applies a legacy key that a list or a watch has reported. */
  apply(kv: KeyValue, type: 'listed' | 'put' | 'delete'): void {
    const [key, keys, client] = [kv.keyString, this.#keys, this.#client]
    if (key.startsWith(keys.consumers.prefix)) {
      if (type === 'delete') this.#slotsByConsumer.delete(key)
      else this.#slotsByConsumer.set(key, parseLegacyHolder(kv).slots ?? 0)
      return
    }
    const id = getEnding(key)
    const before = this.#itemsById.get(id)
    if (before !== undefined) for (const list of [this.ready, this.delayed]) list.delete(before)
    if (key === keys.claim(id)) this.#claimedIds[type === 'delete' ? 'delete' : 'add'](id)
    else if (key === keys.item(id)) {
      const item = parseLegacyItem(kv)
      if (item) this.#itemsById.set(id, toTimedItem(client, item, type === 'put'))
      else this.#itemsById.delete(id)
      this.#idsOfLegacyProducers[item && hasLegacyProducer(item.record) ? 'add' : 'delete'](id)
    }
    const item = this.#itemsById.get(id)
    if (item !== undefined && !this.#claimedIds.has(id))
      (item.dueAtMs > getDelayClock(client.clock).now() ? this.delayed : this.ready).add(item)
  }
}
