/**
 * The keys of a topic.
 *
 *     <name>/message/<13 digits>-<random>  a message; the digits are the publisher's wall clock
 *     <name>/floor                         revision of the newest message that was dropped
 *     <name>/cursor/<subscriber>           revision of the last message that was acknowledged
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
} from '../../client/index.js'
import { checkName, checkSegment } from '../core/checks/names.js'
import { nestOps } from '../core/commits/nest-ops.js'

/**
 * Revisions and times are stored with leading zeros, in this number of digits, so that they sort
 * numerically.
 */
const REVISION_DIGITS = 16
const WALL_DIGITS = 13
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

/** Reads and names the keys of one topic. */
export class TopicStore {
  readonly client: Keyspace
  readonly name: string
  readonly messages: { readonly prefix: string }
  readonly floorKey: string

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(client: Keyspace, name: string) {
    checkName(name)
    this.client = client
    this.name = name
    this.messages = { prefix: `${name}/message/` }
    this.floorKey = `${name}/floor`
  }

  /** Creates the key of a new message. */
  createMessageKey(): string {
    const wall = String(Math.floor(this.client.clock.wall())).padStart(WALL_DIGITS, '0')
    return `${this.messages.prefix}${wall}-${Buffer.from(this.client.random.bytes(8)).toString('hex')}`
  }

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or contains `/`. */
  cursorKey(subscriber: string): string {
    checkSegment(subscriber, 'subscriber')
    return `${this.name}/cursor/${subscriber}`
  }

  /** Returns the keys through which publishers with this retention share their cleanups. */
  cleanupKeys(count: number, ageMs: number): { readonly claim: string; readonly covered: string } {
    const prefix = `${this.name}/cleanup/${count}${Number.isFinite(ageMs) ? `-${ageMs}` : ''}/`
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
   * Deletes the first messages of a listing, at most 2500, and returns the floor afterwards. They
   * are gone if it has reached the last of them.
   */
  async drop(messages: readonly KeyValue[], floor: Floor): Promise<Floor> {
    const revision = messages.at(-1)!.createRevision
    const deletes = messages.map(({ key }) => op.delete(key))
    const result = await this.client
      .txn()
      .if(this.isFloorAtMost(revision, floor))
      .then(...nestOps(deletes), op.put(this.floorKey, formatRevision(revision)))
      .else(op.get(this.floorKey))
      .commit()
    if (!result.succeeded) return parseFloor(result.responses[0].kvs[0])
    return { revision, modRevision: result.revision, isComparable: true }
  }

  /** Lists up to `limit` messages that were created at revision `from` or later, oldest first. */
  async list(limit: number, from: number, options: RequestOptions): Promise<Listing> {
    const oldest = { sort: 'createRevision', order: 'ascending', keysOnly: true } as const
    const { responses, revision } = await this.client
      .txn()
      .then(
        op.get(this.messages, { ...oldest, limit, minCreateRevision: from }),
        op.get(this.floorKey),
      )
      .commit(options)
    const [messages, floor] = responses as readonly [GetOpResult, GetOpResult]
    const { kvs, more, count } = messages
    return { kvs, more, count, floor: parseFloor(floor.kvs[0]), revision }
  }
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
