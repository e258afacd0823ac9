/**
 * Merges concurrent conditional writes to different keys into one transaction, which costs the
 * client and every member less than one transaction for each. The writes then share a revision.
 */

import type { Compare, Keyspace, Op } from '../../../client/index.js'
import { isOutcomeUnknown, isTransient } from '../errors.js'
import { trackRequest } from '../retry/unanswered-requests.js'
import { CallMerger } from './call-merger.js'

/** A write with its condition. */
export interface ConditionalWrite {
  /** Prefix of all keys that the condition reads and that the write changes. */
  readonly prefix: string
  readonly condition: Compare
  readonly write: Op
}

interface Call {
  readonly request: ConditionalWrite
  resolve(revision: number | undefined): void
  reject(error: unknown): void
}

/** Upper bound on the writes in a transaction. etcd allows 128 by default. */
const WRITES_MAX = 50
/**
 * How long nothing is merged after a transaction has failed, in milliseconds. While other processes
 * use the same keys, merging only adds a round trip.
 */
const PAUSE_MS = 1_000

interface ClientState {
  readonly merger: CallMerger<Call>
  pausedUntilMs: number
}

/** One kind of write, such as the acquisition of a free lock. Each client merges its own. */
export class MergedWrites {
  readonly #states = new WeakMap<Keyspace, ClientState>()

  /**
   * Applies the write together with concurrent ones, if all of their conditions hold.
   *
   * @returns the revision of the write. Undefined, at once or later, if it is not applied: the
   *   caller then sends a transaction of its own, and so gets its own result or error.
   * @throws {ConclaveError} a transient error, or one with `outcomeUnknown`.
   */
  tryCommit(client: Keyspace, request: ConditionalWrite): Promise<number | undefined> | undefined {
    const { merger, pausedUntilMs } = this.#states.get(client) ?? this.#createState(client)
    if (client.clock.now() < pausedUntilMs) return undefined
    return new Promise((resolve, reject) => merger.add({ request, resolve, reject }))
  }

  #createState(client: Keyspace): ClientState {
    const send = async (calls: readonly Call[]) => {
      let revision: number | undefined
      try {
        if (calls.length > 1 && areIndependent(calls)) {
          revision = await commitTogether(client, calls)
          if (revision === undefined) state.pausedUntilMs = client.clock.now() + PAUSE_MS
        }
        for (const call of calls) call.resolve(revision)
      } catch (error) {
        for (const call of calls) call.reject(error)
      }
    }
    const merger = new CallMerger(client.clock, {
      countFitting: () => WRITES_MAX,
      waitingMax: WRITES_MAX,
      send,
    })
    const state = { merger, pausedUntilMs: Number.NEGATIVE_INFINITY }
    this.#states.set(client, state)
    return state
  }
}

/** The conditions of a transaction do not see its writes, so no prefix may contain another. */
function areIndependent(calls: readonly Call[]): boolean {
  const prefixes = calls.map(({ request }) => request.prefix).sort()
  return prefixes.every((prefix, i) => i === 0 || !prefix.startsWith(prefixes[i - 1]!))
}

/** Returns undefined if a condition failed, or if the server rejected the transaction. */
async function commitTogether(client: Keyspace, calls: readonly Call[]) {
  const settle = trackRequest(client)
  try {
    const { succeeded, revision } = await client
      .txn()
      .if(...calls.map(({ request }) => request.condition))
      .then(...calls.map(({ request }) => request.write))
      .commit()
    return succeeded ? revision : undefined
  } catch (error) {
    if (isOutcomeUnknown(error) || isTransient(error)) throw error
    return undefined
  } finally {
    settle()
  }
}
