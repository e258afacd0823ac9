/** The option `keep`: how many finished items and dead letters stay, and for how long. */

import { checkInteger, checkObject, checkOptions } from '../../../client/internal.js'

/** Bounds on finished items or on dead letters. The oldest are deleted while a consumer runs. */
export interface KeepRule {
  /**
   * How many to keep, from 0 to 100,000. Up to a tenth more may exist. Default: 100,000 finished
   * items, and any number of dead letters.
   */
  readonly count?: number | undefined
  /** How long to keep each, in milliseconds. Default: no limit. */
  readonly ageMs?: number | undefined
}

/**
 * What a queue keeps of the items that have ended.
 *
 * Finished items are kept with values of up to 16 KiB. Running consumers delete the oldest, up to a
 * tenth of the count or the age late; with `count: 0`, none is stored. Give all consumers the same
 * option; if they have none, that of the producers applies.
 */
export interface KeepOptions {
  /** Acknowledged and cancelled items, for `get` and `result`. Default: none. */
  readonly done?: KeepRule | undefined
  /** Dead letters. One that holds its group always stays. Default: all. */
  readonly dead?: KeepRule | undefined
}

/** Upper bound on {@link KeepRule.count}. */
export const KEPT_COUNT_MAX = 100_000

/** @throws {ConclaveError} `invalid-argument`. */
export function checkKeep(keep: KeepOptions): void {
  checkObject(keep, 'keep', '{ done: { count: 1000 } }')
  checkOptions(keep, { done: true, dead: true })
  for (const kind of ['done', 'dead'] as const) {
    const rule = keep[kind]
    if (rule === undefined) continue
    checkObject(rule, `keep.${kind}`, '{ count: 1000, ageMs: 3_600_000 }')
    checkOptions(rule, { count: true, ageMs: true })
    if (rule.count !== undefined) checkInteger(rule.count, `keep.${kind}.count`, 0, KEPT_COUNT_MAX)
    if (rule.ageMs !== undefined) checkInteger(rule.ageMs, `keep.${kind}.ageMs`, 1)
  }
}
