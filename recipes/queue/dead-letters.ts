/**
 * Dead letters: items whose last attempt failed, kept with their value and error.
 *
 * Each change is one transaction, on the condition that the item is still a dead letter. It can
 * therefore safely be retried after a lost response.
 */

import {
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  op,
  type RequestOptions,
} from '../../client/index.js'
import { checkInteger, checkObject, checkOptionNames, type Known } from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { checkInternalCall } from '../core/checks/values.js'
import { isOutcomeUnknown } from '../core/errors.js'
import type { Failure } from '../core/failure-record.js'
import { runRequests } from '../core/waiting/run-requests.js'
import { runInTurn } from '../core/waiting/turn.js'
import { WAIT_NAMES, type WaitContext, type WaitOptions } from '../core/waiting/wait-context.js'
import { createDoubtError, retryRequest } from './guarded.js'
import { type Decoder, tryDecodeItemValue } from './item-value.js'
import { changeAll, toRangeAfter } from './key-batches.js'
import { parseId, QueueKeys } from './keys.js'
import { type DeadRecord, encodeRecord, getFirstKeyValue, parseDeadRecord } from './records.js'

/** An item whose last attempt failed. */
export interface DeadLetter<T> {
  readonly id: string
  /** Undefined if the value was deleted or the codec rejects it. */
  readonly value: T | undefined
  readonly priority: number
  readonly attempts: number
  /** Error of the last attempt and its causes, in one line of at most 1,000 characters. */
  readonly error: string
  /**
   * The same error with its code, causes and stack. The code is `lost` if the worker crashed, and
   * `invalid-value` if the codec rejected the value.
   */
  readonly failure: Failure
  /** When the last attempt failed, by the worker's wall clock, in milliseconds since 1970. */
  readonly diedMs: number
}

/** Options for {@link DeadLetters.list}. */
export interface DeadListOptions extends RequestOptions {
  /** Upper bound on results, from 1 to 1000. Default: 100. */
  readonly limit?: number
  /** Return only items whose id sorts after this one. */
  readonly after?: string
}

const LIST_NAMES: Known<keyof DeadListOptions> = {
  limit: true,
  after: true,
  signal: true,
  timeoutMs: true,
  metadata: true,
  requireLeader: true,
}

const LIMIT = 100
const LIMIT_MAX = 1_000
/** Values per request; each may be up to 1 MiB. */
const VALUES_AT_ONCE = 16

/** Returns the operations that go with the removal of a dead letter; undefined to keep it. */
type Removal = (id: string, kv: KeyValue, place: number) => Op[] | undefined

/** Converts a record, which may be in another format, to a dead letter. */
export function toDeadLetter<T>(
  id: string,
  record: DeadRecord | undefined,
  value: T | undefined,
): DeadLetter<T> {
  const { priority = 0, attempts = 0, error = '', diedMs = 0, failure } = record ?? {}
  return { id, priority, attempts, error, failure: failure ?? { message: error }, diedMs, value }
}

/** The dead letters of a queue: `queue.dead`. */
export class DeadLetters<T> {
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  readonly #codec: Decoder<T>

  /** @internal Use `Queue.dead`. */
  constructor(client: Keyspace, keys: QueueKeys, codec: Decoder<T>) {
    checkInternalCall(keys instanceof QueueKeys, 'DeadLetters', 'queue.dead')
    this.#client = client
    this.#keys = keys
    this.#codec = codec
  }

  /** Returns the number of dead letters. */
  async count(options: RequestOptions = {}): Promise<number> {
    checkObject(options, 'The options of queue.dead.count()', '{ timeoutMs: 5000 }')
    return this.#client.kv.count(this.#keys.dead, options)
  }

  /** Lists dead letters, sorted by id. */
  async list(options: DeadListOptions = {}): Promise<DeadLetter<T>[]> {
    checkOptionNames(options, LIST_NAMES)
    const { limit = LIMIT, after, ...request } = options
    checkInteger(limit, 'limit', 1, LIMIT_MAX)
    if (after !== undefined) checkSegment(after, 'after')
    const keys = this.#keys
    const range = toRangeAfter(keys.dead, after && keys.deadItem(after))
    const { kvs } = await this.#client.kv.getAll(range, { ...request, limit })
    const deadLetters: DeadLetter<T>[] = []
    for (let i = 0; i < kvs.length; i += VALUES_AT_ONCE) {
      const batch = kvs.slice(i, i + VALUES_AT_ONCE)
      const ids = batch.map((kv) => parseId(keys.dead, kv))
      const values = await this.#readValues(ids, request)
      deadLetters.push(
        ...batch.map((kv, k) => toDeadLetter(ids[k]!, parseDeadRecord(kv), values[k])),
      )
    }
    return deadLetters
  }

  /**
   * Puts a dead letter back into the queue, behind the items with the same priority, and resets its
   * number of attempts. Works even if the queue already has `lengthMax` items.
   *
   * @returns false if there is no such dead letter.
   * @throws {ConclaveError} `invalid-argument`, `cancelled`, `deadline-exceeded`, ….
   */
  requeue(id: string, options: WaitOptions = {}): Promise<boolean> {
    return this.#removeOne(id, options, this.#requeue)
  }

  /**
   * Requeues all current dead letters in the order of their ids, 100 at a time. After a failure,
   * some of them may have been requeued. Otherwise the same as {@link requeue}.
   *
   * @returns their number.
   */
  requeueAll(options: WaitOptions = {}): Promise<number> {
    return this.#removeAll(options, this.#requeue)
  }

  /** Deletes a dead letter and its value. Returns false if there is none. */
  purge(id: string, options: WaitOptions = {}): Promise<boolean> {
    return this.#removeOne(id, options, this.#purge)
  }

  /** Deletes all current dead letters and their values, 100 at a time. Returns their number. */
  purgeAll(options: WaitOptions = {}): Promise<number> {
    return this.#removeAll(options, this.#purge)
  }

  readonly #requeue: Removal = (id, kv, place) => {
    const record = parseDeadRecord(kv)
    if (record === undefined) return undefined
    const { priority, bytes, error } = record
    const item = encodeRecord({ priority, place, attempts: 0, bytes, error })
    return [op.put(this.#keys.item(id), item)]
  }

  readonly #purge: Removal = (id) => [op.delete(this.#keys.value(id))]

  async #removeOne(id: string, options: WaitOptions, removal: Removal): Promise<boolean> {
    checkOptionNames(options, WAIT_NAMES)
    checkSegment(id, 'id')
    const key = this.#keys.deadItem(id)
    const info = { label: `the removal of the dead letter '${key}'` }
    return runRequests(this.#client, info, options, (waiting) =>
      runInTurn(waiting, this.#keys.item(id), async () => {
        const { signal } = waiting
        const kv = await retryRequest(waiting, () => this.#client.kv.get(key, { signal }))
        return kv !== null && (await this.#remove([kv], waiting, removal)) > 0
      }),
    )
  }

  async #removeAll(options: WaitOptions, removal: Removal): Promise<number> {
    checkOptionNames(options, WAIT_NAMES)
    const { dead, name } = this.#keys
    const info = { label: `the removal of the dead letters in the queue '${name}'` }
    return runRequests(this.#client, info, options, (waiting) =>
      changeAll(this.#client, dead, waiting, (kvs) => this.#remove(kvs, waiting, removal)),
    )
  }

  /** Removes dead letters. Returns how many of them no other client has removed first. */
  async #remove(kvs: readonly KeyValue[], waiting: WaitContext, removal: Removal): Promise<number> {
    const nested = kvs.flatMap((kv, place) => {
      const ops = removal(parseId(this.#keys.dead, kv), kv, place)
      const isUnchanged = compare(kv.key).createRevision('=', kv.createRevision)
      return ops ? [op.txn({ compare: [isUnchanged], success: [op.delete(kv.key), ...ops] })] : []
    })
    if (nested.length === 0) return 0
    // Without the tail, producers with `lengthMax` count the items again.
    const txn = this.#client.txn().then(...nested, op.delete(this.#keys.tail))
    let inDoubt = false
    const commit = () =>
      txn.commit({ signal: waiting.signal }).catch((error: unknown) => {
        inDoubt ||= isOutcomeUnknown(error)
        throw error
      })
    try {
      const { responses } = await retryRequest(waiting, commit)
      // After a lost response, this call or another client has removed them.
      if (inDoubt) return nested.length
      return responses.filter((one) => one.type === 'txn' && one.succeeded).length
    } catch (error) {
      throw inDoubt ? createDoubtError('The dead letters may have been removed', error) : error
    }
  }

  async #readValues(ids: readonly string[], request: RequestOptions): Promise<(T | undefined)[]> {
    const gets = ids.map((id) => op.get(this.#keys.value(id)))
    const { responses } = await this.#client
      .txn()
      .then(...gets)
      .commit(request)
    return responses.map((one) => tryDecodeItemValue(this.#codec, getFirstKeyValue(one)))
  }
}
