/** Handle for an acquired worker id. */

import { setMaxListeners } from 'node:events'
import type { Compare } from '../../client/index.js'
import { checkInternalCall } from '../core/checks/values.js'
import { NotHeldError, rethrowUnlessLost } from '../core/errors.js'
import { onAbort } from '../core/retry/abort.js'
import type { Session } from '../core/session/session.js'
import { KeyOwnership } from '../locks/key-ownership.js'

/** An acquired worker id; see `WorkerIds`. */
export class WorkerId implements AsyncDisposable {
  readonly id: number
  readonly session: Session
  /** Fencing token, higher than that of any earlier holder of the same id. */
  readonly fencingToken: number
  readonly key: string
  readonly #keySession: Session
  readonly #ownership: KeyOwnership
  readonly #removeLossListener: () => void
  readonly #lossController = new AbortController()
  #isReleased = false

  /** @internal */
  constructor(session: Session, keySession: Session, held: KeyOwnership, id: number) {
    checkInternalCall(held instanceof KeyOwnership, 'WorkerId', 'workerIds.acquire()')
    this.session = session
    this.id = id
    this.fencingToken = held.fencingToken
    this.key = held.key
    this.#keySession = keySession
    this.#ownership = held
    setMaxListeners(0, this.#lossController.signal)
    onAbort(held.signal, () => this.#isReleased || this.#lossController.abort(held.signal.reason))
    this.#removeLossListener =
      keySession === session
        ? () => {}
        : session.onLost((error) => {
            held.lose(error.reason, error)
            keySession.orphan()
          })
  }

  /** Lease of the key. */
  get leaseId(): bigint {
    return this.#keySession.id
  }

  /** Aborts with a {@link LostError} when the id is lost, but not when it is released. */
  get signal(): AbortSignal {
    return this.#lossController.signal
  }

  /** Whether the id is held. False as soon as the lease deadline has passed. */
  get held(): boolean {
    return !this.#isReleased && this.session.alive && this.#ownership.state === 'held'
  }

  /** Returns transaction conditions that hold only until another client can get the id. */
  guard(): Compare[] {
    return this.#ownership.guard()
  }

  /**
   * Releases the id. It becomes free immediately, or after the quarantine if there is one.
   *
   * @throws {LostError} if the id was already lost.
   * @throws {NotHeldError} if it was already released.
   */
  async release(): Promise<void> {
    if (this.#isReleased) throw new NotHeldError(`The worker id ${this.id}`)
    this.#ownership.check()
    this.#isReleased = true
    this.#removeLossListener()
    if (this.#keySession === this.session) return this.#ownership.release()
    this.#keySession.orphan()
  }

  /** @internal Frees an id that no caller has received, and that therefore needs no quarantine. */
  async discard(): Promise<void> {
    if (this.#keySession === this.session) return this.release()
    this.#removeLossListener()
    await this.#keySession.close()
  }

  /** Releases the id unless it has already been released or lost. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.held) await this.release().catch(rethrowUnlessLost)
  }
}
