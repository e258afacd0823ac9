/** Reads the state of a queue for dashboards and debugging. */

import { type Keyspace, type KeyValue, op, type RequestOptions } from '../../client/index.js'
import { withToJson } from '../../client/internal.js'
import type { Failure } from '../core/failure-record.js'
import { SortedList } from '../core/sorted-list.js'
import { countAttempts } from './attempts.js'
import { toDeadLetter } from './dead-letters.js'
import { type Decoder, tryDecodeItemValue } from './item-value.js'
import { parseId, type QueueKeys } from './keys.js'
import { compareItems, type ItemPosition } from './known-item.js'
import {
  getFirstKeyValue,
  type ItemRecord,
  parseClaimRecord,
  parseConsumerRecord,
  parseDeadRecord,
  parseItemRecord,
} from './records.js'

/** An item that no consumer has claimed. */
export interface WaitingItem {
  readonly id: string
  readonly priority: number
  /** Number of attempts so far. */
  readonly attempts: number
  /** Size of the value, in bytes. */
  readonly bytes: number
  /** Error of the last attempt; absent before the first. */
  readonly error?: string
  /** When a delayed item becomes ready, by its writer's wall clock, in milliseconds since 1970. */
  readonly dueMs?: number
}

/** An item and its value, as `Queue.get` returns it. */
export interface ItemReport<T> extends WaitingItem {
  /** `delayed` is according to the caller's wall clock. */
  readonly state: 'ready' | 'delayed' | 'inflight' | 'dead'
  /** Undefined if the value was deleted or the codec rejects it. */
  readonly value: T | undefined
  /** Why a dead letter failed. */
  readonly failure?: Failure
}

/** An item that a consumer is processing. */
export interface InflightItem {
  readonly id: string
  readonly priority: number
  readonly attempt: number
  /** Owner of the consumer's session. */
  readonly owner: string
  readonly leaseId: bigint
  readonly fencingToken: number
  /** When the item was claimed, by the consumer's wall clock, in milliseconds since 1970. */
  readonly sinceMs: number
}

/** A process that consumes the queue. */
export interface QueueParticipant {
  readonly owner: string
  readonly leaseId: bigint
  /** Number of items that the process holds or is ready to take. */
  readonly slots: number
  /** Number of items that the process holds. */
  readonly inflight: number
}

/** State of a queue at one revision. */
export interface QueueReport {
  readonly revision: number
  /** Items that can be claimed, the next one first. */
  readonly ready: readonly WaitingItem[]
  /** Items that are delayed according to the caller's wall clock. */
  readonly delayed: readonly WaitingItem[]
  /** Claimed items, oldest claim first. */
  readonly inflight: readonly InflightItem[]
  readonly participants: readonly QueueParticipant[]
  readonly dead: number
  readonly paused: boolean
}

interface Claim extends Omit<InflightItem, 'priority' | 'attempt'> {}

interface PlacedItem extends ItemPosition {
  readonly report: WaitingItem
}

/** Reads the whole queue, without values. */
export async function inspectQueue(
  client: Keyspace,
  keys: QueueKeys,
  options: RequestOptions,
): Promise<QueueReport> {
  const ready = new SortedList<PlacedItem>(compareItems)
  const delayed = new SortedList<PlacedItem>(compareItems)
  const inflight: InflightItem[] = []
  const workers = new Workers(keys)
  let [revision, paused] = [0, false]
  // Claims sort before items.
  for await (const page of client.kv.pages(keys.live, options)) {
    revision = page.revision
    for (const kv of page.kvs) {
      const key = keys.parse(kv)
      const record = key?.kind === 'item' ? parseItemRecord(kv) : undefined
      if (key === undefined || record === undefined) {
        paused ||= kv.keyString === keys.paused
        workers.add(kv)
        continue
      }
      const { id } = key
      const { priority, place, attempts: attempt } = record
      const claim = workers.claims.get(id)
      const { createRevision } = kv
      const list = isDelayed(client, record) ? delayed : ready
      if (claim !== undefined) inflight.push(withToJson({ ...claim, priority, attempt }))
      else list.add({ id, priority, place, createRevision, report: toWaitingItem(id, record) })
    }
  }
  return {
    revision,
    ready: ready.toArray().map(({ report }) => report),
    delayed: delayed.toArray().map(({ report }) => report),
    inflight: inflight.sort((a, b) => a.fencingToken - b.fencingToken),
    participants: workers.listParticipants(),
    dead: await client.kv.count(keys.dead, options),
    paused,
  }
}

/** Reads the consumers and their claims, but no items. */
export async function listParticipants(
  client: Keyspace,
  keys: QueueKeys,
  options: RequestOptions,
): Promise<QueueParticipant[]> {
  const workers = new Workers(keys)
  const range = { from: keys.live.prefix, to: keys.items.prefix }
  for await (const { kvs } of client.kv.pages(range, options)) for (const kv of kvs) workers.add(kv)
  return workers.listParticipants()
}

/** Reads one item or dead letter. Returns undefined if there is none. */
export async function readItem<T>(
  client: Keyspace,
  keys: QueueKeys,
  codec: Decoder<T>,
  id: string,
  options: RequestOptions,
): Promise<ItemReport<T> | undefined> {
  const all = [keys.item(id), keys.claim(id), keys.deadItem(id), keys.value(id)]
  const txn = client.txn().then(...all.map((key) => op.get(key)))
  const [item, claim, dead, kv] = (await txn.commit(options)).responses.map(getFirstKeyValue)
  const record = item && parseItemRecord(item)
  const value = tryDecodeItemValue(codec, kv)
  if (record !== undefined) {
    const waiting = { ...toWaitingItem(id, record), value }
    if (claim !== undefined) return { ...waiting, state: 'inflight', attempts: record.attempts }
    return { ...waiting, state: isDelayed(client, record) ? 'delayed' : 'ready' }
  }
  const deadRecord = dead && parseDeadRecord(dead)
  if (deadRecord === undefined) return undefined
  const { diedMs: _diedMs, ...letter } = toDeadLetter(id, deadRecord, value)
  return { ...letter, state: 'dead', bytes: deadRecord.bytes }
}

/** Collects the claims and consumers of a queue. */
class Workers {
  readonly claims = new Map<string, Claim>()
  readonly #keys: QueueKeys
  readonly #consumers: KeyValue[] = []

  constructor(keys: QueueKeys) {
    this.#keys = keys
  }

  /** Adds a key under `live/`, if it is a claim or a consumer. */
  add(kv: KeyValue): void {
    const kind = this.#keys.parse(kv)?.kind
    if (kind === 'consumer') this.#consumers.push(kv)
    if (kind !== 'claim') return
    const id = parseId(this.#keys.claims, kv)
    const { owner = '', sinceMs = 0 } = parseClaimRecord(kv) ?? {}
    this.claims.set(id, { id, owner, leaseId: kv.lease, fencingToken: kv.createRevision, sinceMs })
  }

  listParticipants(): QueueParticipant[] {
    const counts = new Map<bigint, number>()
    for (const { leaseId } of this.claims.values())
      counts.set(leaseId, (counts.get(leaseId) ?? 0) + 1)
    return this.#consumers.map((kv) => {
      const { owner = '', slots = 0 } = parseConsumerRecord(kv) ?? {}
      return withToJson({ owner, leaseId: kv.lease, slots, inflight: counts.get(kv.lease) ?? 0 })
    })
  }
}

function isDelayed(client: Keyspace, { dueMs = 0 }: ItemRecord): boolean {
  return dueMs > client.clock.wall()
}

/** Describes an item that is not claimed. */
export function toWaitingItem(id: string, record: ItemRecord): WaitingItem {
  const { priority, bytes, error, dueMs } = record
  return {
    id,
    priority,
    attempts: countAttempts(record, Number.POSITIVE_INFINITY),
    bytes,
    ...(error !== undefined && { error }),
    ...(dueMs !== undefined && { dueMs }),
  }
}
