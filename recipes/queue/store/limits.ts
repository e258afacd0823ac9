/** The stored limits of a queue. */

import type { KeyValue } from '../../../client/index.js'
import {
  checkInteger,
  checkObject,
  checkOptionNames,
  type Known,
} from '../../../client/internal.js'
import { DELAY_MS_MAX } from './delays.js'
import { parseRecord } from './records.js'

/**
 * Limits for all consumers of a queue together. Items wait for them unclaimed.
 *
 * With `concurrency` or `rate`, consumers do not prefetch. With `groupConcurrency`, the items of a
 * group become ready in order.
 */
export interface QueueLimits {
  /** Upper bound on the claimed items, at least 1. Default: no limit. */
  readonly concurrency?: number | undefined
  /** Upper bound on the unfinished items that each group has started, from 1 to 1000. Default: 1. */
  readonly groupConcurrency?: number | undefined
  /**
   * At most `limit` claims in any `intervalMs` milliseconds, retries included. Default: no limit.
   *
   * With an interval above 2 s, a consumer that starts to dispatch relies on its wall clock once.
   */
  readonly rate?: { readonly limit: number; readonly intervalMs: number } | undefined
}

const NAMES: Known<keyof QueueLimits> = { concurrency: true, groupConcurrency: true, rate: true }

/** Checks limits, and returns a copy with its fields in a fixed order. @throws {ConclaveError} */
export function checkLimits(limits: QueueLimits): QueueLimits {
  checkObject(limits, 'limits', '{ concurrency: 10 }')
  checkOptionNames(limits, NAMES)
  const { concurrency, groupConcurrency, rate } = limits
  if (concurrency !== undefined) checkInteger(concurrency, 'concurrency', 1)
  if (groupConcurrency !== undefined) checkInteger(groupConcurrency, 'groupConcurrency', 1, 1_000)
  if (rate !== undefined) {
    checkObject(rate, 'rate', '{ limit: 10, intervalMs: 1000 }')
    checkOptionNames(rate, { limit: true, intervalMs: true })
    checkInteger(rate.limit, 'rate.limit', 1)
    checkInteger(rate.intervalMs, 'rate.intervalMs', 1, DELAY_MS_MAX)
  }
  return {
    concurrency,
    groupConcurrency,
    rate: rate && { limit: rate.limit, intervalMs: rate.intervalMs },
  }
}

/** Returns no limits if the key is missing or in another format. */
export function parseLimits(kv: KeyValue | undefined): QueueLimits {
  return parseRecord<QueueLimits>(kv, []) ?? {}
}
