/**
 * Enqueues items into a queue with `lengthMax`.
 *
 * Concurrent transactions would conflict (queue-room.ts), so the calls of one client wait in order,
 * even if they come from several `Queue` objects. One transaction at a time enqueues the items of as
 * many calls as fit. While the queue is full, one watch waits for an item to leave.
 */

import type { Keyspace, TxnResult } from '../../../client/index.js'
import { applyJitter, ClientMap, type LeasePool, sleep } from '../../../client/internal.js'
import { hasCode, isTransient } from '../../core/errors.js'
import { onAbort } from '../../core/retry/abort.js'
import { SortedList } from '../../core/sorted-list.js'
import { noteResponse } from '../../core/waiting/responses.js'
import type { WaitContext } from '../../core/waiting/wait-context.js'
import { IdConflictError, QueueFullError } from '../errors.js'
import { listItemRanges } from '../lookup/locate.js'
import { createDoubtError, isTooLarge } from '../store/guarded.js'
import type { QueueKeys } from '../store/keys.js'
import type { InsertTarget } from '../store/marker-lease.js'
import { type Watched, watchAll } from '../store/watch-all.js'
import {
  countMarkers,
  DOUBT_TEXT,
  type Enqueued,
  InsertBatch,
  type InsertExtras,
  ITEMS_PER_TXN,
  takeFittingCalls,
} from './insert-batch.js'
import type { NewItem } from './new-item.js'
import { QueueRoom } from './queue-room.js'
import { getRevisionFloor } from './revision-floor.js'

const RETRY_MS = 50

/** A call that enqueues all of its items or none. */
interface Call {
  readonly sequence: number
  readonly waiting: WaitContext
  readonly items: readonly NewItem[]
  /** `sent`: a request may have enqueued its items. */
  state: 'waiting' | 'sent' | 'ended'
  resolve(results: Enqueued[]): void
  reject(error: unknown): void
}

/** The producers that have calls, by queue and options. */
const busyProducers = new ClientMap<BoundedProducer>()

const bySequence = (a: Call, b: Call) => a.sequence - b.sequence

/** Sends the enqueues for one queue with `lengthMax`. */
export class BoundedProducer {
  /** Whether the current calls have had to wait for room. */
  isFull = false
  readonly #target: InsertTarget
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  readonly #markerLease: LeasePool
  readonly #lengthMax: number
  readonly #room: QueueRoom
  readonly #id: string
  readonly #calls = new SortedList(bySequence)
  /** The calls that fail if the queue is full. */
  readonly #failingCalls = new SortedList(bySequence)
  /** The calls of the current transaction. */
  #batch: readonly Call[] = []
  #lastSequence = 0
  /** Upper bound on the calls in a transaction. Halved if the server has lower limits than usual. */
  #callsMax = ITEMS_PER_TXN
  /** The last call that was made before the current count was requested; 0 without a count. */
  #countedSequence = 0
  /** Aborts the watch that waits for room. */
  #watchController: AbortController | undefined
  /** Aborts the current request, and resolves when the states of its calls show the result. */
  #abortRequest: (() => Promise<unknown>) | undefined

  constructor(target: InsertTarget, lengthMax: number) {
    const { client, keys, markers } = target
    this.#target = target
    this.#client = client
    this.#keys = keys
    this.#markerLease = markers
    this.#lengthMax = lengthMax
    this.#room = new QueueRoom(client.clock, keys, lengthMax)
    this.#id = `${lengthMax} ${markers.terms.keepMs} ${keys.name}`
  }

  /** The producer to use now: the one for the same queue that has calls, or else this one. */
  get shared(): BoundedProducer {
    return busyProducers.get(this.#client, this.#id) ?? this
  }

  /** Whether the queue is full, and the current transaction does not serve this caller. */
  keepsWaiting(waiting: WaitContext): boolean {
    return this.isFull && !this.#batch.some((call) => call.waiting === waiting)
  }

  /** @param items at most {@link ITEMS_PER_TXN} and `lengthMax`, with different ids. */
  enqueue(items: readonly NewItem[], waiting: WaitContext, waits: boolean): Promise<Enqueued[]> {
    waiting.throwIfEnded()
    return new Promise((resolve, reject) => {
      const end = () => {
        call.state = 'ended'
        removeListener()
        this.#calls.delete(call)
        this.#failingCalls.delete(call)
      }
      const call: Call = {
        sequence: ++this.#lastSequence,
        items,
        waiting,
        state: 'waiting',
        resolve: (results) => {
          end()
          resolve(results)
        },
        reject: (error) => {
          if (call.state === 'ended') return
          reject(call.state === 'sent' ? createDoubtError(DOUBT_TEXT, error) : error)
          // The next call may need less room.
          if (call === this.#calls.first) this.#watchController?.abort()
          end()
        },
      }
      const removeListener = onAbort(waiting.signal, async () => {
        // Only the request can tell whether it has left this process.
        if (call.state === 'sent') await this.#abortRequest?.()
        call.reject(waiting.endError)
      })
      this.#calls.add(call)
      if (!waits) {
        this.#failingCalls.add(call)
        this.#watchController?.abort()
      }
      void this.#runUnlessBusy()
    })
  }

  async #runUnlessBusy(): Promise<void> {
    const client = this.#client
    if (busyProducers.get(client, this.#id)) return
    busyProducers.set(client, this.#id, this)
    for (let failures = 0; this.#calls.first !== undefined;) {
      failures = (await this.#step()) ? 0 : failures + 1
      if (failures > 1) await sleep(client.clock, applyJitter(RETRY_MS, 'full', client.random))
    }
    this.#countedSequence = 0
    this.isFull = false
    this.#batch = []
    busyProducers.delete(client, this.#id)
  }

  /** Serves the first calls, or waits until that is possible. Returns false if it has to retry. */
  async #step(): Promise<boolean> {
    let batch = this.#chooseBatch(this.#calls)
    if (batch.length === 0) batch = this.#chooseBatch(this.#failingCalls)
    this.#batch = batch
    const failing = this.#failingCalls.first
    try {
      if (batch.length > 0) return await this.#send(batch)
      if (failing !== undefined && failing.sequence <= this.#countedSequence)
        failing.reject(new QueueFullError(this.#keys.name, this.#lengthMax))
      else if (failing !== undefined || this.#countedSequence === 0) await this.#count()
      else await this.#waitForDeletion()
      return true
    } catch (error) {
      if (isTooLarge(error) && batch.length > 1 && batch.every(({ state }) => state !== 'sent')) {
        this.#callsMax = Math.ceil(batch.length / 2)
        return true
      }
      if (error instanceof IdConflictError)
        batch = batch.filter(
          ({ items, state }) => state === 'sent' || items.some(({ id }) => id === error.id),
        )
      const isLeaseGone = hasCode(error, 'lease-not-found')
      if (isLeaseGone) this.#markerLease.reset()
      const isRetryable = (isLeaseGone || isTransient(error)) && !this.#client.closed
      for (const call of batch.length > 0 || isRetryable ? batch : this.#calls.toArray())
        if (!isRetryable || call.state === 'sent') call.reject(error)
      return !isRetryable
    }
  }

  /** Returns the first calls whose items fit into the queue and into one transaction. */
  #chooseBatch(calls: Iterable<Call>): Call[] {
    const itemsMax = Math.min(ITEMS_PER_TXN, this.#room.free)
    return takeFittingCalls(calls, itemsMax).slice(0, this.#callsMax)
  }

  /** Enqueues the items of the calls. Returns false if other producers may have taken the room. */
  async #send(calls: readonly Call[]): Promise<boolean> {
    const floor = await getRevisionFloor(
      this.#target,
      countMarkers(calls.flatMap(({ items }) => items)),
    )
    const batch = calls.filter(({ state, waiting }) => state === 'waiting' && !waiting.hasEnded)
    if (batch.length === 0) return true
    const [items, room] = [batch.flatMap((call) => call.items), this.#room]
    const insert = new InsertBatch(this.#target, items, floor)
    const extras = {
      conditions: room.guard(items.length),
      success: room.createWriteOps(floor.lease),
      failure: room.createCountOps(floor.lease),
    }
    const sequence = this.#lastSequence
    const settled = await this.#commitUntilSettled(batch, insert, extras)
    if (settled === undefined) return true
    const { result, enqueued } = settled
    this.#update(result, items.length, sequence)
    for (const call of batch)
      if (enqueued) call.resolve(enqueued.splice(0, call.items.length))
      else if (call.state === 'sent') call.state = 'waiting'
    return enqueued !== undefined
  }

  /** Retries a request whose outcome is unknown, as long as one of its calls waits. Undefined if it was given up. */
  async #commitUntilSettled(batch: readonly Call[], insert: InsertBatch, extras: InsertExtras) {
    const client = this.#client
    for (const call of batch) call.state = 'sent'
    for (;;) {
      const controller = new AbortController()
      const request = insert.commit({ ...extras, signal: controller.signal })
      this.#abortRequest = () => {
        controller.abort()
        return request.catch(() => {})
      }
      try {
        return await request
      } catch (error) {
        const inDoubt = insert.isInDoubt
        const sent = batch.filter(({ state }) => state === 'sent')
        if (!inDoubt) for (const call of sent) call.state = 'waiting'
        const isAborted = controller.signal.aborted && hasCode(error, 'cancelled')
        if (isAborted && !inDoubt) return undefined
        const isRetryable = inDoubt && (isAborted || isTransient(error))
        if (!isRetryable || client.closed || sent.length === 0) throw error
      }
      await sleep(client.clock, applyJitter(RETRY_MS, 'full', client.random))
      if (batch.every(({ state }) => state === 'ended')) return undefined
    }
  }

  async #count(): Promise<void> {
    const ops = this.#room.createCountOps(await this.#markerLease.get(1))
    const sequence = this.#lastSequence
    const txn = this.#client.txn().then(...ops)
    this.#update(await txn.commit(), 0, sequence)
  }

  #update(result: TxnResult, addedCount: number, sequence: number): void {
    noteResponse(this.#client)
    this.#countedSequence = this.#room.update(result, addedCount) ? sequence : 0
  }

  /** Waits until an item leaves the queue, or the calls change. */
  async #waitForDeletion(): Promise<void> {
    this.isFull = true
    this.#countedSequence = 0
    this.#watchController = new AbortController()
    const { signal } = this.#watchController
    const onDeletion = () => this.#watchController?.abort()
    const watched = listItemRanges(this.#keys).map(
      (range): Watched => [range, onDeletion, 'no-put'],
    )
    try {
      await watchAll(this.#client, this.#room.revision, signal, watched)
    } catch (error) {
      if (!signal.aborted && !hasCode(error, 'compacted')) throw error
    } finally {
      this.#watchController = undefined
    }
  }
}
