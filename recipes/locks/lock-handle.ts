/** The handle that callers get when they acquire a lock or permits. */

import type { Compare } from '../../client/index.js'
import type { Activity } from '../../client/internal.js'
import { checkInternalCall } from '../core/checks/values.js'
import { NotHeldError, rethrowUnlessLost } from '../core/errors.js'
import { Retention, type Work } from '../core/session/retained-keys.js'
import { type EnclosingLock, runHolding } from './enclosing-locks.js'
import { KeyOwnership } from './lock-protocol.js'

/** A held lock. Release it once; handles that share a reentrant lock are released separately. */
export class LockHandle implements AsyncDisposable {
  /** Fencing token, higher than that of any earlier holder. Pass it to the protected resource. */
  readonly fencingToken: number
  /** The key in the store. */
  readonly key: string
  /** Name of the holder. */
  readonly owner: string
  readonly #ownership: KeyOwnership
  #isReleased = false
  #retention: Retention | undefined

  /** @internal */
  constructor(held: KeyOwnership, owner: string) {
    checkInternalCall(held instanceof KeyOwnership, new.target.name, 'acquire()')
    this.#ownership = held
    this.owner = owner
    this.fencingToken = held.fencingToken
    this.key = held.key
  }

  /** Aborts when the lock is lost, with a {@link LostError} as its reason, but not on release. */
  get signal(): AbortSignal {
    return this.#ownership.signal
  }

  /** Whether the lock is held. False as soon as the lease deadline has passed. */
  get held(): boolean {
    return !this.#isReleased && this.#ownership.state === 'held'
  }

  /** @internal */
  get activity(): Activity | undefined {
    return this.#ownership.activity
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

  /** @internal */
  retain(): Retention {
    const { session, key, work } = this.#ownership
    this.#retention = new Retention(session, key, work)
    return this.#retention
  }

  /** @internal */
  stopRetaining(name = this.#ownership.work.name): void {
    if (name === this.#ownership.work.name) this.#retention?.end()
  }

  /** Marks this handle as released and returns the ownership. @throws {NotHeldError} */
  protected giveUp(): KeyOwnership {
    if (this.#isReleased) throw new NotHeldError(`The lock with the key ${this.key}`)
    this.#isReleased = true
    return this.#ownership
  }
}

/** The part of a handle that {@link useHandle} needs. */
interface Releasable extends EnclosingLock {
  readonly released: boolean
  readonly activity?: Activity | undefined
  release(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * Calls `work` with a handle and releases it afterwards.
 *
 * @throws the error thrown by `work`.
 * @throws {LostError} if the lock was lost before `work` finished successfully.
 */
export async function useHandle<H extends Releasable, T>(
  handle: H,
  work: (handle: H) => T | Promise<T>,
): Promise<T> {
  const { activity } = handle
  const run = () => runHolding(handle, () => work(handle))
  let result: T
  try {
    result = await (activity === undefined ? run() : activity.run(run))
  } catch (error) {
    if (handle.held) activity?.fail(error)
    // The caller gets the error thrown by `work`.
    await handle[Symbol.asyncDispose]().catch(() => {})
    throw error
  }
  if (!handle.released) await handle.release()
  return result
}
