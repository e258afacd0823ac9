/**
 * All pipeline streams of a member.
 *
 *     leader change         proposes unapplied writes again
 *     Raft refused writes   proposes them after the next apply, or after an aborted transfer
 *     no progress           proposes again on a follower, since forwarded proposals may be lost
 *     request timeout       fails the stream, and the client uses another member
 *     snapshot, stop        fails all streams; clients resume elsewhere
 */

import type { Clock, Timer } from '../../../client/host/clock.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { PipelineHello } from '../../../client/wire/generated/pipeline.js'
import type { RpcError } from '../../../client/wire/status.js'
import { APPLY_LAG_ENTRIES_MAX, PIPELINE_RETRY_ELECTION_TIMEOUTS } from '../../config/limits.js'
import { ProposalDropped } from '../../raft/raft.js'
import { ANONYMOUS, type Caller } from '../../state/auth/authorize.js'
import type { Sessions } from '../../state/pipeline/sessions.js'
import type { InFlightCalls } from '../in-flight-calls.js'
import { PipelineWrites } from './pipeline-writes.js'
import {
  type PipelineClient,
  type PipelineTuning,
  type ServerPipelineSession,
  ServerPipelineStream,
} from './server-pipeline-stream.js'

/** Options for {@link Pipelines}. */
export interface PipelinesOptions {
  readonly clock: Clock
  readonly tuning: PipelineTuning
  readonly electionTimeoutMs: number
  /** Maximum time in milliseconds that a stream may go without progress. */
  readonly timeoutMs: number
  /** Maximum number of encoded bytes in one proposal. */
  readonly batchBytesMax: number
  /** The sessions of the current state. */
  readonly sessions: () => Sessions
  /** Whether a caller may use the session: it keeps responses that other users must not see. */
  readonly mayUseSession: (caller: Caller, session: bigint) => boolean
  readonly readBarrier: () => Promise<void>
  /** Proposes an entry to Raft. @throws {ProposalDropped} */
  readonly propose: (data: Uint8Array) => void
  /** Number of committed entries that have not been applied. */
  readonly applyLag: () => number
  /** Whether writes must wait for room, until {@link Pipelines.resume}. Default: never. */
  readonly mustWait?: () => boolean
  readonly isLeader: () => boolean
  readonly leaderlessSinceMs: () => number | undefined
  readonly timeoutError: (startedAtMs: number) => RpcError
  readonly calls: InFlightCalls
}

/** An opened stream, and the last write that its session has applied. */
export interface OpenedPipeline {
  readonly stream: ServerPipelineStream
  /** Sequence number of the last applied write; 0 if there is none. */
  readonly applied: number
  /** Index of the log entry that granted the lease; 0 without a session. */
  readonly grantedIndex: number
}

/** Opens pipeline streams, and reacts to changes that affect all of them. */
export class Pipelines {
  readonly #options: PipelinesOptions
  readonly #streams = new Set<ServerPipelineStream>()
  /** Streams with writes that Raft has refused. */
  readonly #stalledStreams = new Set<ServerPipelineStream>()
  #timer: Timer | undefined
  /** Error for new streams. Undefined while they are accepted. */
  #stopError: RpcError | undefined

  constructor(options: PipelinesOptions) {
    this.#options = options
  }

  /** Limits on the unanswered calls of one stream, which are sent to the client. */
  get window(): { readonly callsMax: number; readonly bytesMax: number } {
    const { pipelineCallsMax: callsMax, pipelineBytesMax: bytesMax } = this.#options.tuning
    return { callsMax, bytesMax }
  }

  /** Size in bytes at which a message with responses is full. */
  get responseBytes(): number {
    return this.#options.tuning.pipelineResponseBytes
  }

  /** Number of open streams. */
  get size(): number {
    return this.#streams.size
  }

  /**
   * Whether a stream can be opened without catching up with the leader: this member has applied all
   * writes whose responses the client has received. The client can then resume while a new leader
   * is being elected, but not on a member that has been without one for longer.
   */
  isCurrent({ session, grantedIndex, answered }: PipelineHello): boolean {
    if (answered === 0 || grantedIndex === 0) return false
    const view = this.#options.sessions().get(session)
    if (view === undefined || view.grantedIndex !== grantedIndex || view.applied < answered)
      return false
    const { clock, electionTimeoutMs, leaderlessSinceMs } = this.#options
    const sinceMs = leaderlessSinceMs()
    return sinceMs === undefined || clock.now() - sinceMs < electionTimeoutMs
  }

  /**
   * Opens a stream.
   *
   * @param session lease id of the session; 0n for a stream that only reads.
   * @param grantedIndex index of the entry that granted the lease; 0 if the client does not know
   *   it.
   * @param caller the user whose permissions apply to the writes.
   * @throws {RpcError} `leaseNotFound`, also if the lease was granted by another entry than
   *   `grantedIndex` or to another user; `stopped`
   */
  open(
    session: bigint,
    client: PipelineClient,
    grantedIndex = 0,
    caller: Caller = ANONYMOUS,
  ): OpenedPipeline {
    if (this.#stopError !== undefined) throw this.#stopError
    const { clock, tuning, readBarrier, calls } = this.#options
    const sessions = this.#options.sessions()
    const view = session === 0n ? undefined : sessions.get(session)
    const isExpected = grantedIndex === 0 || view?.grantedIndex === grantedIndex
    const isOwn = this.#options.mayUseSession(caller, session)
    if (session !== 0n && !(view !== undefined && isExpected && isOwn))
      throw etcdErrors.leaseNotFound.error()
    const stream: ServerPipelineStream = new ServerPipelineStream({
      clock,
      tuning,
      client,
      session:
        view &&
        this.#createSession(session, view.grantedIndex, caller, () =>
          this.#stalledStreams.add(stream),
        ),
      readBarrier,
      onBusyChange: (isBusy) => (isBusy ? calls.begin() : calls.end()),
      onClose: () => {
        release?.()
        this.#streams.delete(stream)
        this.#stalledStreams.delete(stream)
        if (this.#streams.size === 0) this.#stopTimer()
      },
    })
    const release = view && sessions.observe(session, stream)
    this.#streams.add(stream)
    if (this.#timer === undefined) this.#startTimer()
    return { stream, applied: view?.applied ?? 0, grantedIndex: view?.grantedIndex ?? 0 }
  }

  /** Proposes all unapplied writes to the leader, which may be a new one. */
  onLeaderKnown(): void {
    this.#stalledStreams.clear()
    for (const stream of this.#streams) stream.repeat()
  }

  /** Proposes writes that Raft has refused. */
  resume(): void {
    for (const stream of this.#stalledStreams) {
      this.#stalledStreams.delete(stream)
      // Raft refuses the other streams for the same reason.
      if (!stream.resume()) return
    }
  }

  /**
   * Fails all streams, because a snapshot replaces the state, or because calls need a user from now
   * on. New ones may be opened afterwards.
   */
  detach(error = etcdErrors.stopped.error()): void {
    this.#failAll(error)
  }

  /** Refuses new streams. Open ones close once all their responses have been sent. */
  drain(): void {
    this.#stopError ??= etcdErrors.stopped.error()
    for (const stream of this.#streams) stream.drain()
  }

  /** Fails all streams with this error, and refuses new ones. */
  stop(error: RpcError): void {
    this.#stopError = error
    this.#failAll(error)
  }

  #createSession(
    id: bigint,
    grantedIndex: number,
    caller: Caller,
    onRefused: () => void,
  ): ServerPipelineSession {
    const { sessions, batchBytesMax } = this.#options
    const propose = (data: Uint8Array): boolean => {
      const isAccepted = this.#propose(data)
      if (!isAccepted) onRefused()
      return isAccepted
    }
    return {
      writes: new PipelineWrites({ session: id, grantedIndex, caller, batchBytesMax, propose }),
      view: () => sessions().get(id),
      answer: (sequence) => sessions().answer(id, sequence),
      answerBytesAbove: (sequence) => sessions().answerBytesAbove(id, sequence),
    }
  }

  /** Proposes an entry. Returns false if Raft refuses it for now. */
  #propose(data: Uint8Array): boolean {
    const { applyLag, mustWait, propose } = this.#options
    if (applyLag() > APPLY_LAG_ENTRIES_MAX || mustWait?.()) return false
    try {
      propose(data)
      return true
    } catch (error) {
      if (!(error instanceof ProposalDropped)) throw error
      return false
    }
  }

  #failAll(error: RpcError): void {
    for (const stream of [...this.#streams]) stream.fail(error)
  }

  #startTimer(): void {
    const { clock, electionTimeoutMs } = this.#options
    this.#timer = clock.after(electionTimeoutMs, () => {
      this.#startTimer()
      this.#checkTimeouts()
    })
  }

  #stopTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #checkTimeouts(): void {
    const { clock, electionTimeoutMs, timeoutMs, timeoutError } = this.#options
    const nowMs = clock.now()
    const leaderlessSinceMs = this.#options.leaderlessSinceMs()
    if (leaderlessSinceMs !== undefined && nowMs - leaderlessSinceMs >= timeoutMs) {
      this.#failAll(timeoutError(leaderlessSinceMs))
      return
    }
    const repeatMs = PIPELINE_RETRY_ELECTION_TIMEOUTS * electionTimeoutMs
    const timeouts = { repeatMs, timeoutMs, timeoutError, isSafe: this.#options.isLeader() }
    for (const stream of [...this.#streams]) stream.checkTimeouts(nowMs, timeouts)
  }
}
