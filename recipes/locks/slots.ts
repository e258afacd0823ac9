/** Chooses keys for sessions that can have several places in the same queue. */

import { ConclaveError, type KeyValue } from '../../client/index.js'
import type { LocalLock } from '../core/session/local-lock.js'
import type { Session } from '../core/session/session.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import type { GrantPolicy } from './grant-policy.js'
import type { KeyOwnership } from './lock-protocol.js'
import { LockAttempt } from './lock-protocol.js'

/** Upper bound on the number of keys that a session can have under one name. */
const SLOTS_MAX = 10_000

/** An ownership that an earlier process left on the lease. */
export interface ResumedOwnership {
  readonly held: KeyOwnership
  readonly kv: KeyValue
}

/**
 * Finds keys for the handles of a session: `<name>/<lease id>`, `<name>/<lease id>-1`, and so on.
 *
 * Each handle has its own place in the queue on the server. Low numbers are reused, so
 * that their local lock can delete the key if a request that got no response creates it late.
 */
export class Slots {
  readonly #session: Session
  readonly #first: string

  constructor(session: Session, name: string) {
    this.#session = session
    this.#first = session.keyUnder(name)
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
    if (free === SLOTS_MAX) for (free = 0; free < SLOTS_MAX && this.#isUsed(free); ) free++
    if (free < SLOTS_MAX) return this.#getLocalLock(free)
    const text = `More than ${SLOTS_MAX} callers on one session hold or wait for the key ${this.#first}.`
    throw new ConclaveError('too-many-requests', text)
  }

  /**
   * Returns the oldest granted key that an earlier process left on the lease. Deletes older keys
   * that have not been granted.
   *
   * @param label subject of error messages, such as "The lock 'a'".
   * @param read reads the keys that may be on the lease, oldest first.
   * @param policyOf returns the grant policy of a key. Undefined if the key is not part of this
   *   queue.
   */
  async resume(
    label: string,
    read: (signal: AbortSignal) => Promise<KeyValue[]>,
    policyOf: (kv: KeyValue) => GrantPolicy | undefined,
    waiting: WaitContext,
  ): Promise<ResumedOwnership | undefined> {
    for (const kv of await read(waiting.signal)) {
      waiting.throwIfEnded()
      const policy = kv.lease === this.#session.id ? policyOf(kv) : undefined
      const localLock = policy && this.#session.getLocalLock(kv.keyString)
      if (policy === undefined || localLock === undefined || localLock.isLocked) continue
      await localLock.acquire(waiting)
      const attempt = new LockAttempt(policy, localLock, waiting, label, { value: '' })
      const held = await attempt.resume(kv.createRevision)
      if (held !== undefined) return { held, kv }
    }
    return undefined
  }

  #getLocalLock(slot: number): LocalLock {
    return this.#session.getLocalLock(slot === 0 ? this.#first : `${this.#first}-${slot}`)
  }

  #isUsed(slot: number): boolean {
    const localLock = this.#getLocalLock(slot)
    localLock.discardIfUnused()
    return localLock.isLocked
  }
}
