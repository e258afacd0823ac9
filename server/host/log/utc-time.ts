/** Formats points in time. */

/** Formats milliseconds since 1970 like Go's RFC3339Nano: in UTC, without trailing zeros. */
export function formatUtcTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.?0*Z$/, 'Z')
}

/** Formats a time for a file name, in UTC and whole seconds: `20270131T235959Z`. */
export function formatUtcStamp(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '')
}

/** Parses a result of {@link formatUtcStamp}. Returns undefined for any other text. */
export function parseUtcStamp(text: string): number | undefined {
  const iso = text.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)/, '$1-$2-$3:$4:')
  const timeMs = Date.parse(iso)
  return !Number.isNaN(timeMs) && formatUtcStamp(timeMs) === text ? timeMs : undefined
}
