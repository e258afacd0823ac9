/**
 * Enqueues items into a queue without `lengthMax`.
 *
 * Consecutive calls of one client with the same `signal` and `timeoutMs` share a transaction, even
 * if they come from several `Queue` objects. If its outcome is unknown, the same request is retried;
 * see insert-batch.ts. If the server rejects it, each call gets a transaction, and so its own error,
 * unless the queue has no room.
 */

import { applyJitter, sleep } from '../../../client/internal.js'
import { hasCode, isTransient } from '../../core/errors.js'
import { CallMerger } from '../../core/merging/call-merger.js'
import { isNoRoom } from '../../core/no-room.js'
import { findTurn } from '../../core/outage/write-line.js'
import { waitForAbort } from '../../core/retry/abort.js'
import type { WaitContext } from '../../core/waiting/wait-context.js'
import { createDoubtError } from '../store/guarded.js'
import type { InsertTarget } from '../store/marker-lease.js'
import {
  countMarkers,
  DOUBT_TEXT,
  type Enqueued,
  InsertBatch,
  ITEMS_PER_TXN,
  takeFittingCalls,
} from './insert-batch.js'
import type { NewItem } from './new-item.js'
import { getRevisionFloor } from './revision-floor.js'
import { SendSlot } from './send-limit.js'

const RETRY_MS = 50

/** A call that enqueues all of its items or none. */
interface Call {
  readonly target: InsertTarget
  readonly items: readonly NewItem[]
  readonly waiting: WaitContext
  resolve(results: Enqueued[]): void
  reject(error: unknown): void
}

const merger = new CallMerger<Call, void>((calls) => new InsertTxn(calls[0]!.target, calls).run(), {
  countFitting: countFittingCalls,
})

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
export function countFittingCalls(
  calls: readonly Pick<Call, 'items' | 'waiting'>[],
  from: number,
): number {
  const fitting = takeFittingCalls(calls.slice(from, from + ITEMS_PER_TXN), ITEMS_PER_TXN)
  // If one call ended before the request is sent, the others would move behind later calls.
  const other = fitting.findIndex(({ waiting }) => !waiting.hasSameOptions(calls[from]!.waiting))
  return other < 0 ? fitting.length : other
}

/** The transaction for a batch of calls, with its retries. */
class InsertTxn {
  readonly #target: InsertTarget
  /** The calls whose items the next request contains. */
  #calls: readonly Call[]
  /** The last request. If its outcome is unknown, retries must be the same. */
  #batch: InsertBatch | undefined
  /** Ends the current attempt, to find out whether a call that has ended was sent. */
  #controller = new AbortController()

  constructor(target: InsertTarget, calls: readonly Call[]) {
    this.#target = target
    this.#calls = calls
  }

  /** Settles all calls. Never rejects. */
  async run(): Promise<void> {
    const count = this.#calls.reduce((sum, { items }) => sum + items.length, 0)
    try {
      using slot = new SendSlot(this.#target, count)
      await this.#retry(slot)
    } catch (error) {
      await this.#fail(error)
    }
  }

  async #retry(slot: SendSlot): Promise<void> {
    const { client } = this.#target
    const abort = (error: Error) => this.#controller.abort(error)
    for (const { waiting } of this.#calls) waiting.onEnd(abort)
    for (let tries = 0; this.#rejectEndedCalls(); tries++) {
      this.#controller = new AbortController()
      const { signal } = this.#controller
      const turns =
        tries === 0
          ? []
          : this.#calls.flatMap(({ waiting }) => (!waiting.hasEnded && findTurn(waiting)) || [])
      try {
        if (turns.length > 0) await Promise.race(turns.map((turn) => turn.waitUntilFirst()))
        return await this.#commit(slot, signal)
      } catch (error) {
        if (signal.aborted) continue
        if (!this.#isRetryable(error)) throw error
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
    if (!this.#batch?.isInDoubt) this.#calls = active
    return active.length > 0
  }

  async #commit(slot: SendSlot, signal: AbortSignal): Promise<void> {
    if (!this.#batch?.isInDoubt) {
      const items = this.#calls.flatMap((call) => call.items)
      const prepare = async () => {
        await slot.admitted
        return getRevisionFloor(this.#target, countMarkers(items))
      }
      const floor = await Promise.race([prepare(), waitForAbort(signal)])
      if (!floor) throw signal.reason
      this.#batch = new InsertBatch(this.#target, items, floor)
    }
    const { enqueued } = await this.#batch.commit({ signal })
    for (const call of this.#calls) call.resolve(enqueued!.splice(0, call.items.length))
  }

  #isRetryable(error: unknown): boolean {
    const { client, markers } = this.#target
    if (!hasCode(error, 'lease-not-found')) return isTransient(error) && !client.closed
    markers.reset()
    // The markers that show whether an earlier request was applied were deleted with the lease.
    return !this.#batch?.isInDoubt && !client.closed
  }

  async #fail(error: unknown): Promise<void> {
    if (this.#calls.length > 1 && !this.#batch?.isInDoubt && !isNoRoom(error))
      await Promise.all(this.#calls.map((call) => new InsertTxn(this.#target, [call]).run()))
    else for (const call of this.#calls) this.#reject(call, error)
  }

  #reject(call: Call, error: unknown): void {
    call.reject(!this.#batch?.isInDoubt ? error : createDoubtError(DOUBT_TEXT, error))
  }
}
