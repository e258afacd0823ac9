/** Chooses keys for sessions that can have several places in the same queue. */

import { ConclaveError } from '../../client/index.js'
import type { KeyTraits } from '../core/session/key-fence.js'
import type { LocalLock } from '../core/session/local-lock.js'
import type { Session } from '../core/session/session.js'
import type { ResumableQueue } from './grant-policy.js'

/** Upper bound on the number of keys that a session can have under one name. */
const SLOTS_MAX = 10_000

/**
 * Finds keys for the handles of a session: `<name>/<lease id>`, `<name>/<lease id>-1`, and so on.
 *
 * Each handle has its own place in the queue on the server. Low numbers are reused, so
 * that their local lock can delete the key if a request that got no response creates it late.
 */
export class Slots {
  readonly #session: Session
  readonly #first: string
  readonly #traits: KeyTraits | undefined

  constructor(session: Session, name: string, queue: ResumableQueue) {
    this.#session = session
    this.#first = session.keyUnder(name)
    this.#traits = queue.getTraits?.(this.#first)
  }

  /**
   * Returns a free local lock. Acquire it before the next `await`.
   *
   * @throws {ConclaveError} `too-many-requests`.
   */
  findFree(): LocalLock {
    // Bisects between a slot in use and a free one, so that a burst of callers takes linear time.
    let [used, free] = [-1, 0]
    while (free < SLOTS_MAX && this.#isUsed(free)) [used, free] = [free, 2 * free + 1]
    free = Math.min(free, SLOTS_MAX)
    while (free - used > 1) {
      const middle = (used + free) >> 1
      if (this.#isUsed(middle)) used = middle
      else free = middle
    }
    if (free === SLOTS_MAX) for (free = 0; free < SLOTS_MAX && this.#isUsed(free);) free++
    if (free < SLOTS_MAX) return this.#getLocalLock(free)
    const text = `More than ${SLOTS_MAX} callers on one session hold or wait for the key ${this.#first}.`
    throw new ConclaveError('too-many-requests', text)
  }

  #getLocalLock(slot: number): LocalLock {
    const localLock = this.#session.getLocalLock(
      slot === 0 ? this.#first : `${this.#first}-${slot}`,
    )
    localLock.traits = this.#traits
    return localLock
  }

  #isUsed(slot: number): boolean {
    const localLock = this.#getLocalLock(slot)
    localLock.discardIfUnused()
    return localLock.isLocked
  }
}
