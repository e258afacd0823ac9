/** A barrier that blocks all waiting clients until it is released. */

import { compare, type Keyspace, op, type RequestOptions } from '../../client/index.js'
import { checkOptionNames, sleep } from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { type CommitResult, ConfirmedCommits } from '../core/commits/confirmed-commits.js'
import { isOutcomeUnknown, isTransient, withOutcomeUnknown } from '../core/errors.js'
import { PendingWork } from '../core/pending/pending-work.js'
import { trackMethods } from '../core/pending/track-methods.js'
import { RELEASE_NAMES, type ReleaseOptions } from '../core/session/release-options.js'
import type { Session } from '../core/session/session.js'
import { chooseSessions, type SessionBase, SessionRunner } from '../core/session/session-runner.js'
import { SessionSource } from '../core/session/source.js'
import { withTimeLimit } from '../core/waiting/time-limit.js'
import { WaitContext, type WaitOptions, withClientTimeout } from '../core/waiting/wait-context.js'
import { retryWhileWaiting, waitForChange } from '../core/waiting/wait-for-change.js'
import { limitWait, type WaitLimitOptions } from '../core/waiting/wait-limit.js'

/** Prefix of the marker keys. They show whether a `hold` was applied if its response was lost. */
const MARKER_PREFIX = 'conclave/marks/barrier'
const RETRY_MS = 100

/**
 * A distributed barrier.
 *
 * The barrier is closed while the key `<name>` exists, as in etcd's own recipe. If the barrier was
 * created with a session, the key is attached to the session's lease, so the barrier opens when the
 * holder dies. If it was created with a client, it stays closed until a client releases it.
 *
 * {@link wait} returns only if the barrier was open at some point during the call. It does not
 * return just because the connection was lost.
 *
 * @example
 * const barrier = new Barrier(client, 'migration')
 * await barrier.hold()
 * // In another process: await new Barrier(client, 'migration').wait()
 * await barrier.release()
 */
export class Barrier implements AsyncDisposable {
  readonly name: string
  readonly #sessionOrClient: Session | Keyspace
  readonly #client: Keyspace
  readonly #session: Session | undefined
  /** Set if the barrier was created with a session source. */
  readonly #sessionRunner: SessionRunner | undefined
  /** Whether {@link hold} closed the barrier and {@link release} has not been called since. */
  #isHolder = false
  readonly #pending: PendingWork

  static {
    trackMethods(Barrier.prototype, (one) => one.#pending, ['hold', 'release', 'isHeld'])
  }

  /**
   * Creates the barrier without sending anything.
   *
   * @param base with a session or a session source, the barrier opens when the session is lost;
   *   with a client, it stays closed until {@link release}, unless `releaseOn` is set.
   * @param name the barrier's key. Must not be empty or end in `/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(base: SessionBase, name: string, options: ReleaseOptions = {}) {
    const leased = chooseSessions(base, name, options, false)
    checkOptionNames(options, RELEASE_NAMES)
    const holder = options.releaseOn === undefined ? base : leased
    checkName(name)
    this.name = name
    this.#sessionRunner = holder instanceof SessionSource ? new SessionRunner(holder) : undefined
    this.#sessionOrClient = holder instanceof SessionSource ? holder.client : holder
    this.#session = 'onLost' in this.#sessionOrClient ? this.#sessionOrClient : undefined
    this.#client =
      'onLost' in this.#sessionOrClient ? this.#sessionOrClient.client : this.#sessionOrClient
    this.#pending = new PendingWork(this.#client, name)
  }

  /**
   * Closes the barrier. {@link wait} then blocks until the barrier is opened again. Returns false
   * if it was already closed.
   *
   * @throws {LostError} if the session was lost.
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, …. If `outcomeUnknown` is set, the
   *   barrier may have been closed: check {@link isHeld}.
   */
  hold(options: WaitOptions = {}): Promise<boolean> {
    const label = `The barrier '${this.name}'`
    let mayBeHeld = Promise.resolve(false)
    const hold = async (session: Session | undefined, waiting: WaitContext) => {
      const put = this.#put(session, waiting, options.timeoutMs)
      mayBeHeld = put.then(({ succeeded }) => succeeded, isOutcomeUnknown)
      const { succeeded } = await put
      this.#isHolder ||= succeeded
      return succeeded
    }
    const limited = withClientTimeout(this.#client, options)
    if (this.#sessionRunner !== undefined)
      return this.#sessionRunner.run(limited, label, hold).catch(async (error) => {
        // A put that is still pending may be applied.
        const isInDoubt = await withTimeLimit(this.#client, mayBeHeld, 0, () => true)
        throw isInDoubt ? withOutcomeUnknown(error) : error
      })
    return this.#runWithWaitContext(limited, (waiting) => hold(this.#session, waiting))
  }

  /**
   * Waits until the barrier is open.
   *
   * An opening during an outage counts even if the barrier has been closed again, unless this call
   * had not yet read the barrier, or the store has compacted the change.
   *
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, `permission-denied`, ….
   * @throws {LostError} if the session was lost.
   */
  async wait(options: WaitLimitOptions = {}): Promise<void> {
    return this.#runWithWaitContext(limitWait(options), async (waiting) => {
      for (;;) {
        let deleted = false
        const { token, revision } = await this.#readToken(waiting)
        if (token === undefined) return
        waiting.setObstacle('it is closed')
        const matters = () => {
          deleted = true
          return true
        }
        const watched = { keyOrRange: this.name, filters: ['no-put'] as const, matters }
        await waitForChange(waiting, [watched], revision)
        if (deleted) return
      }
    })
  }

  /**
   * Opens the barrier, even if another client closed it. Returns false if it was already open.
   *
   * A retried or delayed request cannot end a later hold than the one that this call has found.
   *
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, ….
   */
  release(options: WaitOptions = {}): Promise<boolean> {
    this.#isHolder = false
    return this.#runWithWaitContext(withClientTimeout(this.#client, options), async (waiting) => {
      const { token } = await this.#readToken(waiting)
      if (token === undefined) return false
      let tries = 0
      const { succeeded } = await retryWhileWaiting(waiting, () => {
        tries++
        return this.#client
          .txn()
          .if(compare(this.name).createRevision('=', token))
          .then(op.delete(this.name))
          .commit({ signal: waiting.signal })
      })
      // If there was a retry, an earlier attempt may have deleted the key.
      return succeeded || tries > 1
    })
  }

  /** Opens the barrier if this object closed it. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isHolder) await this.release()
  }

  /** Whether the barrier is closed. */
  async isHeld(options: RequestOptions = {}): Promise<boolean> {
    return (await this.#client.kv.get(this.name, options)) !== null
  }

  /** Creates the key if it does not exist, and retries after transient errors. */
  async #put(
    session: Session | undefined,
    waiting: WaitContext,
    timeoutMs: number | undefined,
  ): Promise<CommitResult> {
    const lease = session?.id ?? 0n
    const transaction = {
      conditions: [compare(this.name).missing()],
      writes: [op.put(this.name, session?.owner ?? '', { lease })],
      reads: [],
      timeoutMs,
    }
    for (;;) {
      try {
        const commits = ConfirmedCommits.forClient(this.#client, MARKER_PREFIX)
        return await commits.commitWithOptionalMarker(transaction, waiting)
      } catch (error) {
        if (isOutcomeUnknown(error)) throw error
        waiting.throwIfEnded()
        if (!isTransient(error)) throw error
        await sleep(this.#client.clock, RETRY_MS, waiting.signal)
      }
    }
  }

  /** Reads the key's create revision, which is undefined if the barrier is open. */
  async #readToken(waiting: WaitContext): Promise<{ token: number | undefined; revision: number }> {
    const range = { from: this.name, to: `${this.name}\0` }
    const read = () => this.#client.kv.getAll(range, { keysOnly: true, signal: waiting.signal })
    const { kvs, revision } = await retryWhileWaiting(waiting, read)
    return { token: kvs[0]?.createRevision, revision }
  }

  async #runWithWaitContext<T>(
    options: WaitOptions,
    run: (waiting: WaitContext) => Promise<T>,
  ): Promise<T> {
    const waiting = new WaitContext(this.#sessionOrClient, options, `The barrier '${this.name}'`)
    try {
      return await run(waiting)
    } finally {
      waiting.close()
    }
  }
}
