/**
 * Lets the callers of one session share their places in a queue, so that an overloaded lock keeps
 * serving. Under overload, the oldest places belong to callers whose time is nearly up. If each took
 * its place with it, the lock would pass from one withdrawn key to the next.
 *
 * A caller must get a higher token than every holder before its call. Where a newer key can pass an
 * older one, a caller therefore moves only into places that a read after its call shows as not passed.
 */

import type { SessionLease } from '../core/session/session-lease.js'
import { WaitContext } from '../core/waiting/wait-context.js'
import type { KeyRequest, PlaceReads } from './lock-protocol.js'

/** A running attempt to get the lock. It has no time limit of its own. */
interface Place {
  readonly waiting: WaitContext
  readonly outcome: Promise<unknown>
  /** The token of its key. 0 until that is known to be blocked. */
  token: number
}

interface Caller {
  /** Position among all calls of the group, from 1. */
  readonly number: number
  /** The lowest token of a place into which it may move. */
  tokenFloor: number
  readonly waiting: WaitContext
  resolve: (outcome: Promise<unknown>) => void
}

/** Both lists are oldest first. Each caller waits for the place with the same index. */
interface Group {
  callCount: number
  readonly callers: Caller[]
  readonly places: Place[]
}

const groupsBySession = new WeakMap<SessionLease, Map<string, Group>>()

/**
 * Adds a caller and a place. If the caller's wait ends, later callers move up by one place as far as
 * they may, and the place that remains is given up. The outcome of each attempt goes to exactly one caller.
 *
 * @param request callers with equal ones form a group, since their attempts are interchangeable.
 * @param attempt acquires the lock, or leaves the queue and rejects when its wait ends.
 */
export function waitInSharedPlace<Held>(
  session: SessionLease,
  request: KeyRequest,
  callerWait: WaitContext,
  attempt: (waiting: WaitContext, reads?: PlaceReads) => Promise<Held>,
): Promise<Held> {
  if (callerWait.hasEnded) return attempt(callerWait)
  const waiting = new WaitContext(session, request)
  const groupId = toGroupId(request)
  const groups = groupsBySession.getOrInsertComputed(session, () => new Map())
  const group = groups.getOrInsertComputed(groupId, createGroup)
  const { callers, places } = group
  const number = ++group.callCount
  let callsBeforeRead = number
  const reads: PlaceReads = {
    onRead: () => {
      callsBeforeRead = group.callCount
    },
    isOutdated: () => (callers[places.indexOf(place)]?.number ?? 0) > callsBeforeRead,
    onBlocked: (token, { oldestUnpassed = Number.POSITIVE_INFINITY }) => {
      place.token = token
      caller.tokenFloor = Math.min(caller.tokenFloor, oldestUnpassed)
    },
    onWithdrawn: () => callers[places.indexOf(place)]?.waiting.timeOutIfOverdue(),
  }
  const place: Place = { waiting, outcome: attempt(waiting, reads), token: 0 }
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
  const caller: Caller = {
    number,
    tokenFloor: request.policy.allowsPassing ? Number.POSITIVE_INFINITY : 0,
    waiting: callerWait,
    resolve: () => {},
  }
  return new Promise<Held>((resolve) => {
    caller.resolve = resolve as Caller['resolve']
    callers.push(caller)
    places.push(place)
    callerWait.setObstacle(() => places[callers.indexOf(caller)]?.waiting.obstacle)
    callerWait.onEnd((error) => {
      const index = callers.indexOf(caller)
      if (index >= 0) assign(index, findSparePlace(group, index)).waiting.end(error)
    })
  })
}

function createGroup(): Group {
  return { callCount: 0, callers: [], places: [] }
}

/** The length tells the value from the label. A reentrant caller's owner is its value. */
function toGroupId({ label, value, shareAs }: KeyRequest): string {
  const text = typeof value === 'string' ? `t${value}` : `b${Buffer.from(value).toString('base64')}`
  return `${shareAs === undefined ? '' : 'shared '}${text.length} ${text}${label}`
}

/** Returns the index of the place that is left over if the caller at this index leaves. */
function findSparePlace({ callers, places }: Group, index: number): number {
  let spare = index
  while (spare + 1 < callers.length && callers[spare + 1]!.tokenFloor <= places[spare]!.token)
    spare++
  return spare
}
