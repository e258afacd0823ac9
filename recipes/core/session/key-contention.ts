/** Tells callers that do not want to wait whether a key that another caller uses is really busy. */

import type { WaitContext } from '../waiting/wait-context.js'

/** What the cluster has told the caller that has a local lock. No grant depends on it. */
export class KeyContention {
  /** Whether the cluster has confirmed that the current caller holds the key or waits for it. */
  #isConfirmed = false
  /** Callers of {@link isBusy} that wait for the current caller's response. */
  #observers: Set<(isBusy: boolean) => void> | undefined

  /**
   * While the lock is taken: whether the key is held or contended. If the current caller still waits
   * for the cluster, which may be down, this waits too. After `false`, get the lock from its session
   * again and check `isLocked`.
   *
   * @throws the error that ended the wait.
   */
  async isBusy(waiting: WaitContext): Promise<boolean> {
    if (this.#isConfirmed) return true
    let observer = (_isBusy: boolean) => {}
    const answer = new Promise<boolean>((resolve) => {
      observer = resolve
    })
    this.#observers ??= new Set()
    this.#observers.add(observer)
    return waiting.race(answer, 0).finally(() => this.#observers?.delete(observer))
  }

  /** Records whether the current caller's key is in the queue on the server, and is to stay there. */
  setConfirmed(isConfirmed: boolean): void {
    this.#isConfirmed = isConfirmed
    if (isConfirmed) this.notifyObservers(true)
  }

  /** Answers the waiting calls of {@link isBusy}. */
  notifyObservers(isBusy: boolean): void {
    for (const observer of this.#observers ?? []) observer(isBusy)
    this.#observers = undefined
  }
}
