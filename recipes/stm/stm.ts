/**
 * Software transactional memory: runs a function on the store as one atomic transaction.
 *
 * 1. Run the body. Its first read sets a revision, and later reads use the same one (read-set.ts).
 *    Writes are buffered, and the body's own reads see them (write-set.ts).
 * 2. Commit in one transaction, on the condition that the keys and ranges that were read are
 *    unchanged, and that no other written key was put since the revision of the first read.
 *    Comparing with the lowest mod revision of the keys that were read would be wrong: a written
 *    key that was last changed after that revision would always count as a conflict.
 * 3. A commit that fails because of a conflict also reads everything again, so the body can run on
 *    those results at once. If the next commit fails too, take turns with the other clients
 *    (contention.ts).
 *
 * Transactions of one client do not conflict with each other: one that reads what another is about
 * to commit runs on the result of that commit (pending-commits.ts). Where that is not possible, as
 * on etcd, those that met a conflict on the same key run one at a time.
 *
 * A body that only reads needs no commit, because all its reads are at one revision.
 */

import { ConclaveError, json, type Keyspace } from '../../client/index.js'
import {
  checkFunction,
  checkOptions,
  computeBackoffMs,
  describeValue,
  integerFrom,
  invalidArgument,
  KeyedLock,
  type OptionTable,
  recognizeCopies,
  sleep,
} from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { isPromise } from '../core/checks/promises.js'
import { checkClient } from '../core/checks/values.js'
import { commitShared } from '../core/commits/commit.js'
import {
  type CommitResult,
  ConfirmedCommits,
  commitWithoutMarker,
  MARKER_OPS,
  type TransactionSpec,
} from '../core/commits/confirmed-commits.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { Scope } from '../core/scope/scope.js'
import { hasLongerTimeout, limitCall, type WaitOptions } from '../core/waiting/limits.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'
import { Contention, MARK_PREFIX } from './contention.js'
import { ISOLATION_LEVELS, type Isolation, type IsolationLevel } from './isolation.js'
import { PendingCommits } from './pending-commits.js'
import { type Prefetch, type ReadBase, ReadSet } from './read-set.js'
import { createEndedError, Transaction } from './transaction.js'
import { WriteSet } from './write-set.js'

export type { Isolation } from './isolation.js'
export { Transaction, type TransactionEntry } from './transaction.js'

/** Options for {@link stm}. */
export interface StmOptions extends WaitOptions {
  /** Isolation level. Default: `serializable-snapshot`. */
  readonly isolation?: Isolation | undefined
  /**
   * Upper bound on the number of attempts, at least 1. After that many conflicts, `stm` fails with
   * a `ConflictError`. Default: 64.
   */
  readonly attemptsMax?: number | undefined
  /**
   * Upper bound on the number of conditions in the commit, and on the number of writes. It must not
   * exceed the servers' `--max-txn-ops`. Default: 128.
   *
   * The marker key takes one of each, unless `markPrefix` is false. At the default level, each key
   * and each range that is read needs a condition. If the transaction reads anything, so does each
   * key that it writes without reading.
   */
  readonly opsMax?: number | undefined
  /**
   * Prefix of the keys with which clients take turns, and find out whether a commit with a lost
   * response was applied. False turns both off. Default: `stm-marks`, if the user may write there.
   *
   * Only clients that use etcd or have `pipeline: 'off'` need marker keys. Without them, such a
   * commit fails with `outcome-unknown`. If you choose a prefix, the user needs `readwrite` on
   * `<markPrefix>/`.
   */
  readonly markPrefix?: string | false | undefined
  /**
   * Called after each attempt that met a conflict, for example for metrics.
   *
   * If it throws, `stm` rejects with the same error. A promise that it returns is not awaited; a
   * rejection is logged.
   */
  readonly onConflict?: ((attempt: number) => void) | undefined
}

const OPTIONS: OptionTable<StmOptions> = {
  isolation: true,
  attemptsMax: integerFrom(1),
  opsMax: integerFrom(1),
  markPrefix: true,
  onConflict: checkFunction,
  signal: true,
  timeoutMs: true,
}

/** Thrown if every attempt met a conflict with another client. Nothing was written. */
export class ConflictError extends ConclaveError {
  /** Number of attempts. */
  readonly attempts: number

  constructor(label: string, attempts: number) {
    super(
      'conflict',
      `${label} failed after ${attempts} attempts: other clients changed the same keys each time. Nothing was written. Try again later, or access fewer keys at once.`,
    )
    this.attempts = attempts
  }
}
recognizeCopies({ ConflictError })

const ATTEMPTS_MAX = 64
const OPS_MAX = 128
/** How often an attempt runs the body again because of other commits of the same client. */
const LOCAL_RERUNS_MAX = 3
const BACKOFF = { minMs: 5, maxMs: 250 }

/**
 * Runs a transaction. The body may run several times, so it must only read, compute and write
 * through `tx`. If it throws, nothing is written. A nested `stm` is a separate transaction.
 *
 * Await all calls inside the body: using `tx` after it has returned fails with
 * `failed-precondition`. If the revision of the reads is compacted, the body runs again. If
 * `timeoutMs` or the signal ends a body that does not return, `tx.signal` aborts, and every use of
 * `tx` throws. Without `timeoutMs`, only the single requests have a time limit.
 *
 * @returns what the body returned in the attempt that was committed.
 * @throws {ConflictError} if all `attemptsMax` attempts met a conflict.
 * @throws {ConclaveError} `too-many-operations`, `outcome-unknown`, `cancelled`,
 *   `deadline-exceeded`, `lease-not-found`, …; and whatever the body throws.
 * @example
 * await stm(client, async (tx) => {
 *   const accounts = tx.withCodec(json<number>())
 *   const [from, to] = await Promise.all([accounts.get('alice'), accounts.get('bob')])
 *   accounts.put('alice', (from ?? 0) - 10)
 *   accounts.put('bob', (to ?? 0) + 10)
 * })
 */
export async function stm<T>(
  client: Keyspace,
  body: (tx: Transaction) => T | Promise<T>,
  options: StmOptions = {},
): Promise<T> {
  checkClient(client)
  checkFunction(body, 'body')
  checkStmOptions(options)
  const { signal, timeoutMs } = options
  let runner: TransactionRunner<T> | undefined
  const info = { label: 'the transaction', getObstacle: () => runner?.obstacle }
  const call = runWait(
    client,
    info,
    limitCall(client, { signal, timeoutMs }, Number.POSITIVE_INFINITY),
    (waiting) => {
      runner = new TransactionRunner(client, body, waiting, options)
      return runner.run()
    },
  )
  return new Scope(client, 'stm').work.track(call)
}

/** Result of a commit, and its position among those of the client. */
type PositionedResult = CommitResult & { readonly position: number }

type AttemptOutcome<T> =
  | { readonly done: true; readonly value: T }
  | {
      readonly done: false
      readonly prefetch: Prefetch | undefined
      readonly changed?: string | undefined
    }

/** Runs the attempts of one transaction. */
class TransactionRunner<T> {
  readonly #client: Keyspace
  readonly #body: (tx: Transaction) => T | Promise<T>
  readonly #waiting: WaitContext
  readonly #level: IsolationLevel
  readonly #attemptsMax: number
  readonly #opsMax: number
  /** The caller's time limit, if it is longer than that of a single request. */
  readonly #timeoutMs: number | undefined
  readonly #markPrefix: string | false | undefined
  readonly #onConflict: ((attempt: number) => void) | undefined
  readonly #lock: KeyedLock
  /** Undefined if the transaction may write no keys of its own. */
  readonly #contention: Contention | undefined
  /** Reads of the current attempt while its body runs. */
  #bodyReads: ReadSet | undefined
  #conflictCount = 0

  constructor(
    client: Keyspace,
    body: (tx: Transaction) => T | Promise<T>,
    waiting: WaitContext,
    options: StmOptions,
  ) {
    this.#client = client
    this.#body = body
    this.#waiting = waiting
    this.#level = ISOLATION_LEVELS[options.isolation ?? 'serializable-snapshot']
    this.#attemptsMax = options.attemptsMax ?? ATTEMPTS_MAX
    this.#opsMax = options.opsMax ?? OPS_MAX
    this.#timeoutMs = hasLongerTimeout(client, options) ? options.timeoutMs : undefined
    this.#markPrefix = options.markPrefix
    this.#onConflict = options.onConflict
    this.#lock = new KeyedLock(client, 'advisory')
    if (options.markPrefix !== false) this.#contention = new Contention(waiting, options.markPrefix)
  }

  /**
   * Why the transaction has not finished, for the timeout error. Undefined if it is waiting for the
   * cluster.
   */
  get obstacle(): string | undefined {
    if (this.#bodyReads !== undefined && !this.#bodyReads.isIncomplete)
      return 'its body did not return'
    if (this.#conflictCount === 0) return undefined
    return `other clients changed the same keys during each attempt (${this.#conflictCount} so far)`
  }

  async run(): Promise<T> {
    try {
      return await this.#runAttempts()
    } finally {
      this.#lock.release()
      this.#contention?.end()
    }
  }

  async #runAttempts(): Promise<T> {
    let prefetch: Prefetch | undefined
    const { clock } = this.#client
    for (let hasMadeWay = false; ;) {
      const startedAtMs = clock.now()
      const outcome = await this.#runAttempt(prefetch)
      if (outcome.done) return outcome.value
      const { changed } = outcome
      // Making way for a line is not a conflict. Counting all but the first time bounds the loop.
      if (changed === undefined && this.#contention?.hasMadeWay && !hasMadeWay) hasMadeWay = true
      else this.#reportConflict(this.#conflictCount + 1)
      const attempt = this.#conflictCount
      if (attempt >= this.#attemptsMax) throw new ConflictError('The transaction', attempt)
      const hasTurn = await this.#contention?.wait(changed, attempt > 1, clock.now() - startedAtMs)
      prefetch = prefetch === undefined && !hasTurn ? outcome.prefetch : undefined
      if (prefetch === undefined && !hasTurn) await this.#backOff(attempt)
      const hasWaited = await this.#lock.acquire(`stm ${changed}`, this.#waiting)
      if (hasWaited) prefetch = undefined
    }
  }

  #reportConflict(attempt: number): void {
    this.#conflictCount = attempt
    const result: unknown = this.#onConflict?.(attempt)
    if (!isPromise(result)) return
    const reporter = new FailureReporter(this.#client, "A transaction's onConflict()")
    result.then(undefined, (error) => reporter.reportSingleFailure(error))
  }

  /**
   * Runs the body and commits. Runs the body again first if another transaction of this client has
   * just sent a commit that writes the same keys.
   */
  async #runAttempt(prefetch: Prefetch | undefined): Promise<AttemptOutcome<T>> {
    let endRerun: (() => void) | undefined
    let base: ReadBase = { prefetch, pending: this.#findPendingCommits() }
    try {
      for (let reruns = 0; ;) {
        const request = { signal: this.#waiting.signal, timeoutMs: this.#timeoutMs }
        const reads = new ReadSet(this.#client, this.#level, request, base)
        const writes = new WriteSet()
        const run = await this.#tryBody(reads, writes)
        if (run === undefined || (reads.isAssumed && writes.size === 0)) {
          // The state that the body has seen may never exist, so its result cannot be used.
          base = {}
          continue
        }
        if (reads.isStale) return { done: false, prefetch: undefined }
        if (writes.size > 0 && reads.isOvertaken && reruns < LOCAL_RERUNS_MAX) {
          reruns++
          endRerun?.()
          endRerun = await base.pending?.waitToRerun()
          base = { pending: base.pending }
          continue
        }
        const committing = this.#commit(reads, writes)
        endRerun?.()
        // The next transaction can build on this commit, and need not wait for its response.
        if (this.#conflictCount > 0 && reads.isOvertaken) this.#lock.release()
        const { succeeded, responses, revision, position } = await committing
        if (succeeded) return { done: true, value: run.value as T }
        const found = reads.createPrefetch(responses, revision, position)
        return { done: false, prefetch: found, changed: reads.findChanged(found) }
      }
    } finally {
      endRerun?.()
    }
  }

  /** Returns the commits to build on; undefined at levels that do not read at one revision. */
  #findPendingCommits(): PendingCommits | undefined {
    return this.#level.pinsRevision ? PendingCommits.forClient(this.#client) : undefined
  }

  /**
   * Runs the body. Returns undefined if it failed on the result of a commit that may still fail
   * itself.
   */
  async #tryBody(
    reads: ReadSet,
    writes: WriteSet,
  ): Promise<{ readonly value: T | undefined } | undefined> {
    try {
      const value = await this.#runBody(reads, writes)
      return reads.isStale && reads.isAssumed ? undefined : { value }
    } catch (error) {
      if (reads.isAssumed && !this.#waiting.hasEnded) return undefined
      throw error
    }
  }

  /** Runs the body. Returns undefined if a read failed because of a conflict. */
  async #runBody(reads: ReadSet, writes: WriteSet): Promise<T | undefined> {
    let isOpen = true
    const checkOpen = () => {
      this.#waiting.throwIfEnded()
      if (!isOpen) throw createEndedError()
    }
    const checkSize = () => this.#checkSize(reads, writes)
    const { signal } = this.#waiting
    const attempt = {
      reads,
      writes,
      seen: new Map(),
      received: new Map(),
      signal,
      checkOpen,
      checkSize,
    }
    this.#waiting.throwIfEnded()
    try {
      this.#bodyReads = reads
      const running = (async () => this.#body(new Transaction(attempt, json<unknown>())))()
      const value = await this.#waiting.race(running, 0)
      this.#bodyReads = undefined
      return value
    } catch (error) {
      this.#waiting.throwIfEnded()
      if (reads.isStale) return undefined
      throw error
    } finally {
      isOpen = false
    }
  }

  #sendCommit(transaction: TransactionSpec): Promise<CommitResult> {
    const prefix = this.#markPrefix
    if (prefix === false) return commitWithoutMarker(this.#client, transaction, this.#waiting)
    const commits = ConfirmedCommits.forClient(this.#client, prefix ?? MARK_PREFIX)
    return prefix === undefined
      ? commits.commitWithOptionalMarker(transaction, this.#waiting)
      : commits.commit(transaction, this.#waiting)
  }

  /** Sends the commit before it returns. */
  async #commit(reads: ReadSet, writes: WriteSet): Promise<PositionedResult> {
    if (writes.size === 0) return { ...(await this.#confirmReads(reads)), position: 0 }
    const transaction = { ...this.#createTransactionSpec(reads, writes), writes: writes.ops() }
    const { conditions } = transaction
    const hasRoom = Math.max(conditions.length, writes.size) + MARKER_OPS < this.#opsMax
    const contended = hasRoom && conditions.length > 0 ? writes.keys : undefined
    const send = (spec: TransactionSpec) =>
      commitShared(this.#waiting, { timeoutMs: this.#timeoutMs }, () => this.#sendCommit(spec))
    const committing = this.#contention?.commit(transaction, contended, send) ?? send(transaction)
    const pending = this.#findPendingCommits()
    const settle = pending?.add(
      writes.keys,
      reads.revision ?? 0,
      (key) => writes.getState(key) ?? reads.getState(key),
    )
    const position = pending?.position ?? 0
    try {
      return { ...(await committing), position }
    } finally {
      settle?.()
    }
  }

  /** Checks that the reads of a body without writes belong to one revision. */
  #confirmReads(reads: ReadSet): Promise<CommitResult> | CommitResult {
    const isOneRevision = this.#level.pinsRevision || reads.batchCount <= 1
    if (isOneRevision || reads.conditionCount === 0)
      return { succeeded: true, responses: [], revision: 0 }
    const transaction = { conditions: reads.conditions(), reads: reads.createRereadOps() }
    return commitWithoutMarker(this.#client, { ...transaction, writes: [] }, this.#waiting)
  }

  #createTransactionSpec(reads: ReadSet, writes: WriteSet): Omit<TransactionSpec, 'writes'> {
    if (this.#level.guardsWrites) reads.guardAssumed(writes.keys)
    const conditions = reads.conditions()
    if (this.#level.guardsWrites && reads.revision !== undefined)
      conditions.push(...writes.conditions(reads.revision, (key) => reads.hasGuard(key)))
    return { conditions, reads: reads.createRereadOps() }
  }

  #checkSize(reads: ReadSet, writes: WriteSet): void {
    const markers = this.#markPrefix === false ? 0 : MARKER_OPS
    const blindWrites =
      this.#level.guardsWrites && reads.revision !== undefined
        ? writes.countConditions((key) => reads.hasGuard(key))
        : 0
    const conditions = reads.conditionCount + blindWrites + markers
    const needed = Math.max(conditions, writes.size + markers)
    if (needed <= this.#opsMax) return
    throw new ConclaveError(
      'too-many-operations',
      `The transaction needs ${conditions} conditions and ${writes.size + markers} writes; the server accepts ${this.#opsMax} of each. Read and write fewer keys, or raise the servers' --max-txn-ops and the option opsMax.`,
    )
  }

  async #backOff(attempt: number): Promise<void> {
    const { client, signal } = this.#waiting
    await sleep(client.clock, computeBackoffMs(BACKOFF, attempt / 2, 'full', client.random), signal)
    this.#waiting.throwIfEnded()
  }
}

function checkStmOptions(options: StmOptions): void {
  checkOptions(options, OPTIONS)
  const { isolation, markPrefix } = options
  if (isolation !== undefined && !Object.hasOwn(ISOLATION_LEVELS, isolation))
    throw invalidArgument(
      `isolation must be one of ${Object.keys(ISOLATION_LEVELS).join(', ')}, not ${describeValue(isolation)}.`,
    )
  if (markPrefix !== undefined && markPrefix !== false) checkName(markPrefix, 'markPrefix')
}
