/** Times of day that match the hour, minute and second of an expression. */

/** Seconds of the day whose hour, minute and second are all in the given sets. */
export class TimeOfDay {
  readonly #hours: ValueSet
  readonly #minutes: ValueSet
  readonly #seconds: ValueSet
  readonly first: number
  readonly last: number

  /** Each set must have at least one value. */
  constructor(hours: readonly number[], minutes: readonly number[], seconds: readonly number[]) {
    this.#hours = getValueSet(hours, 23)
    this.#minutes = getValueSet(minutes, 59)
    this.#seconds = getValueSet(seconds, 59)
    this.first = toSeconds(this.#hours.first, this.#minutes.first, this.#seconds.first)
    this.last = toSeconds(this.#hours.last, this.#minutes.last, this.#seconds.last)
  }

  /** Returns the first match at or after a second of the day. */
  atOrAfter(time: number): number | undefined {
    const { hour, minute, second } = splitTime(time)
    const atHour = this.#hours.atOrAfter(hour)
    if (atHour === hour) {
      const atMinute = this.#minutes.atOrAfter(minute)
      const atSecond = atMinute === minute ? this.#seconds.atOrAfter(second) : undefined
      if (atSecond !== undefined) return toSeconds(hour, minute, atSecond)
      const later = atMinute === minute ? this.#minutes.atOrAfter(minute + 1) : atMinute
      if (later !== undefined) return toSeconds(hour, later, this.#seconds.first)
    }
    const later = atHour === hour ? this.#hours.atOrAfter(hour + 1) : atHour
    return later === undefined
      ? undefined
      : toSeconds(later, this.#minutes.first, this.#seconds.first)
  }

  /** Returns the last match at or before a second of the day. */
  atOrBefore(time: number): number | undefined {
    const { hour, minute, second } = splitTime(time)
    const atHour = this.#hours.atOrBefore(hour)
    if (atHour === hour) {
      const atMinute = this.#minutes.atOrBefore(minute)
      const atSecond = atMinute === minute ? this.#seconds.atOrBefore(second) : undefined
      if (atSecond !== undefined) return toSeconds(hour, minute, atSecond)
      const earlier = atMinute === minute ? this.#minutes.atOrBefore(minute - 1) : atMinute
      if (earlier !== undefined) return toSeconds(hour, earlier, this.#seconds.last)
    }
    const earlier = atHour === hour ? this.#hours.atOrBefore(hour - 1) : atHour
    return earlier === undefined
      ? undefined
      : toSeconds(earlier, this.#minutes.last, this.#seconds.last)
  }
}

/** The sets of parsed fields, which schedules share. */
const valueSets = new WeakMap<readonly number[], ValueSet>()

function getValueSet(values: readonly number[], max: number): ValueSet {
  if (!valueSets.has(values)) valueSets.set(values, new ValueSet(values, max))
  return valueSets.get(values)!
}

function toSeconds(hour: number, minute: number, second: number): number {
  return hour * 3_600 + minute * 60 + second
}

function splitTime(time: number) {
  return {
    hour: Math.floor(time / 3_600),
    minute: Math.floor(time / 60) % 60,
    second: time % 60,
  }
}

/** A set of integers from 0 to `max` that finds the next and previous member in constant time. */
class ValueSet {
  /** For each number, the smallest member at or after it. */
  readonly #atOrAfter: (number | undefined)[]
  /** For each number, the largest member at or before it. */
  readonly #atOrBefore: (number | undefined)[]
  readonly first: number
  readonly last: number

  /** @param values at least one, none above `max`. */
  constructor(values: readonly number[], max: number) {
    const members = new Set(values)
    this.first = Math.min(...members)
    this.last = Math.max(...members)
    this.#atOrAfter = Array(max + 1)
    this.#atOrBefore = Array(max + 1)
    for (let n = 0, found: number | undefined; n <= max; n++)
      this.#atOrBefore[n] = found = members.has(n) ? n : found
    for (let n = max, found: number | undefined; n >= 0; n--)
      this.#atOrAfter[n] = found = members.has(n) ? n : found
  }

  /** Returns the smallest member at or after `n`. */
  atOrAfter(n: number): number | undefined {
    return this.#atOrAfter[n]
  }

  /** Returns the largest member at or before `n`. */
  atOrBefore(n: number): number | undefined {
    return this.#atOrBefore[n]
  }
}
