/**
 * Removed members: how they learn of their removal, and when they stop.
 *
 * Until the remaining members have applied a removal, they may need the vote of the removed member,
 * or need to learn from it that the removal is committed. A member therefore reports a removal only
 * once it is durable, and a removed member keeps running until a majority of the others has
 * reported it. Some of the others may have stopped for good, so after ten election timeouts one
 * report is enough. Meanwhile it gets no new entries, so it ends its clients' streams.
 */

import { ConclaveError } from '../../../client/errors.js'
import type { Clock, Timer } from '../../../client/host/clock.js'
import { LinkedList } from '../../../client/host/collections/linked-list.js'
import type { Log } from '../../../client/host/log.js'
import { REMOVED_STOP_DELAY_MS } from '../../config/limits.js'
import type { Members } from '../../state/members/members.js'

/** The member has been removed from its cluster. It is otherwise intact. */
export class MemberRemoved extends ConclaveError {
  override readonly name = 'MemberRemoved'
  declare readonly code: 'MEMBER_REMOVED'

  constructor() {
    super(
      'MEMBER_REMOVED',
      'this member has been removed from the cluster; move its data directory away before you add it again',
    )
  }
}

/** Options for {@link Removals}. */
export interface RemovalsOptions {
  readonly clock: Clock
  readonly log: Log
  readonly selfId: bigint
  readonly members: () => Members
  /** The voters that this member knows. */
  readonly voters: () => readonly bigint[]
  readonly electionTimeoutMs: number
  /** Resolves when everything applied so far is durable. */
  readonly commit: () => Promise<void>
  /**
   * Sends a message to all peers. If this member has been removed, the peers that have stored the
   * removal report it in their response.
   */
  readonly announceToPeers: () => void
  /** Called when this member must stop. */
  readonly onRemoved: (reason: MemberRemoved) => void
}

/** Delay before a single report is enough, in election timeouts. */
const FIRST_REPORT_DELAY_ELECTIONS = 10

/** Tracks which members have been removed, and stops this one after its own removal. */
export class Removals {
  readonly #options: RemovalsOptions
  /** Members whose removal is durable on this member's disk. */
  readonly #durableRemovals = new Set<bigint>()
  /** Peers that have reported the removal of this member. */
  readonly #reportedBy = new Set<bigint>()
  /** Callbacks that wait until the removal of a member is durable, with the id of that member. */
  readonly #waiters = new Map<() => void, bigint>()
  /** When this member applied its own removal, in monotonic milliseconds. */
  #ownRemovalAppliedMs: number | undefined
  readonly #outOfServiceListeners = new LinkedList<() => void>()
  #isOutOfService = false
  #outOfServiceTimer: Timer | undefined
  #shutdownTimer: Timer | undefined
  #isStopped = false

  constructor(options: RemovalsOptions) {
    this.#options = options
  }

  /** Whether the removal of a member is durable on this member's disk. */
  isRemovalDurable(id: bigint): boolean {
    return this.#durableRemovals.has(id)
  }

  /** Returns whether the removal becomes durable on a remaining member within `maxMs` milliseconds. */
  waitForDurableRemoval(id: bigint, maxMs: number): Promise<boolean> {
    if (this.#isKnownDurably(id) || this.#isStopped)
      return Promise.resolve(this.#isKnownDurably(id))
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel()
        this.#waiters.delete(wake)
        resolve(this.#isKnownDurably(id))
      }
      const timer = this.#options.clock.after(maxMs, wake)
      this.#waiters.set(wake, id)
    })
  }

  /**
   * Calls `listener` a second after this member has learned of its own removal, or at once if that
   * time has passed. Returns a function that removes the listener.
   */
  onOutOfService(listener: () => void): () => void {
    if (this.#isOutOfService) listener()
    const link = this.#isOutOfService ? undefined : this.#outOfServiceListeners.add(listener)
    return () => link?.remove()
  }

  /** Reads the removals from a newly opened state. */
  onStateOpened(): void {
    this.#recordDurableRemovals(this.#options.members().removedIds())
    this.#checkOwnRemoval()
  }

  /** Processes an applied membership change. */
  onApplied(): void {
    const { members, commit } = this.#options
    const removed = members()
      .removedIds()
      .filter((id) => !this.#durableRemovals.has(id))
    if (removed.length === 0) return
    this.#checkOwnRemoval()
    // If the state is closed before the commit, the removals are read when it is next opened.
    commit().then(
      () => this.#recordDurableRemovals(removed),
      () => {},
    )
  }

  /** Handles a peer's report that this member has been removed. */
  onRemovalReported(peer: bigint): void {
    if (this.#isStopped || this.#reportedBy.has(peer)) return
    this.#reportedBy.add(peer)
    this.#wakeWaiters()
    const { log, electionTimeoutMs } = this.#options
    if (this.#reportedBy.size === 1) {
      log.warn('this member has been removed from the cluster', { reportedBy: peer.toString(16) })
      this.#leaveServiceSoon()
      this.#shutDownAfter(FIRST_REPORT_DELAY_ELECTIONS * electionTimeoutMs)
    }
    if (this.#isReportedByMajority()) this.#shutDownAfter(this.#remainingDelayMs())
  }

  stop(): void {
    this.#isStopped = true
    this.#outOfServiceTimer?.cancel()
    this.#shutdownTimer?.cancel()
    this.#wakeWaiters()
  }

  #isReportedByMajority(): boolean {
    const { voters, selfId } = this.#options
    const ids = voters()
    // One report is enough for a learner, because no member needs its vote.
    if (this.#ownRemovalAppliedMs === undefined && !ids.includes(selfId)) return true
    const others = ids.filter((id) => id !== selfId)
    return others.filter((id) => this.#reportedBy.has(id)).length > others.length / 2
  }

  /**
   * Returns how many more milliseconds this member must keep responding after it has applied its
   * own removal.
   */
  #remainingDelayMs(): number {
    if (this.#ownRemovalAppliedMs === undefined) return 0
    return Math.max(
      0,
      this.#ownRemovalAppliedMs + REMOVED_STOP_DELAY_MS - this.#options.clock.now(),
    )
  }

  #shutDownAfter(ms: number): void {
    const { clock, log, onRemoved } = this.#options
    this.#shutdownTimer?.cancel()
    this.#shutdownTimer = clock.after(ms, () => {
      log.warn('this member has been removed from the cluster, shutting down')
      onRemoved(new MemberRemoved())
    })
  }

  #checkOwnRemoval(): void {
    const { clock, log, selfId, members, announceToPeers } = this.#options
    if (this.#ownRemovalAppliedMs !== undefined || !members().isRemoved(selfId)) return
    this.#ownRemovalAppliedMs = clock.now()
    log.warn('this member has been removed from the cluster and stops once the others confirm this')
    this.#leaveServiceSoon()
    announceToPeers()
  }

  #leaveServiceSoon(): void {
    this.#outOfServiceTimer ??= this.#options.clock.after(REMOVED_STOP_DELAY_MS, () => {
      this.#isOutOfService = true
      for (const listener of this.#outOfServiceListeners.drain()) listener()
    })
  }

  #recordDurableRemovals(ids: readonly bigint[]): void {
    for (const id of ids) this.#durableRemovals.add(id)
    this.#wakeWaiters()
  }

  /** This member's own removal is durable once another member has reported it. */
  #isKnownDurably(id: bigint): boolean {
    return id === this.#options.selfId ? this.#reportedBy.size > 0 : this.#durableRemovals.has(id)
  }

  #wakeWaiters(): void {
    for (const [wake, id] of [...this.#waiters])
      if (this.#isStopped || this.#isKnownDurably(id)) wake()
  }
}
