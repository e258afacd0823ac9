/** The stored limits of a queue. */

import type { KeyValue } from '../../../client/index.js'
import {
  checkInteger,
  checkObject,
  checkOptions,
  integerFrom,
  type OptionTable,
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
  /**
   * Number of items that all consumers together may hold at a time. Default: no limit.
   *
   * It is at least 1. The items of a crashed worker count until its lease ends.
   */
  readonly concurrency?: number | undefined
  /**
   * Number of items of one group that may run at a time, from 1 to 1000. Default: 1.
   *
   * An item that has its turn counts even while it waits for a delay or a retry, and so does a dead
   * letter that holds its group.
   */
  readonly groupConcurrency?: number | undefined
  /**
   * With `{ limit, intervalMs }`, at most `limit` attempts start in any `intervalMs` milliseconds.
   * Default: no limit.
   *
   * The limit counts claims. After a change of the dispatcher, the queue can stay below the rate
   * for one interval. It can exceed the rate in that interval if `intervalMs` is above 2 s and the
   * new dispatcher's wall clock is ahead of the old one's.
   */
  readonly rate?: { readonly limit: number; readonly intervalMs: number } | undefined
}

const OPTIONS: OptionTable<QueueLimits> = {
  concurrency: integerFrom(1),
  groupConcurrency: integerFrom(1, 1_000),
  rate: true,
}

/** Checks limits, and returns a copy with its fields in a fixed order. @throws {ConclaveError} */
export function checkLimits(limits: QueueLimits): QueueLimits {
  checkObject(limits, 'limits', '{ concurrency: 10 }')
  checkOptions(limits, OPTIONS)
  const { concurrency, groupConcurrency, rate } = limits
  if (rate !== undefined) {
    checkObject(rate, 'rate', '{ limit: 10, intervalMs: 1000 }')
    checkOptions(rate, { limit: true, intervalMs: true })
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
