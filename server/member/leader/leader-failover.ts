/**
 * Replaces a leader whose process has ended, without waiting for the election timeout.
 *
 *     connection to the leader ends -> its process has ended -> pre-votes -> new leader
 */

import { computeBackoffMs } from '../../../client/backoff.js'
import type { Clock, Timer } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import type { Random } from '../../../client/host/random.js'
import type { RaftDriver } from '../raft-driver.js'

/**
 * Time after which an election that has no result is repeated. The jitter takes off up to a half, so
 * that two members do not repeatedly split the votes.
 */
const RETRY_BOUNDS = { minMs: 200, maxMs: Number.POSITIVE_INFINITY }
/** Maximum number of attempts. Afterwards the election timeout applies. */
const ATTEMPTS_MAX = 4

/** Options for {@link LeaderFailover}. */
export interface LeaderFailoverOptions {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly raft: Pick<RaftDriver, 'status' | 'reportExit' | 'retryElection'>
  /** Whether the process of a peer has ended. False if this cannot be determined. */
  readonly hasEnded: (peer: bigint) => Promise<boolean>
}

/** Starts elections after the exit of a leader. */
export class LeaderFailover {
  readonly #options: LeaderFailoverOptions
  /** The leader that is being replaced; 0n if there is none. */
  #leader = 0n
  #retryTimer: Timer | undefined
  #isStopped = false

  constructor(options: LeaderFailoverOptions) {
    this.#options = options
  }

  /** Replaces the leader if its connection to this member has ended because its process has. */
  onDisconnected(peer: bigint): void {
    const { leader, term } = this.#options.raft.status
    if (leader === peer && this.#leader !== peer) void this.#replace(peer, term)
  }

  stop(): void {
    this.#isStopped = true
    this.#retryTimer?.cancel()
  }

  /** @param term term of the leader. */
  async #replace(leader: bigint, term: number): Promise<void> {
    const { clock, random } = this.#options
    this.#leader = leader
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const isNeeded = await this.#startElection(leader, term)
      if (!isNeeded || this.#leader !== leader) break
      const pauseMs = computeBackoffMs(RETRY_BOUNDS, attempt, 'half', random)
      await new Promise<void>((resolve) => {
        this.#retryTimer = clock.after(pauseMs, resolve)
      })
    }
    if (this.#leader === leader) this.#leader = 0n
  }

  /** Starts an election. Returns false if none is needed. */
  async #startElection(ended: bigint, endedTerm: number): Promise<boolean> {
    const { raft, log, hasEnded } = this.#options
    const { leader, term, role } = raft.status
    if (leader !== 0n && leader !== ended) return false
    if (leader === ended) {
      if (!(await hasEnded(ended)) || this.#isStopped) return false
      log.info('the process of the leader has ended', { leader: ended.toString(16), term })
      raft.reportExit(ended)
      return true
    }
    // A follower in a later term has voted for another member, which repeats the election itself.
    if (role !== 'follower' || term === endedTerm) raft.retryElection()
    return true
  }
}
