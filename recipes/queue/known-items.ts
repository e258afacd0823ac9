/**
 * A consumer's copy of a queue: ready and delayed items in order, claims, and consumers.
 *
 * It applies whole revisions, so it never shows part of a transaction. It may lag behind the store.
 * That is safe: a claim fails if the item has changed or another consumer has claimed it.
 *
 * A delayed item stores its delay and its due time by the writer's wall clock. A consumer that
 * learns of it from the watch measures the delay on its own monotonic clock. A consumer that finds
 * the item when it lists the whole queue uses the wall clock, but waits no longer than the delay.
 * An item whose worker lost its lease becomes ready after the backoff for its number of attempts.
 * An item that this consumer could not decode waits as long as another consumer may decode it.
 */

import type { Clock, KeyValue, WatchEvent } from '../../client/index.js'
import { recipeTelemetry } from '../../client/internal.js'
import { SortedList } from '../core/sorted-list.js'
import type { LiveKey, QueueKeys } from './keys.js'
import { compareItems, KnownItem } from './known-item.js'
import { type ItemRecord, parseConsumerRecord, parseItemRecord } from './records.js'

/** Upper bound on the delayed items that become ready in one turn of the event loop. */
const DUE_ITEMS_MAX = 1_000
/** How often an item that was left to other consumers is checked again, in milliseconds. */
const RECHECK_MS = 5_000
/** Upper bound on the records that are kept for sharing. */
const RECORDS_MAX = 2_000

/** What a revision changed about an item. */
interface ItemChange {
  /** Whether its record was put. */
  isRecordPut: boolean
  /** Whether its claim was deleted. */
  isClaimDeleted: boolean
}

/** A process that consumes the queue. */
export interface KnownConsumer {
  readonly leaseId: bigint
  readonly slots: number
}

/** A copy of the records of one queue. */
export class KnownItems {
  readonly #clock: Clock
  readonly #keys: QueueKeys
  readonly #backoffMs: (attempts: number) => number
  readonly #entries = new Map<string, KnownItem>()
  readonly #ready = new SortedList<KnownItem>(compareItems)
  readonly #waiting = new SortedList<KnownItem>(
    (a, b) => a.dueAtMs - b.dueAtMs || compareItems(a, b),
  )
  /** Records of new items by their text. */
  readonly #records = new Map<string, ItemRecord>()
  /** Consumers by lease id in hex. */
  readonly #consumers = new Map<string, KnownConsumer>()
  /** For each lease id, the number of claimed items and the revision of the last claim. */
  readonly #workers = new Map<bigint, { held: number; lastRevision: number }>()

  /** Whether the copy is complete. False while the queue is being listed. */
  isSynced = false
  /** Revision up to which changes have been applied. */
  revision = 0
  /** Lease of this consumer. */
  leaseId = 0n
  /** Lease of its previous session, whose key may still be in this copy. */
  lostLeaseId = 0n
  #isPaused = false
  /** Revision at which {@link isPaused} was known to be right. */
  #pausedRevision = 0

  /** @param backoffMs delay of an item whose claim ended with its lease, in milliseconds. */
  constructor(clock: Clock, keys: QueueKeys, backoffMs: (attempts: number) => number) {
    this.#clock = clock
    this.#keys = keys
    this.#backoffMs = backoffMs
  }

  /** Items that may be claimed now, in order. Skip those that are {@link KnownItem.isOutdated}. */
  get ready(): Iterable<KnownItem> {
    return this.#ready
  }

  /** Counts the items, and returns the first ready one of each priority. */
  summarize(): { depth: number; ready: number; heads: KnownItem[] } {
    const heads: KnownItem[] = []
    for (let head = this.#ready.first; head !== undefined; ) {
      const { priority } = head
      heads.push(head)
      head = this.#ready.find((item) => item.priority < priority)
    }
    return { depth: this.#entries.size, ready: this.#ready.size, heads }
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Records whether the queue was paused at a revision, unless a later state is known. */
  setPaused(isPaused: boolean, revision: number): void {
    if (revision < this.#pausedRevision) return
    this.#isPaused = isPaused
    this.#pausedRevision = revision
  }

  /** Makes items ready whose delay is over. Returns false if there are more of them. */
  promoteDueItems(): boolean {
    const nowMs = this.#clock.now()
    for (let count = 0; count < DUE_ITEMS_MAX; count++) {
      const { first } = this.#waiting
      if (first === undefined || first.dueAtMs > nowMs) return true
      this.#updateList(first, 0)
    }
    return false
  }

  /**
   * When the next delayed item becomes ready, on the monotonic clock; undefined if there is none.
   */
  get nextDueMs(): number | undefined {
    return this.#waiting.first?.dueAtMs
  }

  get(id: string): KnownItem | undefined {
    return this.#entries.get(id)
  }

  get consumers(): Iterable<KnownConsumer> {
    return this.#consumers.values()
  }

  /** Returns the number of items that a lease has claimed, and the revision of the last claim. */
  getWorkload(leaseId: bigint): { readonly held: number; readonly lastRevision: number } {
    return this.#workers.get(leaseId) ?? { held: 0, lastRevision: 0 }
  }

  /** Whether there is a consumer whose lease id, in hex, is not in the list. */
  hasConsumerBesides(leaseIds: readonly string[]): boolean {
    const listed = new Set(leaseIds)
    for (const id of this.#consumers.keys()) if (!listed.has(id)) return true
    return false
  }

  /** Empties the copy. */
  clear(): void {
    this.isSynced = false
    this.revision = 0
    this.#isPaused = false
    this.#pausedRevision = 0
    this.#entries.clear()
    this.#records.clear()
    this.#ready.clear()
    this.#waiting.clear()
    this.#consumers.clear()
    this.#workers.clear()
  }

  /** Adds the next page of a list of all keys. Claims and consumers sort before items. */
  addPage(kvs: readonly KeyValue[], revision: number): void {
    if (this.revision === 0) this.setPaused(false, revision)
    this.revision = revision
    for (const kv of kvs) {
      const entry = this.#applyKey(kv, this.#keys.parse(kv), true)
      if (entry !== undefined) this.#updateList(entry, this.#remainingDelayMs(entry))
    }
  }

  /**
   * Applies watch events in order. They must contain all changes of each revision. Returns the
   * items that they changed.
   */
  apply(events: readonly WatchEvent[]): ReadonlySet<KnownItem> {
    const all = new Set<KnownItem>()
    let changes = new Map<KnownItem, ItemChange>()
    for (const [i, { type, kv }] of events.entries()) {
      const key = this.#keys.parse(kv)
      const entry = this.#applyKey(kv, key, type === 'put')
      if (entry !== undefined) {
        const isItem = key?.kind === 'item'
        const change = changes.get(entry) ?? { isRecordPut: false, isClaimDeleted: false }
        if (type === 'put') change.isRecordPut ||= isItem
        else change.isClaimDeleted ||= !isItem
        changes.set(entry, change)
        all.add(entry)
      }
      if (events[i + 1]?.kv.modRevision === kv.modRevision) continue
      this.revision = kv.modRevision
      for (const [item, change] of changes) this.#updateList(item, this.#delayMs(item, change))
      changes = new Map()
    }
    return all
  }

  /** Applies a claim made by this process before the watch reports it. */
  recordClaim(entry: KnownItem, record: ItemRecord, leaseId: bigint, token: number): void {
    const { createRevision } = entry
    const isNewer = this.#entries.get(entry.id) === entry && entry.claimRevision < token
    if (!isNewer || entry.record === undefined) return
    this.#removeFromList(entry)
    this.#countClaim(entry.claim, -1)
    entry.updateRecord(record, createRevision, token)
    entry.updateClaim({ leaseId, token }, token)
    this.#countClaim(entry.claim, 1)
  }

  /**
   * Returns the delay until an item is ready. If its claim was deleted but its record was not
   * written, the worker has lost its lease, and the backoff applies, unless an upsert has replaced
   * the item during the claim.
   */
  #delayMs(entry: KnownItem, { isRecordPut, isClaimDeleted }: ItemChange): number {
    const { record } = entry
    if (isRecordPut) return record?.delayMs ?? 0
    if (!isClaimDeleted || record === undefined) return 0
    const isReplaced = record.attempts === 0 && record.interruptions === undefined
    return isReplaced ? this.#remainingDelayMs(entry) : this.#backoffMs(record.attempts)
  }

  #remainingDelayMs({ record }: KnownItem): number {
    const { delayMs = 0, dueMs = 0 } = record ?? {}
    return delayMs === 0 ? 0 : Math.max(0, Math.min(delayMs, dueMs - this.#clock.wall()))
  }

  /** Applies one key, unless {@link recordClaim} is ahead. Returns the item that it changed. */
  #applyKey(kv: KeyValue, key: LiveKey | undefined, exists: boolean): KnownItem | undefined {
    const { modRevision: revision } = kv
    if (key === undefined) {
      if (kv.keyString === this.#keys.paused)
        this.setPaused(exists, Math.max(revision, this.revision))
      return undefined
    }
    if (key.kind === 'consumer') {
      const record = exists ? parseConsumerRecord(kv) : undefined
      if (record === undefined) this.#removeConsumer(key.id)
      else this.#consumers.set(key.id, { leaseId: kv.lease, slots: record.slots })
      return undefined
    }
    let entry = this.#entries.get(key.id)
    if (entry === undefined) {
      entry = new KnownItem(key.id)
      this.#entries.set(key.id, entry)
    }
    if (revision <= (key.kind === 'item' ? entry.itemRevision : entry.claimRevision))
      return undefined
    this.#removeFromList(entry)
    if (key.kind === 'item') {
      entry.updateRecord(exists ? this.#parseRecord(kv) : undefined, kv.createRevision, revision)
      return entry
    }
    this.#countClaim(entry.claim, -1)
    entry.updateClaim(
      exists ? { leaseId: kv.lease, token: kv.createRevision } : undefined,
      revision,
    )
    this.#countClaim(entry.claim, 1)
    return entry
  }

  /** Many waiting items have the same record, which they then share. */
  #parseRecord(kv: KeyValue): ItemRecord | undefined {
    if (kv.version > 1) return parseItemRecord(kv)
    const text = kv.text()
    let record = this.#records.get(text)
    if (record !== undefined) return record
    record = parseItemRecord(kv)
    if (this.#records.size === RECORDS_MAX) this.#records.clear()
    if (record !== undefined && record.dueMs === undefined) this.#records.set(text, record)
    return record
  }

  #countClaim(claim: KnownItem['claim'], by: 1 | -1): void {
    if (claim === undefined) return
    const work = this.#workers.get(claim.leaseId) ?? { held: 0, lastRevision: 0 }
    work.held += by
    work.lastRevision = Math.max(work.lastRevision, claim.token)
    this.#workers.set(claim.leaseId, work)
    if (work.held === 0) this.#dropIdleWorker(claim.leaseId)
  }

  #removeConsumer(id: string): void {
    const removed = this.#consumers.get(id)
    this.#consumers.delete(id)
    if (removed !== undefined) this.#dropIdleWorker(removed.leaseId)
  }

  /** Leases accumulate over time; keep only those that hold or request items. */
  #dropIdleWorker(leaseId: bigint): void {
    const isConsumer = this.#consumers.has(leaseId.toString(16))
    if (!isConsumer && this.getWorkload(leaseId).held === 0) this.#workers.delete(leaseId)
  }

  /** Moves an item to the list where it belongs. */
  #updateList(entry: KnownItem, delayMs: number): void {
    const wasWaiting = entry.listName === 'waiting'
    this.#removeFromList(entry)
    if (entry.claim !== undefined) return
    if (entry.record === undefined) {
      this.#entries.delete(entry.id)
      return
    }
    const waitMs = delayMs > 0 || !this.#isLeftToOthers(entry.record) ? delayMs : RECHECK_MS
    if (waitMs > 0 || (recipeTelemetry.observer !== undefined && !wasWaiting))
      entry.dueAtMs = this.#clock.now() + waitMs
    entry.listName = waitMs > 0 ? 'waiting' : 'ready'
    ;(waitMs > 0 ? this.#waiting : this.#ready).add(entry)
  }

  #isLeftToOthers({ rejectedBy }: ItemRecord): boolean {
    if (!Array.isArray(rejectedBy)) return false
    return rejectedBy.includes(this.leaseId.toString(16)) && this.hasConsumerBesides(rejectedBy)
  }

  #removeFromList(entry: KnownItem): void {
    if (entry.listName === 'ready') this.#ready.delete(entry)
    else if (entry.listName === 'waiting') this.#waiting.delete(entry)
    entry.listName = 'none'
  }
}
