/**
 * Lets the callers of one session share their places in a queue, so that an overloaded lock keeps
 * serving. Under overload, the oldest places belong to callers whose time is nearly up. If each took
 * its place with it, the lock would pass from one withdrawn key to the next.
 */

import type { SessionLease } from '../core/session/session-lease.js'
import { WaitContext } from '../core/waiting/wait-context.js'
import type { KeyOwnership, PlaceReads } from './lock-protocol.js'

/** A running attempt to get the lock. It has no time limit of its own. */
interface Place {
  readonly waiting: WaitContext
  readonly outcome: Promise<KeyOwnership>
}

interface Caller {
  /** Position among all calls of the group, from 1. */
  readonly number: number
  readonly waiting: WaitContext
  resolve(outcome: Promise<KeyOwnership>): void
}

/** Both lists are oldest first. Each caller waits for the place with the same index. */
interface Group {
  callCount: number
  readonly callers: Caller[]
  readonly places: Place[]
}

const groupsBySession = new WeakMap<SessionLease, Map<string, Group>>()

/**
 * Adds a caller and a place. If the caller's wait ends, later callers move up by one place, and the
 * newest place is given up. The outcome of each attempt goes to exactly one caller.
 *
 * @param groupId equal for callers whose attempts are interchangeable.
 * @param attempt acquires the lock, or leaves the queue and rejects when its wait ends.
 */
export function waitInSharedPlace(
  session: SessionLease,
  groupId: string,
  callerWait: WaitContext,
  attempt: (waiting: WaitContext, reads?: PlaceReads) => Promise<KeyOwnership>,
): Promise<KeyOwnership> {
  if (callerWait.hasEnded) return attempt(callerWait)
  const waiting = new WaitContext(session, {}, 'A place in a queue')
  const groups = groupsBySession.get(session) ?? new Map<string, Group>()
  const group = groups.get(groupId) ?? { callCount: 0, callers: [], places: [] }
  groupsBySession.set(session, groups.set(groupId, group))
  const { callers, places } = group
  const number = ++group.callCount
  let callsBeforeRead = number
  const reads: PlaceReads = {
    onRead: () => {
      callsBeforeRead = group.callCount
    },
    isOutdated: () => (callers[places.indexOf(place)]?.number ?? 0) > callsBeforeRead,
    onWithdrawn: () => callers[places.indexOf(place)]?.waiting.timeOutIfOverdue(),
  }
  const place: Place = { waiting, outcome: attempt(waiting, reads) }
  const assign = (callerIndex: number, placeIndex: number) => {
    const assigned = places.splice(placeIndex, 1)[0]!
    callers.splice(callerIndex, 1)[0]!.resolve(assigned.outcome)
    if (callers.length === 0) groups.delete(groupId)
    assigned.waiting.close()
    return assigned
  }
  const onSettled = () => {
    const index = waiting.isClosed ? -1 : places.indexOf(place)
    if (index >= 0) assign(index, index)
  }
  place.outcome.then(onSettled, onSettled)
  return new Promise((resolve) => {
    const caller = { number, resolve, waiting: callerWait }
    callers.push(caller)
    places.push(place)
    callerWait.setObstacle(() => places[callers.indexOf(caller)]?.waiting.obstacle)
    callerWait.onEnd((error) => {
      const index = callers.indexOf(caller)
      if (index >= 0) assign(index, -1).waiting.end(error)
    })
  })
}
