/** The state of a queue, and the age of its oldest item. */

import { Badge } from '../../components/inline.js'
import type { Data } from '../../state/api.js'
import { formatSpan } from '../../text/format.js'

type Backlog = Pick<Data<'queue'>, 'depth' | 'oldestMs' | 'isNoneDue'>

/** Whether items are being taken from a queue. */
export function QueueState({ paused, consumers, depth, error }: Data<'queues'>['items'][number]) {
  if (paused) return <Badge tone="warn">paused</Badge>
  if (consumers > 0 && error !== undefined) return <Badge tone="bad">failing</Badge>
  if (consumers > 0) return <Badge tone="good">active</Badge>
  return <Badge tone={depth > 0 ? 'warn' : 'plain'}>no consumer</Badge>
}

/** Returns 0 for an empty queue, and undefined if all items are delayed or the time is unknown. */
export function findAgeMs({ depth, oldestMs }: Backlog, nowMs: number): number | undefined {
  if (depth === 0) return 0
  return oldestMs === undefined ? undefined : Math.max(0, nowMs - oldestMs)
}

/** Formats the age of the oldest item. */
export function describeAge(queue: Backlog, nowMs: number): string {
  if (queue.depth === 0) return 'none'
  if (queue.isNoneDue) return 'none due'
  const ageMs = findAgeMs(queue, nowMs)
  return ageMs === undefined ? 'unknown' : formatSpan(ageMs)
}
