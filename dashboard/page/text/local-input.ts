/** The format of `<input type="datetime-local">`. `Date.parse` reads it back. */

/** Formats a time in the visitor's zone. */
export function toLocalInput(timeMs: number): string {
  const offsetMs = new Date(timeMs).getTimezoneOffset() * 60_000
  return new Date(timeMs - offsetMs).toJSON()?.slice(0, 19) ?? ''
}
