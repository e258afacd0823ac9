/** Parses Go's booleans and durations (`90s`, `1h30m`, `1.5h`), for the client and the server. */

const UNIT_MS: Readonly<Record<string, number>> = {
  // Go accepts both the micro sign and the Greek letter mu.
  ...{ ns: 1e-6, us: 1e-3, '\u00b5s': 1e-3, '\u03bcs': 1e-3, ms: 1 },
  ...{ s: 1_000, m: 60_000, h: 3_600_000 },
}

/** Replaces a timeout or interval of 0, which means none: the longest time of a timer, 24 days. */
export const NO_LIMIT_MS = 2 ** 31 - 1

/** Parses a boolean like `strconv.ParseBool`. Returns undefined if the text is not valid. */
export function readGoBoolean(text: string): boolean | undefined {
  if (/^(1|t|T|true|TRUE|True)$/.test(text)) return true
  return /^(0|f|F|false|FALSE|False)$/.test(text) ? false : undefined
}

/**
 * Parses a duration like `time.ParseDuration`, but without its limit of 292 years. Returns
 * milliseconds, or the unit that is unknown or empty. There is no unit if a number is missing.
 */
export function readGoDuration(text: string): number | { readonly unit?: string } {
  let rest = text.replace(/^[+-]/, '')
  if (rest === '0') return 0
  let ms = 0
  do {
    const [all, number, unit = ''] = /^(\d+\.?\d*|\.\d+)([^\d.]*)/.exec(rest) ?? []
    if (all === undefined) return {}
    if (!Object.hasOwn(UNIT_MS, unit)) return { unit }
    ms += Number(number) * UNIT_MS[unit]!
    rest = rest.slice(all.length)
  } while (rest !== '')
  return text.startsWith('-') ? 0 - ms : ms
}

/**
 * Parses a duration in Go's format. Returns milliseconds, or undefined if the text is not valid or
 * the duration is negative.
 */
export function goDurationMs(text: string): number | undefined {
  const ms = readGoDuration(text)
  return typeof ms === 'number' && ms >= 0 ? ms : undefined
}
