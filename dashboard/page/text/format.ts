/** Formats times, numbers and names. Text from the store goes through {@link escapeText}. */

export { escapeText } from '../../../client/host/text/escape-text.js'
export {
  countOf,
  formatLimits,
  formatShares,
  formatSince,
  formatSpan,
  formatWhen,
  SHARD_PROBLEMS,
} from '../../../recipes/inspect/wording.js'

/** Formats a date and time in the visitor's zone, or in `timeZone`. */
export function formatTime(
  timeMs: number,
  timeZone?: string,
  dateStyle: 'medium' | 'full' = 'medium',
): string {
  try {
    const zone = timeZone === undefined ? {} : { timeZone }
    return new Date(timeMs).toLocaleString(undefined, {
      dateStyle,
      timeStyle: 'medium',
      ...zone,
    })
  } catch {
    // The browser does not know the zone.
    return new Date(timeMs).toUTCString()
  }
}

/** Formats a time of day in the visitor's zone. */
export function formatClock(timeMs: number): string {
  return new Date(timeMs).toLocaleTimeString()
}

/** Formats a number with separators. */
export function formatNumber(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: 1 })
}

/** Formats a size such as `1.5 MiB`. */
export function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return `${formatNumber(bytes / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

/** Formats the decimal id of a lease or member in hexadecimal, as the commands do. */
export function formatId(id: string): string {
  return BigInt.asUintN(64, BigInt(id)).toString(16)
}

interface Named {
  readonly name: string
  readonly path: string
}

/** Returns the name that means only this recipe to an `Inspector` and to the commands. */
export function toExactName(one: Named, all: readonly Named[] = []): string {
  return one.name === one.path || hasNamesake(one, all) ? `./${one.path}` : one.name
}

/** Returns the name for a list, or the path if another row has the same name. */
export function toShownName(one: Named, all: readonly Named[]): string {
  return hasNamesake(one, all) ? one.path : one.name
}

function hasNamesake(one: Named, all: readonly Named[]): boolean {
  return all.some(({ name, path }) => name === one.name && path !== one.path)
}

/** Cuts a text for a table cell. */
export function abbreviate(text: string, charsMax = 120): string {
  return text.length > charsMax ? `${text.slice(0, charsMax)}…` : text
}
