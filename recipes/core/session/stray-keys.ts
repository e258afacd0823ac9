/** Deletes a key that no caller holds: a late request has created it, or its deletion has failed. */

import { runInCleanContext, sleep } from '../../../client/internal.js'
import { keepWatching } from '../retry/read-and-watch.js'
import { readKey } from './own-key.js'
import type { SessionLease } from './session-lease.js'

/** Delay before a failed deletion of a stray key is retried, in milliseconds. */
const SWEEP_RETRY_DELAY_MS = 1_000

/** The `LocalLock` of the key. No caller uses the key while it is being deleted. */
interface KeyLock {
  readonly session: SessionLease
  readonly key: string
  tryAcquire(): boolean
  wait(waiting: undefined): Promise<unknown>
  deleteLeftover(): Promise<void>
  release(): void
}

/** Cleans up one key of a session. */
export class StrayKeys {
  readonly #lock: KeyLock
  #isWatching = false
  #isSweeping = false
  /** Whether the key may have been put since the sweep last read it. */
  #isDue = false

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

  /** Deletes a stray key when the lock is free. Retries until it succeeds or the session is lost. */
  async sweep(): Promise<void> {
    const lock = this.#lock
    const { session } = lock
    this.#isDue = true
    if (this.#isSweeping) return
    this.#isSweeping = true
    while (this.#isSweeping) {
      let isLocked = false
      try {
        isLocked = lock.tryAcquire() || (await lock.wait(undefined)) === undefined
        this.#isDue = false
        await lock.deleteLeftover()
        this.#isSweeping = this.#isDue && session.alive
        lock.release()
      } catch {
        if (isLocked) lock.release()
        await sleep(session.client.clock, SWEEP_RETRY_DELAY_MS, session.signal)
        this.#isSweeping = session.alive
      }
    }
  }
}
