/** Ownership of a granted key: its loss, its release, and the handles that share it. */

import { setMaxListeners } from 'node:events'
import { type Compare, compare, type Timer, type Watcher } from '../../client/index.js'
import { type Activity, sleep } from '../../client/internal.js'
import { type LossReason, LostError, NotHeldError } from '../errors.js'
import { waitWithCloseTimeout } from './closing.js'
import type { LocalLock } from './local-lock.js'
import { deleteKey, readKey } from './own-key.js'
import type { Session } from './session.js'

/** How long a key must be held before it is watched for deletion, in milliseconds. */
const WATCH_AFTER_MS = 1_000

/**
 * Ownership of one key, on which locks, permits, leaderships and worker ids are based.
 *
 * Ownership is lost with the session, before the server can grant the key to another client. It is
 * also lost when another client deletes the key, which this process only notices afterwards:
 * through a watch if it has held the key for more than a second, otherwise on release.
 *
 * Releasing deletes the key if its create revision is unchanged. The deletion is retried while the
 * session is alive, and never affects another owner's key.
 */
export class KeyOwnership {
  readonly session: Session
  readonly key: string
  /** Create revision of the key. */
  readonly fencingToken: number
  /** Reports the hold to telemetry. It ends with the ownership. */
  activity: Activity | undefined
  readonly #label: string
  readonly #localLock: LocalLock
  /** Undefined until {@link signal} is read, since an abort signal is expensive. */
  #controller: AbortController | undefined
  /** Why the ownership was lost. */
  #lossError: LostError | undefined
  #state: 'held' | 'released' | 'lost' = 'held'
  /**
   * Number of lock handles that share the key and have not been released yet. Exceeds 1 only for a
   * reentrant lock.
   */
  #handleCount = 1
  #timer: Timer | undefined
  #watcher: Watcher | undefined
  readonly #removeLossListener: () => void

  /** @param label subject of error messages, such as "The lock 'a'". */
  constructor(localLock: LocalLock, label: string, fencingToken: number) {
    this.#localLock = localLock
    this.session = localLock.session
    this.key = localLock.key
    this.#label = label
    this.fencingToken = fencingToken
    localLock.setConfirmed(true)
    localLock.lastToken = fencingToken
    this.#removeLossListener = this.session.onLost((error) => this.lose(error.reason, error))
    this.#timer = this.session.client.clock.after(WATCH_AFTER_MS, () => void this.#watchKey())
  }

  /** Aborts when the ownership is lost. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      setMaxListeners(0, this.#controller.signal)
      if (this.#lossError !== undefined) this.#controller.abort(this.#lossError)
    }
    return this.#controller.signal
  }

  /** The current state. Changes to `lost` as soon as the lease deadline has passed. */
  get state(): 'held' | 'released' | 'lost' {
    if (this.#state === 'held' && !this.session.alive) this.lose('expired')
    return this.#state
  }

  /** Returns transaction conditions that fail once the key has been deleted or replaced. */
  guard(): Compare[] {
    return [compare(this.key).createRevision('=', this.fencingToken)]
  }

  /** Adds a handle, which must be released separately. */
  addHandle(): this {
    this.#handleCount++
    return this
  }

  /** Throws if the key is not held. @throws {LostError | NotHeldError} */
  check(): void {
    const { state } = this
    if (state === 'lost') throw this.#lossError
    if (state === 'released') throw new NotHeldError(this.#label)
  }

  /** Marks the ownership as lost, unless it has already been released or lost. */
  lose(reason: LossReason, cause?: unknown): LostError {
    const error = this.#lossError ?? new LostError(this.#label, reason, cause)
    if (this.#state === 'held') {
      this.#end('lost')
      // Closing a session is a way to release its keys.
      if (reason !== 'closed') this.activity?.fail(error)
      this.activity?.end(reason === 'closed' ? 'released' : 'lost')
      this.#abort(error)
      this.#localLock.release()
    }
    return error
  }

  /**
   * Releases one handle. Releasing the last one deletes the key.
   *
   * Resolves when the server has responded or the session is lost, or after 3 s at the latest. In
   * that case, the deletion continues in the background.
   *
   * @throws {LostError} if the ownership was lost.
   * @throws {NotHeldError} if it was already released.
   * @throws {ConclaveError} if the server rejects the deletion, for example with
   *   `permission-denied`. The deletion is retried until the session ends.
   */
  async release(): Promise<void> {
    this.check()
    if (--this.#handleCount > 0) return
    this.#end('released')
    this.activity?.end('released')
    this.#localLock.stopSharing()
    this.#localLock.setConfirmed(false)
    await waitWithCloseTimeout(this.session.client, this.#delete())
  }

  async #delete(): Promise<void> {
    const deletion = deleteKey(this.session, this.key, this.fencingToken, this.#localLock.mayMerge)
    const isPassedOn = this.#localLock.releaseDuring(deletion)
    try {
      const result = await deletion
      // Once the session is lost, the server deletes the key itself.
      if (result === undefined || result.deleted || !result.sure || !this.session.alive) return
      const lost = new LostError(this.#label, 'deleted')
      this.#abort(lost)
      throw lost
    } catch (error) {
      // Otherwise the key would block other clients until the session ends.
      if (!(error instanceof LostError)) this.#localLock.deleteKeyLater()
      throw error
    } finally {
      if (!isPassedOn) this.#localLock.release()
    }
  }

  #abort(error: LostError): void {
    this.#lossError = error
    this.#controller?.abort(error)
  }

  #end(state: 'released' | 'lost'): void {
    this.#state = state
    this.#removeLossListener()
    this.#timer?.cancel()
    this.#watcher?.close()
  }

  async #watchKey(): Promise<void> {
    let startRevision = this.fencingToken + 1
    while (this.#state === 'held') {
      try {
        const { client } = this.session
        this.#watcher = client.watch(this.key, { startRevision, filters: ['no-put'] })
        for await (const _deletion of this.#watcher) this.lose('deleted')
      } catch {
        if (this.#state !== 'held' || this.session.client.closed) return
        // No caller awaits this. After a failed read, the next watch leads to another one.
        const found = await readKey(this.session, this.key).catch(() => undefined)
        if (found !== undefined) {
          if (found.kv?.createRevision !== this.fencingToken) this.lose('deleted')
          startRevision = found.revision + 1
        }
        await sleep(this.session.client.clock, WATCH_AFTER_MS, this.signal)
      }
    }
  }
}
