/**
 * The calls of one pipeline stream, in order, until their responses are sent.
 *
 *     [ answered, not sent ][ unanswered ... ]
 *       ^ first               ^ open
 *
 * A write may have its response before an earlier read has run. The read is then bound to the
 * revision before the write, and returns the data of that revision when it runs. A write that the
 * client repeats may already have its response when it arrives.
 */

import type { PipelineCall, PipelineResponse } from '../../../client/wire/generated/pipeline.js'

/** Keys that are sent ahead of the answer to a large read; see `PipelineResponse`. */
export type RangePart = Pick<PipelineResponse, 'rangeIndex' | 'rangePart'>

/** One call, created by {@link createQueuedCall}. */
export interface QueuedCall {
  /** Sequence number of a write in its session; 0 for a read. */
  readonly sequence: number
  /** Encoded write; empty for a read. */
  readonly data: Uint8Array
  /** The request of a read; undefined for a write. */
  readonly read: PipelineCall | undefined
  /** Whether a read may return this member's state without a quorum. */
  readonly isLocal: boolean
  /** Whether a write may change any number of keys. Such a write is the last one in its batch. */
  readonly isMultiKey: boolean
  /** Encoded size of the call in bytes. */
  readonly bytes: number
  /** Frees the room that is reserved for a write. */
  readonly onApplied: (() => void) | undefined
  /** Encoded `PipelineAnswer`. Set from the start if a read was refused. */
  answer: Uint8Array | undefined
  /** Unsent parts of a large read, which precede its answer. The next one is last. */
  rangeParts: RangePart[] | undefined
  /** The revision that a read must return, if a later write has been applied first. */
  revision: number | undefined
  /** Position in the stream, starting at 1. Set by the queue. */
  number: number
  /** The next call. Set by the queue. */
  next: QueuedCall | undefined
}

/** Creates a call. All calls have the same properties, which makes access to them fast. */
export function createQueuedCall(
  call: Pick<QueuedCall, 'bytes'> & Partial<QueuedCall>,
): QueuedCall {
  return {
    sequence: call.sequence ?? 0,
    data: call.data ?? EMPTY_BYTES,
    read: call.read,
    isLocal: call.isLocal ?? false,
    isMultiKey: call.isMultiKey ?? false,
    bytes: call.bytes,
    onApplied: call.onApplied,
    answer: call.answer,
    rangeParts: undefined,
    revision: undefined,
    number: 0,
    next: undefined,
  }
}

const EMPTY_BYTES = new Uint8Array(0)

/** Linked list of the calls of one stream. */
export class PipelineCallQueue {
  /** The oldest call whose response has not been sent. */
  #first: QueuedCall | undefined
  /** The oldest unanswered call. */
  #open: QueuedCall | undefined
  /** The oldest unanswered write. */
  #openWrite: QueuedCall | undefined
  /** The oldest unanswered read without a revision. */
  #unboundRead: QueuedCall | undefined
  #last: QueuedCall | undefined
  #count = 0
  #lastNumber = 0
  #bytes = 0
  #unsentBytes = 0

  /** The oldest unanswered call. */
  get open(): QueuedCall | undefined {
    return this.#open
  }

  /** The oldest unanswered write. */
  get openWrite(): QueuedCall | undefined {
    return this.#openWrite
  }

  /** Number of the newest call; 0 if there was none. */
  get lastNumber(): number {
    return this.#lastNumber
  }

  /** Number of calls whose responses have not been sent. */
  get count(): number {
    return this.#count
  }

  /** Encoded bytes of the calls whose responses have not been sent. */
  get bytes(): number {
    return this.#bytes
  }

  /** Bytes of the responses before {@link open}. */
  get unsentBytes(): number {
    return this.#unsentBytes
  }

  /** Appends a call. */
  add(call: QueuedCall): void {
    call.number = ++this.#lastNumber
    if (this.#last === undefined) this.#first = call
    else this.#last.next = call
    this.#last = call
    this.#count++
    this.#bytes += call.bytes
    if (isOpenWrite(call)) this.#openWrite ??= call
    else if (isUnboundRead(call)) this.#unboundRead ??= call
    if (this.#open !== undefined) return
    this.#open = call
    this.#skipAnswered()
  }

  /**
   * Sets the response to the oldest unanswered call.
   *
   * @param rangeParts parts of a large read to send before the response, in order.
   */
  answer(answer: Uint8Array, rangeParts?: readonly RangePart[]): void {
    if (this.#open === undefined) throw new Error('no unanswered call')
    this.#open.answer = answer
    if (rangeParts !== undefined) {
      this.#open.rangeParts = [...rangeParts].reverse()
      for (const { rangePart } of rangeParts) this.#unsentBytes += rangePart.length
    }
    if (this.#open === this.#unboundRead) this.#unboundRead = findNext(this.#open, isUnboundRead)
    this.#skipAnswered()
  }

  /** Sets the response to the oldest unanswered write. */
  answerWrite(answer: Uint8Array): void {
    const write = this.#openWrite
    if (write === undefined) throw new Error('no unanswered write')
    write.answer = answer
    write.onApplied?.()
    this.#openWrite = findNext(write, isOpenWrite)
    if (write === this.#open) this.#skipAnswered()
  }

  /** Whether a read before the oldest unanswered write is not bound to a revision. */
  get hasUnboundRead(): boolean {
    return (
      this.#unboundRead !== undefined && this.#unboundRead.number < (this.#openWrite?.number ?? 0)
    )
  }

  /** Binds all reads before the oldest unanswered write to a revision, unless they have one. */
  bindReads(revision: number): void {
    while (this.hasUnboundRead) {
      const read = this.#unboundRead!
      read.revision = revision
      this.#unboundRead = findNext(read, isUnboundRead)
    }
  }

  /** Removes the next part of the oldest response; undefined if it has none left. */
  takeRangePart(): RangePart | undefined {
    const part = this.#first?.rangeParts?.pop()
    if (part !== undefined) this.#unsentBytes -= part.rangePart.length
    return part
  }

  /**
   * Removes up to about `bytesMax` bytes of responses in order. Stops at the oldest unanswered
   * call, and at a response with unsent parts.
   */
  take(bytesMax: number): Uint8Array[] {
    const answers: Uint8Array[] = []
    let bytes = 0
    let call = this.#first
    while (call !== undefined && call !== this.#open && bytes < bytesMax) {
      if (call.rangeParts?.length) break
      const answer = call.answer!
      answers.push(answer)
      bytes += answer.length
      this.#count--
      this.#bytes -= call.bytes
      call = call.next
    }
    this.#unsentBytes -= bytes
    this.#first = call
    if (call === undefined) this.#last = undefined
    return answers
  }

  #skipAnswered(): void {
    let call = this.#open
    while (call?.answer !== undefined) {
      this.#unsentBytes += call.answer.length
      call = call.next
    }
    this.#open = call
  }
}

function isOpenWrite({ sequence, answer }: QueuedCall): boolean {
  return sequence > 0 && answer === undefined
}

function isUnboundRead({ read, answer, revision }: QueuedCall): boolean {
  return read !== undefined && answer === undefined && revision === undefined
}

/** Finds the next call that passes the test. */
function findNext(
  call: QueuedCall,
  matches: (call: QueuedCall) => boolean,
): QueuedCall | undefined {
  let next = call.next
  while (next !== undefined && !matches(next)) next = next.next
  return next
}
