/** Sends calls and receives responses on a pipeline stream that the server has accepted. */

import type { Connection } from '../connection/connection.js'
import type { SharedStream } from '../connection/shared-stream.js'
import type { KeyValue } from '../wire/generated/kv.js'
import {
  PipelineAnswer,
  type PipelineRequest,
  type PipelineResponse,
} from '../wire/generated/pipeline.js'
import { RangeResponse, type TxnResponse } from '../wire/generated/rpc.js'
import { KV } from '../wire/methods.js'
import { encodeBatch } from './batch.js'
import type { CallQueue, Window } from './call-queue.js'
import type { PendingCall } from './pending-call.js'
import type { PipelineSession } from './pipeline-session.js'

/** After this number of unacknowledged responses, a message is sent just to acknowledge them. */
export const ACKNOWLEDGE_CALLS = 256
/**
 * After this number of bytes in unacknowledged responses, a message is sent just to acknowledge
 * them.
 */
export const ACKNOWLEDGE_BYTES = 256 * 1024
/** A transaction of this many bytes gains little from sharing a message with other calls. */
const LARGE_TXN_BYTES = 2048

/** Options for a {@link PipelineBatcher}. */
export interface PipelineBatcherOptions {
  readonly connection: Connection
  readonly stream: SharedStream<PipelineRequest, PipelineResponse>
  readonly queue: CallQueue
  /** Limits set by the member. */
  readonly window: Window
  /** Session of the stream. */
  readonly session: PipelineSession | undefined
  /** Called when calls are sent and no earlier call is waiting for a response. */
  readonly onFirstSent: () => void
  /** Called when the next call is a write and there is no session. */
  readonly onSessionNeeded: () => void
}

/**
 * Collects the calls made in one turn of the event loop, and sends as many as the window allows.
 * The window is the server's limit for calls without a response. Also acknowledges responses, so
 * that the server need not keep them. Must not be used after {@link end}.
 */
export class PipelineBatcher {
  readonly #options: PipelineBatcherOptions
  /** Whether the stream's buffer is full. */
  #isFull = false
  #isFlushScheduled = false
  #isEnded = false
  #isPaused = false
  /** Callback of {@link pause}, until it has been called. */
  #onIdle: (() => void) | undefined
  /** Number of bytes in responses that have not been acknowledged. */
  #unacknowledgedBytes = 0
  /** The parts that have arrived ahead of the next answer. */
  #rangeParts: RangeParts | undefined

  constructor(options: PipelineBatcherOptions) {
    this.#options = options
    // Acknowledgements sent on earlier streams may have been lost.
    if (options.session !== undefined) options.session.acknowledgedSequence = 0
  }

  /** Called when the stream has closed. */
  end(): void {
    this.#isEnded = true
  }

  /**
   * Stops sending calls, but still acknowledges responses. Has no effect if already paused.
   *
   * @param onIdle called once all sent calls have responses, unless the stream closes first.
   */
  pause(onIdle: () => void): void {
    if (this.#isPaused) return
    this.#isPaused = true
    this.#onIdle = onIdle
    this.#notifyIfIdle()
  }

  /** Sends calls again after {@link pause}. */
  resume(): void {
    this.#isPaused = false
    this.#onIdle = undefined
    this.flush()
  }

  /** Called when the stream has room again. */
  onDrain(): void {
    this.#isFull = false
    this.flush()
  }

  /**
   * Sends a call that has been queued. A large transaction that has no call waiting before it
   * leaves at once, so that the member works on it while the program prepares the next one.
   */
  onQueued({ kind, sizeBytes, options }: PendingCall): void {
    const isLarge = sizeBytes >= LARGE_TXN_BYTES && kind.method.path === KV.txn.path
    // A call that is aborted in the same turn must not be sent.
    if (isLarge && options.signal === undefined && this.#options.queue.waitingCount === 1)
      this.flush()
    this.scheduleFlush()
  }

  /** Sends the queued calls at the end of this turn of the event loop. */
  scheduleFlush(): void {
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    this.#options.connection.clock.soon(() => {
      this.#isFlushScheduled = false
      this.flush()
    })
  }

  /** Sends as many queued calls as the window allows. */
  flush(): void {
    const { connection, queue, window, session, onSessionNeeded } = this.#options
    if (this.#isEnded) return
    // After a block, new writes wait for a renewal. On an expired lease, they would end as unknown.
    const aliveUntilMs = session?.keepAlive?.aliveUntilMs ?? Number.POSITIVE_INFINITY
    const isUsable = session !== undefined && connection.clock.now() < aliveUntilMs
    const numbering = () => (isUsable ? session.nextSequence() : 0)
    while (!this.#isFull && !this.#isPaused) {
      const batch = queue.take(window, numbering)
      if (batch.length === 0) break
      this.#send(batch)
    }
    if (this.#shouldAcknowledge() && !this.#isFull) this.#send([])
    if (session === undefined && queue.needsSession) onSessionNeeded()
  }

  /**
   * Delivers the responses in a message to their callers. Returns false if there are more responses
   * than calls, or if a part of a range is malformed.
   */
  handleResponse(response: PipelineResponse): boolean {
    const { answers, rangePart, rangeIndex, clusterId, memberId, raftTerm } = response
    const { queue, session } = this.#options
    if (rangePart.length > 0) {
      this.#rangeParts ??= new RangeParts()
      return queue.sentCount > 0 && this.#rangeParts.add(rangeIndex, rangePart)
    }
    for (const bytes of answers) {
      const call = queue.takeAnswered()
      if (call === undefined) return false
      if (call.sequence !== 0 && session !== undefined) {
        session.answeredSequence = call.sequence
        this.#unacknowledgedBytes += bytes.length
      }
      const rangeParts = this.#rangeParts
      this.#rangeParts = undefined
      try {
        // The bytes are copied. Otherwise, a program that keeps one response would keep the whole
        // message in memory.
        const answer = PipelineAnswer.decode(Buffer.from(bytes))
        rangeParts?.mergeInto(answer)
        call.answer(answer, { clusterId, memberId, revision: answer.revision, raftTerm })
      } catch (error) {
        call.fail(call.createDecodeError(error))
      }
    }
    if (queue.waitingCount > 0 || this.#shouldAcknowledge()) this.scheduleFlush()
    this.#notifyIfIdle()
    return true
  }

  #notifyIfIdle(): void {
    const onIdle = this.#onIdle
    if (onIdle === undefined || this.#isEnded || this.#options.queue.sentCount > 0) return
    this.#onIdle = undefined
    onIdle()
  }

  #send(batch: readonly PendingCall[]): void {
    const { connection, stream, queue, session, onFirstSent } = this.#options
    const hasNewAnswers =
      session !== undefined && session.answeredSequence > session.acknowledgedSequence
    const acknowledged = hasNewAnswers ? session.answeredSequence : 0
    if (hasNewAnswers) session.acknowledgedSequence = acknowledged
    this.#unacknowledgedBytes = 0
    let resent = 0
    for (const call of batch) if (call.recordSend(stream.address)) resent++
    if (batch.length > 0) connection.telemetry.recordPipelineBatch(batch.length, resent)
    this.#isFull = !stream.sendBytes(encodeBatch(batch, acknowledged))
    if (batch.length > 0 && queue.sentCount === batch.length) onFirstSent()
  }

  #shouldAcknowledge(): boolean {
    const { session } = this.#options
    if (session === undefined) return false
    const calls = session.answeredSequence - session.acknowledgedSequence
    return (
      calls >= ACKNOWLEDGE_CALLS || (calls > 0 && this.#unacknowledgedBytes >= ACKNOWLEDGE_BYTES)
    )
  }
}

/** Collects the keys that a member sends ahead of the answer to a large read. */
class RangeParts {
  /** Keys by the position of their range among all ranges of a response; 0 for a plain range. */
  readonly #kvs = new Map<number, KeyValue[]>()

  /** Decodes a part. Returns false if it is malformed. */
  add(rangeIndex: number, bytes: Uint8Array): boolean {
    const kvs = this.#kvs.get(rangeIndex) ?? []
    this.#kvs.set(rangeIndex, kvs)
    try {
      for (const kv of RangeResponse.decode(bytes).kvs) kvs.push(kv)
      return true
    } catch {
      return false
    }
  }

  /** Puts the collected keys in front of those in the answer. */
  mergeInto({ range, txn }: PipelineAnswer): void {
    const ranges = range ? [range] : listRanges(txn)
    for (const [rangeIndex, kvs] of this.#kvs) {
      const target = ranges[rangeIndex]
      if (target !== undefined) target.kvs = kvs.concat(target.kvs)
    }
  }
}

function listRanges(txn: TxnResponse | undefined): RangeResponse[] {
  return txn?.responses.flatMap((one) => one.responseRange ?? listRanges(one.responseTxn)) ?? []
}
