/** Mutual exclusion between callers in this process that need the same key on the same session. */

import { ConclaveError } from '../../../client/index.js'
import type { WaitingKey } from '../../../client/internal.js'
import type { WaitContext } from '../waiting/wait-context.js'
import { KeyContention } from './key-contention.js'
import type { KeyTraits } from './key-fence.js'
import type { SessionLease } from './session-lease.js'
import { StrayKeys } from './stray-keys.js'

/** A held key that reentrant callers share. */
export interface SharedOwnership {
  addHandle(): this
}

interface QueuedCaller {
  /** Callers with the same value share the lock. Undefined if the lock is not reentrant. */
  readonly shareAs: string | undefined
  readonly resolve: (shared: SharedOwnership | undefined) => void
}

/** Upper bound on queued callers. */
const QUEUED_CALLERS_MAX = 100_000

/**
 * A first-come, first-served queue for one key of a session.
 *
 * A session has one key per lock, `<name>/<lease id>`, as with etcd's own clients. Two callers on
 * one session would each mistake that key for their own, so only the first one in this queue uses
 * it. Each caller re-creates the key and gets its own fencing token. Reentrant callers with the
 * same owner share one ownership.
 *
 * The local lock also deletes stray keys. A stray key appears if the server applies a request whose
 * caller has already given up. The deletion waits for this lock, so it never hits a caller's key.
 */
export class LocalLock {
  readonly session: SessionLease
  readonly key: string
  readonly contention = new KeyContention()
  /** Set by the recipe that uses the key. */
  traits: KeyTraits | undefined
  /** Set while the key may exist although no caller has received it, and until the lock is released. */
  waitingKey: WaitingKey | undefined
  readonly #onUnused: () => void
  readonly #queue: QueuedCaller[] = []
  #isLocked = false
  #sharedOwnership: { readonly held: SharedOwnership; readonly shareAs: string } | undefined
  #strayKeys: StrayKeys | undefined

  /** @param onUnused called when the lock is free and no caller is waiting for it. */
  constructor(session: SessionLease, key: string, onUnused: () => void) {
    this.session = session
    this.key = key
    this.#onUnused = onUnused
  }

  /** Whether a caller holds the lock. */
  get isLocked(): boolean {
    return this.#isLocked
  }

  /**
   * Returns another handle to the ownership that callers with this owner share. Undefined if they
   * do not share one.
   */
  acquireShared(shareAs: string | undefined): SharedOwnership | undefined {
    if (shareAs === undefined || this.#sharedOwnership?.shareAs !== shareAs) return undefined
    return this.#sharedOwnership.held.addHandle()
  }

  /**
   * Waits for the lock.
   *
   * @param shareAs owner of a reentrant lock. If this owner already holds the lock, it is shared.
   * @returns the shared ownership. Undefined if the caller is the only holder, which must
   *   {@link release} the lock.
   * @throws the error that ended the wait.
   */
  async acquire(
    waiting: WaitContext | undefined,
    shareAs?: string,
  ): Promise<SharedOwnership | undefined> {
    try {
      waiting?.throwIfEnded()
    } catch (error) {
      this.discardIfUnused()
      throw error
    }
    const shared = this.acquireShared(shareAs)
    if (shared !== undefined) return shared
    if (!this.#isLocked) {
      this.#isLocked = true
      return undefined
    }
    if (this.#queue.length >= QUEUED_CALLERS_MAX)
      throw new ConclaveError(
        'too-many-requests',
        `More than ${QUEUED_CALLERS_MAX} callers in this process are waiting for the key ${this.key}.`,
      )
    waiting?.setObstacle('another caller on the same session is in front')
    return new Promise((resolve, reject) => {
      const grant = (ownership: SharedOwnership | undefined) => {
        removeListener?.()
        resolve(ownership)
      }
      const caller: QueuedCaller = { shareAs, resolve: grant }
      this.#queue.push(caller)
      const removeListener = waiting?.onEnd((error) => {
        // Callers that share their places give up the newest one.
        this.#queue.splice(this.#queue.at(-1) === caller ? -1 : this.#queue.indexOf(caller), 1)
        reject(error)
      })
    })
  }

  /** Shares an ownership with all callers that have the same owner, both queued and future ones. */
  startSharing(held: SharedOwnership, shareAs: string): void {
    this.#sharedOwnership = { held, shareAs }
    for (const caller of [...this.#queue]) {
      if (caller.shareAs !== shareAs) continue
      this.#queue.splice(this.#queue.indexOf(caller), 1)
      caller.resolve(held.addHandle())
    }
  }

  /** Stops sharing the ownership. Call this before releasing it. */
  stopSharing(): void {
    this.#sharedOwnership = undefined
  }

  /**
   * Discards the lock unless it is in use. Call this after getting the lock from its session
   * without acquiring it.
   */
  discardIfUnused(): void {
    if (!this.#isLocked && !this.#strayKeys?.isActive) this.#onUnused()
  }

  /** Passes the lock to the next caller. */
  release(): void {
    this.waitingKey?.end()
    this.waitingKey = undefined
    this.#sharedOwnership = undefined
    this.contention.setConfirmed(false)
    const next = this.#queue.shift()
    if (next !== undefined) next.resolve(undefined)
    else {
      this.#isLocked = false
      this.contention.notifyObservers(false)
      this.discardIfUnused()
    }
  }

  /** Deletes the key if a request that got no response creates it after `revision`. */
  watchForStrayKey(revision: number): void {
    this.#strayKeys ??= new StrayKeys(this)
    this.#strayKeys.watch(revision + 1)
  }

  /** Retries a failed deletion of the key as soon as possible. */
  deleteKeyLater(): void {
    this.#strayKeys ??= new StrayKeys(this)
    if (this.session.alive) void this.#strayKeys.sweep()
  }
}

/** Lets the renewal thread withdraw the key in a long block. The caller must have the local lock. */
export function markWaiting(localLock: LocalLock): WaitingKey | undefined {
  localLock.waitingKey = localLock.session.waitingKeys?.add(localLock.key)
  return localLock.waitingKey
}
