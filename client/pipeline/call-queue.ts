/** The queue of calls on the pipeline. */

import type { RpcError } from '../wire/status.js'
import { Fifo } from './fifo.js'
import type { PendingCall } from './pending-call.js'

/**
 * Maximum number of calls per message. With several messages, the server can process one while the
 * next is encoded.
 */
export const BATCH_CALLS_MAX = 128
/** Maximum number of bytes per message. A larger call gets a message of its own. */
export const BATCH_BYTES_MAX = 256 * 1024
/** Maximum number of queued calls per client. */
export const CALLS_MAX = 100_000
/** Maximum total size of queued calls, in bytes. */
export const CALLS_BYTES_MAX = 64 * 1024 * 1024

/** The server's limits for calls that have been sent but have no response yet. */
export interface Window {
  readonly callsMax: number
  readonly bytesMax: number
}

/**
 * Returns the sequence number for the next write; 0 if the client has no session. A session is a
 * lease that identifies the client, so that the server can count its writes.
 */
export type NextSequence = () => number

/**
 * A client's calls, in the order in which they were made: first the calls that have been sent on
 * the current stream, then the waiting ones.
 *
 * Responses arrive in the same order, so each belongs to the oldest sent call. If the stream
 * breaks, all calls have to be sent again. A call that its caller has aborted is dropped, unless it
 * has a sequence number: the server would reject a gap in the numbers.
 *
 * Calls have no timers of their own: {@link expire} checks the deadlines of all calls, and returns
 * the next one.
 */
export class CallQueue implements Iterable<PendingCall> {
  readonly #sent = new Fifo<PendingCall>()
  readonly #waiting = new Fifo<PendingCall>()
  #sentBytes = 0
  #bytes = 0

  get length(): number {
    return this.#sent.length + this.#waiting.length
  }

  /** Number of calls on the current stream that have no response yet. */
  get sentCount(): number {
    return this.#sent.length
  }

  /** Number of calls that are waiting to be sent. */
  get waitingCount(): number {
    return this.#waiting.length
  }

  /** Appends a call. Returns false if the queue is full. */
  add(call: PendingCall): boolean {
    const bytes = this.#bytes + call.sizeBytes
    if (this.length >= CALLS_MAX || (this.length > 0 && bytes > CALLS_BYTES_MAX)) return false
    this.#waiting.push(call)
    this.#bytes = bytes
    return true
  }

  /**
   * Takes the calls for the next message, which then count as sent. Returns none if no call is
   * waiting, the window is full, or the next call is a write and there is no session.
   */
  take(window: Window, nextSequence: NextSequence): PendingCall[] {
    const batch: PendingCall[] = []
    let bytes = 0
    for (let call = this.#next(); call !== undefined; call = this.#next()) {
      const size = call.sizeBytes
      if (batch.length === BATCH_CALLS_MAX) break
      if (batch.length > 0 && bytes + size > BATCH_BYTES_MAX) break
      if (!this.#hasRoom(window, size)) break
      if (call.needsNumber) {
        call.sequence = nextSequence()
        if (call.sequence === 0) break
      }
      this.#waiting.shift()
      this.#sent.push(call)
      this.#sentBytes += size
      bytes += size
      batch.push(call)
    }
    return batch
  }

  /** Whether the next call is a write that has no sequence number yet. */
  get needsSession(): boolean {
    return this.#next()?.needsNumber ?? false
  }

  /** Removes the call that the next response belongs to; undefined if no call has been sent. */
  takeAnswered(): PendingCall | undefined {
    const call = this.#sent.shift()
    if (call === undefined) return undefined
    this.#sentBytes -= call.sizeBytes
    this.#bytes -= call.sizeBytes
    return call
  }

  /**
   * Whether the oldest sent call is a read that its caller has given up, and the other sent calls
   * can be repeated in order: a repeated read would see the writes that were sent after it.
   */
  get canSkipOldest(): boolean {
    let isOldest = true
    let hasRead = false
    for (const call of this.#sent) {
      if (isOldest && !call.isDroppable) return false
      isOldest = false
      if (call.sequence === 0) hasRead ||= !call.isSettled
      else if (hasRead) return false
    }
    return !isOldest
  }

  /** Makes the sent calls wait again, after their stream has broken. */
  requeueSent(): void {
    if (this.#sent.length === 0) return
    const requeued = [...this].filter((call) => !call.isDroppable)
    this.#sent.replace([])
    this.#sentBytes = 0
    this.#replaceWaiting(requeued)
  }

  /** Removes the waiting calls that match a condition, and returns them. */
  remove(condition: (call: PendingCall) => boolean): PendingCall[] {
    const [removed, remaining]: [PendingCall[], PendingCall[]] = [[], []]
    for (const call of this.#waiting) (condition(call) ? removed : remaining).push(call)
    if (removed.length > 0) this.#replaceWaiting(remaining)
    return removed
  }

  /**
   * Rejects calls that have timed out.
   *
   * @param lastError why calls cannot be sent at the moment.
   * @returns the next deadline; infinity if there is none.
   */
  expire(nowMs: number, lastError: RpcError | undefined): number {
    let dueMs = Number.POSITIVE_INFINITY
    for (const call of this) {
      if (!call.isSettled && call.deadlineMs <= nowMs) call.expire(lastError)
      if (!call.isSettled) dueMs = Math.min(dueMs, call.deadlineMs)
    }
    // `take` also drops these calls, but is not called while there is no stream.
    this.remove((call) => call.isDroppable)
    return dueMs
  }

  /** All calls, oldest first. */
  *[Symbol.iterator](): Iterator<PendingCall> {
    yield* this.#sent
    yield* this.#waiting
  }

  /** Returns the oldest waiting call, after dropping aborted ones. */
  #next(): PendingCall | undefined {
    for (;;) {
      const call = this.#waiting.first
      if (call === undefined || !call.isDroppable) return call
      this.#waiting.shift()
      this.#bytes -= call.sizeBytes
    }
  }

  /**
   * Whether the window has room for a call. A call that is larger than the window is sent on its
   * own, and the server may reject it.
   */
  #hasRoom({ callsMax, bytesMax }: Window, size: number): boolean {
    if (this.#sent.length === 0) return true
    return this.#sent.length < callsMax && this.#sentBytes + size <= bytesMax
  }

  /** Replaces the waiting calls. */
  #replaceWaiting(calls: PendingCall[]): void {
    this.#waiting.replace(calls)
    this.#bytes = this.#sentBytes
    for (const call of calls) this.#bytes += call.sizeBytes
  }
}
