/** The spans of time that a queue's charts can show. The page shares this file. */

/** Labels by milliseconds, shortest first. */
export const SPANS: ReadonlyMap<number, string> = new Map([
  [15 * 60_000, '15 minutes'],
  [2 * 3_600_000, '2 hours'],
  [24 * 3_600_000, '24 hours'],
])

/** Their lengths in milliseconds. */
export const SPANS_MS = [...SPANS.keys()]
