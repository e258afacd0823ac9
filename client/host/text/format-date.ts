/** Formats times for messages and tables. */

/** Formats a time in UTC, to the second. */
export function formatDate(timeMs: number): string {
  return new Date(timeMs).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? 'unknown'
}
