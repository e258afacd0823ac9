/** Enqueues the items of one `Queue` object, in batches that each fit into a transaction. */

import { applyJitter, sleep, withBusyLocks, withKeyedLock } from '../../../client/internal.js'
import { isNoRoom } from '../../core/no-room.js'
import type { OutageBuffer } from '../../core/outage/outage-buffer.js'
import { findTurn } from '../../core/outage/write-line.js'
import {
  type Limits,
  limitCall,
  type WaitLimitOptions,
  type WaitOptions,
} from '../../core/waiting/limits.js'
import { noteResponse } from '../../core/waiting/responses.js'
import { runWait, type WaitContext, type WaitSubject } from '../../core/waiting/wait-context.js'
import { explainFullStore } from '../errors.js'
import type { InsertTarget } from '../store/marker-lease.js'
import { BoundedProducer } from './bounded-producer.js'
import { type Enqueued, ITEMS_PER_TXN } from './insert-batch.js'
import { insertItems } from './merged-inserts.js'
import { type NewItem, splitIntoBatches } from './new-item.js'
import { type Addition, countRound } from './rounds.js'

/** Interval at which the first call that waits for room in the store tries again. */
const NO_ROOM_RETRY_MS = 500
/** Estimate of the memory that a waiting item takes besides its value, in bytes. */
const ITEM_BYTES = 256

/** Enqueues items exactly once. */
export class Producer {
  readonly #target: InsertTarget
  readonly #itemsMax: number
  /** Undefined without `lengthMax`. */
  readonly #bounded: BoundedProducer | undefined
  /** Undefined without `outageMsMax`. */
  readonly #buffer: OutageBuffer | undefined
  /** Number of calls that wait for room in the store. */
  #waitingCalls = 0
  /** Those of them that have no request in flight. */
  readonly #refusedWaits = new WeakSet<WaitContext>()

  constructor(target: InsertTarget, lengthMax?: number, buffer?: OutageBuffer) {
    this.#buffer = buffer
    this.#target = target
    this.#itemsMax = Math.min(ITEMS_PER_TXN, lengthMax ?? ITEMS_PER_TXN)
    if (lengthMax !== undefined) this.#bounded = new BoundedProducer(target, lengthMax)
  }

  /** Whether calls wait for room in the queue or in the store. */
  get isFull(): boolean {
    return this.#bounded?.shared.isFull || this.#waitingCalls > 0
  }

  /**
   * Enqueues items in order, each batch atomically.
   *
   * @throws {QueueFullError} if the queue is full and `waitsForRoom` is false.
   * @throws {ConclaveError} with `outcomeUnknown` if the items of a batch may have been enqueued.
   */
  enqueue(
    items: readonly NewItem[],
    { signal, timeoutMs, waitMs }: WaitOptions & WaitLimitOptions,
    waitsForRoom: boolean,
  ): Promise<Enqueued[]> {
    const { client, keys } = this.#target
    const bounded = this.#bounded
    const info = {
      label: `the enqueue request to the queue '${keys.name}'`,
      getObstacle: () => (waitsForRoom && this.isFull ? 'the queue is full' : undefined),
      // Ending a call whose request is in flight would leave its outcome unknown.
      confirm: (waiting: WaitContext) =>
        this.#refusedWaits.has(waiting) || bounded?.shared.keepsWaiting(waiting) === true,
    }
    // Before a pending change has freed its id, an item would be dropped as a duplicate.
    const names = items.flatMap(({ id }) => (id === undefined ? [] : keys.in('at', id)))
    const send = (waiting: WaitContext, turn?: Promise<void>) => {
      const enqueue = () => this.enqueueWithin(items, waiting, waitsForRoom)
      return withBusyLocks(waiting, names, () => (turn ? turn.then(enqueue) : enqueue()))
    }
    const options = { signal, timeoutMs }
    if (waitsForRoom && bounded !== undefined && waitMs === undefined)
      return runWait(client, info, limitCall(client, options, Number.POSITIVE_INFINITY), send)
    const limits = this.limit(options, waitMs)
    if (waitsForRoom && bounded !== undefined) return runWait(client, info, limits, send)
    return this.runCall({ method: 'enqueue', items }, info, limits, send)
  }

  /** Returns the limits of a call. While it may wait for room, `timeoutMs` measures only silence. */
  limit(options: WaitOptions, waitMs?: number): Limits {
    const limits = limitCall(this.#target.client, options, this.#buffer?.timeoutMs)
    if (waitMs === undefined) return limits
    const { signal, timeoutMs, silenceMs } = limits
    return { signal, blockedMs: waitMs, silenceMs: timeoutMs ?? silenceMs }
  }

  /** Runs a call within its time limit. `send` must await `turn` before it sends. */
  runCall<T>(
    data: Addition,
    info: WaitSubject,
    limits: Limits,
    send: (waiting: WaitContext, turn?: Promise<void>) => Promise<T>,
  ): Promise<T> {
    const { client, keys } = this.#target
    if (this.#buffer === undefined) return runWait(client, info, limits, send)
    const bytes = data.items.reduce((sum, { record }) => sum + record.bytes + ITEM_BYTES, 0)
    return this.#buffer.run({ ...info, bytes, line: keys.name, data, countRound }, limits, send)
  }

  /** Like {@link enqueue}, as part of an operation that has its own time limit. */
  enqueueWithin(
    items: readonly NewItem[],
    waiting: WaitContext,
    waitsForRoom: boolean,
  ): Promise<Enqueued[]> {
    if (items.length === 1) return this.#enqueueBatch(items, waiting, waitsForRoom)
    return this.#enqueueInBatches(items, waiting, waitsForRoom)
  }

  async #enqueueInBatches(
    items: readonly NewItem[],
    waiting: WaitContext,
    waitsForRoom: boolean,
  ): Promise<Enqueued[]> {
    const results: Enqueued[] = []
    for (const batch of splitIntoBatches(items, this.#itemsMax)) {
      const sent = await this.#enqueueBatch(batch, waiting, waitsForRoom)
      // Batches omit an item whose id has occurred before.
      for (const [i, result] of sent.entries()) {
        while (items[results.length] !== batch[i])
          results.push({ id: items[results.length]!.id!, duplicate: true })
        results.push(result)
      }
    }
    for (const { id } of items.slice(results.length)) results.push({ id: id!, duplicate: true })
    return results
  }

  #enqueueBatch(batch: readonly NewItem[], waiting: WaitContext, waitsForRoom: boolean) {
    return this.#send(batch, waiting, waitsForRoom).catch((error: unknown) => {
      if (isNoRoom(error)) noteResponse(this.#target.client)
      if (waitsForRoom && isNoRoom(error)) return this.#sendWhenRoom(batch, waiting)
      throw explainFullStore(error, this.#target.keys.name)
    })
  }

  /** Waits for room in the store. Calls wait in order, so that only the first sends requests. */
  #sendWhenRoom(batch: readonly NewItem[], waiting: WaitContext): Promise<Enqueued[]> {
    const { client, keys } = this.#target
    const retry = async () => {
      for (;;) {
        this.#refusedWaits.delete(waiting)
        try {
          return await this.#send(batch, waiting, true)
        } catch (error) {
          if (!isNoRoom(error)) throw explainFullStore(error, keys.name)
        }
        this.#refusedWaits.add(waiting)
        noteResponse(client)
        const delayMs = Math.min(NO_ROOM_RETRY_MS, (client.timeoutMs ?? NO_ROOM_RETRY_MS) / 2)
        await sleep(client.clock, applyJitter(delayMs, 'half', client.random), waiting.signal)
      }
    }
    // Later calls may have to fail at once.
    findTurn(waiting)?.leave(true)
    this.#waitingCalls++
    this.#refusedWaits.add(waiting)
    return withKeyedLock(waiting, keys.one('tail'), retry).finally(() => this.#waitingCalls--)
  }

  #send(batch: readonly NewItem[], waiting: WaitContext, waitsForRoom: boolean) {
    return (
      this.#bounded?.shared.enqueue(batch, waiting, waitsForRoom) ??
      insertItems(this.#target, batch, waiting)
    )
  }
}
