/** Passes a join that has been sent, with its local lock, to the attempt that continues it. */

import type { LocalLock } from '../core/session/local-lock.js'
import type { JoinResult } from './commit-join.js'

/** A join that is either taken once, or abandoned. */
export class SentJoin {
  readonly #localLock: LocalLock
  readonly #getResult: () => Promise<JoinResult>
  #isOpen = true

  /** @param localLock acquired, and marked as waiting, before the join was sent. */
  constructor(localLock: LocalLock, getResult: () => Promise<JoinResult>) {
    this.#localLock = localLock
    this.#getResult = getResult
  }

  /** Returns the join's result, and leaves the local lock to the caller. Undefined on another session. */
  take(localLock: LocalLock): Promise<JoinResult> | undefined {
    if (localLock !== this.#localLock) this.abandon()
    if (!this.#isOpen) return undefined
    this.#isOpen = false
    return this.#getResult()
  }

  /** Gives up the key and the local lock, unless the join has been taken. */
  abandon(): void {
    const release = () => {
      this.#localLock.deleteKeyLater()
      this.#localLock.release()
    }
    void this.take(this.#localLock)?.then(release, release)
  }
}
