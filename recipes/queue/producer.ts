/**
 * Enqueues the items of one `Queue` object, with one transaction for each batch. If its outcome is
 * unknown, the same request is retried; see insert-op.ts.
 */

import type { Keyspace, Lease } from '../../client/index.js'
import { applyJitter, sleep } from '../../client/internal.js'
import { hasCode, isOutcomeUnknown, isTransient } from '../errors.js'
import { runOperation } from '../waiting/operation.js'
import type { WaitContext, WaitOptions } from '../waiting/wait-context.js'
import { BoundedProducer } from './bounded-producer.js'
import { createDoubtError } from './guarded.js'
import {
  createInsertOp,
  DOUBT_TEXT,
  type Enqueued,
  ITEMS_PER_TXN,
  isInserted,
} from './insert-op.js'
import type { QueueKeys } from './keys.js'
import type { MarkerLease } from './marker-lease.js'
import { type NewItem, splitIntoBatches } from './new-item.js'
import { createNonce } from './records.js'
import { noteResponse, runRequests } from './run-requests.js'

const RETRY_MS = 50

/** Enqueues items exactly once. */
export class Producer {
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  readonly #markerLease: MarkerLease
  readonly #itemsMax: number
  /** Undefined without `lengthMax`. */
  readonly #bounded: BoundedProducer | undefined

  constructor(client: Keyspace, keys: QueueKeys, markers: MarkerLease, lengthMax?: number) {
    this.#client = client
    this.#keys = keys
    this.#markerLease = markers
    this.#itemsMax = Math.min(ITEMS_PER_TXN, lengthMax ?? ITEMS_PER_TXN)
    if (lengthMax !== undefined)
      this.#bounded = new BoundedProducer(client, keys, markers, lengthMax)
  }

  /**
   * Enqueues items in order, each batch atomically.
   *
   * @throws {QueueFullError} if the queue is full and `waitsForRoom` is false.
   * @throws {ConclaveError} with `outcomeUnknown` if the items of a batch may have been enqueued.
   */
  enqueue(
    items: readonly NewItem[],
    options: WaitOptions,
    waitsForRoom: boolean,
  ): Promise<Enqueued[]> {
    const bounded = this.#bounded
    const info = {
      label: `the enqueue request to the queue '${this.#keys.name}'`,
      getObstacle: () => (waitsForRoom && bounded?.shared.isFull ? 'the queue is full' : undefined),
    }
    const run = waitsForRoom && bounded !== undefined ? runOperation : runRequests
    return run(this.#client, info, options, (waiting) =>
      this.enqueueWithin(items, waiting, waitsForRoom),
    )
  }

  /** Like {@link enqueue}, as part of an operation that has its own time limit. */
  async enqueueWithin(
    items: readonly NewItem[],
    waiting: WaitContext,
    waitsForRoom: boolean,
  ): Promise<Enqueued[]> {
    const results: Enqueued[] = []
    for (const batch of splitIntoBatches(items, this.#itemsMax)) {
      const sent = await (this.#bounded?.shared.enqueue(batch, waiting, waitsForRoom) ??
        this.#enqueueBatch(batch, waiting))
      // Batches omit an item whose id has occurred before.
      for (const result of sent) {
        while (items[results.length]!.id !== result.id)
          results.push({ id: items[results.length]!.id, duplicate: true })
        results.push(result)
      }
    }
    for (const { id } of items.slice(results.length)) results.push({ id, duplicate: true })
    return results
  }

  async #enqueueBatch(items: readonly NewItem[], waiting: WaitContext): Promise<Enqueued[]> {
    const client = this.#client
    const markers = this.#markerLease
    const nonce = createNonce(client)
    // The lease used by a request whose outcome is unknown. Retries must use the same one.
    let doubtLease: Lease | undefined
    for (let tries = 0; ; tries++) {
      let lease = doubtLease
      try {
        waiting.throwIfEnded()
        lease ??= markers.find(items.length) ?? (await waiting.race(markers.get(items.length), 0))
        const ops = items.map((item, i) => createInsertOp(this.#keys, { item, nonce }, i, lease!))
        const { responses } = await client
          .txn()
          .then(...ops)
          .commit({ signal: waiting.signal })
        noteResponse(client)
        return items.map(({ id }, i) => ({ id, duplicate: !isInserted(responses[i], nonce) }))
      } catch (error) {
        if (isOutcomeUnknown(error)) doubtLease = lease
        this.#throwUnlessRetryable(waiting.endError ?? error, waiting, doubtLease !== undefined)
      }
      if (tries > 0)
        await sleep(client.clock, applyJitter(RETRY_MS, 'full', client.random), waiting.signal)
    }
  }

  /** Returns if another request can succeed; throws otherwise. */
  #throwUnlessRetryable(error: unknown, waiting: WaitContext, inDoubt: boolean): void {
    const isLeaseGone = hasCode(error, 'lease-not-found')
    if (isLeaseGone) this.#markerLease.reset()
    // The marker that shows whether an earlier request was applied may have been deleted with the
    // lease.
    const isRetryable = isLeaseGone ? !inDoubt : isTransient(error)
    if (isRetryable && !waiting.hasEnded && !this.#client.closed) return
    throw inDoubt ? createDoubtError(DOUBT_TEXT, error) : error
  }
}
