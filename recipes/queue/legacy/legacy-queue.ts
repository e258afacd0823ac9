/**
 * The only interface to the "legacy" keys, in which versions 0.1 and 0.2 keep items and claims.
 *
 * Processes of those versions can share a queue with today's, so that a service upgrades without
 * draining it. The price is that lookups, counts and enqueues also read or compare legacy keys.
 * Callers pass on the keys and ranges that they get here; only this folder builds or parses them.
 */

import {
  type Compare,
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  op,
  type RequestOptions,
  type Txn,
} from '../../../client/index.js'
import { findLostAttempt } from '../store/attempts.js'
import { getEnding, type QueueKeys } from '../store/keys.js'
import type { Holder, QueueParticipant } from '../store/participants.js'
import type { DeadRecord, ItemRecord } from '../store/records.js'
import { getKeyValues } from '../store/responses.js'
import { isUnchanged, type StoredItem } from '../store/stored-item.js'
import {
  createExportOp,
  exportItems,
  type ItemFilter,
  type RollbackReport,
} from './export-items.js'
import { LegacyItemCache } from './item-cache.js'
import {
  createImportOp,
  createLegacyPutOps,
  createValueDeletion,
  guardUnclaimed,
  LEGACY_KEY,
  LegacyKeys,
  parseLegacyHolder,
  parseLegacyItem,
  suitsLegacyConsumer,
} from './layout.js'
import { handOverItems, ProducerRoute } from './producer-route.js'

export type { LegacyItemCache, ProducerRoute, RollbackReport }

/** The legacy consumers at one revision. */
export interface LegacyHolders {
  readonly participants: readonly QueueParticipant[]
  /** By the id of the claimed item. */
  readonly claims: ReadonlyMap<string, Holder>
}

/** The part of a queue that is in legacy keys. It has no state, so create one wherever needed. */
export class LegacyQueue {
  readonly #keys: QueueKeys
  readonly #legacy: LegacyKeys

  constructor(keys: QueueKeys) {
    this.#keys = keys
    this.#legacy = new LegacyKeys(keys)
  }

  /** Returns the name of the queue, if this is a legacy key. */
  static findName(key: string): string | undefined {
    return LEGACY_KEY.exec(key)?.[1]
  }

  /** Whether a legacy consumer can do all that an item asks for. */
  static supports(record: ItemRecord): boolean {
    return suitsLegacyConsumer(record)
  }

  /** Ranges with one key for each item, claim and consumer, and one range that covers all. */
  get ranges(): Pick<LegacyKeys, 'items' | 'claims' | 'consumers' | 'all'> {
    return this.#legacy
  }

  /** Returns the keys to read for {@link parseItem} and {@link parseClaim}. */
  listKeys(id: string): [item: string, claim: string] {
    return [this.#legacy.item(id), this.#legacy.claim(id)]
  }

  /** Returns an item without a position; undefined if the key is missing or in another format. */
  parseItem(kv: KeyValue | undefined): StoredItem | undefined {
    return parseLegacyItem(kv)
  }

  /** Describes the consumer that has made a claim. */
  parseClaim(kv: KeyValue): Holder {
    const { owner = '', sinceMs = 0 } = parseLegacyHolder(kv)
    return { owner, leaseId: kv.lease, fencingToken: kv.createRevision, sinceMs }
  }

  /** Describes the contents of the two {@link ranges} with these names. */
  parseHolders(claims: readonly KeyValue[], consumers: readonly KeyValue[]): LegacyHolders {
    const counts = new Map<bigint, number>()
    for (const { lease } of claims) counts.set(lease, (counts.get(lease) ?? 0) + 1)
    return {
      participants: consumers.map((kv) => {
        const { owner = '', slots = 0 } = parseLegacyHolder(kv)
        return { owner, leaseId: kv.lease, slots, inflight: counts.get(kv.lease) ?? 0 }
      }),
      claims: new Map(claims.map((kv) => [getEnding(kv.keyString), this.parseClaim(kv)])),
    }
  }

  /** Returns the ready items among the first keys of the range `all`. */
  findReady(client: Keyspace, kvs: readonly KeyValue[]): StoredItem[] {
    const cache = this.createCache(client)
    for (const kv of kvs) cache.apply(kv, 'listed')
    return cache.ready.toArray()
  }

  /** Creates an empty cache of the items. */
  createCache(client: Keyspace): LegacyItemCache {
    return new LegacyItemCache(client, this.#legacy)
  }

  /** Returns the condition that no legacy item has this id. */
  guardUnused(id: string): Compare {
    return compare(this.#legacy.item(id)).missing()
  }

  /** Returns the conditions that an item is unchanged, and not claimed. */
  guardUnclaimed(item: StoredItem): Compare[] {
    return guardUnclaimed(this.#keys, item)
  }

  /** Moves such an item into today's keys with a new record, unless these have its id. */
  createImportOp(item: StoredItem, record: ItemRecord): Op {
    return createImportOp(this.#keys, item, record)
  }

  /** Returns the condition that the claim on an id is as it was read, or still missing. */
  guardClaim(id: string, claim: KeyValue | undefined): Compare {
    return isUnchanged({ key: this.#legacy.claim(id), modRevision: claim?.modRevision ?? 0 })
  }

  /** Chooses between today's keys and the legacy keys for one enqueue. */
  chooseRoute(client: Keyspace): ProducerRoute {
    return new ProducerRoute(client, this.#keys)
  }

  /** Writes an item, and the value in its record, into the legacy keys. */
  createPutOps(id: string, record: ItemRecord): Op[] {
    return createLegacyPutOps(this.#keys, id, record)
  }

  /**
   * Requeues a dead letter into the legacy keys if it came from there, or while a legacy consumer
   * runs. Returns undefined if only today's consumers can process it.
   *
   * @param otherwise adds it to today's keys.
   */
  createRequeueOps(
    id: string,
    letter: DeadRecord | undefined,
    record: ItemRecord,
    otherwise: readonly Op[],
  ): Op[] | undefined {
    const puts = this.createPutOps(id, record)
    if (!suitsLegacyConsumer(record)) return undefined
    if (letter?.layout === undefined) return puts
    const hasNoConsumer = compare(this.#legacy.consumers).missing()
    return [op.txn({ compare: [hasNoConsumer], success: otherwise, failure: puts })]
  }

  /** Deletes the value of any item, unless a legacy producer has since reused its id. */
  createValueDeletion(item: StoredItem): Op {
    return createValueDeletion(this.#keys, item)
  }

  /**
   * Tells a consumer that an upsert has replaced its item. Version 0.2 leaves the item in the queue
   * if its claim is written again. Version 0.1 would delete the item, so it loses its claim.
   */
  createReplacedNotice({ record }: StoredItem, claim: KeyValue): Op {
    if (claim.version === 1 && findLostAttempt(record) === undefined) return op.delete(claim.key)
    return op.put(claim.key, '', { ignoreValue: true, ignoreLease: true })
  }

  /** Makes a consumer abort its handler, which it does when its claim is deleted. */
  createCancelledNotice(claim: KeyValue): Op {
    return op.delete(claim.key)
  }

  /** Commits a pause, and warns of the consumers of version 0.1, which ignore it. Returns `succeeded`. */
  async commitPause(client: Keyspace, pause: Txn, options: RequestOptions): Promise<boolean> {
    const { responses, succeeded } = await pause
      .then(op.get(this.#legacy.consumers))
      .commit(options)
    const owners = getKeyValues(responses.at(-1))
      .map(parseLegacyHolder)
      .flatMap(({ owner, isPausable }) => (isPausable ? [] : [JSON.stringify(owner)]))
    if (owners.length > 0)
      client.log?.warn(
        `The queue '${this.#keys.name}' is paused, but consumers of an older version continue: ${owners.join(', ')}. Upgrade or stop them.`,
      )
    return succeeded
  }

  /** Moves an unchanged item into the legacy keys. @param place order within the transaction. */
  createExportOp(client: Keyspace, item: StoredItem, place: number): Op {
    return createExportOp(client, this.#keys, item, place)
  }

  /** Moves all supported items there, unless one of today's consumers runs. Never rejects. */
  handOver(client: Keyspace): Promise<void> {
    return handOverItems(client, this.#keys)
  }

  /**
   * Moves the chosen items there, which lose their groups.
   *
   * @throws {ConclaveError} `failed-precondition`: one of today's consumers runs; `too-many-keys`.
   */
  rollBack(client: Keyspace, isChosen: ItemFilter): Promise<RollbackReport> {
    return exportItems(client, this.#keys, isChosen, { sortsAll: true })
  }
}
