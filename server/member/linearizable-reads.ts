/**
 * Linearizable reads.
 *
 *     request -> next round -> read index from Raft (one quorum exchange) -> applied -> result
 *
 * A round is one read-index request to Raft, shared by several reads. Its context is the number
 * that identifies it. One round is in progress at a time; reads that arrive in the meantime share
 * the next one. A round without a response is repeated with a new context. A response to an older
 * context confirms only the reads that were waiting when it was requested: a deposed leader may
 * have sent it before the later reads began (etcd #20418).
 */

import type { Clock, Timer } from '../../client/host/clock.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { RpcError } from '../../client/wire/status.js'
import { READ_RETRY_MS, READS_WAITING_MAX } from '../config/limits.js'
import { ProposalDropped } from '../raft/raft.js'

/** Options for {@link LinearizableReads}. */
export interface LinearizableReadsOptions {
  readonly clock: Clock
  /**
   * Number that identifies the first read-index request; later ones count up from it. Random, so
   * that a restarted member does not reuse numbers.
   */
  readonly firstContext: number
  readonly timeoutMs: number
  /** Requests a read index from Raft. @throws {ProposalDropped} if no leader is known. */
  readonly readIndex: (context: number) => void
  readonly appliedIndex: () => number
  readonly timeoutError: (startedAtMs: number) => RpcError
}

interface Waiter {
  readonly startedAtMs: number
  /** Context of the first request after the start of the read. */
  readonly firstContext: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

interface ConfirmedRound {
  readonly index: number
  readonly waiters: readonly Waiter[]
}

/** The linearizable reads of one member. */
export class LinearizableReads {
  /** Number of rounds that were repeated because they had no response. */
  repeatedCount = 0
  /** Number of reads that have timed out. */
  failedCount = 0
  readonly #options: LinearizableReadsOptions
  #nextRoundWaiters: Waiter[] = []
  #round: { context: number; waiters: Waiter[] } | undefined
  /** Rounds with a known index, in the order of their responses. */
  #confirmed: ConfirmedRound[] = []
  #waitingCount = 0
  #nextContext: number
  #retryTimer: Timer | undefined
  /** Runs while rounds with a known index wait until it is applied. */
  #applyTimer: Timer | undefined
  #stopError: RpcError | undefined

  constructor(options: LinearizableReadsOptions) {
    this.#options = options
    this.#nextContext = options.firstContext
  }

  /** Resolves when this member has applied all writes that were acknowledged before the call. */
  barrier(): Promise<void> {
    if (this.#stopError !== undefined) return Promise.reject(this.#stopError)
    if (this.#waitingCount >= READS_WAITING_MAX)
      return Promise.reject(etcdErrors.requestTooManyRequests.error())
    this.#waitingCount++
    return new Promise((resolve, reject) => {
      const startedAtMs = this.#options.clock.now()
      this.#nextRoundWaiters.push({ startedAtMs, firstContext: this.#nextContext, resolve, reject })
      if (this.#round === undefined) this.#scheduleRound()
    })
  }

  /** Handles the read index of a round. */
  onConfirmed(context: number, index: number): void {
    const round = this.#round
    if (round === undefined || context > round.context) return
    const later =
      context === round.context
        ? -1
        : round.waiters.findIndex(({ firstContext }) => firstContext > context)
    if (later === 0) return
    this.#confirmed.push({
      index,
      waiters: later < 0 ? round.waiters : round.waiters.splice(0, later),
    })
    this.onApplied()
    if (this.#applyTimer === undefined) this.#checkApplyTimeouts()
    if (later > 0) return
    this.#round = undefined
    this.#retryTimer?.cancel()
    this.#retryTimer = undefined
    if (this.#nextRoundWaiters.length > 0) this.#scheduleRound()
  }

  /** Completes the reads whose index is applied. */
  onApplied(): void {
    const applied = this.#options.appliedIndex()
    while (this.#confirmed.length > 0 && this.#confirmed[0]!.index <= applied) {
      const { waiters } = this.#confirmed.shift()!
      this.#waitingCount -= waiters.length
      for (const waiter of waiters) waiter.resolve()
    }
    if (this.#confirmed.length > 0) return
    this.#applyTimer?.cancel()
    this.#applyTimer = undefined
  }

  /** Starts the waiting round immediately, because a leader is known. */
  onLeaderKnown(): void {
    if (this.#round !== undefined || this.#nextRoundWaiters.length > 0) this.#startRound()
  }

  stop(error: RpcError): void {
    this.#stopError = error
    this.#retryTimer?.cancel()
    this.#applyTimer?.cancel()
    const all = [
      ...this.#nextRoundWaiters,
      ...(this.#round?.waiters ?? []),
      ...this.#confirmed.flatMap((round) => round.waiters),
    ]
    this.#nextRoundWaiters = []
    this.#round = undefined
    this.#confirmed.length = 0
    this.#waitingCount = 0
    for (const waiter of all) waiter.reject(error)
  }

  #isRoundScheduled = false

  /** Starts a round at the end of this turn of the event loop, so that all reads in it share it. */
  #scheduleRound(): void {
    if (this.#isRoundScheduled) return
    this.#isRoundScheduled = true
    this.#options.clock.soon(() => {
      this.#isRoundScheduled = false
      if (this.#stopError === undefined && this.#round === undefined) this.#startRound()
    })
  }

  #startRound(): void {
    if (this.#round !== undefined) this.repeatedCount++
    const waiting = [...(this.#round?.waiters ?? []), ...this.#nextRoundWaiters]
    const waiters = this.#dropExpired(waiting, this.#options.timeoutError)
    this.#nextRoundWaiters = []
    this.#retryTimer?.cancel()
    this.#retryTimer = undefined
    if (waiters.length === 0) {
      this.#round = undefined
      return
    }
    const context = this.#nextContext++
    this.#round = { context, waiters }
    this.#retryTimer = this.#options.clock.after(READ_RETRY_MS, () => this.#startRound())
    try {
      this.#options.readIndex(context)
    } catch (error) {
      if (!(error instanceof ProposalDropped)) throw error
    }
  }

  /** Fails reads that have waited too long for their index to be applied, as with a slow disk. */
  #checkApplyTimeouts(): void {
    this.#applyTimer = undefined
    const timeoutError = () => etcdErrors.timeoutWaitAppliedIndex.error()
    this.#confirmed = this.#confirmed
      .map(({ index, waiters }) => ({ index, waiters: this.#dropExpired(waiters, timeoutError) }))
      .filter(({ waiters }) => waiters.length > 0)
    if (this.#confirmed.length === 0) return
    this.#applyTimer = this.#options.clock.after(READ_RETRY_MS, () => this.#checkApplyTimeouts())
  }

  #dropExpired(waiters: readonly Waiter[], error: (startedAtMs: number) => RpcError): Waiter[] {
    const { clock, timeoutMs } = this.#options
    const now = clock.now()
    const alive: Waiter[] = []
    for (const waiter of waiters) {
      if (waiter.startedAtMs + timeoutMs > now) alive.push(waiter)
      else {
        this.#waitingCount--
        this.failedCount++
        waiter.reject(error(waiter.startedAtMs))
      }
    }
    return alive
  }
}
