/** The retention of a topic, as an option and as stored text. */

import type { KeyValue } from '../../client/index.js'
import {
  checkInteger,
  checkObject,
  checkOptions,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'

/** Which messages a topic keeps. */
export interface Retention {
  /**
   * How many of the newest messages to keep, from 1 to 100,000. Default: 100,000.
   *
   * A topic can exceed it by about 5% for each publishing process, and by more during a burst.
   * Publishers pause to drop messages, so give a topic with many busy publishers at least 1000.
   */
  readonly count?: number | undefined
  /**
   * How long to keep a message, in milliseconds, at least 1000. Default: no limit. Publishers apply
   * it using their wall clocks; a topic without publishers drops nothing.
   */
  readonly ageMs?: number | undefined
}

/** A retention with its defaults. */
export interface RetentionRule {
  readonly count: number
  readonly ageMs: number
}

const RETENTION_OPTIONS: OptionTable<Retention> = { count: true, ageMs: true }
const AGE_MS_MIN = 1_000

/** What a topic without a retention keeps, besides the messages that a cursor has not read. */
export const DEFAULT_RETENTION: RetentionRule = { count: 1_000, ageMs: Number.POSITIVE_INFINITY }

/** Upper bound on the messages that any topic keeps. */
export const RETAINED_COUNT_MAX = 100_000

/**
 * Checks the option. Returns undefined if it sets nothing.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function readRetention(retention: Retention = {}): RetentionRule | undefined {
  checkObject(retention, 'retention', '{ count: 500 }')
  checkOptions(retention, RETENTION_OPTIONS)
  if (retention.count === undefined && retention.ageMs === undefined) return undefined
  const { count = RETAINED_COUNT_MAX, ageMs = DEFAULT_RETENTION.ageMs } = retention
  checkInteger(count, 'retention.count', 1, RETAINED_COUNT_MAX)
  if (!(typeof ageMs === 'number' && ageMs >= AGE_MS_MIN))
    throw invalidArgument(
      `retention.ageMs must be at least ${AGE_MS_MIN}, not ${describeValue(ageMs)}.`,
    )
  return { count, ageMs }
}

/** Formats a retention for storage. */
export function formatRetention({ count, ageMs }: RetentionRule): string {
  return JSON.stringify({ count, ageMs: Number.isFinite(ageMs) ? ageMs : undefined })
}

/** Parses a stored retention. Returns undefined if there is none, or it is in any other format. */
export function parseRetention(kv: KeyValue | undefined): RetentionRule | undefined {
  try {
    return kv && readRetention(JSON.parse(kv.text()))
  } catch {
    return undefined
  }
}
