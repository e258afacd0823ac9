/** Checks and encodes items before they are enqueued. */

import type { Keyspace, ValueCodec } from '../../../client/index.js'
import {
  checkBoolean,
  checkInteger,
  checkWellFormed,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../../client/internal.js'
import { checkSegment } from '../../core/checks/names.js'
import type { Located } from '../lookup/locate.js'
import { checkDelay, createDelay } from '../store/delays.js'
import { type EncodedValue, encodeItemValue, VALUE_BYTES_MAX } from '../store/item-value.js'
import { PRIORITY_MAX } from '../store/positions.js'
import type { ItemRecord, ItemTerms } from '../store/records.js'
import { readRetryTerms } from '../store/retry-terms.js'

/** Options for an enqueued item. */
export interface ItemOptions {
  /**
   * Items with a higher priority are delivered first. An integer from -1000 to 1000. Default: 0.
   */
  readonly priority?: number | undefined
  /**
   * Delay before the item is ready, in milliseconds, up to 100 years. A negative one means now.
   * Default: 0.
   *
   * Delays of up to 10 minutes are measured on the monotonic clock of the consumer that dispatches,
   * for 10,000 items at a time. Wall clocks decide for longer delays, for the first delay of an
   * item with a group, and if that consumer has started to dispatch since the item was written. The
   * item may then be early or late by the difference between two clocks.
   */
  readonly delayMs?: number | undefined
  /**
   * The id of the item, by which the queue drops duplicates. It has at most 256 bytes, and no `/`.
   * Default: a new unique id.
   *
   * An item is not enqueued if one with the same id is in the queue, or was enqueued or became a
   * dead letter less than `dedupSeconds` ago. It replaces an older dead letter, unless that holds its
   * group. A letter's age is measured on the wall clocks of its consumer and this producer.
   * Cancelling, removing or purging an item frees its id.
   */
  readonly id?: string | undefined
  /**
   * Items of one group run one at a time and in order, also through delays, retries and crashes.
   * Groups take turns. Any text of 1 to 1024 bytes. Default: none.
   *
   * At equal priority, items with and without a group alternate.
   */
  readonly group?: string | undefined
  /** With `hold`, the item's group waits while the item is a dead letter. Default: `continue`. */
  readonly whenDead?: 'continue' | 'hold' | undefined
  /**
   * Whether `result(id)` works for 5 minutes after the item has ended. Default: false.
   *
   * The result is also stored if `result` is called before the item ends. It goes earlier if a new
   * item takes the id.
   */
  readonly keepResult?: boolean | undefined
  /** Number of failed attempts after which the item becomes a dead letter. Default: the queue's. */
  readonly attemptsMax?: number | undefined
  /** Delay after the first failed attempt, in milliseconds. Default: the queue's. */
  readonly backoffMinMs?: number | undefined
  /** Longest delay after a failed attempt, in milliseconds. Default: the queue's. */
  readonly backoffMaxMs?: number | undefined
}

export const UPSERT_OPTIONS: OptionTable<Omit<ItemOptions, 'id'>> = {
  priority: true,
  delayMs: true,
  group: true,
  whenDead: true,
  keepResult: true,
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
}

export const ITEM_OPTIONS: OptionTable<ItemOptions> = { ...UPSERT_OPTIONS, id: true }

/** An item ready to be sent. */
export interface NewItem extends Pick<EncodedValue, 'large'> {
  /** Undefined if the id is to be generated. */
  readonly id: string | undefined
  /** Whether the id stays in use for a while after the item has ended. */
  readonly isRemembered: boolean
  readonly record: ItemRecord
  /** What was found of an earlier item with this id. It does not make this one a duplicate. */
  readonly ended?: Located | undefined
}

/** What all items of a `Queue` object share. */
export interface ItemDefaults<In> {
  readonly codec: Pick<ValueCodec<unknown, In>, 'encode'>
  readonly isRemembered: boolean
  readonly terms?: ItemTerms | undefined
}

const ID_BYTES_MAX = 256
const GROUP_BYTES_MAX = 1024

/**
 * Checks and encodes an item.
 *
 * @throws {ConclaveError} `invalid-argument`, `request-too-large`.
 */
export function createNewItem<In>(
  client: Keyspace,
  defaults: ItemDefaults<In>,
  value: In,
  options: ItemOptions,
): NewItem {
  const { id, group, priority = 0, delayMs } = options
  if (id !== undefined) {
    checkSegment(id, 'id')
    checkText(id, 'id', ID_BYTES_MAX)
  }
  if (group !== undefined) checkText(group, 'group', GROUP_BYTES_MAX)
  checkPriority(priority)
  if (delayMs !== undefined) checkDelay(delayMs)
  const terms = readTerms(options, defaults.terms)
  const { fields, large } = encodeItemValue(defaults.codec, value)
  const { bytes, text, base64 } = fields
  const record = {
    priority,
    place: 0,
    attempts: 0,
    bytes,
    atMs: client.clock.wall(),
    group,
    terms,
    text,
    base64,
  }
  if (delayMs !== undefined && delayMs > 0) Object.assign(record, createDelay(client, delayMs))
  return { id, isRemembered: defaults.isRemembered, large, record }
}

function checkText(text: string, name: string, bytesMax: number): void {
  if (typeof text !== 'string' || text === '')
    throw invalidArgument(`${name} must be a string that is not empty, not ${describeValue(text)}.`)
  checkWellFormed(text, name)
  if (Buffer.byteLength(text) > bytesMax)
    throw invalidArgument(
      `${name} must have at most ${bytesMax} bytes, not ${Buffer.byteLength(text)}.`,
    )
}

function readTerms(options: ItemOptions, shared: ItemTerms | undefined): ItemTerms | undefined {
  const { group, whenDead = 'continue', keepResult = false } = options
  checkBoolean(keepResult, 'keepResult')
  if (whenDead !== 'continue' && whenDead !== 'hold')
    throw invalidArgument(`whenDead must be 'continue' or 'hold', not ${describeValue(whenDead)}.`)
  const [retry, holdsGroup] = [readRetryTerms(options), whenDead === 'hold']
  if (holdsGroup && group === undefined)
    throw invalidArgument("whenDead: 'hold' needs the option group.")
  if (retry === undefined && !keepResult && !options.whenDead) return shared
  return {
    ...shared,
    retry,
    keepsResult: keepResult || undefined,
    holdsGroup: options.whenDead && holdsGroup,
  }
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkPriority(priority: number): void {
  checkInteger(priority, 'priority', -PRIORITY_MAX, PRIORITY_MAX)
}

/** Splits items into batches that each fit into one transaction. Drops items with duplicate ids. */
export function* splitIntoBatches(
  items: readonly NewItem[],
  itemsMax: number,
): Generator<NewItem[]> {
  const ids = new Set<string | undefined>()
  let batch: NewItem[] = []
  let bytes = 0
  for (const item of items) {
    if (ids.has(item.id)) continue
    if (item.id !== undefined) ids.add(item.id)
    bytes += item.record.bytes
    if (batch.length === itemsMax || bytes > VALUE_BYTES_MAX) {
      yield batch
      batch = []
      bytes = item.record.bytes
    }
    batch.push(item)
  }
  if (batch.length > 0) yield batch
}
