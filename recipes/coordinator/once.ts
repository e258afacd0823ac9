/**
 * Runs work once for a name. Callers queue for a mutex and watch the key of the result, so a failure
 * wakes one of them and a result wakes all.
 *
 * Invariants:
 *
 * 1. Work starts only after the holder of the mutex has found no result.
 * 2. A result is stored only on the condition that its runner still holds the mutex.
 *
 * So no result replaces another, and no later holder starts the work while a result is stored.
 */

import { ConclaveError, type Keyspace, op, type WatchEvent } from '../../client/index.js'
import {
  checkOptionNames,
  checkPositive,
  type Known,
  sleep,
  type TtlLeases,
} from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import type { Owner } from '../core/owner.js'
import { PendingWork } from '../core/pending/pending-work.js'
import { onAbort } from '../core/retry/abort.js'
import { retryUntilSettled } from '../core/retry/retry-until-settled.js'
import { runOperation } from '../core/waiting/operation.js'
import { retryWhileWaiting, waitForChange } from '../core/waiting/wait-for-change.js'
import { isCallerTimeout } from '../core/waiting/wait-timeout.js'
import { findEnclosingLocks } from '../locks/enclosing-locks.js'
import type { Lock, Mutex } from '../locks/mutex.js'
import type { HandlerTimeoutOptions } from '../locks/use-lock.js'
import { checkLockOptions, toLockWait } from './lock-options.js'
import { decodeResult, encodeOmission, encodeResult } from './once-record.js'
import type { ScopeOptions } from './options.js'

/** Options for `Coordinator.once`. */
export interface OnceOptions extends ScopeOptions, HandlerTimeoutOptions {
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

/** What the work of `Coordinator.once` gets. `signal` aborts before another instance may take over. */
export interface OnceRun extends Pick<Lock, 'signal' | 'fencingToken' | 'guard'> {}

const ONCE_NAMES: Known<keyof OnceOptions> = {
  keepMs: true,
  waitMs: true,
  signal: true,
  shared: true,
  handlerTimeoutMs: true,
}

/** Default wait of a call from its own work, which may be waiting for that call, in milliseconds. */
const NESTED_WAIT_MS = 10_000
/** Delay before a result is offered again to a store that is full, in milliseconds. */
const NO_SPACE_RETRY_MS = 1_000

/** @throws {ConclaveError} `invalid-argument`. */
export function checkOnceOptions(options: OnceOptions): void {
  checkOptionNames(options, ONCE_NAMES)
  const { keepMs, ...rest } = options
  checkLockOptions(rest)
  if (keepMs !== undefined) checkPositive(keepMs, 'keepMs')
}

/** One call to `once`. */
export class OnceCall {
  readonly #owner: Owner
  readonly #client: Keyspace
  readonly #leases: TtlLeases
  readonly #mutex: Mutex
  readonly #key: string
  readonly #options: OnceOptions

  /** @param key of the result. */
  constructor(owner: Owner, leases: TtlLeases, mutex: Mutex, key: string, options: OnceOptions) {
    this.#owner = owner
    this.#client = owner.client
    this.#leases = leases
    this.#mutex = mutex
    this.#key = key
    this.#options = options
  }

  /** Returns the stored result, after running the work if there is none. */
  async run(work: (run: OnceRun) => unknown): Promise<unknown> {
    const found = await this.#getRecordOrLock().catch((error) => this.#rethrow(error))
    if (typeof found === 'string') return decodeResult(this.#key, found)
    const lock = this.#owner.admit(found)
    lock.reportAs({ kind: 'once', name: this.#key })
    const callback = lock.retain({ owner: this.#owner, timeoutMs: this.#options.handlerTimeoutMs })
    try {
      let record = await this.#readAsHolder(lock)
      if (record === undefined) {
        const { signal, fencingToken } = lock
        const run = { signal, fencingToken, guard: () => lock.guard() }
        record = await this.#store(lock, encodeResult(lock, await callback.run(() => work(run))))
      }
      return decodeResult(this.#key, record)
    } catch (error) {
      if (lock.held) callback.failSpan(error)
      throw error
    } finally {
      callback.stopRetaining()
      await releaseQuietly(lock)
      callback.end()
    }
  }

  async #getRecordOrLock(): Promise<string | Lock> {
    const isNested = findEnclosingLocks().some(({ key }) => key?.startsWith(`${this.#mutex.name}/`))
    const defaultMs = isNested ? NESTED_WAIT_MS : Number.POSITIVE_INFINITY
    const { signal, waitMs } = toLockWait(this.#options, defaultMs)
    const pending = new PendingWork(this.#client, this.#key)
    const { record, revision } = await pending.track(this.#read(signal))
    const found = record ?? (await this.#mutex.tryAcquire({ signal }))
    if (found !== undefined) return found
    const stop = new AbortController()
    const removeListener = signal && onAbort(signal, () => stop.abort(signal.reason))
    const watch = new AbortController()
    const acquired = this.#mutex.acquire({ waitMs, signal: stop.signal })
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

  async #read(signal: AbortSignal | undefined) {
    const range = { from: this.#key, to: `${this.#key}\0` }
    const { kvs, revision } = await this.#client.kv.getAll(range, { signal })
    return { record: kvs[0]?.text(), revision }
  }

  #waitForRecord(afterRevision: number, signal: AbortSignal): Promise<string> {
    const info = { label: `the result '${this.#key}'` }
    return runOperation(this.#client, info, { signal }, async (waiting) => {
      let seen = { record: undefined as string | undefined, revision: afterRevision }
      const matters = ({ kv }: WatchEvent) => {
        seen.record = kv.text()
        return true
      }
      const target = { keyOrRange: this.#key, filters: ['no-delete'], matters } as const
      while (seen.record === undefined) {
        await waitForChange(waiting, [target], seen.revision)
        if (seen.record === undefined)
          seen = await retryWhileWaiting(waiting, () => this.#read(signal))
      }
      return seen.record
    })
  }

  /** The put never runs, but refuses a user without the permission or the room for a result. */
  async #readAsHolder(lock: Lock): Promise<string | undefined> {
    const key = this.#key
    const result = await this.#retryWhileHeld(lock, () =>
      this.#client.txn().then(op.get(key)).else(op.put(key, '')).commit({ signal: lock.signal }),
    )
    const stored = result.succeeded ? result.responses[0].kvs[0] : undefined
    if (stored !== undefined) return stored.text()
    if (lock.held) await this.#mutex.session.waitUntilCertain()
    if (!lock.held) throw lock.signal.reason
    return undefined
  }

  /** Returns the record that has been stored. Keeps the lock until then, since the work is done. */
  async #store(lock: Lock, full: string): Promise<string> {
    for (let record = full, hasWarned = false; ;) {
      try {
        if (await this.#retryWhileHeld(lock, () => this.#put(lock, record))) return record
        throw lock.ownership.createLostError('deleted')
      } catch (error) {
        if (hasCode(error, 'request-too-large') && record === full)
          record = encodeOmission(lock, "it exceeds the server's size limit")
        else if (hasCode(error, 'no-space')) {
          if (!hasWarned)
            this.#client.log?.warn(
              `Could not store the result '${this.#key}' yet. ${error.message}`,
            )
          hasWarned = true
          await sleep(this.#client.clock, NO_SPACE_RETRY_MS, lock.signal)
        } else throw error
      }
    }
  }

  /** Returns whether the record is stored, by this request or by one whose response was lost. */
  async #put(lock: Lock, record: string): Promise<boolean> {
    const { keepMs = Number.POSITIVE_INFINITY } = this.#options
    const [key, request] = [this.#key, { signal: lock.signal }]
    const put = (lease: bigint) =>
      this.#client
        .txn()
        .if(...lock.guard())
        .then(op.put(key, record, { lease }))
        .else(op.get(key))
        .commit(request)
    const result = await (Number.isFinite(keepMs)
      ? this.#leases.write(key, keepMs, request, put)
      : put(0n))
    return result.succeeded || result.responses[0].kvs[0]?.text() === record
  }

  /** Sends nothing after a loss: work that has returned because its signal aborted is not done. */
  async #retryWhileHeld<T>(lock: Lock, send: () => Promise<T>): Promise<T> {
    const isLost = () => !lock.held
    const result = isLost()
      ? undefined
      : await retryUntilSettled(this.#client, isLost, send, lock.signal)
    if (result === undefined) throw lock.signal.reason
    return result
  }

  #rethrow(error: unknown): never {
    if (isCallerTimeout(error, this.#options.signal) && !this.#client.connectionError) throw error
    if (!isTransient(error) || hasCode(error, 'busy') || hasCode(error, 'unavailable')) throw error
    const message = `Could not check whether '${this.#key}' has run. ${(error as Error).message}`
    throw new ConclaveError('unavailable', message, { cause: error, timeoutReason: 'unavailable' })
  }
}

/** The outcome of the call no longer depends on the lock. */
function releaseQuietly(lock: Lock): Promise<void> {
  return lock[Symbol.asyncDispose]().catch(() => {})
}
