/** Deletes a key that no caller holds: a late request has created it, or its deletion has failed. */

import { runInCleanContext, sleep } from '../../../client/internal.js'
import { keepWatching } from '../retry/read-and-watch.js'
import { deleteLeftoverKey, type OwnKey, readKey } from './own-key.js'

/** Delay before a failed deletion of a stray key is retried, in milliseconds. */
const SWEEP_RETRY_DELAY_MS = 1_000

/** The `LocalLock` of the key. No caller uses the key while it is being deleted. */
interface KeyLock extends OwnKey {
  acquire(waiting: undefined): Promise<unknown>
  release(): void
}

/** Cleans up one key of a session. */
export class StrayKeys {
  readonly #lock: KeyLock
  #isWatching = false
  #isSweeping = false

  constructor(lock: KeyLock) {
    this.#lock = lock
  }

  get isActive(): boolean {
    return this.#isWatching || this.#isSweeping
  }

  /** Sweeps whenever the key is put, until the session is lost. */
  watch(startRevision: number): void {
    if (this.#isWatching || !this.#lock.session.alive) return
    this.#isWatching = true
    void runInCleanContext(() => this.#watch(startRevision))
  }

  #watch(from: number): Promise<void> {
    const { session, key } = this.#lock
    const { client, signal } = session
    return keepWatching(client, signal, async (isRestart) => {
      const found = isRestart ? await readKey(session, key) : undefined
      if (found?.kv !== undefined) void this.sweep()
      const startRevision = found ? found.revision + 1 : from
      for await (const _put of client.watch(key, { startRevision, filters: ['no-delete'], signal }))
        void this.sweep()
    })
  }

  /**
   * Deletes a stray key when the lock is free. Retries until it succeeds or the session is lost.
   */
  async sweep(): Promise<void> {
    if (this.#isSweeping) return
    this.#isSweeping = true
    const { client, signal } = this.#lock.session
    while (!(await this.#trySweep()) && this.#lock.session.alive)
      await sleep(client.clock, SWEEP_RETRY_DELAY_MS, signal)
  }

  /** Returns false if a stray key may remain. */
  async #trySweep(): Promise<boolean> {
    try {
      await this.#lock.acquire(undefined)
    } catch {
      return false
    }
    this.#isSweeping = false
    try {
      await deleteLeftoverKey(this.#lock)
      return true
    } catch {
      this.#isSweeping = true
      return false
    } finally {
      this.#lock.release()
    }
  }
}
