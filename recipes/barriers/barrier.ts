/** A barrier that blocks all waiting clients until it is released. */

import { compare, type Keyspace, op, type RequestOptions } from '../../client/index.js'
import { checkOptions } from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { commit, commitResending } from '../core/commits/commit.js'
import { type CommitResult, ConfirmedCommits } from '../core/commits/confirmed-commits.js'
import { isOutcomeUnknown, withOutcomeUnknown } from '../core/errors.js'
import { Scope } from '../core/scope/scope.js'
import { type SessionBase, SessionScope } from '../core/scope/session-scope.js'
import { trackMethods } from '../core/scope/track-methods.js'
import { RELEASE_OPTIONS, type ReleaseOptions } from '../core/session/release-options.js'
import type { Session } from '../core/session/session.js'
import { chooseSessions } from '../core/session/shared-sources.js'
import { SessionSource } from '../core/session/source.js'
import {
  type Limits,
  limitCall,
  limitWait,
  type WaitLimitOptions,
  type WaitOptions,
} from '../core/waiting/limits.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'
import { waitForChange } from '../core/waiting/wait-for-change.js'

/** Prefix of the marker keys. They show whether a `hold` was applied if its response was lost. */
const MARKER_PREFIX = 'conclave/marks/barrier'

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
  readonly #scope: Scope
  /** Whether {@link hold} closed the barrier and {@link release} has not been called since. */
  #isHolder = false

  static {
    trackMethods(Barrier.prototype, (one) => one.#scope.work, ['hold', 'release', 'isHeld'])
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
    checkOptions(options, RELEASE_OPTIONS)
    const holder = options.releaseOn === undefined ? base : leased
    checkName(name)
    this.name = name
    this.#sessionOrClient = holder instanceof SessionSource ? holder.client : holder
    this.#session = 'onLost' in this.#sessionOrClient ? this.#sessionOrClient : undefined
    this.#client =
      'onLost' in this.#sessionOrClient ? this.#sessionOrClient.client : this.#sessionOrClient
    this.#scope =
      holder instanceof SessionSource
        ? new SessionScope(holder, name)
        : new Scope(this.#client, name)
  }

  /**
   * Closes the barrier. {@link wait} then blocks until the barrier is opened again. Returns false
   * if it was already closed.
   *
   * @throws {LostError} if the session was lost.
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, …. If `outcomeUnknown` is set, the
   *   barrier may have been closed: check {@link isHeld}.
   */
  async hold(options: WaitOptions = {}): Promise<boolean> {
    const label = `The barrier '${this.name}'`
    let mayBeHeld = Promise.resolve(false)
    const hold = async (session: Session | undefined, waiting: WaitContext) => {
      const put = this.#put(session, waiting, options.timeoutMs)
      mayBeHeld = put.then(({ succeeded }) => succeeded, isOutcomeUnknown)
      const { succeeded } = await put
      this.#isHolder ||= succeeded
      return succeeded
    }
    const limits = limitCall(this.#client, options)
    if (!(this.#scope instanceof SessionScope))
      return this.#run(limits, (waiting) => hold(this.#session, waiting))
    return this.#scope.run({ label, withdraws: true }, limits, hold).catch(async (error) => {
      // A put that is still pending may be applied.
      const isInDoubt = !(await waitAtMost(this.#client, mayBeHeld, 0)) || (await mayBeHeld)
      throw isInDoubt ? withOutcomeUnknown(error) : error
    })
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
    return this.#run(limitWait(options), async (waiting) => {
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
  async release(options: WaitOptions = {}): Promise<boolean> {
    this.#isHolder = false
    return this.#run(limitCall(this.#client, options), async (waiting) => {
      const { token } = await this.#readToken(waiting)
      if (token === undefined) return false
      const txn = this.#client.txn().if(compare(this.name).createRevision('=', token))
      txn.then(op.delete(this.name))
      return commit(waiting, async (isInDoubt) => {
        const { succeeded } = await txn.commit({ signal: waiting.signal })
        return succeeded || isInDoubt
      })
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
    const commits = ConfirmedCommits.forClient(this.#client, MARKER_PREFIX)
    const send = () => commits.commitWithOptionalMarker(transaction, waiting)
    return commitResending(waiting, send)
  }

  /** Reads the key's create revision, which is undefined if the barrier is open. */
  async #readToken(waiting: WaitContext): Promise<{ token: number | undefined; revision: number }> {
    const range = { from: this.name, to: `${this.name}\0` }
    const read = () => this.#client.kv.getAll(range, { keysOnly: true, signal: waiting.signal })
    const { kvs, revision } = await commit(waiting, read)
    return { token: kvs[0]?.createRevision, revision }
  }

  #run<T>(limits: Limits, run: (waiting: WaitContext) => Promise<T>): Promise<T> {
    return runWait(this.#sessionOrClient, { label: `The barrier '${this.name}'` }, limits, run)
  }
}
