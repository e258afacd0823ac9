/**
 * The keys of a topic.
 *
 *     <name>/message/<13 digits>-<hex>     a message: the publisher's wall clock, then 16 random
 *                                          digits and, since version 0.7, the size of the value
 *     <name>/floor                         revision of the newest message that was dropped
 *     <name>/cursor/<subscriber>           revision of the last message that was acknowledged, or 0
 *     <name>/retention                     the last retention that a publisher has brought, as JSON
 *     <name>/cleanup/<retention>/claim     empty; written when one of several publishers cleans up
 *     <name>/cleanup/<retention>/covered   revision at which the last such cleanup counted
 *
 * Messages are ordered by create revision. A client that drops messages moves the floor in the same
 * transaction, so a reader of both knows what it has missed.
 */

import {
  type Compare,
  compare,
  type GetOpResult,
  type Keyspace,
  type KeyValue,
  op,
  type RequestOptions,
  type Txn,
  type TxnResult,
} from '../../client/index.js'
import { checkName, checkSegment } from '../core/checks/names.js'
import { nestOps } from '../core/commits/nest-ops.js'
import { parseRetention, type RetentionRule } from './retention.js'

/**
 * Revisions and times are stored with leading zeros, in this number of digits, so that they sort
 * numerically.
 */
const REVISION_DIGITS = 16
const WALL_DIGITS = 13
const RANDOM_BYTES = 8
/** Upper bound on the deletions in a transaction, and the same for a topic with a longer name. */
const BATCH_MAX = 1_000
const LONG_NAME_BATCH_MAX = 100
const NAME_BYTES_MAX = 512
const MESSAGE_KEY = /(\d{13})-([0-9a-f]+)$/

/** The revision up to which messages have been dropped. */
export interface Floor {
  /** Create revision of the newest dropped message, or 0. */
  readonly revision: number
  /** Mod revision of the key, or 0. */
  readonly modRevision: number
  /** Whether the key has a formatted revision, which a transaction can compare. */
  readonly isComparable: boolean
}

/** The oldest messages of a topic, without their values. */
export interface Listing {
  readonly kvs: readonly KeyValue[]
  /** Whether there are more messages than the limit. */
  readonly more: boolean
  /** Total number of messages. */
  readonly count: number
  readonly floor: Floor
  /** Revision of the store. */
  readonly revision: number
}

/** A listing with what decides which messages stay. */
export interface CleanupListing extends Listing {
  readonly retention: RetentionRule | undefined
  /** The lowest position of a cursor; infinite without cursors. */
  readonly ackedRevision: number
}

/** Reads and names the keys of one topic. */
export class TopicStore {
  readonly client: Keyspace
  readonly name: string
  readonly messages: { readonly prefix: string }
  readonly cursors: { readonly prefix: string }
  readonly floorKey: string
  readonly retentionKey: string

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(client: Keyspace, name: string) {
    checkName(name)
    this.client = client
    this.name = name
    this.messages = { prefix: `${name}/message/` }
    this.cursors = { prefix: `${name}/cursor/` }
    this.floorKey = `${name}/floor`
    this.retentionKey = `${name}/retention`
  }

  /** How many messages one {@link drop} can delete, so that their keys fit into a request. */
  get batchMax(): number {
    return Buffer.byteLength(this.name) <= NAME_BYTES_MAX ? BATCH_MAX : LONG_NAME_BATCH_MAX
  }

  /** Creates the key of a new message. */
  createMessageKey(valueBytes: number): string {
    const wall = String(Math.floor(this.client.clock.wall())).padStart(WALL_DIGITS, '0')
    const random = Buffer.from(this.client.random.bytes(RANDOM_BYTES)).toString('hex')
    return `${this.messages.prefix}${wall}-${random}${valueBytes.toString(16)}`
  }

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or contains `/`. */
  cursorKey(subscriber: string): string {
    checkSegment(subscriber, 'subscriber')
    return this.cursors.prefix + subscriber
  }

  /** Returns the keys through which publishers with this retention share their cleanups. */
  cleanupKeys(rule?: RetentionRule): { readonly claim: string; readonly covered: string } {
    const age = rule && Number.isFinite(rule.ageMs) ? `-${rule.ageMs}` : ''
    const prefix = `${this.name}/cleanup/${rule?.count ?? 'default'}${age}/`
    return { claim: `${prefix}claim`, covered: `${prefix}covered` }
  }

  /**
   * Returns a condition that fails once the floor moves past `revision`. If the known floor cannot
   * be compared with that, it fails once the floor moves at all.
   */
  isFloorAtMost(revision: number, known: Floor): Compare {
    return known.isComparable && known.revision <= revision
      ? compare(this.floorKey).value('<', formatRevision(revision + 1))
      : compare(this.floorKey).modRevision('=', known.modRevision)
  }

  /**
   * Deletes the first messages of a listing, at most {@link batchMax}, and returns the floor afterwards. They
   * are gone if it has reached the last of them. A cursor that is newer than the listing prevents that.
   */
  async drop(messages: readonly KeyValue[], listing: Listing): Promise<Floor> {
    const revision = messages.at(-1)!.createRevision
    const deletes = messages.map(({ key }) => op.delete(key))
    const result = await this.client
      .txn()
      .if(this.isFloorAtMost(revision, listing.floor))
      .if(compare(this.cursors).createRevision('<', listing.revision + 1))
      .then(...nestOps(deletes), op.put(this.floorKey, formatRevision(revision)))
      .else(op.get(this.floorKey))
      .commit()
    if (!result.succeeded) return parseFloor(result.responses[0].kvs[0])
    return { revision, modRevision: result.revision, isComparable: true }
  }

  /** Lists up to `limit` messages that were created at revision `from` or later, oldest first. */
  async list(limit: number, from: number, options: RequestOptions): Promise<Listing> {
    return toListing(await this.#createListTxn(limit, from).commit(options))
  }

  /** Lists up to `limit` of the oldest messages. */
  async listForCleanup(limit: number): Promise<CleanupListing> {
    const slowest = op.get(this.cursors, { sort: 'value', order: 'ascending', limit: 1 })
    const txn = this.#createListTxn(limit, 0).then(op.get(this.retentionKey), slowest)
    const result = await txn.commit()
    const [retention, cursor] = result.responses.slice(2).map((one) => (one as GetOpResult).kvs[0])
    const ackedRevision = cursor ? parseRevision(cursor) : Number.POSITIVE_INFINITY
    return { ...toListing(result), retention: parseRetention(retention), ackedRevision }
  }

  #createListTxn(limit: number, from: number): Txn {
    const oldest = { sort: 'createRevision', order: 'ascending', keysOnly: true } as const
    return this.client
      .txn()
      .then(
        op.get(this.messages, { ...oldest, limit, minCreateRevision: from }),
        op.get(this.floorKey),
      )
  }
}

function toListing({ responses, revision }: TxnResult): Listing {
  const [{ kvs, more, count }, floor] = responses as readonly [GetOpResult, GetOpResult]
  return { kvs, more, count, floor: parseFloor(floor.kvs[0]), revision }
}

/** Returns the first revision that a cursor has to read. What was dropped before its creation is no gap. */
export function findCursorStart(cursor: KeyValue, floor: Floor): number {
  const acked = parseRevision(cursor)
  return acked > 0 || floor.modRevision > cursor.createRevision ? acked + 1 : floor.revision + 1
}

/** Returns the size of a message's value in bytes, or 0 if its key does not have it. */
export function parseValueBytes(key: string): number {
  return Number.parseInt(MESSAGE_KEY.exec(key)?.[2]?.slice(2 * RANDOM_BYTES) || '0', 16)
}

/** Parses the value of the floor's key. */
export function parseFloor(kv: KeyValue | undefined): Floor {
  const revision = parseRevision(kv)
  const isComparable = kv?.text() === formatRevision(revision)
  return { revision, modRevision: kv?.modRevision ?? 0, isComparable }
}

/** Formats a revision for storage. */
export function formatRevision(revision: number): string {
  return String(revision).padStart(REVISION_DIGITS, '0')
}

/** Parses a stored revision; 0 if there is none. */
export function parseRevision(kv: KeyValue | null | undefined): number {
  const revision = Number(kv?.text() ?? 0)
  return Number.isSafeInteger(revision) && revision > 0 ? revision : 0
}

/**
 * Returns the time at which a message was published, on the publisher's wall clock, in milliseconds
 * since 1970, or 0 for a key in any other format.
 */
export function parsePublishedMs(key: string): number {
  return Number(MESSAGE_KEY.exec(key)?.[1] ?? 0)
}
