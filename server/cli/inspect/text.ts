/** Formats text from the store, times and columns for a terminal. */

const UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
] as const

/** Cuts a text to 80 characters. */
export function shorten(text: string): string {
  const chars = [...text.slice(0, 200)]
  return chars.length > 80 ? `${chars.slice(0, 79).join('')}…` : text
}

/** Formats a duration such as `250ms`, `42s`, `3m` or `2h5m`. */
export function formatSpan(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))}ms`
  const seconds = Math.floor(ms / 1_000)
  const at = UNITS.findIndex(([, size]) => seconds >= size)
  if (at < 0) return `${seconds}s`
  const [[unit, size], smaller] = [UNITS[at]!, UNITS[at + 1]]
  const rest = smaller && Math.floor((seconds % size) / smaller[1])
  return `${Math.floor(seconds / size)}${unit}${rest ? `${rest}${smaller[0]}` : ''}`
}

/** Formats a time as `3m ago`, `in 2h5m`, `now` or `unknown`. */
export function formatWhen(timeMs: number | undefined, nowMs: number): string {
  if (timeMs === undefined || !Number.isFinite(timeMs)) return 'unknown'
  if (Math.abs(timeMs - nowMs) < 1_000) return 'now'
  return timeMs < nowMs ? `${formatSpan(nowMs - timeMs)} ago` : `in ${formatSpan(timeMs - nowMs)}`
}

/** Formats a time in UTC, to the second. */
export function formatDate(timeMs: number): string {
  return new Date(timeMs).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? 'unknown'
}

/** Formats a number with its noun, such as `1 item` or `2 items`. */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Aligns rows in columns. */
export function formatColumns(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0]!.map((_, i) => rows.reduce((max, row) => Math.max(max, row[i]!.length), 0))
  return rows.map((row) =>
    row.map((cell, i) => (i === row.length - 1 ? cell : cell.padEnd(widths[i]!))).join('  '),
  )
}
