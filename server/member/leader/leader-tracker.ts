/**
 * Tracks the leader. While this member is the leader, runs its lease duty: revoking expired leases
 * and replicating the remaining times of the others.
 */

import type { Clock } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import type { RpcError } from '../../../client/wire/status.js'
import type { Peers } from '../../cluster/peers.js'
import type { RaftStatus } from '../../raft/raft.js'
import type { Lessor } from '../../state/leases/lessor.js'
import { LeaderHistory } from './leader-history.js'
import type { LeaseDuty } from './lease-duty.js'

/** Options for {@link LeaderTracker}. */
export interface LeaderTrackerOptions {
  readonly clock: Clock
  readonly log: Log
  readonly selfId: bigint
  readonly electionTimeoutMs: number
  readonly raft: () => RaftStatus
  readonly lessor: () => Lessor
  readonly leaseDuty: LeaseDuty
}

/**
 * The leader as this member knows it.
 *
 * A newly elected leader takes over the leases once it has applied the first entry of its term,
 * because it has then applied all commands of earlier leaders.
 */
export class LeaderTracker {
  readonly #options: LeaderTrackerOptions
  readonly #history: LeaderHistory
  /** Term of the running lease duty; 0 if it is not running. */
  #dutyTerm = 0
  #waiters: (() => void)[] = []
  /** Shared by all callers of {@link waitForElection}. */
  #election: Promise<void> | undefined
  #isStopped = false

  constructor(options: LeaderTrackerOptions) {
    this.#options = options
    this.#history = new LeaderHistory(options.electionTimeoutMs)
  }

  /**
   * When the last leader was lost, in monotonic milliseconds. Undefined while there is a leader.
   */
  get leaderlessSinceMs(): number | undefined {
    return this.#history.leaderlessSinceMs
  }

  /** Returns the error for a request that was started at this time and has timed out. */
  timeoutError(startedAtMs: number): RpcError {
    return this.#history.timeoutError(startedAtMs)
  }

  /** Resolves when a leader is known, or after a stop. */
  waitForLeader(): Promise<void> {
    if (this.#isStopped || this.#history.leader !== 0n) return Promise.resolve()
    return new Promise((resolve) => this.#waiters.push(resolve))
  }

  /**
   * Resolves when the next leader is known, at the latest an election timeout after the last one was
   * lost, or after a stop.
   */
  waitForElection(): Promise<void> {
    const { clock, electionTimeoutMs } = this.#options
    const leftMs = (this.leaderlessSinceMs ?? clock.now()) + electionTimeoutMs - clock.now()
    if (this.#isStopped || leftMs <= 0) return Promise.resolve()
    this.#election ??= new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.#election = undefined
        resolve()
      }
      const timer = clock.after(leftMs, end)
      this.#waiters.push(end)
    })
    return this.#election
  }

  /** Reads the leader from Raft. Returns whether there is one. */
  updateLeader(): boolean {
    const { clock, log, selfId, raft } = this.#options
    const { leader, term } = raft()
    if (leader !== this.#history.leader) {
      const message = leader === 0n ? 'no leader' : leader === selfId ? 'leading' : 'following'
      log.info(message, { leader: leader.toString(16), term })
    }
    this.#history.recordLeader(leader, clock.now())
    if (this.#dutyTerm !== 0 && (leader !== selfId || this.#dutyTerm !== term)) this.#endDuty()
    if (leader === 0n) return false
    this.#wakeWaiters()
    return true
  }

  /** Starts the lease duty once the first entry of this member's term has been applied. */
  onApplied(term: number): void {
    if (this.#dutyTerm === term) return
    const { selfId, raft, lessor, leaseDuty, electionTimeoutMs } = this.#options
    const status = raft()
    if (status.leader !== selfId || status.term !== term) return
    this.#dutyTerm = term
    lessor().promote(electionTimeoutMs)
    leaseDuty.start(term)
  }

  stop(): void {
    this.#isStopped = true
    this.#options.leaseDuty.stop()
    this.#wakeWaiters()
  }

  #endDuty(): void {
    this.#dutyTerm = 0
    this.#options.leaseDuty.stop()
    this.#options.lessor().demote()
  }

  #wakeWaiters(): void {
    const waiters = this.#waiters
    this.#waiters = []
    for (const resolve of waiters) resolve()
  }
}

/**
 * Chooses the voter that takes over from this leader: the active voter with the longest log. Raft
 * forgets once per election timeout which voters are active; until one responds, a connection counts.
 */
export function chooseSuccessor(
  { id, progress }: RaftStatus,
  peers: Pick<Peers, 'activeSinceMs'>,
): bigint | undefined {
  const connected = [...progress]
    .filter(([peer, { isLearner, match }]) => peer !== id && !isLearner && match > 0)
    .filter(([peer]) => peers.activeSinceMs(peer) !== undefined)
  connected.sort(
    ([, a], [, b]) => Number(b.recentActive) - Number(a.recentActive) || b.match - a.match,
  )
  return connected[0]?.[0]
}
