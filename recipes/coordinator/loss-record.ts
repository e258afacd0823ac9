/**
 * The stored form of a loss: `<prefix>/once/<service>/@losses/<kind>.<cause>.<slot>`.
 *
 * The role of a service covers that folder in every version, and no name of `once` contains `@`. The
 * slot is a hash of the name, and a later loss replaces an earlier one. The number of keys therefore
 * does not depend on the number of instances or names.
 */

import { createHash } from 'node:crypto'
import { LOSS_CAUSES, LOSS_NOUNS, type Loss } from '../core/losses/loss.js'

/** The last of `count` similar losses of one instance. */
export interface LossRecord extends Loss {
  readonly count: number
  /** On the wall clock of that instance. */
  readonly atMs: number
}

const SLOTS = 8
const TEXT_LENGTH_MAX = 200

/** Upper bound on the records of a service. */
export const RECORDS_MAX = SLOTS * Object.keys(LOSS_NOUNS).length * Object.keys(LOSS_CAUSES).length

/** Returns the prefix of a service's records. @param scope `<prefix>/once/<service>`. */
export function toLossFolder(scope: string): string {
  return `${scope}/@losses/`
}

/** Returns the last segment of the key for a loss. */
export function toLossSegment({ kind, cause, name }: Loss): string {
  return `${kind}.${cause}.${createHash('sha256').update(name).digest()[0]! % SLOTS}`
}

/** Returns the value to store, with long texts cut. */
export function encodeLossRecord(record: LossRecord): string {
  const { kind, name, id, owner, cause, count, atMs } = record
  const durationMs = Math.round(record.durationMs)
  return JSON.stringify({ kind, name, id, owner, cause, durationMs, count, atMs }, cutText)
}

/** Returns undefined for a value that this version does not understand. */
export function parseLossRecord(text: string): LossRecord | undefined {
  try {
    const record = JSON.parse(text, cutText)
    const { kind, name, id = '', owner, cause, durationMs, count, atMs } = record
    const isValid =
      [kind, name, id, owner, cause].every((one) => typeof one === 'string') &&
      [durationMs, count, atMs].every(Number.isFinite)
    const isKnown = Object.hasOwn(LOSS_NOUNS, kind) && Object.hasOwn(LOSS_CAUSES, cause)
    return isValid && isKnown ? record : undefined
  } catch {
    return undefined
  }
}

function cutText(_: string, value: unknown): unknown {
  return typeof value === 'string' ? value.slice(0, TEXT_LENGTH_MAX) : value
}
