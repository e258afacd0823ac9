/**
 * Lets the callers of one session share their places in a queue, so that an overloaded lock keeps
 * serving. Under overload, the oldest places belong to callers whose time is nearly up. If each took
 * its place with it, the lock would pass from one withdrawn key to the next.
 */

import type { SessionLease } from '../core/session/session-lease.js'
import { WaitContext } from '../core/waiting/wait-context.js'
import type { KeyOwnership } from './lock-protocol.js'

/** A running attempt to get the lock. It has no time limit of its own. */
interface Place {
  readonly waiting: WaitContext
  readonly outcome: Promise<KeyOwnership>
}

/** Both lists are oldest first. Each caller waits for the place with the same index. */
interface Group {
  readonly callers: ((outcome: Promise<KeyOwnership>) => void)[]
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
  attempt: (waiting: WaitContext) => Promise<KeyOwnership>,
): Promise<KeyOwnership> {
  if (callerWait.hasEnded) return attempt(callerWait)
  const waiting = new WaitContext(session, {}, 'A place in a queue')
  const place = { waiting, outcome: attempt(waiting) }
  const groups = groupsBySession.get(session) ?? new Map<string, Group>()
  const group = groups.get(groupId) ?? { callers: [], places: [] }
  groupsBySession.set(session, groups.set(groupId, group))
  const { callers, places } = group
  const assign = (callerIndex: number, placeIndex: number) => {
    const assigned = places.splice(placeIndex, 1)[0]!
    callers.splice(callerIndex, 1)[0]!(assigned.outcome)
    if (callers.length === 0) groups.delete(groupId)
    assigned.waiting.close()
    return assigned
  }
  const onSettled = () => {
    const index = waiting.isClosed ? -1 : places.indexOf(place)
    if (index >= 0) assign(index, index)
  }
  place.outcome.then(onSettled, onSettled)
  return new Promise((caller) => {
    callers.push(caller)
    places.push(place)
    callerWait.setObstacle(() => places[callers.indexOf(caller)]?.waiting.obstacle)
    callerWait.onEnd((error) => {
      const index = callers.indexOf(caller)
      if (index >= 0) assign(index, -1).waiting.end(error)
    })
  })
}
