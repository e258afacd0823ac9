/**
 * Merges concurrent conditional writes to different keys into one transaction, which costs the
 * client and every member less than one transaction for each. The writes then share a revision.
 */

import type { Compare, Keyspace, Op } from '../../../client/index.js'
import { isBusy } from '../../../client/internal.js'
import { isOutcomeUnknown, isTransient } from '../errors.js'
import { markBacklog, type RecipeBacklog } from '../no-room.js'
import { trackRequest } from '../waiting/responses.js'
import { CallMerger } from './call-merger.js'

/** A write with its condition. */
export interface ConditionalWrite {
  /** Prefix of all keys that the condition reads and that the write changes. */
  readonly prefix: string
  readonly condition: Compare
  /** A second condition, on keys that no other merged write changes. */
  readonly guard?: Compare | undefined
  readonly write: Op
  /** The backlog that the write may add to. A merged transaction does not wait for room. */
  readonly backlog?: RecipeBacklog | undefined
}

/** Upper bound on the writes in a transaction. etcd allows 128 by default. */
const WRITES_MAX = 50
/**
 * How long nothing is merged after a transaction has failed, in milliseconds. While other processes
 * use the same keys, merging only adds a round trip.
 */
const PAUSE_MS = 1_000

/** One kind of write, such as the acquisition of a free lock. Each client merges its own. */
export class MergedWrites {
  readonly #pausedUntilMs = new WeakMap<Keyspace, number>()
  readonly #merger = new CallMerger(
    async (writes: readonly ConditionalWrite[], client) => {
      if (writes.length === 1 || !areIndependent(writes)) return undefined
      let revision: number | undefined
      try {
        revision = await commitTogether(client, writes)
      } catch (error) {
        // A wait for room says nothing about other processes, so merging goes on.
        if (isBusy(error) && writes.some(({ backlog }) => backlog)) return undefined
        throw error
      }
      if (revision === undefined) this.#pausedUntilMs.set(client, client.clock.now() + PAUSE_MS)
      return revision
    },
    { callsMax: WRITES_MAX },
  )

  /**
   * Applies the write together with concurrent ones, if all of their conditions hold.
   *
   * @returns the revision of the write. Undefined, at once or later, if it is not applied: the
   *   caller then sends a transaction of its own, and so gets its own result or error.
   * @throws {ConclaveError} a transient error, or one with `outcomeUnknown`.
   */
  tryCommit(client: Keyspace, request: ConditionalWrite): Promise<number | undefined> | undefined {
    return this.isPaused(client) ? undefined : this.#merger.add(client, '', request)
  }

  /** Whether a merged transaction of this client has just failed. */
  isPaused(client: Keyspace): boolean {
    return client.clock.now() < (this.#pausedUntilMs.get(client) ?? Number.NEGATIVE_INFINITY)
  }
}

/** The conditions of a transaction do not see its writes, so no prefix may contain another. */
function areIndependent(writes: readonly ConditionalWrite[]): boolean {
  const prefixes = writes.map(({ prefix }) => prefix).sort()
  return prefixes.every((prefix, i) => i === 0 || !prefix.startsWith(prefixes[i - 1]!))
}

/** Returns undefined if a condition failed, or if the server rejected the transaction. */
async function commitTogether(client: Keyspace, writes: readonly ConditionalWrite[]) {
  const request = trackRequest(client)
  try {
    const txn = client.txn()
    const backlog = writes.find((one) => one.backlog)?.backlog
    if (backlog) markBacklog(txn, { ...backlog, skipsWait: true })
    const { succeeded, revision } = await txn
      .if(...writes.map(({ condition }) => condition))
      .if(...writes.flatMap(({ guard }) => guard ?? []))
      .then(...writes.map(({ write }) => write))
      .commit()
    return succeeded ? revision : undefined
  } catch (error) {
    if (isOutcomeUnknown(error) || isTransient(error)) throw error
    return undefined
  } finally {
    request.remove()
  }
}
