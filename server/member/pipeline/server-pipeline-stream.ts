/**
 * One pipeline stream on the server.
 *
 *     message -> queue the calls, propose the writes, start one read barrier for its reads
 *     applied -> the write has its response
 *     flush   -> run the reads that are due, send responses in order
 *
 * A read sees all earlier writes on the stream and no later ones, and later writes do not wait for
 * it.
 *
 * A read barrier passes when this member has applied everything that was acknowledged before the
 * barrier was started. Normally, a read runs when all earlier calls have their responses and a
 * barrier that was started after the read's arrival has passed.
 *
 * If the next write on the stream is about to be applied before that, the read runs first, without
 * waiting for the barrier. This is safe: the client sent the write after the read, so the log
 * before the write contains everything that was acknowledged when the read was sent. If such reads
 * would block apply for too long, they are bound to the current revision and run later, on the data
 * of that revision.
 *
 * A large read runs in slices, at a fixed revision. Later reads wait for it; writes do not.
 */

import type { Clock } from '../../../client/host/clock.js'
import { queueMicrotask } from '../../../client/host/runtime/real-timers.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { PipelineCall } from '../../../client/wire/generated/pipeline.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import {
  PIPELINE_SLICE_MS,
  SESSION_ANSWERS_BYTES_MAX,
  SESSION_ANSWERS_MAX,
} from '../../config/limits.js'
import type { Tuning } from '../../config/tuning.js'
import { encodeRefusal } from '../../state/pipeline/pipeline-answer.js'
import type { SessionObserver, SessionView } from '../../state/pipeline/sessions.js'
import { PipelineCallQueue, type QueuedCall, type RangePart } from './pipeline-call-queue.js'
import type { PipelineWrites } from './pipeline-writes.js'

/** The response to a read that ran in slices. */
export interface SlicedAnswer {
  /** Encoded `PipelineAnswer`. */
  readonly answer: Uint8Array
  /** Keys that are sent before the answer. */
  readonly rangeParts?: readonly RangePart[]
}

/** The client's side of a stream, and the execution of its reads. */
export interface PipelineClient {
  /**
   * Sends responses. Returns false if the client's buffer is full. Send more only after it has
   * called {@link ServerPipelineStream.onDrain}.
   */
  send(answers: readonly Uint8Array[]): boolean
  /** Sends a part of the next response. Returns the same as {@link send}. */
  sendRangePart(part: RangePart): boolean
  /** Stops reading calls until `resume`. */
  pause(): void
  resume(): void
  /** Ends the stream after the last response. */
  end(): void
  fail(error: RpcError): void
  /** Returns the revision of this member's state. */
  revision(): number
  /**
   * Runs a read at a revision, by default the current one. Returns an encoded `PipelineAnswer`, or
   * a promise if the read runs in slices. Neither throws nor rejects.
   */
  read(call: PipelineCall, revision: number | undefined): Uint8Array | Promise<SlicedAnswer>
}

/** The session of one stream. */
export interface ServerPipelineSession {
  readonly writes: PipelineWrites
  /** Returns the state of the session, or undefined if its lease no longer exists. */
  view(): SessionView | undefined
  /** Returns the response that the session has kept for an applied write. */
  answer(sequence: number): Uint8Array | undefined
  /** Returns the total size in bytes of the kept responses after this sequence number. */
  answerBytesAbove(sequence: number): number
}

/** Size limits of a stream. */
export type PipelineTuning = Pick<
  Tuning,
  'pipelineCallsMax' | 'pipelineBytesMax' | 'pipelineResponseBytes' | 'pipelineUnsentBytes'
>

/** Options for {@link ServerPipelineStream}. */
export interface ServerPipelineStreamOptions {
  readonly clock: Clock
  readonly tuning: PipelineTuning
  readonly client: PipelineClient
  /** Undefined if the stream contains only reads. */
  readonly session: ServerPipelineSession | undefined
  readonly readBarrier: () => Promise<void>
  /** Called when the stream gets its first unanswered call, and when it has none left. */
  readonly onBusyChange: (isBusy: boolean) => void
  /** Called when the stream is closed. */
  readonly onClose: () => void
}

/** Time limits for {@link ServerPipelineStream.checkTimeouts}, in milliseconds. */
export interface PipelineTimeouts {
  readonly repeatMs: number
  readonly timeoutMs: number
  /** Creates the error for a call that was started at this time. */
  readonly timeoutError: (startedAtMs: number) => RpcError
  /**
   * Whether this member is the leader. Its own log then contains the proposals, so they need not be
   * repeated.
   */
  readonly isSafe: boolean
}

/** Number of reads after which the time is checked. */
const READS_PER_CLOCK_CHECK = 8

/** Creates the error for a client that violates the protocol. */
export function createProtocolError(text: string): RpcError {
  return new RpcError(Status.INVALID_ARGUMENT, `conclave: ${text}`)
}

/** Queues calls, and sends their responses in order. */
export class ServerPipelineStream implements SessionObserver {
  readonly #options: ServerPipelineStreamOptions
  readonly #calls = new PipelineCallQueue()
  /** Sequence numbers of the first and the last write of this stream; 0 if there is none. */
  #firstWrite = 0
  #lastWrite = 0
  /** Number of the last call whose read barrier has passed. Reads up to it may run. */
  #readableUpTo = 0
  #isFlushScheduled = false
  /** Until when {@link applying} may run reads in this turn, in monotonic milliseconds. */
  #readsUntilMs: number | undefined
  /** Whether the oldest unanswered call is a read that is running in slices. */
  #isSlicing = false
  /** Whether the client's buffer is full. */
  #isBlocked = false
  #isPaused = false
  #isBusy = false
  #isDraining = false
  #hasClientEnded = false
  /** Whether the session refuses writes until the client acknowledges responses. */
  #isStuck = false
  #isClosed = false
  /**
   * Time of the last response, or of the arrival of the oldest unanswered call after an idle
   * period.
   */
  #progressAtMs = 0
  /** Number of times that the writes have been proposed again since `#progressAtMs`. */
  #repeats = 0

  constructor(options: ServerPipelineStreamOptions) {
    this.#options = options
  }

  /** Handles a message from the client. */
  receiveCalls(calls: readonly QueuedCall[], acknowledged: number): void {
    if (this.#isClosed) return
    const { clock, session } = this.#options
    const view = session?.view()
    session?.writes.acknowledge(acknowledged)
    if (this.#calls.open === undefined) this.#recordProgress(clock.now())
    let needsBarrier = false
    for (const call of calls) {
      if (call.sequence > 0) {
        const refusal = this.#takeWrite(call, view)
        if (refusal !== undefined) {
          this.#fail(refusal)
          return
        }
      } else if (call.read !== undefined && !call.isLocal) needsBarrier = true
      this.#calls.add(call)
    }
    session?.writes.flush()
    if (this.#isStuck) this.#resumeStuckWrites()
    if (needsBarrier) this.#startReadBarrier(this.#calls.lastNumber)
    const { open } = this.#calls
    if (open === undefined || open.isLocal || this.#calls.unsentBytes > 0) this.#scheduleFlush()
    this.#updateFlowControl()
  }

  /** Continues to send responses, because the client has room for them. */
  onDrain(): void {
    this.#isBlocked = false
    this.#flush()
  }

  /** Ends the stream after all responses, because the client has half-closed it. */
  onClientEnd(): void {
    this.#hasClientEnded = true
    this.#updateFlowControl()
  }

  /**
   * Refuses more calls, and fails the stream after all responses, so that the client switches to
   * another member.
   */
  drain(): void {
    this.#isDraining = true
    this.#updateFlowControl()
  }

  /** Releases the stream. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#isBusy) this.#options.onBusyChange(false)
    this.#options.onClose()
  }

  /** Sends the known responses and fails the stream. */
  fail(error: RpcError): void {
    if (this.#isClosed) return
    this.#send(true)
    this.#fail(error)
  }

  /**
   * Called before a write of the session is applied. Runs the reads before it, or binds them to the
   * current revision.
   */
  applying(sequence: number): void {
    const calls = this.#calls
    if (!this.#isFromThisStream(sequence) || !calls.hasUnboundRead) return
    const { clock, client, tuning } = this.#options
    this.#readsUntilMs ??= clock.now() + PIPELINE_SLICE_MS
    for (let { open } = calls; open?.read !== undefined; open = calls.open) {
      if (this.#isSlicing || open.revision !== undefined) break
      if (calls.unsentBytes >= tuning.pipelineUnsentBytes) break
      if (open.number % READS_PER_CLOCK_CHECK === 0 && clock.now() >= this.#readsUntilMs) break
      this.#runRead(open.read, undefined, this.#readsUntilMs)
    }
    if (!calls.hasUnboundRead) return
    calls.bindReads(client.revision())
    this.#readableUpTo = Math.max(this.#readableUpTo, calls.openWrite!.number)
    this.#scheduleFlush()
  }

  /** Records the response to an applied write. */
  applied(sequence: number, answer: Uint8Array): void {
    if (!this.#isFromThisStream(sequence)) return
    const { openWrite: open } = this.#calls
    if (open?.sequence !== sequence)
      throw new Error(`write ${sequence} was applied before write ${open?.sequence}`)
    this.#calls.answerWrite(answer)
    this.#options.session?.writes.onApplied(sequence)
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    // Runs when the member has applied its slice of entries, a turn earlier than `soon`.
    queueMicrotask(this.#runScheduledFlush)
  }

  /** Called when the session refuses a write because it keeps too many unacknowledged responses. */
  waiting(): void {
    if (this.#isClosed || this.#isStuck) return
    this.#isStuck = true
    // Wait for the next turn, because a log entry is being applied in this one.
    this.#options.clock.soon(() => this.#resumeStuckWrites())
  }

  /**
   * Fails the stream, because its session no longer exists. First sends the responses to writes
   * that have been applied.
   */
  lost(): void {
    const calls = this.#calls
    // Reads between the applied writes are refused instead of run, so that the responses after them
    // can be sent immediately.
    for (let { open } = calls; open?.revision !== undefined; open = calls.open)
      calls.answer(encodeRefusal(open.revision, etcdErrors.requestTooManyRequests.error()))
    this.fail(etcdErrors.leaseNotFound.error())
  }

  /** Repeats proposals that may be lost, and fails the stream after the timeout. */
  checkTimeouts(nowMs: number, timeouts: PipelineTimeouts): void {
    // A message without responses tells the client that the member is still working.
    if (this.#isSlicing && !this.#isBlocked) this.#isBlocked = !this.#options.client.send([])
    // There is no timeout while a large read runs, or the client does not read its responses.
    if (this.#calls.open === undefined || this.#isSlicing || this.#isBlocked) {
      this.#recordProgress(nowMs)
      return
    }
    const { repeatMs, timeoutMs, timeoutError, isSafe } = timeouts
    const waitedMs = nowMs - this.#progressAtMs
    if (waitedMs >= timeoutMs) {
      this.fail(timeoutError(this.#progressAtMs))
      return
    }
    const writes = this.#options.session?.writes
    if (isSafe || !writes?.isWaiting || waitedMs < repeatMs * (2 ** (this.#repeats + 1) - 1)) return
    this.#repeats++
    writes.repeat()
  }

  /** Proposes all unapplied writes again, to the current leader. */
  repeat(): void {
    this.#options.session?.writes.repeat()
  }

  /** Proposes the writes that Raft has refused. Returns whether Raft has accepted all of them. */
  resume(): boolean {
    return this.#options.session?.writes.resume() ?? true
  }

  /** Validates and queues a write. Returns the error for the stream if the write is invalid. */
  #takeWrite(call: QueuedCall, session: SessionView | undefined): RpcError | undefined {
    const { sequence } = call
    if (session === undefined) return createProtocolError('writes need a session')
    const { applied, acknowledged } = session
    if (this.#lastWrite === 0) {
      if (sequence > applied + 1)
        return createProtocolError(
          `write ${sequence} does not follow the last applied write, ${applied}`,
        )
      this.#firstWrite = sequence
    } else if (sequence !== this.#lastWrite + 1)
      return createProtocolError(
        `write ${sequence} does not follow the previous write, ${this.#lastWrite}`,
      )
    if (sequence <= acknowledged)
      return createProtocolError(`write ${sequence} is already acknowledged`)
    this.#lastWrite = sequence
    const { answer, writes } = this.#options.session!
    if (sequence > applied) {
      writes.add(sequence, call.data)
      if (call.isMultiKey) writes.seal()
    } else call.answer = answer(sequence)
    return undefined
  }

  /**
   * Whether a write arrived on this stream. The session may have older writes from another stream.
   */
  #isFromThisStream(sequence: number): boolean {
    return !this.#isClosed && sequence >= this.#firstWrite && sequence <= this.#lastWrite
  }

  /** Starts a read barrier. When it has passed, reads up to the call with this number may run. */
  #startReadBarrier(number: number): void {
    this.#options.readBarrier().then(
      () => {
        this.#readableUpTo = Math.max(this.#readableUpTo, number)
        this.#scheduleFlush()
      },
      (error: RpcError) => this.fail(error),
    )
  }

  /** Proposes refused writes again when the client has acknowledged enough responses. */
  #resumeStuckWrites(): void {
    const { session } = this.#options
    const view = session?.view()
    if (this.#isClosed || session === undefined || view === undefined) return
    const { writes } = session
    const acknowledged = Math.max(writes.acknowledged, view.acknowledged)
    // Wait until at most half of each limit is used, because each attempt proposes all writes
    // again.
    if (view.applied - acknowledged > SESSION_ANSWERS_MAX / 2) return
    if (session.answerBytesAbove(acknowledged) > SESSION_ANSWERS_BYTES_MAX / 2) return
    this.#isStuck = false
    writes.repeatWithAcknowledgment()
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    this.#options.clock.soon(this.#runScheduledFlush)
  }

  readonly #runScheduledFlush = (): void => {
    this.#isFlushScheduled = false
    this.#flush()
  }

  /** @param untilMs time at which the remaining reads are left to the next turn. */
  #flush(untilMs = this.#options.clock.now() + PIPELINE_SLICE_MS): void {
    if (this.#isClosed) return
    this.#readsUntilMs = undefined
    const { clock } = this.#options
    for (;;) {
      const hasMore = this.#runReads(untilMs)
      this.#send()
      if (!hasMore || this.#isBlocked) break
      if (clock.now() < untilMs) continue
      this.#scheduleFlush()
      break
    }
    this.#updateFlowControl()
  }

  /** Runs the reads that are due. Returns whether more are due, but time or space ran out. */
  #runReads(untilMs: number): boolean {
    const { clock, tuning } = this.#options
    const calls = this.#calls
    for (let { open } = calls; open?.read !== undefined; open = calls.open) {
      if (this.#isSlicing) return false
      if (!open.isLocal && open.number > this.#readableUpTo) return false
      if (calls.unsentBytes >= tuning.pipelineUnsentBytes) return true
      // Reading the clock takes a tenth as long as a read.
      if (open.number % READS_PER_CLOCK_CHECK === 0 && clock.now() >= untilMs) return true
      this.#runRead(open.read, open.revision, untilMs)
    }
    return false
  }

  /** Answers the oldest unanswered call, or starts to read it in slices. */
  #runRead(read: PipelineCall, revision: number | undefined, untilMs: number): void {
    const { client, clock } = this.#options
    const result = client.read(read, revision)
    if (!(result instanceof Promise)) {
      this.#calls.answer(result)
      return
    }
    this.#isSlicing = true
    void result.then(({ answer, rangeParts }) => {
      if (this.#isClosed) return
      this.#isSlicing = false
      this.#calls.answer(answer, rangeParts)
      // Most of these reads need only one slice, so the next ones may run in the same turn.
      if (clock.now() < untilMs) this.#flush(untilMs)
      else this.#scheduleFlush()
    })
  }

  /** @param all whether to send all responses, even if the client's buffer is full. */
  #send(all = false): void {
    const { client, clock, tuning } = this.#options
    while (all || !this.#isBlocked) {
      const answers = this.#calls.take(tuning.pipelineResponseBytes)
      const part = answers.length === 0 ? this.#calls.takeRangePart() : undefined
      if (answers.length === 0 && part === undefined) return
      this.#recordProgress(clock.now())
      const hasRoom = part === undefined ? client.send(answers) : client.sendRangePart(part)
      if (!hasRoom) this.#isBlocked = true
    }
  }

  #recordProgress(nowMs: number): void {
    this.#progressAtMs = nowMs
    this.#repeats = 0
  }

  /** Pauses, resumes or ends the stream, depending on its unanswered calls. */
  #updateFlowControl(): void {
    if (this.#isClosed) return
    const { client, onBusyChange, tuning } = this.#options
    const { count, bytes, unsentBytes } = this.#calls
    const isBusy = count > 0
    if (isBusy !== this.#isBusy) {
      this.#isBusy = isBusy
      onBusyChange(isBusy)
    }
    if (!isBusy && this.#isDraining) {
      this.#fail(etcdErrors.stopped.error())
      return
    }
    if (!isBusy && this.#hasClientEnded) {
      this.close()
      client.end()
      return
    }
    const isFull =
      count >= tuning.pipelineCallsMax ||
      bytes >= tuning.pipelineBytesMax ||
      unsentBytes >= tuning.pipelineUnsentBytes
    const shouldPause = isFull || this.#isDraining
    if (shouldPause === this.#isPaused) return
    this.#isPaused = shouldPause
    if (shouldPause) client.pause()
    else client.resume()
  }

  #fail(error: RpcError): void {
    this.close()
    this.#options.client.fail(error)
  }
}
