/**
 * Lets the callers of one session share their places in a queue, so that an overloaded lock keeps
 * serving. Under overload, the oldest places belong to callers whose time is nearly up. If each took
 * its place with it, the lock would pass from one withdrawn key to the next.
 */

import type { SessionLease } from '../core/session/session-lease.js'
import { WaitContext } from '../core/waiting/wait-context.js'

/** For an attempt whose caller may change. */
export interface PlaceReads {
  /** Called before the attempt reads its position. */
  onRead(): void
  /** Whether the present caller has called after the last read began. */
  isOutdated(): boolean
  /** Whether the session had got a higher token before the present caller called. */
  isOvertaken(token: number): boolean
  /** Called when the attempt has lost its place, and before it joins again. */
  onWithdrawn(): void
}

/** A running attempt to get the lock. It has no time limit of its own. */
interface Place {
  readonly waiting: WaitContext
  readonly outcome: Promise<unknown>
}

interface Caller {
  /** Position among all calls of the group, from 1. */
  readonly number: number
  /** The queue's `highestToken` at the time of the call. */
  readonly tokenFloor: number
  readonly waiting: WaitContext
  resolve(outcome: Promise<unknown>): void
}

/** Both lists are oldest first. Each caller waits for the place with the same index. */
interface Group {
  callCount: number
  readonly callers: Caller[]
  readonly places: Place[]
}

/** The waiting callers of one session and one lock. */
interface Queue {
  /** The highest token that the session has got while any of them waited. */
  highestToken: number
  readonly groups: Map<string, Group>
}

const queuesBySession = new WeakMap<SessionLease, Map<string, Queue>>()

/**
 * Keeps later callers out of the places that a grant has overtaken, as a permit with a higher limit
 * does. They would get a lower token than a holder before their call.
 */
export function recordGrant(session: SessionLease, label: string, token: number): void {
  const queue = queuesBySession.get(session)?.get(label)
  if (queue !== undefined) queue.highestToken = Math.max(queue.highestToken, token)
}

/**
 * Adds a caller and a place. If the caller's wait ends, later callers move up by one place, and the
 * newest place is given up. The outcome of each attempt goes to exactly one caller.
 *
 * @param label identifies the lock.
 * @param groupId equal for callers whose attempts are interchangeable.
 * @param attempt acquires the lock, or leaves the queue and rejects when its wait ends.
 */
export function waitInSharedPlace<Held>(
  session: SessionLease,
  label: string,
  groupId: string,
  callerWait: WaitContext,
  attempt: (waiting: WaitContext, reads?: PlaceReads) => Promise<Held>,
): Promise<Held> {
  if (callerWait.hasEnded) return attempt(callerWait)
  const waiting = new WaitContext(session, {}, 'A place in a queue')
  const queues = queuesBySession.get(session) ?? new Map<string, Queue>()
  const queue = queues.get(label) ?? { highestToken: 0, groups: new Map<string, Group>() }
  queuesBySession.set(session, queues.set(label, queue))
  const { groups, highestToken: tokenFloor } = queue
  const group = groups.get(groupId) ?? { callCount: 0, callers: [], places: [] }
  groups.set(groupId, group)
  const { callers, places } = group
  const number = ++group.callCount
  let callsBeforeRead = number
  const reads: PlaceReads = {
    onRead: () => {
      callsBeforeRead = group.callCount
    },
    isOutdated: () => (callers[places.indexOf(place)]?.number ?? 0) > callsBeforeRead,
    isOvertaken: (token) => token < (callers[places.indexOf(place)]?.tokenFloor ?? 0),
    onWithdrawn: () => callers[places.indexOf(place)]?.waiting.timeOutIfOverdue(),
  }
  const place: Place = { waiting, outcome: attempt(waiting, reads) }
  const assign = (callerIndex: number, placeIndex: number) => {
    const assigned = places.splice(placeIndex, 1)[0]!
    callers.splice(callerIndex, 1)[0]!.resolve(assigned.outcome)
    if (callers.length === 0) groups.delete(groupId)
    if (groups.size === 0) queues.delete(label)
    assigned.waiting.close()
    return assigned
  }
  const onSettled = () => {
    const index = waiting.isClosed ? -1 : places.indexOf(place)
    if (index >= 0) assign(index, index)
  }
  place.outcome.then(onSettled, onSettled)
  return new Promise<Held>((resolve) => {
    const caller: Caller = {
      number,
      tokenFloor,
      resolve: resolve as Caller['resolve'],
      waiting: callerWait,
    }
    callers.push(caller)
    places.push(place)
    callerWait.setObstacle(() => places[callers.indexOf(caller)]?.waiting.obstacle)
    callerWait.onEnd((error) => {
      const index = callers.indexOf(caller)
      if (index >= 0) assign(index, -1).waiting.end(error)
    })
  })
}
