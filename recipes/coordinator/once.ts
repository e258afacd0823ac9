/**
 * Runs work once for a name. Callers queue for a mutex and watch the key of the result, so a failure
 * wakes one of them and a result wakes all.
 *
 * Invariants:
 *
 * 1. Work starts only after the holder of the mutex has found no result.
 * 2. A result is stored only on the condition that the key of its runner still stands.
 *
 * So no result replaces another, and no later holder starts the work while a result is stored.
 */

import { ConclaveError, type Keyspace, op, type WatchEvent } from '../../client/index.js'
import { checkPositive, type OptionTable, sleep, type TtlLeases } from '../../client/internal.js'
import type { Callback } from '../core/callbacks/callback.js'
import { commit, commitUntil } from '../core/commits/commit.js'
import { hasCode, isTransient } from '../core/errors.js'
import { explainNoRoom, markBacklog, toKeptBacklog } from '../core/no-room.js'
import { onAbort } from '../core/retry/abort.js'
import type { Scope } from '../core/scope/scope.js'
import { toFolder } from '../core/session/lease-groups.js'
import { shareWaitLimit } from '../core/waiting/limits.js'
import { waitForCluster } from '../core/waiting/time-limit.js'
import { runWait } from '../core/waiting/wait-context.js'
import { waitForChange } from '../core/waiting/wait-for-change.js'
import { isCallerTimeout } from '../core/waiting/wait-timeout.js'
import { findEnclosingLocks } from '../locks/enclosing-locks.js'
import type { Lock, Mutex } from '../locks/mutex.js'
import type { HandlerTimeoutOptions } from '../locks/use-lock.js'
import { LOCK_OPTIONS, toLockWait } from './lock-options.js'
import {
  decodeResult,
  digestInput,
  encodeOmission,
  encodeResult,
  type Runner,
} from './once-record.js'
import type { ScopeOptions } from './options.js'

/** Options for `Coordinator.once`. */
export interface OnceOptions extends ScopeOptions, HandlerTimeoutOptions {
  /**
   * A JSON value that later calls must repeat, with its fields in any order. If the result or the call
   * has none, they match.
   *
   * Only its digest is stored. A call with another input fails with `failed-precondition`.
   */
  readonly input?: unknown
  /**
   * How long the result is remembered after the work has finished, in milliseconds. Default: until
   * its key is deleted.
   *
   * The result may stay a sixteenth and 3 s longer, and more if the cluster changes its leader.
   */
  readonly keepMs?: number | undefined
  /**
   * How long to wait while another caller runs the work, in milliseconds; 0 does not wait. Default:
   * no limit.
   *
   * A call that is already waiting goes on waiting in an outage. A new one fails with
   * `unavailable`.
   */
  readonly waitMs?: number | undefined
  /** Aborting ends the wait with `cancelled`. It has no effect once this call runs the work. */
  readonly signal?: AbortSignal | undefined
}

/**
 * What the work of `Coordinator.once` gets. `signal` aborts before another instance may take over. If
 * the work has never read it, its return still counts after an outage or an abort at closing.
 */
export interface OnceRun extends Pick<Lock, 'signal' | 'fencingToken' | 'guard'> {}

/** The checks of the {@link OnceOptions}. */
export const ONCE_OPTIONS: OptionTable<OnceOptions> = {
  input: true,
  keepMs: checkPositive,
  ...LOCK_OPTIONS,
}

/** Default wait of a call from its own work, which may be waiting for that call, in milliseconds. */
const NESTED_WAIT_MS = 10_000
/** How long a call waits for its write after a loss if the client has no time limit, in milliseconds. */
const STORE_TIMEOUT_MS = 5_000
/** Delay before a result is offered again to a store that is full, in milliseconds. */
const NO_SPACE_RETRY_MS = 1_000

/** One call to `once`. */
export class OnceCall {
  readonly #scope: Scope
  readonly #client: Keyspace
  readonly #leases: TtlLeases
  readonly #mutex: Mutex
  readonly #key: string
  readonly #options: OnceOptions
  readonly #inputDigest: string | undefined

  /** @param scope has the key of the result as its name. */
  constructor(scope: Scope, leases: TtlLeases, mutex: Mutex, options: OnceOptions) {
    this.#scope = scope
    this.#client = scope.client
    this.#leases = leases
    this.#mutex = mutex
    this.#key = scope.name
    this.#options = options
    this.#inputDigest = digestInput(options.input)
  }

  /** Returns the stored result, after running the work if there is none. */
  async run(work: (run: OnceRun) => unknown): Promise<unknown> {
    const found = await this.#getRecordOrLock().catch((error) => this.#rethrow(error))
    if (typeof found === 'string') return decodeResult(this.#key, found, this.#inputDigest)
    const lock = found
    lock.ownership.admit(this.#scope)
    lock.reportAs({ kind: 'once', name: this.#key })
    const callback = lock.retain({ scope: this.#scope, timeoutMs: this.#options.handlerTimeoutMs })
    const returned = Promise.withResolvers<void>()
    const finished = this.#runAsHolder(lock, callback, work, returned.resolve)
    await Promise.race([finished, returned.promise])
    return this.#limitAfterLoss(lock, finished)
  }

  /** Goes on after the call has failed, until the result is stored or the lease is gone. */
  async #runAsHolder(
    lock: Lock,
    callback: Callback,
    work: (run: OnceRun) => unknown,
    onReturn: () => void,
  ): Promise<unknown> {
    try {
      let record = await this.#readAsHolder(lock)
      if (record === undefined) {
        const value = await callback.run(() => work(createRun(lock)))
        // Work that may have returned because its signal aborted is not done.
        if (!callback.keepsWork) throw callback.stop!.error
        onReturn()
        record = await this.#store(lock, encodeResult(this.#toRunner(lock), value))
      }
      return decodeResult(this.#key, record, this.#inputDigest)
    } catch (error) {
      if (lock.held) callback.failSpan(error)
      throw error
    } finally {
      callback.stopRetaining()
      await releaseQuietly(lock)
      callback.end()
    }
  }

  /** Once the lock is lost, the caller waits for the write only as long as for one request. */
  async #limitAfterLoss(lock: Lock, storing: Promise<unknown>): Promise<unknown> {
    const { timeoutMs = STORE_TIMEOUT_MS } = this.#client
    if (await waitForCluster(this.#client, storing, timeoutMs, lock.signal)) return storing
    throw this.#createDoubtError(lock.signal.reason)
  }

  async #getRecordOrLock(): Promise<string | Lock> {
    const isNested = findEnclosingLocks().some(({ key }) => key?.startsWith(`${this.#mutex.name}/`))
    const defaultMs = isNested ? NESTED_WAIT_MS : Number.POSITIVE_INFINITY
    const { signal, waitMs } = toLockWait(this.#options, defaultMs)
    const limit = shareWaitLimit(this.#client, waitMs)
    const { record, revision } = await this.#scope.work.track(
      this.#read(signal, limit.forRequest()),
    )
    const found =
      record ?? (await this.#mutex.tryAcquire({ signal, timeoutMs: limit.forRequest() }))
    if (found !== undefined) return found
    const stop = new AbortController()
    const removeListener = signal && onAbort(signal, () => stop.abort(signal.reason))
    const watch = new AbortController()
    const acquired = this.#mutex.acquire({ waitMs: limit.forWait(), signal: stop.signal })
    let first: string | Lock | undefined
    try {
      first = await Promise.race([acquired, this.#waitForRecord(revision, watch.signal)])
      return first
    } finally {
      removeListener?.()
      stop.abort()
      watch.abort()
      if (typeof first !== 'object') acquired.then(releaseQuietly, () => {})
    }
  }

  async #read(signal: AbortSignal | undefined, timeoutMs?: number) {
    const range = { from: this.#key, to: `${this.#key}\0` }
    const { kvs, revision } = await this.#client.kv.getAll(range, { signal, timeoutMs })
    return { record: kvs[0]?.text(), revision }
  }

  #waitForRecord(afterRevision: number, signal: AbortSignal): Promise<string> {
    const info = { label: `the result '${this.#key}'` }
    return runWait(this.#client, info, { signal }, async (waiting) => {
      let seen = { record: undefined as string | undefined, revision: afterRevision }
      const matters = ({ kv }: WatchEvent) => {
        seen.record = kv.text()
        return true
      }
      const target = { keyOrRange: this.#key, filters: ['no-delete'], matters } as const
      while (seen.record === undefined) {
        await waitForChange(waiting, [target], seen.revision)
        if (seen.record === undefined) seen = await commit(waiting, () => this.#read(signal))
      }
      return seen.record
    })
  }

  async #readAsHolder(lock: Lock): Promise<string | undefined> {
    const { signal } = lock
    const record = await commit({ client: this.#client, signal }, () => this.#readOrAdmit(signal))
    if (record !== undefined) return record
    if (lock.held) await this.#mutex.session.waitUntilCertain()
    if (!lock.held) throw lock.signal.reason
    return undefined
  }

  /**
   * Returns the stored record, or undefined if the work may run. The put never runs, but refuses a
   * user without the permission or the room for a result.
   */
  async #readOrAdmit(signal: AbortSignal): Promise<string | undefined> {
    const key = this.#key
    const txn = markBacklog(this.#client.txn(), toKeptBacklog(`${toFolder(key)}/`))
    try {
      const result = await txn.then(op.get(key)).else(op.put(key, '')).commit({ signal })
      return result.succeeded ? result.responses[0].kvs[0]?.text() : undefined
    } catch (error) {
      const { record } = hasCode(error, 'no-space') ? await this.#read(signal) : {}
      if (record !== undefined) return record
      throw explainNoRoom(error, `the result '${key}'`, 'Pass keepMs, or delete old results.')
    }
  }

  /** Returns the record that has been stored. Keeps the key until then, since the work is done. */
  async #store(lock: Lock, full: string): Promise<string> {
    const { ownership } = lock
    const { renewalEnded } = ownership.session
    for (let record = full, hasWarned = false; ;) {
      try {
        const [put, isOver] = [() => this.#put(lock, record), () => renewalEnded.aborted]
        const isStored = await commitUntil(this.#client, isOver, put, renewalEnded)
        if (isStored) return record
        const lost = ownership.lose('deleted')
        ownership.session.reportLoss(ownership.work, lost.reason)
        throw isStored === undefined ? this.#createDoubtError(lost) : lost
      } catch (error) {
        if (hasCode(error, 'request-too-large') && record === full)
          record = encodeOmission(this.#toRunner(lock), "it exceeds the server's size limit")
        else if (hasCode(error, 'no-space')) {
          if (!hasWarned)
            this.#client.log?.warn(
              `Could not store the result '${this.#key}' yet. ${error.message}`,
            )
          hasWarned = true
          await sleep(this.#client.clock, NO_SPACE_RETRY_MS, renewalEnded)
        } else throw error
      }
    }
  }

  /** Returns whether the record is stored, by this request or by one whose response was lost. */
  async #put(lock: Lock, record: string): Promise<boolean> {
    const { keepMs = Number.POSITIVE_INFINITY } = this.#options
    const key = this.#key
    const put = (lease: bigint) =>
      this.#client
        .txn()
        .if(...lock.guard())
        .then(op.put(key, record, { lease }))
        .else(op.get(key))
        .commit()
    const result = await (Number.isFinite(keepMs)
      ? this.#leases.write(key, keepMs, {}, put)
      : put(0n))
    return result.succeeded || result.responses[0].kvs[0]?.text() === record
  }

  #toRunner({ owner, fencingToken }: Lock): Runner {
    return { owner, fencingToken, inputDigest: this.#inputDigest }
  }

  #createDoubtError(cause: unknown): ConclaveError {
    const text = `The work for '${this.#key}' has finished, but the cluster has not confirmed its result. While this process has its lease, it stores the result when the cluster is back. Call once() again to get it.`
    return new ConclaveError('outcome-unknown', text, { cause, outcomeUnknown: true })
  }

  #rethrow(error: unknown): never {
    if (isCallerTimeout(error, this.#options.signal) && !this.#client.connectionError) throw error
    if (!isTransient(error) || hasCode(error, 'busy') || hasCode(error, 'unavailable')) throw error
    const message = `Could not check whether '${this.#key}' has run. ${(error as Error).message}`
    throw new ConclaveError('unavailable', message, { cause: error, timeoutReason: 'unavailable' })
  }
}

function createRun(lock: Lock): OnceRun {
  return {
    get signal() {
      return lock.signal
    },
    fencingToken: lock.fencingToken,
    guard: () => lock.guard(),
  }
}

/** The outcome of the call no longer depends on the lock. */
function releaseQuietly(lock: Lock): Promise<void> {
  return lock[Symbol.asyncDispose]().catch(() => {})
}
