/**
 * Decides when a restarted member may serve clients, so that they see no older state than before.
 *
 * After a crash, both the database and the stored commit index may lag behind what the member had
 * applied. But it applies only entries that are in its log, so it has caught up once it has applied
 * the last of them, or an entry of a later term, which follows all of them that were ever committed.
 * Only a majority can tell which entries are committed. A member without one serves what it has.
 */

import type { Clock } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import type { Peers } from '../cluster/peers.js'
import type { BootResult } from './boot.js'
import type { MemberObserver } from './observer.js'
import type { RaftDriver } from './raft-driver.js'
import type { SnapshotTransfers } from './snapshot-transfers.js'

/** Longest wait without progress while a majority is connected, in election timeouts. */
const ELECTION_TIMEOUTS_MAX = 10

/** Options for {@link LogRecovery}. */
export interface LogRecoveryOptions {
  readonly clock: Clock
  readonly log: Log
  readonly electionTimeoutMs: number
  /** Time in milliseconds that the member gets to connect to a majority. */
  readonly connectMs: number
  readonly booted: BootResult
  readonly raft: RaftDriver
  readonly peers: Peers
  readonly snapshots: SnapshotTransfers
  readonly observer: MemberObserver | undefined
}

/** The replay of the log with which a member has started. */
export class LogRecovery {
  /** Resolves when the member may serve clients, or has stopped. */
  readonly finished: Promise<void>
  readonly #options: LogRecoveryOptions
  readonly #lastIndex: number
  readonly #lastTerm: number
  /** When the member started or last had entries to apply, in monotonic milliseconds. */
  #progressMs: number
  #resolve: (() => void) | undefined

  constructor(options: LogRecoveryOptions) {
    const { booted, clock } = options
    const { index, term } = booted.entries.at(-1) ?? booted.snapshot
    this.#options = options
    this.#lastIndex = index
    this.#lastTerm = term
    this.#progressMs = clock.now()
    this.finished = new Promise((resolve) => {
      this.#resolve = resolve
    })
    this.onApplied()
  }

  get isFinished(): boolean {
    return this.#resolve === undefined
  }

  /** Finishes if the member has caught up. */
  onApplied(): void {
    if (this.isFinished) return
    const { clock, booted, observer } = this.#options
    const { machine } = booted.state
    this.#progressMs = clock.now()
    if (machine.appliedIndex < this.#lastIndex && machine.appliedTerm <= this.#lastTerm) return
    observer?.recovered?.(booted.memberId, machine.appliedIndex)
    this.stop()
  }

  /** Finishes if the member has waited too long for a majority. */
  onTick(): void {
    if (this.isFinished) return
    const { clock, log, electionTimeoutMs, booted, raft, snapshots } = this.#options
    const { machine } = booted.state
    const nowMs = clock.now()
    const { id, commit, confState } = raft.status
    const isOnlyVoter = confState.voters.length === 1 && confState.voters[0] === id
    if (isOnlyVoter || machine.appliedIndex < commit || snapshots.isReceiving)
      this.#progressMs = nowMs
    const waitMs = this.#reachesMajority() ? ELECTION_TIMEOUTS_MAX * electionTimeoutMs : 0
    if (nowMs - this.#progressMs < Math.max(this.#options.connectMs, waitMs)) return
    log.warn('no majority has confirmed the end of the log, so serializable reads may lack it', {
      appliedIndex: machine.appliedIndex,
      lastIndex: this.#lastIndex,
    })
    this.stop()
  }

  stop(): void {
    this.#resolve?.()
    this.#resolve = undefined
  }

  #reachesMajority(): boolean {
    const { raft, peers } = this.#options
    const { id, leader, confState } = raft.status
    const reached = confState.voters.filter(
      (voter) => voter === id || peers.activeSinceMs(voter) !== undefined,
    )
    return leader !== 0n || reached.length > confState.voters.length / 2
  }
}
