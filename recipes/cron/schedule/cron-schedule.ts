/**
 * Finds the instants at which a cron expression matches the local time in a time zone.
 *
 * Local time is the instant plus the UTC offset. When the clocks go forward, local times are
 * skipped (a gap); when they go back, local times are repeated. The `dst` option determines what
 * happens to an expression that matches such a local time:
 *
 * | | gap | repeat |
 * | --- | --- | --- |
 * | `debian` | runs once, at the first instant after the gap | runs the first time only |
 * | `skip` | does not run | runs the first time only |
 * | `twice` | does not run | runs both times |
 *
 * These rules apply to fixed times of day. An expression whose minute or hour begins with `*` runs
 * at intervals, whenever the local time matches. Changes of more than three hours, such as a move
 * across the date line, are always handled as with `twice`.
 *
 * The search examines one period of constant offset at a time (time-zone.ts). If the next matching
 * local time is far away, the search jumps to two days before that time. No offset is that large,
 * so no match is missed.
 */

import type { CivilPattern } from './civil-pattern.js'
import { DAY_SECONDS } from './civil-time.js'
import type { OffsetPeriod, TimeZone } from './time-zone.js'

/** What happens to fixed times of day when the clocks change: `debian`, `skip` or `twice`. */
export type DstRule = 'debian' | 'skip' | 'twice'

const CHANGE_SECONDS_MAX = 3 * 3_600
const SEARCH_MARGIN_SECONDS = 2 * DAY_SECONDS

/** Instants that match an expression in a time zone, in seconds since 1970-01-01T00:00Z. */
export class CronSchedule {
  readonly #pattern: CivilPattern
  readonly #zone: TimeZone
  readonly #runsAfterGap: boolean
  readonly #runsOnce: boolean

  constructor(
    { pattern, isInterval }: { readonly pattern: CivilPattern; readonly isInterval: boolean },
    zone: TimeZone,
    dst: DstRule,
  ) {
    this.#pattern = pattern
    this.#zone = zone
    this.#runsAfterGap = dst === 'debian' && !isInterval
    this.#runsOnce = dst !== 'twice' && !isInterval
  }

  /** Returns the first match at or after an instant. */
  atOrAfter(instant: number): number | undefined {
    for (let at = instant; ;) {
      const period = this.#zone.periodAt(at)
      if (at === period.from && this.#hasMatchInGap(period)) return at
      at = Math.max(at, this.#findFirstInstant(period))
      const match = this.#pattern.next(at + period.offset)
      if (match === undefined) return undefined
      const found = match - period.offset
      if (found < period.to) return found
      const isNear = period.to - at < DAY_SECONDS
      at = isNear ? period.to : Math.max(period.to, found - SEARCH_MARGIN_SECONDS)
    }
  }

  /** Returns the last match at or before an instant. */
  atOrBefore(instant: number): number | undefined {
    for (let at = instant; ;) {
      const period = this.#zone.periodAt(at)
      const match = this.#pattern.previous(at + period.offset)
      if (match === undefined) return undefined
      const found = match - period.offset
      if (found >= this.#findFirstInstant(period)) return found
      if (this.#hasMatchInGap(period)) return period.from
      const isNear = at - period.from < DAY_SECONDS
      at = isNear
        ? findInstantBefore(period)
        : Math.min(findInstantBefore(period), found + SEARCH_MARGIN_SECONDS)
    }
  }

  /**
   * Whether the expression matches a local time that was skipped right before the period, and
   * therefore runs at the start of the period.
   */
  #hasMatchInGap({ from, offset, offsetBefore }: OffsetPeriod): boolean {
    const gap = offset - offsetBefore
    if (!this.#runsAfterGap || gap <= 0 || gap > CHANGE_SECONDS_MAX) return false
    const match = this.#pattern.next(from + offsetBefore)
    return match !== undefined && match < from + offset
  }

  /**
   * Returns the first instant in a period at which a match can run. If repeated local times must
   * not run again, that is the end of the repetition.
   */
  #findFirstInstant({ from, offset, offsetBefore }: OffsetPeriod): number {
    const repeated = offsetBefore - offset
    return this.#runsOnce && repeated > 0 && repeated <= CHANGE_SECONDS_MAX ? from + repeated : from
  }
}

/**
 * Returns the instant from which the backward search continues once it has examined this period.
 */
function findInstantBefore({ from, offset, offsetBefore }: OffsetPeriod): number {
  // An offset change is examined together with the period that follows it.
  return offset === offsetBefore ? from : from - 1
}
