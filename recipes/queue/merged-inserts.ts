/**
 * Enqueues items into a queue without `lengthMax`.
 *
 * Consecutive calls of one client with the same `signal` and `timeoutMs` share a transaction, even
 * if they come from several `Queue` objects. If its outcome is unknown, the same request is retried;
 * see insert-op.ts. If the server rejects it, each call gets a transaction, and so its own error,
 * unless the queue has no room.
 */

import type { Keyspace, Lease } from '../../client/index.js'
import { applyJitter, sleep } from '../../client/internal.js'
import { hasCode, isOutcomeUnknown, isTransient } from '../core/errors.js'
import { CallMerger } from '../core/merging/call-merger.js'
import { isNoRoom, markBacklog } from '../core/no-room.js'
import { waitForAbort } from '../core/retry/abort.js'
import type { LeasePool } from '../core/session/lease-pool.js'
import { noteResponse } from '../core/waiting/run-requests.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { createDoubtError } from './guarded.js'
import {
  createInsertOp,
  createJointInsertTxn,
  DOUBT_TEXT,
  type Enqueued,
  ITEMS_PER_TXN,
  isInserted,
  takeFittingCalls,
} from './insert-op.js'
import type { QueueKeys } from './keys.js'
import type { NewItem } from './new-item.js'
import { createNonce } from './records.js'

const RETRY_MS = 50

/** A call that enqueues all of its items or none. */
interface Call {
  readonly target: InsertTarget
  readonly items: readonly NewItem[]
  readonly waiting: WaitContext
  resolve(results: Enqueued[]): void
  reject(error: unknown): void
}

/** The queue that calls go to. */
export interface InsertTarget {
  readonly client: Keyspace
  readonly keys: QueueKeys
  readonly markers: LeasePool
}

const merger = new CallMerger<Call, void>(
  (calls) => new InsertTxn(calls[0]!.target, calls, true).run(),
  { countFitting: countFittingCalls },
)

/**
 * Enqueues items atomically and exactly once.
 *
 * @param items as many as fit into one transaction, with different ids.
 * @throws {ConclaveError} with `outcomeUnknown` if the items may have been enqueued.
 */
export function insertItems(
  target: InsertTarget,
  items: readonly NewItem[],
  waiting: WaitContext,
): Promise<Enqueued[]> {
  waiting.throwIfEnded()
  const { client, keys, markers } = target
  return new Promise((resolve, reject) => {
    const call = { target, items, waiting, resolve, reject }
    void merger.add(client, `${markers.terms.keepMs} ${keys.name}`, call)
  })
}

/** Returns how many calls, from this index on, can share one transaction: at least one. */
function countFittingCalls(calls: readonly Call[], from: number): number {
  const fitting = takeFittingCalls(calls.slice(from, from + ITEMS_PER_TXN), ITEMS_PER_TXN)
  // If one call ended before the request is sent, the others would move behind later calls.
  const other = fitting.findIndex(({ waiting }) => !waiting.hasSameOptions(calls[from]!.waiting))
  return other < 0 ? fitting.length : other
}

/** The transaction for a batch of calls, with its retries. */
class InsertTxn {
  readonly #target: InsertTarget
  readonly #nonce: string
  /** False after a rejection: the transaction then has one call, and stays far below the limits. */
  readonly #isMerged: boolean
  /** The calls whose items the next request contains. */
  #calls: readonly Call[]
  /** The lease used by a request whose outcome is unknown. Retries must use the same one. */
  #doubtLease: Lease | undefined
  /** Ends the current attempt, to find out whether a call that has ended was sent. */
  #controller = new AbortController()

  constructor(target: InsertTarget, calls: readonly Call[], isMerged: boolean) {
    this.#target = target
    this.#calls = calls
    this.#isMerged = isMerged
    this.#nonce = createNonce(target.client)
  }

  /** Settles all calls. Never rejects. */
  async run(): Promise<void> {
    const { client } = this.#target
    const abort = (error: Error) => this.#controller.abort(error)
    for (const { waiting } of this.#calls) waiting.onEnd(abort)
    for (let tries = 0; this.#rejectEndedCalls(); tries++) {
      this.#controller = new AbortController()
      const { signal } = this.#controller
      try {
        return await this.#commit(signal)
      } catch (error) {
        if (signal.aborted) continue
        if (!this.#isRetryable(error)) return this.#fail(error)
      }
      if (tries > 0) await sleep(client.clock, applyJitter(RETRY_MS, 'full', client.random), signal)
    }
  }

  /** Returns whether a call still waits. */
  #rejectEndedCalls(): boolean {
    const active: Call[] = []
    for (const call of this.#calls)
      if (call.waiting.hasEnded) this.#reject(call, call.waiting.endError)
      else active.push(call)
    // A delayed request is harmless only if the retries have the same conditions.
    if (this.#doubtLease === undefined) this.#calls = active
    return active.length > 0
  }

  async #commit(signal: AbortSignal): Promise<void> {
    const { client, keys, markers } = this.#target
    const nonce = this.#nonce
    const items = this.#calls.flatMap((call) => call.items)
    const lease =
      this.#doubtLease ??
      markers.find(items.length) ??
      (await Promise.race([markers.get(items.length), waitForAbort(signal)]))
    if (!lease) throw signal.reason
    const isJoint =
      this.#isMerged && items.length > 1 && items.every(({ isIdRandom }) => isIdRandom)
    const txn = isJoint
      ? createJointInsertTxn(client, keys, items, nonce, lease)
      : client
          .txn()
          .then(...items.map((item, i) => createInsertOp(keys, { item, nonce }, i, lease)))
    markBacklog(txn, keys.values.prefix)
    const { responses } = await txn.commit({ signal }).catch((error: unknown) => {
      if (isOutcomeUnknown(error)) this.#doubtLease = lease
      throw error
    })
    noteResponse(client)
    let index = 0
    const isDuplicate = () => !isJoint && !isInserted(responses[index++], nonce)
    for (const call of this.#calls)
      call.resolve(call.items.map(({ id }) => ({ id, duplicate: isDuplicate() })))
  }

  #isRetryable(error: unknown): boolean {
    const { client, markers } = this.#target
    if (!hasCode(error, 'lease-not-found')) return isTransient(error) && !client.closed
    markers.reset()
    // The markers that show whether an earlier request was applied were deleted with the lease.
    return this.#doubtLease === undefined && !client.closed
  }

  async #fail(error: unknown): Promise<void> {
    const hasSeveral = this.#calls.length > 1 || this.#calls[0]!.items.length > 1
    if (this.#isMerged && hasSeveral && this.#doubtLease === undefined && !isNoRoom(error))
      await Promise.all(this.#calls.map((call) => new InsertTxn(this.#target, [call], false).run()))
    else for (const call of this.#calls) this.#reject(call, error)
  }

  #reject(call: Call, error: unknown): void {
    call.reject(this.#doubtLease === undefined ? error : createDoubtError(DOUBT_TEXT, error))
  }
}
