/**
 * Random cron expressions, and the times at which they must run. A scan finds these times by
 * checking the local time of every minute or second with `Intl`. It shares no code with the
 * implementation.
 */

import * as fc from 'fast-check'

/** A local time. */
export interface LocalTime {
  readonly month: number
  readonly day: number
  /** 0 (Sunday) to 6 (Saturday). */
  readonly weekday: number
  readonly hour: number
  readonly minute: number
  readonly second: number
}

/** A field as text, and the values that it stands for. */
export interface GeneratedField {
  readonly text: string
  readonly matches: (value: number) => boolean
}

/** A random expression. */
export interface GeneratedExpression {
  readonly text: string
  readonly matches: (time: LocalTime) => boolean
  /** Whether the minute or hour starts with `*`. The rules for clock changes then do not apply. */
  readonly isInterval: boolean
}

function field(min: number, max: number, kinds: readonly string[]): fc.Arbitrary<GeneratedField> {
  const value = fc.integer({ min, max })
  const step = fc.integer({ min: 1, max: max - min + 1 })
  const made: Record<string, fc.Arbitrary<GeneratedField>> = {
    star: fc.constant({ text: '*', matches: () => true }),
    starStep: step.map((n) => ({ text: `*/${n}`, matches: (v) => (v - min) % n === 0 })),
    list: fc.uniqueArray(value, { minLength: 1, maxLength: 4 }).map((values) => ({
      text: values.join(','),
      matches: (v) => values.includes(v),
    })),
    range: fc.tuple(value, value).map(([a, b]) => {
      const [low, high] = a < b ? [a, b] : [b, a]
      return { text: `${low}-${high}`, matches: (v) => v >= low && v <= high }
    }),
    rangeStep: fc.tuple(value, value, step).map(([a, b, n]) => {
      const [low, high] = a < b ? [a, b] : [b, a]
      return {
        text: `${low}-${high}/${n}`,
        matches: (v) => v >= low && v <= high && (v - low) % n === 0,
      }
    }),
    wrapped: fc.tuple(value, value).map(([a, b]) => {
      const [low, high] = a < b ? [a, b] : [b, a]
      return {
        text: `${high}-${low}`,
        matches: (v) => (low === high ? v === low : v >= high || v <= low),
      }
    }),
    fromStep: fc.tuple(value, step).map(([from, n]) => ({
      text: `${from}/${n}`,
      matches: (v) => v >= from && (v - from) % n === 0,
    })),
  }
  return fc.oneof(...kinds.map((kind) => made[kind]!))
}

/** Kinds of fields that all cron implementations interpret the same way. */
export const PLAIN = ['star', 'starStep', 'list', 'range', 'rangeStep'] as const
const ALL_KINDS: readonly string[] = [...PLAIN, 'wrapped', 'fromStep']

/**
 * Generates expressions with the given kinds of fields. Days and months are often unrestricted, or
 * taken from `daysOften` and `monthsOften`, so that many runs coincide with a clock change.
 */
export function expressions({
  seconds = false,
  kinds = ALL_KINDS,
  secondKinds = ALL_KINDS,
  monthsOften = [1],
  daysOften = [1],
} = {}): fc.Arbitrary<GeneratedExpression> {
  const days = (min: number, max: number, often: readonly number[]) =>
    fc.oneof(
      { weight: 2, arbitrary: field(min, max, ['star']) },
      { weight: 1, arbitrary: field(min, max, kinds) },
      {
        weight: 1,
        arbitrary: fc
          .constantFrom(...often)
          .map((n) => ({ text: `${n}`, matches: (v: number) => v === n })),
      },
    )
  return fc
    .tuple(
      seconds ? field(0, 59, secondKinds) : fc.constant(undefined),
      field(0, 59, kinds),
      fc.oneof(field(0, 23, kinds), field(0, 4, ['list', 'range', 'rangeStep'])),
      days(1, 31, daysOften),
      days(1, 12, monthsOften),
      field(0, 6, ['star', 'star', 'star', ...kinds]),
    )
    .map(([second, minute, hour, day, month, weekday]) => {
      const isWild = (one: GeneratedField) => one.text.startsWith('*')
      const either = !isWild(day) && !isWild(weekday)
      const hasDay = (time: LocalTime) =>
        either
          ? day.matches(time.day) || weekday.matches(time.weekday)
          : day.matches(time.day) && weekday.matches(time.weekday)
      const fields = [second, minute, hour, day, month, weekday]
      return {
        text: fields.flatMap((one) => (one === undefined ? [] : [one.text])).join(' '),
        matches: (time) =>
          (second ?? ZERO).matches(time.second) &&
          minute.matches(time.minute) &&
          hour.matches(time.hour) &&
          month.matches(time.month) &&
          hasDay(time),
        isInterval: isWild(minute) || isWild(hour),
      }
    })
}

const ZERO: GeneratedField = { text: '0', matches: (value) => value === 0 }

/** The local time at each step, a minute or a second, in a period around a clock change. */
export class Scan {
  readonly fromMs: number
  readonly toMs: number
  readonly stepMs: number
  readonly #localTimes: readonly LocalTime[]
  /** Local times that a clock change skipped right before a step, keyed by the step's index. */
  readonly #skippedTimes: ReadonlyMap<number, readonly LocalTime[]>
  /** For each step, whether the same local time already occurred in the previous three hours. */
  readonly #isRepeat: readonly boolean[]

  /** Days and months that occur in the period, for {@link expressions}. */
  get often() {
    return {
      daysOften: [...new Set(this.#localTimes.map(({ day }) => day))],
      monthsOften: [...new Set(this.#localTimes.map(({ month }) => month))],
    }
  }

  constructor(zone: string, aroundMs: number, marginMs: number, stepMs: number) {
    this.stepMs = stepMs
    this.fromMs = aroundMs - marginMs
    this.toMs = aroundMs + marginMs
    const format = new Intl.DateTimeFormat('sv-SE', {
      timeZone: zone,
      dateStyle: 'short',
      timeStyle: 'medium',
    })
    const shown: string[] = []
    for (let at = this.fromMs; at < this.toMs; at += stepMs) shown.push(format.format(at))
    this.#localTimes = shown.map(parseLocalTime)
    const threeHours = (3 * 3_600_000) / stepMs
    const lastShown = new Map<string, number>()
    const isRepeat: boolean[] = []
    for (const [i, text] of shown.entries()) {
      const last = lastShown.get(text)
      isRepeat.push(last !== undefined && i - last <= threeHours)
      lastShown.set(text, i)
    }
    this.#isRepeat = isRepeat
    this.#skippedTimes = findSkippedTimes(shown, stepMs)
  }

  /**
   * Returns the times at which the expression must run, in milliseconds since 1970.
   *
   * @param dst rule for fixed times of day that a clock change skips or repeats:
   *   - `debian`: skipped times run right after the change, repeated times run once.
   *   - `skip`: skipped times do not run, repeated times run once.
   *   - `twice`: skipped times do not run, repeated times run twice.
   */
  runs({ matches, isInterval }: GeneratedExpression, dst: 'debian' | 'skip' | 'twice'): number[] {
    const found: number[] = []
    for (const [i, time] of this.#localTimes.entries()) {
      const isLate = (this.#skippedTimes.get(i) ?? []).some(matches)
      const isOnTime = matches(time)
      const runs =
        isInterval || dst === 'twice'
          ? isOnTime
          : (isOnTime && !this.#isRepeat[i]) || (dst === 'debian' && isLate)
      if (runs) found.push(this.fromMs + i * this.stepMs)
    }
    return found
  }
}

type Six = [number, number, number, number, number, number]

function parseLocalTime(shown: string): LocalTime {
  const [, month, day, hour, minute, second] = shown.match(/\d+/g)!.map(Number) as Six
  const weekday = new Date(`${shown.slice(0, 10)}T00:00Z`).getUTCDay()
  return { month, day, weekday, hour, minute, second }
}

/** Returns the local times skipped right before each step, for gaps of at most three hours. */
function findSkippedTimes(shown: readonly string[], stepMs: number): Map<number, LocalTime[]> {
  const found = new Map<number, LocalTime[]>()
  const asUtc = (text: string) => Date.parse(`${text.replace(' ', 'T')}Z`)
  for (let i = 1; i < shown.length; i++) {
    const [before, after] = [asUtc(shown[i - 1]!), asUtc(shown[i]!)]
    const gapMs = after - before - stepMs
    if (gapMs <= 0 || gapMs > 3 * 3_600_000) continue
    const localTimes: LocalTime[] = []
    for (let at = before + stepMs; at < after; at += stepMs)
      localTimes.push(parseLocalTime(new Date(at).toISOString().slice(0, 19).replace('T', ' ')))
    found.set(i, localTimes)
  }
  return found
}
