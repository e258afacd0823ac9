/** The tables of `conclave queue`. */

import {
  type DeadLetter,
  type DeadLetterError,
  formatSpan,
  formatWhen,
  type ItemDetails,
  type ItemGroupSummary,
  type QueuedItem,
  type QueueStats,
  type QueueSummary,
} from '../../../recipes/internal.js'
import type { Columns } from './inspection.js'
import { shorten } from './text.js'

/** For `queue ls`. */
export const QUEUES: Columns<QueueSummary> = {
  QUEUE: ({ name }) => name,
  DEPTH: ({ depth }) => depth,
  INFLIGHT: ({ inflight }) => inflight,
  OLDEST: ({ depth, oldestMs }, nowMs) => (depth === 0 ? undefined : formatWhen(oldestMs, nowMs)),
  DEAD: ({ dead }) => dead,
  CONSUMERS: ({ consumers }) => consumers,
  STATE: ({ paused, pausedUntilMs, error }, nowMs) => {
    if (pausedUntilMs !== undefined) return `paused for ${formatSpan(pausedUntilMs - nowMs)}`
    if (paused) return 'paused'
    return error === undefined ? 'active' : `failing: ${shorten(error)}`
  },
}

/** For `queue peek`. */
export const ITEMS: Columns<QueuedItem> = {
  ID: ({ id }) => id,
  STATE: (item, nowMs) =>
    describeState(item, nowMs) +
    (item.progress === undefined ? '' : `, at ${shorten(JSON.stringify(item.progress))}`),
  ENQUEUED: ({ enqueuedMs }, nowMs) => formatWhen(enqueuedMs, nowMs),
  PRIORITY: ({ priority }) => priority,
  ATTEMPTS: ({ attempts }) => attempts,
  VALUE: ({ value, bytes }) => shorten(value ?? `(${bytes} bytes)`),
  ERROR: ({ error = '' }) => shorten(error),
}

/** For `queue dead`. */
export const DEAD_LETTERS: Columns<DeadLetter<string>> = {
  ID: ({ id }) => id,
  DIED: ({ diedMs }, nowMs) => formatWhen(diedMs || undefined, nowMs),
  ATTEMPTS: ({ attempts }) => attempts,
  VALUE: ({ value = '' }) => shorten(value),
  ERROR: ({ error }) => error,
}

/** For `queue dead --by-error`. */
export const DEAD_ERRORS: Columns<DeadLetterError> = {
  COUNT: ({ count }) => count,
  LAST: ({ lastMs }, nowMs) => formatWhen(lastMs || undefined, nowMs),
  ERROR: ({ error }) => error,
}

/** For `queue done`. */
export const FINISHED: Columns<ItemDetails> = {
  ID: ({ id }) => id,
  STATE: ({ state }) => state,
  ENDED: ({ endedMs }, nowMs) => formatWhen(endedMs, nowMs),
  ATTEMPTS: ({ attempts }) => attempts,
  VALUE: ({ value, bytes }) => shorten(value ?? `(${bytes} bytes)`),
  RESULT: ({ result, problem }) => shorten(problem ?? JSON.stringify(result) ?? ''),
}

/** For `queue groups`. */
export const GROUPS: Columns<ItemGroupSummary> = {
  GROUP: ({ name }) => name,
  WAITING: ({ waiting }) => waiting,
  ACTIVE: ({ active }) => active,
  'HELD BY': ({ heldBy }) => heldBy.join(', '),
}

/** For `queue stats`. */
export const WORKERS: Columns<QueueStats['workers'][number]> = {
  WORKER: ({ owner, id }) => owner || id,
  SLOTS: ({ slots }) => slots,
  INFLIGHT: ({ inflight }) => inflight,
  DONE: ({ acked }) => acked,
  FAILED: ({ failed }) => failed,
}

/** For `queue get`. */
export const ITEM_FIELDS: Columns<ItemDetails> = {
  Id: ({ id }) => id,
  State: describeState,
  Group: ({ group }) => group,
  Enqueued: ({ enqueuedMs }, nowMs) => enqueuedMs && formatWhen(enqueuedMs, nowMs),
  Ended: ({ endedMs }, nowMs) => endedMs && formatWhen(endedMs, nowMs),
  Priority: ({ priority }) => priority,
  Attempts: ({ attempts }) => attempts,
  Value: ({ value, valueHex, bytes }) =>
    valueHex ? `0x${valueHex}` : (value ?? `(${bytes} bytes)`),
  Progress: ({ progress }) => JSON.stringify(progress),
  Result: ({ result }) => JSON.stringify(result),
  Problem: ({ problem }) => problem,
  Error: ({ error }) => error,
}

function describeState(item: ItemDetails, nowMs: number): string {
  const { state, owner, dueMs } = item
  const parts = [
    owner ? `${state} on ${owner}` : state,
    state === 'delayed' && `due ${formatWhen(dueMs, nowMs)}`,
    item.waitsForGroup && 'waits for its group',
    item.holdsGroup && 'holds its group',
    item.isCancelled && 'being cancelled',
  ]
  return parts.filter(Boolean).join(', ')
}
