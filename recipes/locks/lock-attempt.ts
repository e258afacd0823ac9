/** One attempt to acquire a key: the algorithm behind all locks, semaphores and elections. */

import {
  type Compare,
  ConclaveError,
  compare,
  type KeyValue,
  type Op,
  type OpResult,
  op,
  type TxnResult,
} from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import { isTransient, LostError } from '../errors.js'
import { trackRequest } from '../retry/unanswered-requests.js'
import { KeyOwnership } from '../session/key-ownership.js'
import type { LocalLock } from '../session/local-lock.js'
import { deleteKey, readKey } from '../session/own-key.js'
import type { Session } from '../session/session.js'
import { MergedWrites } from '../waiting/merged-writes.js'
import type { WaitContext } from '../waiting/wait-context.js'
import type { Blockers, GrantPolicy } from './grant-policy.js'
import { waitForChange } from './wait-for-change.js'

/** The key to create. */
export interface AcquireRequest {
  readonly value: Uint8Array | string
  /** Requests with the same value share the lock. Undefined if the lock is not reentrant. */
  readonly shareAs?: string | undefined
}

/** Delay before a failed request is retried, in milliseconds. */
const RETRY_MS = 100

const acquisitions = new MergedWrites()

interface QueuePosition {
  /** Undefined if the key is granted. */
  readonly blockers: Blockers | undefined
  /** Revision at which the blockers were read. */
  readonly revision: number
}

/**
 * Joins the queue on the server with a key that is attached to the session's lease.
 *
 * 1. Create the key and read what is in front of it, in one transaction.
 * 2. If other keys block this one, watch them from that revision on. For a mutex, only the key
 *    directly in front is watched, so one release wakes one waiter.
 * 3. After a change, read what is in front again, on the condition that the attempt's own key still
 *    exists. Without that check, a caller could get a lock whose lease has expired.
 * 4. If the wait fails or is aborted, delete the key.
 *
 * The create revision of the key is the fencing token. It increases with every grant.
 *
 * A session with many keys first tries to merge step 1 with that of other attempts, on the
 * condition that all their queues are empty.
 *
 * If the outcome of step 1 is unknown, the attempt reads the key, and retries the request if the
 * key is missing. If the first request is applied after all, the local lock deletes the key that it
 * creates. A key that exists before step 1 was left by an earlier process with the same lease. It
 * is deleted, because it may already have been granted to that process.
 *
 * The caller must have acquired the local lock, which excludes other callers in this process that
 * need the same key. The attempt releases the local lock unless the key is granted.
 */
export class LockAttempt {
  readonly #policy: GrantPolicy
  readonly #session: Session
  readonly #localLock: LocalLock
  readonly #waiting: WaitContext
  readonly #label: string
  readonly #request: AcquireRequest
  /** Conditions for creating the key, if the caller does not want to wait. */
  readonly #freeConditions: readonly Compare[] | undefined
  /** Create revision of the key, once it is known to exist. */
  #token: number | undefined

  /**
   * @param freeConditions conditions for creating the key. With a list, even an empty one, the
   *   attempt gives up if the key is blocked. Without, it waits.
   */
  constructor(
    policy: GrantPolicy,
    localLock: LocalLock,
    waiting: WaitContext,
    label: string,
    request: AcquireRequest,
    freeConditions?: readonly Compare[],
  ) {
    this.#policy = policy
    this.#session = localLock.session
    this.#localLock = localLock
    this.#waiting = waiting
    this.#label = label
    this.#request = request
    this.#freeConditions = freeConditions
  }

  /** Returns undefined if the key is blocked and the caller does not want to wait. */
  async run(): Promise<KeyOwnership | undefined> {
    let held: KeyOwnership | undefined
    try {
      let position = await this.#join()
      while (position?.blockers !== undefined) {
        if (this.#freeConditions && position.blockers.watched.length > 0) return undefined
        await this.#waitForBlockers(position.blockers, position.revision)
        position = await this.#decide()
      }
      this.#waiting.throwIfEnded()
      if (this.#token === undefined) return undefined
      held = new KeyOwnership(this.#localLock, this.#label, this.#token)
      const { shareAs } = this.#request
      if (shareAs !== undefined) this.#localLock.startSharing(held, shareAs)
      return held
    } finally {
      if (held === undefined) {
        await this.#withdraw()
        this.#localLock.release()
      }
    }
  }

  /**
   * Returns the ownership of a key that an earlier process left on the lease. Deletes the key and
   * returns undefined if it has not been granted yet.
   */
  async resume(token: number): Promise<KeyOwnership | undefined> {
    let held: KeyOwnership | undefined
    try {
      this.#token = token
      const { blockers } = await this.#decide()
      // A granted key must not be deleted, even if the wait has ended.
      if (blockers === undefined) this.#token = undefined
      this.#waiting.throwIfEnded()
      if (blockers === undefined) held = new KeyOwnership(this.#localLock, this.#label, token)
      return held
    } catch (error) {
      this.#token = undefined
      if (error instanceof LostError && error.reason === 'deleted') return undefined
      throw error
    } finally {
      if (held === undefined) {
        await this.#withdraw()
        this.#localLock.release()
      }
    }
  }

  /**
   * Creates the key. The request is not cancelled when the wait ends, so that its outcome is known.
   */
  async #join(): Promise<QueuePosition | undefined> {
    const { key, session } = this.#localLock
    const policy = this.#policy
    for (let mayExist = false, { mayMerge } = this.#localLock; ; ) {
      this.#waiting.throwIfEnded()
      let result: TxnResult
      const { pendingDeletion } = this.#localLock
      const settle = trackRequest(session.client)
      try {
        const put = op.put(key, this.#request.value, { lease: session.id })
        const merged = mayMerge ? this.#tryMergedJoin(put) : undefined
        mayMerge = false
        if (merged !== undefined) {
          this.#token = await merged
          if (this.#token === undefined) continue
          return { blockers: undefined, revision: this.#token }
        }
        result = await session.client
          .txn()
          .if(
            compare(key).missing(),
            ...(this.#freeConditions ?? []),
            ...(policy.joinConditions?.() ?? []),
          )
          .then(put, ...policy.createReadOps(undefined))
          .else(op.get(key))
          .commit()
      } catch (error) {
        if (await this.#isQueuedAfterError(error)) return this.#decide()
        mayExist = true
        continue
      } finally {
        settle()
      }
      if (result.succeeded) return this.#recordJoin(result)
      if (pendingDeletion !== undefined) {
        // The request may have overtaken the previous holder's deletion.
        await pendingDeletion
        continue
      }
      const own = result.responses[0]
      const kv = own?.type === 'get' ? own.kvs[0] : undefined
      if (kv === undefined) {
        if (policy.handleRefusedJoin === undefined)
          return void this.#localLock.notifyObservers(true)
        await policy.handleRefusedJoin(this.#waiting)
        continue
      }
      if (mayExist && this.#isOwnKey(kv)) {
        this.#token = kv.createRevision
        return this.#decide()
      }
      await deleteKey(session, key, kv.createRevision)
    }
  }

  /** Creates the key if the queue is empty, in one transaction with other attempts. */
  #tryMergedJoin(write: Op): Promise<number | undefined> | undefined {
    const prefix = this.#policy.queuePrefix
    if (prefix === undefined) return undefined
    const condition = compare({ prefix }).missing()
    return acquisitions.tryCommit(this.#session.client, { prefix, condition, write })
  }

  /**
   * Whether this attempt may use a key that exists after an unknown outcome. The late request of an
   * earlier attempt may have created it with another value, such as another number of permits.
   */
  #isOwnKey({ createRevision, value }: KeyValue): boolean {
    if (this.#session.isResumed || createRevision === this.#localLock.lastToken) return false
    return Buffer.from(this.#request.value).equals(value)
  }

  #recordJoin({ responses, revision }: TxnResult): QueuePosition {
    this.#token = revision
    return this.#toPosition(responses.slice(1), revision, revision)
  }

  #toPosition(results: readonly OpResult[], token: number, revision: number): QueuePosition {
    const blockers = this.#policy.findBlockers(results, token)
    this.#waiting.setObstacle(blockers?.reason)
    if (blockers !== undefined) this.#localLock.setConfirmed(true)
    return { blockers, revision }
  }

  /**
   * Returns whether the key exists after a failed request.
   *
   * @throws the error, if a retry cannot help.
   */
  async #isQueuedAfterError(error: unknown): Promise<boolean> {
    if (!(error instanceof ConclaveError)) throw error
    if (error.code === 'lease-not-found') this.#session.lose('expired', error)
    this.#session.check()
    if (error.outcomeUnknown) {
      const found = await readKey(this.#session, this.#localLock.key)
      if (found?.kv !== undefined && this.#isOwnKey(found.kv)) {
        this.#token = found.kv.createRevision
        return true
      }
      this.#localLock.watchForStrayKey(found?.revision ?? 0)
    }
    if (!isTransient(error)) throw error
    await sleep(this.#session.client.clock, RETRY_MS, this.#waiting.signal)
    return false
  }

  async #waitForBlockers({ watched }: Blockers, revision: number): Promise<void> {
    if (watched.length > 0) await waitForChange(this.#waiting, watched, revision)
  }

  /** Reads the key's position in the queue, on the condition that the key still exists. */
  async #decide(): Promise<QueuePosition> {
    const { key, session } = this.#localLock
    const token = this.#token!
    for (;;) {
      this.#waiting.throwIfEnded()
      const settle = trackRequest(session.client)
      try {
        const { succeeded, responses, revision } = await session.client
          .txn()
          .if(compare(key).createRevision('=', token))
          .then(...this.#policy.createReadOps(token))
          .commit({ signal: this.#waiting.signal })
        if (!succeeded) {
          this.#token = undefined
          throw new LostError(this.#label, 'deleted')
        }
        return this.#toPosition(responses, token, revision)
      } catch (error) {
        this.#waiting.throwIfEnded()
        if (!isTransient(error)) throw error
        await sleep(session.client.clock, RETRY_MS, this.#waiting.signal)
      } finally {
        settle()
      }
    }
  }

  /** Deletes the key. */
  async #withdraw(): Promise<void> {
    this.#localLock.setConfirmed(false)
    if (this.#token === undefined || !this.#session.alive) return
    try {
      await deleteKey(this.#session, this.#localLock.key, this.#token)
    } catch {
      // The caller gets the error that ended the attempt.
      this.#localLock.deleteKeyLater()
    }
  }
}
