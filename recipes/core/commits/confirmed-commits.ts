/**
 * Transactions that are applied at most once and report their outcome, even if a response is lost.
 */

import {
  type Compare,
  ConclaveError,
  compare,
  type Keyspace,
  type Lease,
  type Op,
  type OpResult,
  op,
} from '../../../client/index.js'
import { ClientMap } from '../../../client/internal.js'
import { createOutcomeUnknownError, hasCode, isOutcomeUnknown } from '../errors.js'
import { markBacklog, type RecipeBacklog } from '../no-room.js'
import { trackRequest } from '../waiting/responses.js'
import type { WaitContext } from '../waiting/wait-context.js'
import { commitUntil } from './commit.js'
import { type CommitMarker, CommitMarkers } from './commit-markers.js'

/** A transaction. */
export interface TransactionSpec {
  readonly conditions: readonly Compare[]
  /** Operations to run if all conditions hold. */
  readonly writes: readonly Op[]
  /** Operations to run if a condition fails. */
  readonly reads: readonly Op[]
  /** See client/wire/rebase.ts. Ignored with a marker, which cannot tell what was written. */
  readonly rebase?: string | undefined
  /** The backlog that the writes add to. Ignored with a marker. */
  readonly backlog?: RecipeBacklog | undefined
  /** The caller's time limit in milliseconds, which may exceed the client's. Ignored with a marker. */
  readonly timeoutMs?: number | undefined
}

/** The outcome of a transaction. */
export interface CommitResult {
  readonly succeeded: boolean
  /** Results of the reads, or of the writes of a transaction without a marker. */
  readonly responses: readonly OpResult[]
  /** Revision of the writes, or of the store at the time of the reads. */
  readonly revision: number
}

/** A marker adds this many conditions to a transaction, and the same number of writes and reads. */
export const MARKER_OPS = 1

/** Maximum time to find out the outcome of a commit after its wait was aborted, in milliseconds. */
const RESOLVE_TIMEOUT_MS = 1_000
/** Upper bound on marker leases that may expire during one commit. */
const LOST_LEASES_MAX = 3
/** How long optional markers are left out after they were denied, in milliseconds. */
const DENIED_MARKERS_SKIP_MS = 60_000

/** Upper bound on the marker prefixes whose leases a client reuses. Each counter has its own. */
const PREFIXES_MAX = 10_000

const instances = new ClientMap<ConfirmedCommits>(PREFIXES_MAX)

/**
 * Commits transactions exactly once, or reports that the outcome is unknown.
 *
 * On the pipeline of a conclave server, the server guarantees this. With `pipeline: 'off'` or on
 * etcd, a transaction also writes a marker key, on the condition that the marker still has its last
 * known revision:
 *
 * 1. Commit the transaction and put the number of this use into the marker.
 * 2. If the response is lost, put a cancel value into the marker if it still has the old revision;
 *    otherwise read it. If it has the cancel value, the transaction was not applied and never will
 *    be, since its condition on the marker can no longer hold: commit it again. If it has the
 *    number, the transaction was applied, at the mod revision of the marker.
 *
 * A marker lives for 60 s at most. A transaction that arrives later fails because the marker's
 * lease no longer exists.
 *
 * | | round trips |
 * | --- | --- |
 * | commit on the pipeline | 1 |
 * | commit elsewhere | 1; 1 more for the lease every 30 s of use |
 * | lost response elsewhere | 1 more; 2 if the transaction was not applied |
 */
export class ConfirmedCommits {
  readonly #client: Keyspace
  readonly #markers: CommitMarkers
  readonly #prefix: string
  #skipMarkersUntilMs = Number.NEGATIVE_INFINITY
  #hasWarned = false

  private constructor(client: Keyspace, prefix: string) {
    this.#client = client
    this.#prefix = prefix
    this.#markers = new CommitMarkers(client, prefix)
  }

  /** Returns the instance for a client and a prefix of marker keys. */
  static forClient(client: Keyspace, prefix: string): ConfirmedCommits {
    const commits = instances.get(client, prefix) ?? new ConfirmedCommits(client, prefix)
    return commits.#needsMarker ? instances.set(client, prefix, commits) : commits
  }

  /**
   * Commits a transaction.
   *
   * @throws {ConclaveError} with `outcomeUnknown` if no member responded before the wait ended, or
   *   if the session of the pipeline was lost.
   */
  async commit(transaction: TransactionSpec, waiting: WaitContext): Promise<CommitResult> {
    waiting.throwIfEnded()
    if (!this.#needsMarker) return commitWithoutMarker(this.#client, transaction, waiting)
    return this.#commit(transaction, waiting)
  }

  /**
   * Like {@link commit}, but leaves out the marker if the user has no permission for it, and logs
   * one warning. For marker prefixes outside the keys that the program has chosen.
   *
   * @throws {ConclaveError} same as {@link commit}; without a marker, `outcome-unknown` after any
   *   lost response.
   */
  async commitWithOptionalMarker(
    transaction: TransactionSpec,
    waiting: WaitContext,
  ): Promise<CommitResult> {
    const client = this.#client
    waiting.throwIfEnded()
    if (!this.#needsMarker || client.clock.now() < this.#skipMarkersUntilMs)
      return commitWithoutMarker(client, transaction, waiting)
    try {
      return await this.commit(transaction, waiting)
    } catch (error) {
      if (!hasCode(error, 'permission-denied') || error.outcomeUnknown) throw error
    }
    waiting.throwIfEnded()
    // If this request is denied too, the user lacks a permission for the transaction itself.
    const result = await commitWithoutMarker(client, transaction, waiting)
    this.#recordDeniedMarker()
    return result
  }

  get #needsMarker(): boolean {
    return this.#client.guarantees.writes !== 'exactly-once'
  }

  #recordDeniedMarker(): void {
    this.#skipMarkersUntilMs = this.#client.clock.now() + DENIED_MARKERS_SKIP_MS
    // A client's first commit has a marker even on the pipeline, which is not yet open then.
    if (this.#hasWarned || !this.#needsMarker) return
    this.#hasWarned = true
    this.#client.log?.warn(
      `The user has no permission for the marker keys under '${this.#prefix}/', so a write whose response is lost fails with outcome-unknown. Grant readwrite on that prefix.`,
    )
  }

  async #commit(transaction: TransactionSpec, waiting: WaitContext): Promise<CommitResult> {
    for (let lostLeases = 0; ;) {
      const marker = await waiting.race(this.#markers.acquire(), 0)
      try {
        if (waiting.hasEnded) throw createAbortError(waiting)
        const result = await awaitCommit(this.#attempt(transaction, marker, waiting), waiting)
        this.#markers.release(marker)
        if (result !== undefined) return result
      } catch (error) {
        const isDefinite = error instanceof ConclaveError && !error.outcomeUnknown
        const isExpired =
          isLeaseLost(error) && !(await waiting.race(this.#isLeaseAlive(marker.lease), 0))
        if (isDefinite && !isExpired) this.#markers.release(marker)
        if (!isExpired || ++lostLeases === LOST_LEASES_MAX) throw error
        this.#markers.discardLease(marker.lease)
      }
    }
  }

  /**
   * Whether a lease exists. After `lease-not-found`, this shows whether the marker's lease is
   * missing, or one that the transaction itself uses.
   */
  async #isLeaseAlive(lease: Lease): Promise<boolean> {
    try {
      await this.#client.lease.timeToLive(lease)
      return true
    } catch (error) {
      if (isLeaseLost(error)) return false
      throw error
    }
  }

  /** Commits once. Returns undefined if the transaction was not applied and never will be. */
  async #attempt(
    { conditions, writes, reads }: TransactionSpec,
    marker: CommitMarker,
    waiting: WaitContext,
  ): Promise<CommitResult | undefined> {
    const { lease } = marker
    const useNumber = String(marker.uses)
    try {
      const { succeeded, responses, revision } = await this.#client
        .txn()
        .if(...conditions, compare(marker.key).modRevision('=', marker.revision))
        .then(...writes, op.put(marker.key, useNumber, { lease }))
        .else(...reads, op.get(marker.key))
        .commit(waiting.requestLimit)
      if (succeeded) {
        marker.revision = revision
        return { succeeded, responses: [], revision }
      }
      if (readModRevision(responses.at(-1)) !== marker.revision)
        throw new ConclaveError('lease-not-found', `The marker key ${marker.key} has expired.`)
      return { succeeded, responses: responses.slice(0, -1), revision }
    } catch (error) {
      if (!isOutcomeUnknown(error)) throw error
      return this.#resolveOutcome(marker, waiting, error)
    }
  }

  /**
   * Finds out whether a transaction that got no response was applied. If not, prevents it from
   * being applied later.
   */
  async #resolveOutcome(
    marker: CommitMarker,
    waiting: WaitContext,
    error: ConclaveError,
  ): Promise<CommitResult | undefined> {
    const { lease } = marker
    const cancelValue = `x${marker.uses}`
    const cancel = () =>
      this.#client
        .txn()
        .if(compare(marker.key).modRevision('=', marker.revision))
        .then(op.put(marker.key, cancelValue, { lease }))
        .else(op.get(marker.key))
        .commit()
    const endsAtMs = lease.grantedAtMs + lease.ttlSeconds * 1_000
    const shouldStop = () => waiting.hasEnded || this.#client.clock.now() > endsAtMs
    // If this request fails, the outcome of the transaction remains unknown.
    const response = await commitUntil(this.#client, shouldStop, cancel, waiting.signal).catch(
      () => undefined,
    )
    if (response === undefined) throw createOutcomeUnknownError(error)
    if (response.succeeded) {
      marker.revision = response.revision
      return undefined
    }
    const [found] = response.responses[0].kvs
    if (found === undefined) throw createOutcomeUnknownError(error)
    marker.revision = found.modRevision
    if (found.text() === cancelValue) return undefined
    return { succeeded: true, responses: [], revision: found.modRevision }
  }
}

/**
 * Commits without a marker: if the response is lost, the outcome is unknown.
 *
 * @throws {ConclaveError} same as {@link ConfirmedCommits.commit}.
 */
export async function commitWithoutMarker(
  client: Keyspace,
  { conditions, writes, reads, rebase, backlog, timeoutMs }: TransactionSpec,
  waiting: WaitContext,
): Promise<CommitResult> {
  const txn = client
    .txn()
    .if(...conditions)
    .then(...writes)
    .else(...reads)
  if (rebase !== undefined) txn.allowRebase(rebase)
  if (backlog !== undefined) markBacklog(txn, backlog)
  return awaitCommit(txn.commit(waiting.requestLimit ?? { timeoutMs }), waiting)
}

/** Awaits a commit until its wait ends. */
export async function awaitCommit<T>(running: Promise<T>, waiting: WaitContext): Promise<T> {
  const request = trackRequest(waiting.client)
  try {
    return await waiting.race(running, RESOLVE_TIMEOUT_MS, 0)
  } catch (error) {
    if (waiting.hasEnded && error === waiting.endError)
      throw createOutcomeUnknownError(error as ConclaveError)
    throw error
  } finally {
    request.remove()
  }
}

function readModRevision(result: OpResult | undefined): number {
  return (result?.type === 'get' && result.kvs[0]?.modRevision) || 0
}

function isLeaseLost(error: unknown): boolean {
  return hasCode(error, 'lease-not-found') && !error.outcomeUnknown
}

/** Creates the error for a call that timed out or was aborted before anything was sent. */
function createAbortError({ signal }: WaitContext): ConclaveError {
  const { code, message, cause } = signal.reason as ConclaveError
  return new ConclaveError(code, message, { cause })
}
