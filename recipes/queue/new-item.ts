/** Checks and encodes items before they are enqueued. */

import type { Keyspace, ValueCodec } from '../../client/index.js'
import {
  checkInteger,
  checkWellFormed,
  invalidArgument,
  type Known,
} from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { createItemId } from './item-id.js'
import { encodeItemValue, VALUE_BYTES_MAX } from './item-value.js'
import type { ItemRecord } from './records.js'
import { checkDelay, createDelay } from './retry-rule.js'

/** Options for an enqueued item. */
export interface ItemOptions {
  /**
   * Items with a higher priority are delivered first. An integer from -1000 to 1000. Default: 0.
   */
  readonly priority?: number
  /** Delay before the item is ready, in milliseconds, from 0 to 100 years. Default: 0. */
  readonly delayMs?: number
  /**
   * Prevents duplicates: an item is not enqueued if one with the same id is in the queue, is a dead
   * letter, or was enqueued less than `dedupSeconds` ago. Must not be empty, contain `/` or exceed
   * 256 bytes. Default: a new unique id.
   */
  readonly id?: string
}

export const ITEM_NAMES: Known<keyof ItemOptions> = { priority: true, delayMs: true, id: true }

/** An item ready to be sent. */
export interface NewItem {
  readonly id: string
  /** Whether the id is random, so that no other item can have it. */
  readonly isIdRandom: boolean
  readonly value: Uint8Array | string
  readonly record: ItemRecord
}

const ID_BYTES_MAX = 256
const PRIORITY_MAX = 1_000

/**
 * Checks and encodes an item.
 *
 * @throws {ConclaveError} `invalid-argument`, `request-too-large`.
 */
export function createNewItem<In>(
  client: Keyspace,
  codec: Pick<ValueCodec<unknown, In>, 'encode'>,
  value: In,
  { id, priority = 0, delayMs = 0 }: ItemOptions,
): NewItem {
  if (id !== undefined) {
    checkSegment(id, 'id')
    checkWellFormed(id, 'id')
    if (Buffer.byteLength(id) > ID_BYTES_MAX)
      throw invalidArgument(
        `id must have at most ${ID_BYTES_MAX} bytes, not ${Buffer.byteLength(id)}.`,
      )
  }
  checkPriority(priority)
  checkDelay(delayMs)
  const { encoded, bytes } = encodeItemValue(codec, value)
  const record = { priority, place: 0, attempts: 0, bytes, ...createDelay(client, delayMs) }
  return {
    id: id ?? createItemId(client.random),
    isIdRandom: id === undefined,
    value: encoded,
    record,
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
  const ids = new Set<string>()
  let batch: NewItem[] = []
  let bytes = 0
  for (const item of items) {
    if (ids.has(item.id)) continue
    ids.add(item.id)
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
