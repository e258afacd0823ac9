/** Mutual exclusion between callers in this process that need the same key on the same session. */

import { ConclaveError, type KeyValue } from '../../../client/index.js'
import { LinkedList, type WaitingKey } from '../../../client/internal.js'
import type { WaitContext } from '../waiting/wait-context.js'
import { type KeyTraits, OwnKey, readKey } from './own-key.js'
import type { SessionLease } from './session-lease.js'
import { StrayKeys } from './stray-keys.js'

/** A held key that reentrant callers share. */
export interface SharedOwnership {
  /** The owner of the callers that share it. */
  readonly shareAs: string | undefined
  addHandle(): this
}

/** What a caller gets in place of the lock: a handle to the key, or the news that others use it. */
type Answer = SharedOwnership | 'busy'

/** What a caller accepts in place of the lock. */
export interface LineTerms {
  /** The owner of a reentrant lock. */
  readonly shareAs?: string | undefined
  /** Whether it waits only until the cluster has told the caller in front that the key is in use. */
  readonly isTry?: boolean
}

interface QueuedCaller extends LineTerms {
  finish(answer?: Answer): void
}

/** Upper bound on queued callers. */
const QUEUED_CALLERS_MAX = 100_000

/**
 * A first-come, first-served line for one key of a session.
 *
 * A session has one key per lock, `<name>/<lease id>`, as with etcd's own clients. Two callers on
 * one session would each mistake that key for their own, so only the first one in this line uses
 * it. Each caller re-creates the key and gets its own fencing token. Reentrant callers with the
 * same owner share one ownership.
 *
 * The local lock also deletes stray keys. A stray key appears if the server applies a request whose
 * caller has already given up. The deletion waits for this lock, so it never hits a caller's key.
 */
export class LocalLock {
  readonly session: SessionLease
  readonly key: string
  /** Set by the recipe that uses the key. */
  traits: KeyTraits | undefined
  /** Set while the key may exist although no caller has received it, and until the lock is released. */
  waitingKey: WaitingKey | undefined
  isLocked = false
  /** The locks of the session. This one leaves when it is no longer used. */
  readonly #all: Map<string, LocalLock>
  #line: LinkedList<QueuedCaller> | undefined
  #lineLength = 0
  /** Those in line that accept an {@link Answer}. */
  #askers: Set<QueuedCaller> | undefined
  /** Whether the cluster has confirmed that the key is held or contended. No grant depends on it. */
  #isBusy = false
  #held: SharedOwnership | undefined
  /** Create revision of a key whose deletion has failed, and may still be applied. */
  #doomedToken: number | undefined
  #strayKeys: StrayKeys | undefined

  constructor(session: SessionLease, key: string, all: Map<string, LocalLock>) {
    this.session = session
    this.key = key
    this.#all = all
  }

  /** Takes the lock if it is free. Otherwise call {@link wait}. */
  tryAcquire(): boolean {
    if (this.isLocked) return false
    this.isLocked = true
    return true
  }

  /**
   * Waits in line for a lock that is not free.
   *
   * @returns undefined if the caller has the lock, and must {@link release} it.
   * @throws the error that ended the wait.
   */
  wait(waiting: WaitContext | undefined, terms: LineTerms = {}): Promise<Answer | undefined> {
    return new Promise((resolve, reject) => {
      waiting?.throwIfEnded()
      const answer = this.#answer(terms)
      if (answer !== undefined) return resolve(answer)
      if (this.#lineLength >= QUEUED_CALLERS_MAX)
        throw new ConclaveError(
          'too-many-requests',
          `More than ${QUEUED_CALLERS_MAX} callers in this process are waiting for the key ${this.key}.`,
        )
      if (!terms.isTry) waiting?.setObstacle('another caller on the same session is in front')
      const caller: QueuedCaller = {
        ...terms,
        finish: (answer) => {
          link.remove()
          this.#lineLength--
          this.#askers?.delete(caller)
          removeListener?.()
          resolve(answer)
        },
      }
      this.#line ??= new LinkedList()
      const link = this.#line.add(caller)
      this.#lineLength++
      this.#askers ??= new Set()
      if (terms.isTry || terms.shareAs !== undefined) this.#askers.add(caller)
      const removeListener = waiting?.onEnd((error) => {
        reject(error)
        caller.finish()
      })
    })
  }

  /** Lets the renewal thread withdraw the key in a long block of the event loop. */
  markWaiting(): WaitingKey | undefined {
    this.waitingKey = this.session.waitingKeys?.add(this.key)
    return this.waitingKey
  }

  /** Records that the cluster has shown the key as blocked, or as held by this ownership. */
  markBusy(held?: SharedOwnership): void {
    this.#isBusy = true
    this.#held = held
    for (const caller of this.#askers ?? []) {
      const answer = this.#answer(caller)
      if (answer !== undefined) caller.finish(answer)
    }
  }

  /**
   * Whether a key that a lost response may have created is the caller's own. It may instead be from an
   * earlier process, be about to be deleted, or come from the late request of an earlier caller with
   * another value, such as another number of permits.
   */
  mayAdopt({ createRevision, value }: KeyValue, own: Uint8Array | string): boolean {
    const { isResumed, waitingKeys } = this.session
    if (isResumed || waitingKeys?.hasWithdrawn || createRevision === this.#doomedToken) return false
    return Buffer.from(own).equals(value)
  }

  /** Returns the key with this create revision. */
  toOwnKey(token: number): OwnKey {
    return new OwnKey(this.session, this.key, token, this.traits)
  }

  /** Deletes the key; see {@link OwnKey.delete}. After a failure, it goes on in the background. */
  async delete(own: OwnKey): Promise<boolean> {
    this.#isBusy = false
    this.#held = undefined
    try {
      return await own.delete()
    } catch (error) {
      this.#doomedToken = own.token
      this.deleteKeyLater()
      throw error
    }
  }

  /** Like {@link delete}, for a caller that does not know whether the key exists. */
  async deleteLeftover(): Promise<void> {
    const found = await readKey(this.session, this.key).catch((error: unknown) => {
      this.deleteKeyLater()
      throw error
    })
    const kv = found?.kv
    if (kv?.lease === this.session.id) await this.delete(this.toOwnKey(kv.createRevision))
  }

  /** Passes the lock to the next caller. */
  release(): void {
    this.waitingKey?.end()
    this.waitingKey = undefined
    this.#isBusy = false
    this.#held = undefined
    const next = this.#line?.first
    this.isLocked = next !== undefined
    if (next !== undefined) next.finish()
    else if (!this.#strayKeys?.isActive) this.#all.delete(this.key)
  }

  /** Deletes the key if a request that got no response creates it after `revision`. */
  watchForStrayKey(revision: number): void {
    this.#strayKeys ??= new StrayKeys(this)
    this.#strayKeys.watch(revision + 1)
  }

  /** Deletes the key as soon as no caller uses it. */
  deleteKeyLater(): void {
    this.#strayKeys ??= new StrayKeys(this)
    if (this.session.alive) void this.#strayKeys.sweep()
  }

  #answer({ shareAs, isTry }: LineTerms): Answer | undefined {
    if (shareAs !== undefined && this.#held?.shareAs === shareAs) return this.#held.addHandle()
    return isTry && this.#isBusy ? 'busy' : undefined
  }
}
