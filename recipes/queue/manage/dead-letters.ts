/** Dead letters: items whose last attempt failed, kept with their value and error. */

import { type Keyspace, type KeyValue, op, type RequestOptions } from '../../../client/index.js'
import {
  checkObject,
  checkOptions,
  integerFrom,
  type OptionTable,
  withTimeLeft,
} from '../../../client/internal.js'
import { checkSegment } from '../../core/checks/names.js'
import { checkInternalCall } from '../../core/checks/values.js'
import type { Failure } from '../../core/failure-record.js'
import type { RunningWork } from '../../core/scope/running-work.js'
import { trackMethods } from '../../core/scope/track-methods.js'
import { compareStrings, SortedList } from '../../core/sorted-list.js'
import { limitCall, WAIT_OPTIONS, type WaitOptions } from '../../core/waiting/limits.js'
import { runWait, type WaitContext } from '../../core/waiting/wait-context.js'
import { findAction } from '../lookup/call-table.js'
import { locateLetters } from '../lookup/locate.js'
import { type Decoder, tryDecodeItemValue } from '../store/item-value.js'
import { BATCH_KEYS, changeAll, toBatches, toRangeAfter } from '../store/key-batches.js'
import { getEnding, type QueueKeys } from '../store/keys.js'
import {
  type DeadRecord,
  getLetterOrder,
  type ItemOrder,
  parseDeadRecord,
} from '../store/records.js'
import { getFirstKeyValue } from '../store/responses.js'
import { createDeletion, createRequeue } from './item-actions.js'
import { type Change, ItemChanger } from './item-changer.js'

/**
 * An item whose last attempt failed.
 *
 * If the store is short of room, only the error's name, its code and 100 characters of its text are
 * stored. The consumer's events still have the whole error.
 */
export interface DeadLetter<T = unknown> {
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
  /** The group of the item; absent if it has none. */
  readonly group?: string
  /** Whether that group waits until this letter is requeued or purged; absent without a group. */
  readonly holdsGroup?: boolean
}

/** Options for {@link DeadLetters.list}. */
export interface DeadListOptions extends RequestOptions {
  /** Upper bound on results, from 1 to 1000. Default: 100. */
  readonly limit?: number | undefined
  /** Return only items whose id sorts after this one. */
  readonly after?: string | undefined
}

type LetterTest = (record: DeadRecord | undefined) => boolean

const LIMIT = 100
const LIMIT_MAX = 1_000
/** Values per request; each may be up to 1 MiB. */
const VALUES_AT_ONCE = 16

const LIST_OPTIONS: OptionTable<DeadListOptions> = {
  limit: integerFrom(1, LIMIT_MAX),
  after: checkSegment,
  signal: true,
  timeoutMs: true,
  metadata: true,
  requireLeader: true,
}

const getId = (kv: KeyValue) => getEnding(kv.keyString)

const requeue: Change = (found, context) =>
  findAction('dead.requeue', found) && createRequeue(found, context)

const purge: Change = (found, context) =>
  findAction('dead.purge', found) && createDeletion(found, context)

/** Converts a record, which may be in another format, to a dead letter. */
export function toDeadLetter<T>(
  id: string,
  record: DeadRecord | undefined,
  value: T | undefined,
): DeadLetter<T> {
  const { priority = 0, attempts = 0, error = '', diedMs = 0, failure, group, terms } = record ?? {}
  return {
    id,
    priority,
    attempts,
    error,
    failure: failure ?? { message: error },
    diedMs,
    value,
    ...(group !== undefined && { group, holdsGroup: terms?.holdsGroup === true }),
  }
}

/** The dead letters of a queue: `queue.dead`. */
export class DeadLetters<T = unknown> {
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  readonly #changer: ItemChanger
  readonly #codec: Decoder<T>
  readonly #work: RunningWork

  static {
    trackMethods(DeadLetters.prototype, (one) => one.#work, [
      'count',
      'list',
      'requeue',
      'requeueAll',
      'purge',
      'purgeAll',
    ])
  }

  /** @internal Use `Queue.dead`. */
  constructor(changer: ItemChanger, codec: Decoder<T>, work: RunningWork) {
    checkInternalCall(changer instanceof ItemChanger, 'DeadLetters', 'queue.dead')
    this.#changer = changer
    this.#client = changer.client
    this.#keys = changer.keys
    this.#codec = codec
    this.#work = work
  }

  /** Returns the number of dead letters. */
  async count(options: RequestOptions = {}): Promise<number> {
    checkObject(options, 'The options of queue.dead.count()', '{ timeoutMs: 5000 }')
    return this.#client.kv.count(this.#keys.all('dead'), options)
  }

  /** Lists dead letters, sorted by id. */
  async list(options: DeadListOptions = {}): Promise<DeadLetter<T>[]> {
    checkOptions(options, LIST_OPTIONS)
    const { limit = LIMIT, after, ...rest } = options
    const request = withTimeLeft(this.#client.clock, rest)
    const keys = this.#keys
    const range = toRangeAfter(keys.all('dead'), after && keys.in('dead', after))
    const { kvs } = await this.#client.kv.getAll(range, { ...request, limit })
    const deadLetters: DeadLetter<T>[] = []
    for (const batch of toBatches(kvs, VALUES_AT_ONCE)) {
      const ids = batch.map(getId)
      const values = await this.#readValues(ids, request)
      deadLetters.push(
        ...batch.map((kv, k) => toDeadLetter(ids[k]!, parseDeadRecord(kv), values[k])),
      )
    }
    return deadLetters
  }

  /**
   * Puts a dead letter back into the queue, behind the items with the same priority, and resets its
   * number of attempts. Works even if the queue already has `lengthMax` items. It goes to the end
   * of its group, unless it holds that.
   *
   * @returns false if there is no such dead letter.
   * @throws {ConclaveError} `invalid-argument`, `cancelled`, `deadline-exceeded`, ….
   */
  requeue(id: string, options: WaitOptions = {}): Promise<boolean> {
    return this.#removeOne(id, options, requeue)
  }

  /**
   * Requeues all current dead letters in the order of their items, 100 at a time. After a failure,
   * the first of them may have been requeued. Otherwise the same as {@link requeue}.
   *
   * @returns their number.
   */
  requeueAll(options: WaitOptions = {}, /** @internal */ isWanted?: LetterTest): Promise<number> {
    return this.#removeAll(options, async (waiting) => {
      let count = 0
      for (const ids of toBatches(await this.#listInOrder(waiting, isWanted), BATCH_KEYS))
        count += await this.#changeLetters(ids, waiting, requeue)
      return count
    })
  }

  /** Deletes a dead letter and its value, and frees its id. Returns false if there is none. */
  purge(id: string, options: WaitOptions = {}): Promise<boolean> {
    return this.#removeOne(id, options, purge)
  }

  /** Deletes all current dead letters and their values, 100 at a time. Returns their number. */
  purgeAll(options: WaitOptions = {}): Promise<number> {
    return this.#removeAll(options, (waiting) => {
      const purgeKeys = (kvs: readonly KeyValue[]) =>
        this.#changeLetters(kvs.map(getId), waiting, purge)
      return changeAll(this.#client, this.#keys.all('dead'), waiting, purgeKeys, { keysOnly: true })
    })
  }

  #changeLetters(ids: readonly string[], waiting: WaitContext, change: Change): Promise<number> {
    return this.#changer.change(ids, waiting, change, {
      locateFirst: (reader) => locateLetters(reader, this.#keys, ids, change === purge),
    })
  }

  async #removeOne(id: string, options: WaitOptions, removal: Change): Promise<boolean> {
    checkOptions(options, WAIT_OPTIONS)
    checkSegment(id, 'id')
    return this.#changer.changeOne(id, options, removal)
  }

  async #removeAll(options: WaitOptions, run: (waiting: WaitContext) => Promise<number>) {
    checkOptions(options, WAIT_OPTIONS)
    const info = { label: `the removal of the dead letters in the queue '${this.#keys.name}'` }
    return runWait(this.#client, info, limitCall(this.#client, options), run)
  }

  /** Lists the ids of all letters, in the order of their items. Their keys are ordered by id. */
  async #listInOrder(waiting: WaitContext, isWanted?: LetterTest): Promise<string[]> {
    const letters = new SortedList<readonly [...ItemOrder, id: string]>(
      (a, b) => a[0] - b[0] || a[1] - b[1] || compareStrings(a[2], b[2]),
    )
    await changeAll(this.#client, this.#keys.all('dead'), waiting, async (kvs) => {
      for (const kv of kvs) {
        const letter = parseDeadRecord(kv)
        if (isWanted?.(letter) ?? true) letters.add([...getLetterOrder(kv, letter), getId(kv)])
      }
      return 0
    })
    return letters.toArray().map(([, , id]) => id)
  }

  async #readValues(ids: readonly string[], request: RequestOptions): Promise<(T | undefined)[]> {
    const gets = ids.map((id) => op.get(this.#keys.in('value', id)))
    const { responses } = await this.#client
      .txn()
      .then(...gets)
      .commit(request)
    return responses
      .map(getFirstKeyValue)
      .map((kv) => kv && tryDecodeItemValue(this.#codec, kv.value, kv.keyString))
  }
}
