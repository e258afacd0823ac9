/** What workers and the dispatcher tell each other. */

import type { KeyValue } from '../../../client/index.js'
import type { KeepOptions } from './keep.js'
import type { QueueKeys } from './keys.js'
import { encodeRecord, type ItemRecord, parseRecord } from './records.js'
import { type StoredItem, toStoredItem } from './stored-item.js'

/** The value of a worker's key. Every transaction that claims items writes it. */
export interface WorkerReport {
  readonly owner: string
  /** The service of its Coordinator, for the dashboard. */
  readonly service?: string | undefined
  /** Number of items that the worker can have at a time. */
  readonly slots: number
  /** Upper bound on the items that it holds. */
  readonly held: number
  /** Number of items that it would claim now, and how many of its slots only prefetch. */
  readonly free: number
  readonly prefetch?: number | undefined
  /** Number of further items that it expects to claim within a few round trips. */
  readonly ahead?: number | undefined
  /** Identifies the dispatcher to whose offers `used` refers; see {@link Offer.term}. */
  readonly term?: number | undefined
  /** It has claimed the offered items up to this number, or found them changed. */
  readonly used?: number | undefined
  /** Number of claims for an attempt since it joined. */
  readonly claimed?: number | undefined
  /** Number of attempts that have succeeded and failed since it joined. */
  readonly acked?: number | undefined
  readonly failed?: number | undefined
  readonly keep?: KeepOptions | undefined
}

/** Returns undefined if the key is missing or in another format. */
export function parseWorkerReport(kv: KeyValue | undefined): WorkerReport | undefined {
  return parseRecord<WorkerReport>(kv, ['slots', 'held', 'free'])
}

/** More items for a worker. All offers to it end when their key is deleted. */
export interface Offer {
  /** Revision at which the dispatcher was elected. Unrelated to Raft's terms. */
  readonly term: number
  /** Number of the first item. Each dispatcher numbers the items for each worker from 1. */
  readonly first: number
  /** Mod revision of the limits that the dispatcher has applied. */
  readonly limitsRevision: number
  readonly items: readonly StoredItem[]
}

interface OfferRecord extends Omit<Offer, 'items'> {
  readonly items: readonly [key: string, record: ItemRecord, created: number, modified: number][]
}

/** Encodes an offer. */
export function encodeOffer({ name }: QueueKeys, offer: Offer): string {
  const items: OfferRecord['items'] = offer.items.map((item) => [
    item.key.slice(name.length),
    item.record,
    item.createRevision,
    item.modRevision,
  ])
  return encodeRecord({ ...offer, items })
}

/** Returns undefined if the value is in another format. */
export function parseOffer(keys: QueueKeys, kv: KeyValue): Offer | undefined {
  const offer = parseRecord<OfferRecord>(kv, ['term', 'first', 'limitsRevision'])
  const items = offer?.items.map(([key, record, created, modified]) =>
    toStoredItem(keys, keys.name + key, record, created, modified),
  )
  return offer && items && { ...offer, items }
}
