/**
 * Keeps a queue within `lengthMax` without counting its items for every enqueue.
 *
 * Every transaction that enqueues writes the key `tail`, and adds at most {@link ITEMS_PER_TXN}
 * items. A count and the number of writes since then give an upper bound on the length. A
 * transaction requires that this bound leaves room for its items, so producers conflict only when
 * the queue is nearly full.
 */

import {
  type Clock,
  type Compare,
  compare,
  type KeyValue,
  type Lease,
  type Op,
  op,
  type TxnResult,
} from '../../../client/index.js'
import { createLengthOps } from '../lookup/locate.js'
import type { QueueKeys } from '../store/keys.js'
import { getFirstKeyValue, getNested, sumCounts } from '../store/responses.js'
import { ITEMS_PER_TXN } from './insert-batch.js'

/**
 * Producers without `lengthMax` do not write the tail. To notice their items, an enqueue counts
 * again if the queue is shorter than this, or the last count is older than this many milliseconds.
 */
const RECOUNT_LENGTH_MAX = 1_000
const RECOUNT_AFTER_MS = 1_000

/** What a producer knows about the room in a queue. */
export class QueueRoom {
  /** Revision of the last response. */
  revision = 0
  readonly #clock: Clock
  readonly #keys: QueueKeys
  readonly #lengthMax: number
  #tail: Pick<KeyValue, 'createRevision' | 'version'> | undefined
  /** Upper bound on the length while the tail is unchanged. */
  #length = 0
  #countedAtMs = 0

  constructor(clock: Clock, keys: QueueKeys, lengthMax: number) {
    this.#clock = clock
    this.#keys = keys
    this.#lengthMax = lengthMax
  }

  /** Number of items that are known to fit. */
  get free(): number {
    return this.#tail === undefined ? 0 : this.#lengthMax - this.#length
  }

  /** Returns conditions under which `count` items fit. Once they fail, they never hold again. */
  guard(count: number): Compare[] {
    const { createRevision, version } = this.#tail!
    const writesMax = Math.floor((this.free - count) / ITEMS_PER_TXN)
    const tail = compare(this.#keys.one('tail'))
    return [tail.createRevision('=', createRevision), tail.version('<', version + writesMax + 1)]
  }

  /** Returns the last operations of a transaction that adds items. */
  createWriteOps(lease: Lease): Op[] {
    const tail = this.#keys.one('tail')
    const isCountDue =
      this.#length < RECOUNT_LENGTH_MAX || this.#clock.now() > this.#countedAtMs + RECOUNT_AFTER_MS
    return [op.put(tail, '', { lease }), ...(isCountDue ? this.#createReads() : [op.get(tail)])]
  }

  /**
   * Returns the last operations of a transaction that counts the items. They create the tail: a
   * condition on a missing key would hold again after the key has expired.
   */
  createCountOps(lease: Lease): Op[] {
    const tail = this.#keys.one('tail')
    const put = op.put(tail, '', { lease })
    return [op.txn({ compare: [compare(tail).missing()], success: [put] }), ...this.#createReads()]
  }

  /**
   * Reads the response to either list of operations. Returns whether it has an exact count.
   *
   * @param addedCount upper bound on the items that the transaction has added.
   */
  update({ responses, revision }: TxnResult, addedCount: number): boolean {
    const last = responses.at(-1)
    // A count has no keys.
    const isCounted = getFirstKeyValue(last) === undefined
    const { createRevision, version } = getFirstKeyValue(responses.at(isCounted ? -2 : -1))!
    if (isCounted) {
      this.#length = sumCounts(getNested(last))
      this.#countedAtMs = this.#clock.now()
    } else this.#length += addedCount + (version - this.#tail!.version - 1) * ITEMS_PER_TXN
    this.#tail = { createRevision, version }
    this.revision = revision
    return isCounted
  }

  #createReads(): Op[] {
    return [op.get(this.#keys.one('tail')), op.txn({ success: createLengthOps(this.#keys) })]
  }
}
