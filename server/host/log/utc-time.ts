/** Formats points in time. */

/** Formats milliseconds since 1970 like Go's RFC3339Nano: in UTC, without trailing zeros. */
export function formatUtcTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.?0*Z$/, 'Z')
}
