/** A call on the pipeline, from its creation to its response. */

import type { InternalRequestOptions } from '../calls/calls.js'
import { ConclaveError, createAbortError, createError, type Intent } from '../errors.js'
import { deadlineExceeded } from '../host/calls/failure.js'
import type { PipelineAnswer } from '../wire/generated/pipeline.js'
import type { ResponseHeader } from '../wire/generated/rpc.js'
import { RpcError, type Status } from '../wire/status.js'
import type { CallKind, ResponseWithHeader } from './call-kinds.js'

/** Size of the largest sequence number and its tag, in bytes. */
const NUMBER_BYTES_MAX = 9

/** Options for a {@link PendingCall}. */
export interface PendingCallOptions {
  readonly kind: CallKind
  /** PipelineCall without its sequence number. */
  readonly bytes: Uint8Array
  /** Whether the call needs a sequence number. */
  readonly isNumbered: boolean
  readonly intent: Intent
  /** Deadline on the client's monotonic clock. */
  readonly deadlineMs: number
  readonly options: InternalRequestOptions
  readonly resolve: (response: never) => void
  readonly reject: (error: ConclaveError) => void
  /** Called when the caller has aborted the call. */
  readonly onAbandoned: () => void
}

/**
 * A call and its caller.
 *
 * The caller's promise is settled once: by a response, a failure or the caller's signal. A write
 * that has been sent stays in the queue until its response arrives, because its sequence number is
 * in use.
 */
export class PendingCall {
  readonly kind: CallKind
  readonly intent: Intent
  readonly deadlineMs: number
  readonly options: InternalRequestOptions
  /** Sequence number in the session; 0 for a read, and for a write that has not been sent. */
  sequence = 0
  /** How many times the call has been sent, each time on another stream. */
  sendCount = 0
  /** Size that counts toward limits: the encoded call with the largest sequence number. */
  readonly sizeBytes: number
  #bytes: Uint8Array
  #isSettled = false
  readonly #isNumbered: boolean
  readonly #resolve: (response: never) => void
  readonly #reject: (error: ConclaveError) => void
  #onAbort: (() => void) | undefined

  constructor(callOptions: PendingCallOptions) {
    this.kind = callOptions.kind
    this.intent = callOptions.intent
    this.deadlineMs = callOptions.deadlineMs
    this.options = callOptions.options
    this.#isNumbered = callOptions.isNumbered
    this.#bytes = callOptions.bytes
    this.sizeBytes = callOptions.bytes.length + NUMBER_BYTES_MAX
    this.#resolve = callOptions.resolve
    this.#reject = callOptions.reject
    const { signal } = callOptions.options
    if (signal === undefined) return
    this.#onAbort = () => {
      this.fail(createAbortError(signal.reason, this.mayHaveHappened))
      callOptions.onAbandoned()
    }
    signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  /** Whether the caller's promise is settled. */
  get isSettled(): boolean {
    return this.#isSettled
  }

  /**
   * Whether the call can be removed from the queue: its caller has a result, and the server does
   * not expect its sequence number.
   */
  get isDroppable(): boolean {
    return this.#isSettled && this.sequence === 0
  }

  /** Encoded call without its sequence number. */
  get bytes(): Uint8Array {
    return this.#bytes
  }

  /**
   * Replaces the call with an empty one. The server rejects an empty call but counts its sequence
   * number, so that there is no gap before later writes.
   */
  releasePayload(): void {
    this.#bytes = new Uint8Array(0)
  }

  /** Settles the caller's promise with the server's response. */
  answer(answer: PipelineAnswer, header: ResponseHeader): void {
    if (this.#isSettled) return
    const { error } = answer
    const response: ResponseWithHeader | undefined = this.kind.readResponse(answer)
    if (error !== undefined) {
      // No intent is passed, so the outcome counts as known: a rejected write had no effect. The
      // only exception is the error `answer-too-large`, which is recognized by its text.
      this.fail(ConclaveError.from(new RpcError(error.status as Status, error.text)))
    } else if (response === undefined) this.fail(this.createDecodeError())
    else {
      response.header = header
      this.#settle()
      this.#resolve(response as never)
    }
  }

  /** Rejects the caller's promise. Has no effect if it is already settled. */
  fail(error: ConclaveError): void {
    if (this.#isSettled) return
    this.#settle()
    this.#reject(error)
  }

  /** Rejects a call that has timed out. @param lastError why it could not be sent. */
  expire(lastError: RpcError | undefined): void {
    this.failUnanswered(lastError ?? deadlineExceeded())
  }

  /** Rejects a call that will get no response. */
  failUnanswered(reason: RpcError): void {
    if (!this.mayHaveHappened) {
      const { code, details, cause } = reason
      this.fail(ConclaveError.from(new RpcError(code, details, true, { cause }), this.intent))
      return
    }
    const etcd = { status: reason.code, text: reason.details }
    this.fail(createError('outcome-unknown', { cause: reason, etcd, outcomeUnknown: true }))
  }

  /** Makes the call fail because the client is closed. */
  close(): void {
    this.fail(createError('closed', { outcomeUnknown: this.mayHaveHappened }))
  }

  /** Creates the error for a response that cannot be decoded. */
  createDecodeError(cause?: unknown): ConclaveError {
    return createError('internal', { cause, outcomeUnknown: this.intent === 'write' })
  }

  /** Whether the call still needs a sequence number. */
  get needsNumber(): boolean {
    return this.#isNumbered && this.sequence === 0
  }

  /** Records that the call is being sent. Returns true if it has been sent before. */
  recordSend(endpoint: string): boolean {
    this.sendCount++
    const { trace } = this.options
    if (trace !== undefined) {
      trace.transport = 'pipeline'
      trace.endpoint = endpoint
      trace.tries++
    }
    return this.sendCount > 1
  }

  /** Whether the call is a write that has been sent, and so may have been applied. */
  get mayHaveHappened(): boolean {
    return this.sequence !== 0 && this.intent === 'write'
  }

  /** Settles the caller's promise with the result of the unary call that replaces this one. */
  settleWith(result: Promise<never>): void {
    this.#settle()
    result.then(this.#resolve, this.#reject)
  }

  #settle(): void {
    this.#isSettled = true
    if (this.#onAbort) this.options.signal?.removeEventListener('abort', this.#onAbort)
  }
}
