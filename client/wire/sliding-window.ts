/**
 * A sliding window: the log of the permits that were granted in the last interval. Rate limiters,
 * the leader and a queue's dispatcher all count with it.
 *
 * The permits of one step of time share an entry, and count from the last of them. The log thus has
 * one entry per step at any limit, and a permit counts up to one step too long.
 */

/** The time of an entry's last permit in milliseconds, and its number of permits. Oldest first. */
export type WindowLog = readonly (readonly [lastMs: number, count: number])[]

/** Returns the entries that still count at `nowMs`. */
export function dropExpired(log: WindowLog, intervalMs: number, nowMs: number): WindowLog {
  const isLive = ([lastMs]: WindowLog[number]) => nowMs < lastMs + intervalMs
  return log[0] === undefined || isLive(log[0]) ? log : log.filter(isLive)
}

/** Returns the number of permits in the log. */
export function countPermits(log: WindowLog): number {
  return log.reduce((sum, entry) => sum + entry[1], 0)
}

/** Returns the log with `count` more permits, which were granted at `atMs`. */
export function addPermits(log: WindowLog, count: number, atMs: number, stepMs: number): WindowLog {
  const last = log.at(-1)
  if (last === undefined || Math.floor(atMs / stepMs) > Math.floor(last[0] / stepMs))
    return [...log, [atMs, count]]
  return log.with(-1, [Math.max(atMs, last[0]), last[1] + count])
}

/**
 * Returns when the oldest `count` permits have stopped counting, or all if there are fewer, in
 * milliseconds. Undefined if the log is empty.
 */
export function findExpiry(log: WindowLog, intervalMs: number, count: number): number | undefined {
  let [sum, expiryMs] = [0, undefined as number | undefined]
  for (const entry of log) {
    expiryMs = entry[0] + intervalMs
    sum += entry[1]
    if (sum >= count) break
  }
  return expiryMs
}

/** Whether a parsed value is a log. */
export function isWindowLog(value: unknown): value is WindowLog {
  const isEntry = (one: number[]) => Number.isFinite(one?.[0]) && Number.isFinite(one[1])
  return Array.isArray(value) && value.every(isEntry)
}
