/** The values of a queue's keys, encoded as JSON. Values in any other format are ignored. */

import { json, type Keyspace, type KeyValue, type OpResult } from '../../client/index.js'
import { type Failure, formatFailure } from '../core/failure-record.js'

/**
 * Record of an item that is ready, delayed or claimed. Consumers of every version keep the fields
 * that they do not know.
 */
export interface ItemRecord {
  /** Items with a higher priority are delivered first. */
  readonly priority: number
  /** Position among the items that were enqueued in the same transaction. */
  readonly place: number
  /** Number of attempts so far, including that of the current claim. */
  readonly attempts: number
  /** Size of the value, in bytes. */
  readonly bytes: number
  /** Delay before the item is ready, counted from the write of this record, in milliseconds. */
  readonly delayMs?: number
  /** End of the delay by the writer's wall clock, in milliseconds since 1970. */
  readonly dueMs?: number
  /** Error of the last attempt. */
  readonly error?: string
  /** Written by a claim, and removed when its worker returns the item; see attempts.ts. */
  readonly lastClaim?: LastClaim | undefined
  /** Number of attempts that were not counted because their worker had lost its session. */
  readonly interruptions?: number
  /** Number of attempts that were not counted because their consumer was closed first. */
  readonly closeCount?: number
  /** Lease ids, in hex, of the consumers whose codec rejected the value in this attempt. */
  readonly rejectedBy?: readonly string[] | undefined
}

/**
 * How an attempt runs: `prefetched` if its handler may not have started, `shared` if other handlers
 * may run in the same process, and otherwise `alone`.
 */
export type ClaimMode = 'prefetched' | 'shared' | 'alone'

/** What a claim notes in the record of its item. */
export interface LastClaim {
  /** The note is outdated if this differs from `attempts`: an older version has claimed the item. */
  readonly attempt: number
  readonly mode: ClaimMode
  /** Makes the record unique, so that its worker can tell whether it has changed. */
  readonly nonce: string
}

/** A claim on an item. */
export interface ClaimRecord {
  readonly owner: string
  /** When the item was claimed, by the consumer's wall clock, in milliseconds since 1970. */
  readonly sinceMs: number
  /** Random value that shows, after a lost response, which transaction made the claim. */
  readonly nonce: string
}

/** How many items a consumer can take. */
export interface ConsumerRecord {
  readonly owner: string
  /** Number of items that the consumer holds or is ready to take. */
  readonly slots: number
  /** Absent in the records of consumers that ignore a pause. */
  readonly isPausable?: true
}

/** Record of a dead letter. */
export interface DeadRecord {
  readonly priority: number
  readonly attempts: number
  readonly bytes: number
  /** Error of the last attempt. */
  readonly error: string
  /** Absent in the records of older versions. */
  readonly failure?: Failure
  /** When the last attempt failed, by the worker's wall clock, in milliseconds since 1970. */
  readonly diedMs: number
}

const RECORD_CODEC = json<unknown>()

/** Encodes a record. */
export function encodeRecord(record: ItemRecord | ClaimRecord | ConsumerRecord | DeadRecord) {
  return RECORD_CODEC.encode(record)
}

/** Parses the record of an item. Returns undefined if it is in any other format. */
export function parseItemRecord(kv: KeyValue): ItemRecord | undefined {
  return parseRecord<ItemRecord>(kv, ['priority', 'place', 'attempts', 'bytes'])
}

/** Parses a claim. Returns undefined if it is in any other format. */
export function parseClaimRecord(kv: KeyValue): ClaimRecord | undefined {
  return parseRecord<ClaimRecord>(kv, ['sinceMs'])
}

/** Parses a consumer's record. Returns undefined if it is in any other format. */
export function parseConsumerRecord(kv: KeyValue): ConsumerRecord | undefined {
  return parseRecord<ConsumerRecord>(kv, ['slots'])
}

/** Parses the record of a dead letter. Returns undefined if it is in any other format. */
export function parseDeadRecord(kv: KeyValue): DeadRecord | undefined {
  return parseRecord<DeadRecord>(kv, ['priority', 'attempts', 'bytes', 'diedMs'])
}

function parseRecord<T>(kv: KeyValue, numbers: readonly (keyof T & string)[]): T | undefined {
  let record: unknown
  try {
    record = RECORD_CODEC.decode(kv.value)
  } catch {
    return undefined
  }
  if (typeof record !== 'object' || record === null) return undefined
  const fields = record as Record<string, unknown>
  return numbers.every((name) => Number.isFinite(fields[name])) ? (record as T) : undefined
}

/** Creates the record of a dead letter for an item whose last attempt has just failed. */
export function createDeadRecord(client: Keyspace, item: ItemRecord, failure: Failure): DeadRecord {
  const { priority, attempts, bytes } = item
  const diedMs = client.clock.wall()
  return { priority, attempts, bytes, error: formatFailure(failure), failure, diedMs }
}

/** Replaces the failure in the record of a dead letter. */
export function withFailure(record: DeadRecord, failure: Failure): DeadRecord {
  return { ...record, error: formatFailure(failure), failure }
}

/** Creates a random value that identifies one call in the keys that it writes. */
export function createNonce(client: Keyspace): string {
  return Buffer.from(client.random.bytes(8)).toString('hex')
}

/** Returns the key that a read in a transaction has found. */
export function getFirstKeyValue(result: OpResult | undefined): KeyValue | undefined {
  return result?.type === 'get' ? result.kvs[0] : undefined
}
