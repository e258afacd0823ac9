/** Chooses keys for sessions that can have several places in the same queue. */

import { ConclaveError } from '../../client/index.js'
import type { LocalLock } from '../core/session/local-lock.js'
import type { Session } from '../core/session/session.js'
import type { ResumableQueue } from './grant-policy.js'

/** Upper bound on the number of keys that a session can have under one name. */
const SLOTS_MAX = 10_000

/**
 * Returns a free local lock for one of the keys `<name>/<lease id>`, `<name>/<lease id>-1`, and so on.
 * Acquire it before the next `await`.
 *
 * Each handle has its own place in the queue on the server. Low numbers are reused, so
 * that their local lock can delete the key if a request that got no response creates it late.
 *
 * @throws {ConclaveError} `too-many-requests`.
 */
export function findFreeSlot(session: Session, name: string, queue: ResumableQueue): LocalLock {
  const first = session.keyUnder(name)
  const toKey = (slot: number) => (slot === 0 ? first : `${first}-${slot}`)
  const isUsed = (slot: number) => session.isKeyInUse(toKey(slot))
  // Bisects between a slot in use and a free one, so that a burst of callers takes linear time.
  let used = -1
  let free = 0
  for (; free < SLOTS_MAX && isUsed(free); free = 2 * free + 1) used = free
  free = Math.min(free, SLOTS_MAX)
  while (free - used > 1) {
    const middle = (used + free) >> 1
    if (isUsed(middle)) used = middle
    else free = middle
  }
  if (free === SLOTS_MAX) for (free = 0; free < SLOTS_MAX && isUsed(free);) free++
  if (free === SLOTS_MAX) {
    const text = `More than ${SLOTS_MAX} callers on one session hold or wait for the key ${first}.`
    throw new ConclaveError('too-many-requests', text)
  }
  const localLock = session.getLocalLock(toKey(free))
  localLock.traits = queue.getTraits?.(first)
  return localLock
}
