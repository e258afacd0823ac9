/**
 * Decides which attempts count.
 *
 * A claim counts its attempt in advance, because a crashed worker can no longer do so. It also notes
 * how the attempt runs. If a note is found on an unclaimed item, the worker has crashed:
 *
 * - `prefetched`: the attempt does not count, since the handler may never have started. If the item
 *   is prefetched again, its start is written, so that a second crash counts.
 * - `shared`: the attempt counts, unless it was the last. Another item may have caused the crash, so
 *   the last attempt is repeated while no other handler runs; see handler-gate.ts.
 * - `alone`: the attempt counts.
 */

import { type Failure, recordFailure } from '../../core/failure-record.js'
import type { ClaimMode, ItemRecord } from './records.js'
import type { StoredItem } from './stored-item.js'

/** What a claim writes, and what has to happen before the handler starts. */
export interface PlannedAttempt {
  readonly record: ItemRecord
  /**
   * `record`: the start must be written; `isolate`: and other handlers must have ended; `end`: no
   * handler starts, because the item was cancelled or has no attempts left.
   */
  readonly preparation: 'none' | 'record' | 'isolate' | 'end'
}

/** Returns how the last attempt of an unclaimed item ran, if its worker never returned the item. */
function findLostAttempt({ lastClaim, attempts }: ItemRecord): ClaimMode | undefined {
  return lastClaim?.attempt === attempts ? lastClaim.mode : undefined
}

/** Returns the attempts of an unclaimed item that count. */
export function countAttempts(record: ItemRecord, attemptsMax: number): number {
  const isUncounted = findLostAttempt(record) === 'prefetched' || isSuspect(record, attemptsMax)
  return record.attempts - (isUncounted ? 1 : 0)
}

/** Whether the last attempt ended in a crash that another item may have caused. */
function isSuspect(record: ItemRecord, attemptsMax: number): boolean {
  return findLostAttempt(record) === 'shared' && record.attempts >= attemptsMax
}

/**
 * Plans the next attempt of an unclaimed item. The record notes the holder, and the item's age, which
 * its new key would lose.
 *
 * @param mode undefined if the program claims the item itself, without a consumer.
 */
export function planAttempt(
  { record: stored, revision }: StoredItem,
  attemptsMax: number,
  mode: ClaimMode | undefined,
  { worker, sinceMs, nonce }: { worker: string; sinceMs: number; nonce: string },
): PlannedAttempt {
  const attempt = countAttempts(stored, attemptsMax) + 1
  if (attempt > attemptsMax || stored.isCancelled)
    return { record: { ...stored, worker, sinceMs, revision }, preparation: 'end' }
  const needsIsolation = mode !== undefined && isSuspect(stored, attemptsMax)
  const lastClaim = { attempt, mode: needsIsolation ? 'shared' : (mode ?? 'alone'), nonce }
  const changes = { attempts: attempt, lastClaim, worker, sinceMs, revision }
  // A spread is slow if other properties follow it.
  const record = Object.assign({}, withoutDelay(stored), changes)
  if (needsIsolation) return { record, preparation: 'isolate' }
  return { record, preparation: mode === 'prefetched' && stored.attempts > 0 ? 'record' : 'none' }
}

function withoutDelay(record: ItemRecord): ItemRecord {
  if (record.delayMs === undefined && record.dueMs === undefined) return record
  const { delayMs: _delay, dueMs: _due, ...rest } = record
  return rest
}

/** Returns the record that takes an attempt back. */
export function toUncountedRecord({ record, preparation }: PlannedAttempt): ItemRecord {
  // The note keeps this attempt from counting, and the next consumer needs it.
  if (preparation === 'isolate' || preparation === 'end') return record
  return { ...record, attempts: record.attempts - 1, lastClaim: undefined }
}

/** Returns the record of an item whose attempt has failed and counts. */
export function toReturnedRecord(record: ItemRecord): ItemRecord {
  return { ...record, lastClaim: undefined, rejectedBy: undefined }
}

/** Prepares a record for a new value, which gets an attempt even after a crash in the last one. */
export function prepareForNewValue(record: ItemRecord): ItemRecord {
  const { lastClaim: last } = record
  const lastClaim = last?.mode === 'alone' ? { ...last, mode: 'shared' as const } : last
  return { ...record, lastClaim, rejectedBy: undefined }
}

/** Describes why an item that no worker has made a dead letter has no attempts left. */
export function describeExhaustion(record: ItemRecord): Failure {
  const { error } = record
  // The last attempt failed in a consumer with a higher `attemptsMax`.
  if (error !== undefined && findLostAttempt(record) === undefined) return { message: error }
  const earlier = error === undefined ? '' : ` An earlier attempt failed with: ${error}`
  const message = `The worker that held the item crashed or lost its connection.${earlier}`
  return recordFailure({ message, code: 'lost' })
}
