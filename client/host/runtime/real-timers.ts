/**
 * Node's own timers, even while a test has replaced the global ones. Leases and elections run in
 * real time, so a client or member that waited for a fake timer would hang.
 */

import * as timers from 'node:timers'

/** Returns what the fake timers of Jest, Vitest or Sinon have replaced. Their clock keeps it. */
function findReal<T>(value: T, name: string): T {
  return (value as { clock?: Record<string, T> }).clock?.[`_${name}`] ?? value
}

export const setTimeout = findReal(timers.setTimeout, 'setTimeout')
export const clearTimeout = findReal(timers.clearTimeout, 'clearTimeout')
export const setImmediate = findReal(timers.setImmediate, 'setImmediate')
export const performance = findReal(globalThis.performance, 'performance')
export const RealDate = findReal(globalThis.Date, 'Date')

export function queueMicrotask(run: () => void): void {
  findReal(globalThis.queueMicrotask, 'queueMicrotask')(run)
}
