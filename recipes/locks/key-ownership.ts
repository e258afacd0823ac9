/** Holds and releases a key that the protocol in lock-protocol.ts has granted. */

import { setMaxListeners } from 'node:events'
import { type Compare, compare, type Timer } from '../../client/index.js'
import type { Activity } from '../../client/internal.js'
import type { Callback } from '../core/callbacks/callback.js'
import { commit } from '../core/commits/commit.js'
import { type LossReason, LostError, NotHeldError } from '../core/errors.js'
import { abortForProgram } from '../core/retry/abort.js'
import { keepWatching } from '../core/retry/read-and-watch.js'
import { type Caller, listCallers } from '../core/scope/callers.js'
import type { Entry, Hold } from '../core/scope/running-work.js'
import type { Scope } from '../core/scope/scope.js'
import type { LocalLock } from '../core/session/local-lock.js'
import { type OwnKey, readKey } from '../core/session/own-key.js'
import type { Work } from '../core/session/retained-keys.js'
import type { SessionLease } from '../core/session/session-lease.js'
import { waitWithCloseTimeout } from '../core/waiting/time-limit.js'

/** How long a key must be held before it is watched for deletion, in milliseconds. */
const WATCH_AFTER_MS = 1_000

/** What a key stands for. */
export interface OwnershipTerms {
  /** Subject of error messages, such as "The lock 'a'". */
  readonly label: string
  /** Names the key in the report of a loss. */
  readonly work: Work
  /** Callers with the same value share the lock. Undefined if the lock is not reentrant. */
  readonly shareAs?: string | undefined
}

/**
 * A granted key. It is lost with the session. A deletion by another program is
 * noticed only afterwards: by a watch if the key is held for more than a second, or else on release.
 */
export class KeyOwnership implements Hold {
  readonly type = 'hold'
  readonly session: SessionLease
  readonly key: string
  /** @internal */
  readonly localLock: LocalLock
  /** Create revision of the key. */
  readonly fencingToken: number
  /** A holder that puts its key again records the revision here. */
  readonly own: OwnKey
  readonly shareAs: string | undefined
  /** Reports the hold to telemetry. It ends with the ownership. */
  activity: Activity | undefined
  /** Names the key in the report of a loss. */
  work: Work
  readonly #label: string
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
  #watch: AbortController | undefined
  /** The callbacks that run under the key. There are several only for a reentrant lock. */
  #callbacks: Callback[] = []
  #entry: Entry | undefined
  /** The callbacks that have taken this hold. They may return because of its signal. */
  #takers: readonly Caller[] = []
  readonly #removeLossListener: () => void

  constructor(localLock: LocalLock, own: OwnKey, { label, work, shareAs }: OwnershipTerms) {
    this.localLock = localLock
    this.session = localLock.session
    this.key = localLock.key
    this.own = own
    this.fencingToken = own.token
    this.work = work
    this.shareAs = shareAs
    this.#label = label
    this.#removeLossListener = this.session.onLost((error) => this.lose(error.reason, error))
    this.#timer = this.session.client.clock.after(WATCH_AFTER_MS, () => void this.#watchKey())
    localLock.markBusy(this)
  }

  /** Aborts when the ownership is lost. */
  get signal(): AbortSignal {
    const { signal } = this.#getController()
    if (signal.aborted && this.#state === 'held') this.#interruptTakers(signal.reason)
    return signal
  }

  isExempt(): boolean {
    return this.#callbacks.some(({ state }) => state !== 'ended')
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

  /** Has a callback aborted when the ownership is lost. */
  addCallback(callback: Callback): void {
    this.#callbacks = [...this.#callbacks.filter(({ state }) => state !== 'ended'), callback]
    if (this.#lossError !== undefined) callback.abort('lost', this.#lossError)
  }

  /**
   * @internal Has a coordinator's `close()` wait until the key is released or lost.
   *
   * @throws {ConclaveError} `closed` if it comes too late for that. It is then released.
   */
  admit(scope: Scope): void {
    if (scope.parent === undefined) return
    this.#takers = listCallers()
    if (this.#state === 'held') this.#entry = scope.work.add(this)
    if (scope.refuses('locks')) this.release().catch(() => {})
    scope.checkAccepts('locks')
  }

  interrupt(): void {
    const error = this.createLostError('closed')
    if (this.#controller !== undefined) this.#interruptTakers(error)
    abortForProgram(this.#getController(), error)
    // A read lock that a callback has returned keeps that callback's signal.
    for (const callback of this.#callbacks) callback.abort('closing', error)
  }

  #interruptTakers(error: Error): void {
    for (const taker of this.#takers) taker.interrupt?.(error)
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

  /** Creates the error for a loss, with the cause that the session finds. */
  createLostError(reason: LossReason, cause?: unknown): LostError {
    return new LostError(this.#label, reason, cause, this.session.findLossCause(reason))
  }

  /** Marks the ownership as lost, unless it has already been released or lost. */
  lose(reason: LossReason, cause?: unknown): LostError {
    const error = this.#lossError ?? this.createLostError(reason, cause)
    if (this.#state === 'held') {
      this.#end('lost')
      // Closing a session is a way to release its keys.
      if (reason !== 'closed') this.activity?.fail(error)
      this.activity?.end(reason === 'closed' ? 'released' : 'lost')
      this.#abort(error)
      if (reason === 'deleted' && this.localLock.traits?.hasMarkers) this.#deleteMarkers()
      this.localLock.release()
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
   *   `permission-denied` and `outcomeUnknown`. The deletion is retried until the session ends.
   */
  async release(): Promise<void> {
    this.check()
    if (--this.#handleCount > 0) return
    this.#end('released')
    this.activity?.end('released')
    await waitWithCloseTimeout(this.session.client, this.#delete())
  }

  /** Ends the ownership of a key that has moved to another lease, without deleting the key. */
  disown(): void {
    if (this.#state !== 'held') return
    this.#end('released')
    this.activity?.end('released')
    this.localLock.release()
  }

  async #delete(): Promise<void> {
    try {
      if (await this.localLock.delete(this.own)) return
      const lost = this.createLostError('deleted')
      this.#abort(lost)
      throw lost
    } finally {
      this.localLock.release()
    }
  }

  #getController(): AbortController {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      setMaxListeners(0, this.#controller.signal)
      if (this.#lossError !== undefined) this.#controller.abort(this.#lossError)
    }
    return this.#controller
  }

  #deleteMarkers(): void {
    commit(this.session, () => this.own.refresh()).catch(() => {})
  }

  #abort(error: LostError): void {
    this.#lossError = error
    // A multi-lock starts again if its keys are withdrawn before its caller has them all.
    const report = () => this.session.reportLoss(this.work, error.reason)
    const keeping = this.#callbacks.find(({ keepsWork }) => keepsWork)
    if (keeping) keeping.onForfeit(report)
    else if (!this.localLock.waitingKey?.isWithdrawn) report()
    abortForProgram(this.#controller, error)
    for (const callback of this.#callbacks) callback.abort('lost', error)
  }

  #end(state: 'released' | 'lost'): void {
    this.#state = state
    this.#entry?.end()
    this.#removeLossListener()
    this.#timer?.cancel()
    this.#watch?.abort()
  }

  #watchKey(): Promise<void> {
    const { session, key, fencingToken } = this
    this.#watch = new AbortController()
    const { signal } = this.#watch
    return keepWatching(session.client, signal, async (isRestart) => {
      const found = isRestart ? await readKey(session, key) : undefined
      if (found && found.kv?.createRevision !== fencingToken) return void this.lose('deleted')
      const startRevision = (found?.revision ?? fencingToken) + 1
      const watcher = session.client.watch(key, { startRevision, filters: ['no-put'], signal })
      for await (const _deletion of watcher) this.lose('deleted')
    })
  }
}
