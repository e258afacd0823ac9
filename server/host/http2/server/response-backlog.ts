/**
 * Delays the calls of a unary method while the client has many of its responses left to read.
 *
 * Small requests can have large responses, so the server would otherwise compute them faster than
 * the client reads them. It cannot stop reading from the socket instead, because the responses wait
 * for the client's WINDOW_UPDATE frames.
 */

import { RpcError, Status } from '../../../../client/wire/status.js'
import type { AbuseMeter } from './abuse-meter.js'

/** The backlog is full when its responses reach this total size in bytes, and the number below. */
const FULL_BYTES = 4 * 1024 * 1024
/** Small calls can overtake fewer responses than this, such as a few large ranges. */
const FULL_RESPONSES = 16
/** No call starts while more response bytes than this wait for the client. */
export const UNSENT_BYTES_MAX = 256 * 1024 * 1024
/**
 * Total size in bytes of the delayed requests. Beyond this, the oldest calls start anyway, or fail
 * if {@link UNSENT_BYTES_MAX} is exceeded as well.
 */
const DELAYED_BYTES_MAX = 16 * 1024 * 1024
/**
 * Delayed calls start in batches, because their responses take some time to fill the backlog again.
 * Each batch has this many calls more than the previous one, until the backlog is full.
 */
const BATCH_GROWTH = 8
const BATCH_INTERVAL_MS = 1
/** Beyond this many delayed calls, each one counts as waste, which slows down the reading. */
const DELAYED_CALLS_FREE = 1_000
const DELAYED_CALL_WASTE = 4

/** A unary call whose request has arrived. */
export interface DelayedCall {
  /** Runs the handler with the request between two offsets of a buffer, or lets it continue. */
  start(bytes: Buffer, from: number, end: number): void
  /** Ends the call without running the handler. Like any call that ends, it then calls `remove`. */
  refuse(error: RpcError): void
}

/** The unsent responses of one method on one connection, and the calls that wait for them. */
export class ResponseBacklog {
  readonly #meter: AbuseMeter
  /** Size in bytes of each response that waits for a flow-control window or for the socket. */
  readonly #responses = new Map<object, number>()
  #responseBytes = 0
  /** Request of each call that has not started, oldest first. */
  readonly #delayed = new Map<DelayedCall, Buffer>()
  #delayedBytes = 0
  #batchCalls = 0
  #isBatchScheduled = false

  constructor(meter: AbuseMeter) {
    this.#meter = meter
  }

  /** Total size in bytes of the responses that have not been sent completely. */
  get responseBytes(): number {
    return this.#responseBytes
  }

  /** Whether the client must read before more responses are computed. */
  get isFull(): boolean {
    if (this.#responseBytes > UNSENT_BYTES_MAX) return true
    return this.#responseBytes >= FULL_BYTES && this.#responses.size >= FULL_RESPONSES
  }

  /** Whether a new call must be passed to {@link delay}. Calls start in the order of arrival. */
  get delaysCalls(): boolean {
    return this.#delayed.size > 0 || this.isFull
  }

  /** Whether so many calls are delayed that further requests should be read slowly. */
  get hasLongQueue(): boolean {
    return this.#delayed.size >= DELAYED_CALLS_FREE
  }

  /** Starts a call once the client has read enough. @param request is copied. */
  delay(call: DelayedCall, request: Buffer): void {
    if (this.hasLongQueue) this.#meter.waste += DELAYED_CALL_WASTE
    this.#delayed.set(call, Buffer.from(request))
    this.#delayedBytes += request.length
    while (this.#delayedBytes > DELAYED_BYTES_MAX) {
      if (this.#responseBytes <= UNSENT_BYTES_MAX) this.#startOldest()
      else {
        const details = 'too many unread responses: read them before sending more requests'
        call.refuse(new RpcError(Status.RESOURCE_EXHAUSTED, details))
        return
      }
    }
  }

  /** Counts a response that could not be sent at once, until {@link remove} is called. */
  addResponse(call: DelayedCall, bytes: number): void {
    this.#responses.set(call, bytes)
    this.#responseBytes += bytes
    if (this.isFull) this.#batchCalls = 0
  }

  /** Forgets a call that has ended. If it was delayed, it never starts. */
  remove(call: DelayedCall): void {
    if (this.#responses.size === 0 && this.#delayed.size === 0) return
    this.#responseBytes -= this.#responses.get(call) ?? 0
    this.#responses.delete(call)
    this.#delayedBytes -= this.#delayed.get(call)?.length ?? 0
    this.#delayed.delete(call)
    this.#scheduleBatch()
  }

  get #canStart(): boolean {
    return this.#delayed.size > 0 && !this.isFull
  }

  #scheduleBatch(): void {
    if (this.#isBatchScheduled || !this.#canStart) return
    this.#isBatchScheduled = true
    setTimeout(() => this.#startBatch(), BATCH_INTERVAL_MS)
  }

  #startBatch(): void {
    this.#batchCalls += BATCH_GROWTH
    for (let left = this.#batchCalls; left > 0 && this.#canStart; left--) this.#startOldest()
    this.#isBatchScheduled = false
    this.#scheduleBatch()
  }

  #startOldest(): void {
    const [oldest] = this.#delayed
    const [call, request] = oldest!
    this.#delayed.delete(call)
    this.#delayedBytes -= request.length
    call.start(request, 0, request.length)
  }
}
