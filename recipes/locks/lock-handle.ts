/** The handle that callers get when they acquire a lock or permits. */

import type { Compare } from '../../client/index.js'
import type { Activity } from '../../client/internal.js'
import { Callback, type CallbackTerms } from '../core/callbacks/callback.js'
import { checkInternalCall } from '../core/checks/values.js'
import { NotHeldError, rethrowUnlessLost } from '../core/errors.js'
import { Scope } from '../core/scope/scope.js'
import type { Work } from '../core/session/retained-keys.js'
import { KeyOwnership } from './key-ownership.js'

/** How a callback runs under a lock. Without a scope, no `close()` waits for it. */
export interface RetainTerms extends CallbackTerms {
  readonly scope?: Scope
}

/** A held lock. Release it once; handles that share a reentrant lock are released separately. */
export class LockHandle implements AsyncDisposable {
  /**
   * Fencing token, higher than that of any earlier holder. Pass it to the protected resource.
   * Permits and read locks can be held together, and may then be granted out of their tokens' order.
   */
  readonly fencingToken: number
  /** The key in the store. */
  readonly key: string
  /** Name of the holder. */
  readonly owner: string
  readonly #ownership: KeyOwnership
  #isReleased = false
  #callback: Callback | undefined
  #successor: LockHandle | undefined

  /** @internal @param previous the handle whose key and callback this one takes over. */
  constructor(held: KeyOwnership, owner: string, previous?: LockHandle) {
    checkInternalCall(held instanceof KeyOwnership, new.target.name, 'acquire()')
    this.#ownership = held
    this.owner = owner
    this.fencingToken = held.fencingToken
    this.key = held.key
    if (previous === undefined) return
    this.#callback = previous.#callback
    previous.#successor = this
  }

  /**
   * Aborts when the lock is lost, with a {@link LostError} as its reason, and when its callback
   * exceeds `handlerTimeoutMs`. Without a callback, it aborts 5 s before the time limit of its
   * coordinator's `close()`. It does not abort on release.
   *
   * If another client deletes the key, the next holder may start before the abort. A holder watches
   * its key only after a second, so a shorter hold learns of the deletion from `release()`.
   */
  get signal(): AbortSignal {
    return (this.#callback ?? this.#ownership).signal
  }

  /** Whether the lock is held. False as soon as the lease deadline has passed. */
  get held(): boolean {
    return !this.#isReleased && this.#ownership.state === 'held'
  }

  /** @internal */
  get activity(): Activity | undefined {
    return this.#ownership.activity
  }

  /** @internal */
  get ownership(): KeyOwnership {
    return this.#ownership
  }

  /** @internal The handle that has taken over the key. */
  get successor(): LockHandle | undefined {
    return this.#successor
  }

  /** Whether this handle has been released. */
  get released(): boolean {
    return this.#isReleased
  }

  /**
   * Returns transaction conditions that fail once the lock has been lost or released.
   *
   * @example
   * await client.txn().if(...lock.guard()).then(op.put('report', 'done')).commit()
   */
  guard(): Compare[] {
    return this.#ownership.guard()
  }

  /**
   * Releases the lock. If the cluster does not respond, resolves after 3 s; the key is then deleted
   * once the cluster responds, or expires with the session.
   *
   * @throws {LostError} if the lock was already lost.
   * @throws {NotHeldError} if this handle was already released.
   */
  async release(): Promise<void> {
    this.stopRetaining()
    await this.giveUp().release()
  }

  /** Releases the lock unless it has already been released or lost. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.held) await this.release().catch(rethrowUnlessLost)
  }

  /** @internal Sets the name under which a loss is reported. */
  reportAs(work: Work): void {
    this.#ownership.work = work
  }

  /** @internal Returns the runner for a callback under this lock. With a scope, call its `end()` afterwards. */
  retain(terms: RetainTerms = {}): Callback {
    const { session, key, work, activity } = this.#ownership
    const all = { recipes: [this], activity, ...terms }
    const scope = all.scope ?? new Scope(session.client, work.name)
    this.#callback = new Callback(scope, session, key, work, all)
    this.#ownership.addCallback(this.#callback)
    return this.#callback
  }

  /** @internal */
  stopRetaining(name = this.#ownership.work.name): void {
    if (name === this.#ownership.work.name) this.#callback?.stopRetaining()
  }

  /** Marks this handle as released and returns the ownership. @throws {NotHeldError} */
  protected giveUp(): KeyOwnership {
    if (this.#isReleased) throw new NotHeldError(`The lock with the key ${this.key}`)
    this.#isReleased = true
    return this.#ownership
  }
}
