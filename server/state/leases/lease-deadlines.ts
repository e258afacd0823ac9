/**
 * Lease deadlines. Only the leader tracks them, in memory and on its {@link LeaseClock}.
 *
 * When a log entry is applied, only `add` and `remove` are called, which do not read the clock. The
 * TTL of a new lease therefore starts the next time that the leader uses the deadlines. A lease can
 * expire up to one check interval late, but never early.
 */

import { isFixedLeaseId } from '../../../client/wire/fixed-lease.js'
import type { LeaseCheckpoint } from '../../../client/wire/generated/rpc.js'
import { DeadlineHeap } from './deadline-heap.js'
import type { Lease } from './lease.js'
import type { LeaseClock } from './lease-clock.js'

/** Time in milliseconds after which the revocation of an expired lease is retried, as in etcd. */
export const REVOKE_RETRY_MS = 3_000

/** Time in milliseconds until the first checkpoint of a fixed lease. */
const FIXED_CHECKPOINT_MS = 1_000
/**
 * The same for another lease that this leader has not renewed. Its holder may be cut off, so a
 * checkpoint also leaves it this much time to reach the next leader.
 */
const IDLE_CHECKPOINT_MS = 30_000
/** Later checkpoints follow after this share of the time for which the deadline has been running. */
const CHECKPOINT_SHARE = 1 / 4

/** The deadlines of all leases while this member leads. */
export class LeaseDeadlines {
  readonly #clock: LeaseClock
  readonly #checkpointIntervalMs: number
  /** Ordered by deadline, or by the next retry of a revocation. */
  readonly #expiry = new DeadlineHeap<Lease>()
  /** Ordered by the next checkpoint, which saves the remaining TTL for the next leader. */
  readonly #checkpoints = new DeadlineHeap<Lease>()
  /** Granted leases whose deadline has not been set yet. */
  readonly #notStarted = new Set<Lease>()
  #renewals = 0
  #checkpointCount = 0

  constructor(clock: LeaseClock, checkpointIntervalMs: number) {
    this.#clock = clock
    this.#checkpointIntervalMs = checkpointIntervalMs
  }

  /**
   * Restarts all leases with the remaining TTL from their last checkpoint, or else their full TTL,
   * plus `extendMs`. The checkpoint of a fixed lease is not extended, or short terms would add more
   * time than they use.
   */
  start(leases: ReadonlyMap<bigint, Lease>, extendMs: number): void {
    this.stop(leases)
    const now = this.#clock.now()
    for (const lease of leases.values()) {
      const isExact = lease.remainingSeconds > 0 && isFixedLeaseId(lease.id)
      this.#setDeadline(lease, now, isExact ? 0 : extendMs)
    }
  }

  /** Clears all deadlines. Called if this member is not the leader. */
  stop(leases: ReadonlyMap<bigint, Lease>): void {
    this.#clock.reset()
    this.#expiry.clear()
    this.#checkpoints.clear()
    this.#notStarted.clear()
    for (const lease of leases.values()) {
      lease.deadlineMs = Number.POSITIVE_INFINITY
      lease.proposedCheckpoint = 0
      lease.isRenewed = false
      lease.revoking = false
    }
  }

  /** Adds a granted lease. */
  add(lease: Lease): void {
    this.#notStarted.add(lease)
  }

  /** Removes a revoked lease. */
  remove(lease: Lease): void {
    this.#notStarted.delete(lease)
    this.#expiry.remove(lease.expiry)
    this.#checkpoints.remove(lease.checkpoint)
  }

  /** Sets the deadlines of leases that were granted since the last check. */
  startNewLeases(): void {
    this.#now()
  }

  /**
   * Milliseconds until the deadline; 0 if it has passed. A grace period does not count, because the
   * next leader would not know of it.
   */
  remainingMs(lease: Lease): number {
    const now = this.#now()
    return Math.max(0, lease.deadlineMs - now)
  }

  /**
   * Renews a lease for its full TTL. Keeps the existing deadline if it is later: a new leader
   * extends all deadlines when it starts, and may have reported the extended one to the client. An
   * expired lease can be renewed until {@link takeExpired} returns it, so keep-alives that were
   * queued during a stall of this process still count.
   *
   * @returns false if the lease is being revoked.
   */
  renew(lease: Lease): boolean {
    const now = this.#now()
    if (lease.revoking) return false
    lease.isRenewed = true
    this.#setDeadline(lease, now, 0, lease.deadlineMs)
    return true
  }

  /** Returns expired leases, oldest first, each at most once per {@link REVOKE_RETRY_MS}. */
  takeExpired(limit: number): bigint[] {
    const now = this.#now()
    const ids: bigint[] = []
    while (ids.length < limit) {
      const node = this.#expiry.peek()
      if (node === undefined || this.#clock.addGrace(node.dueMs) > now) break
      node.item.revoking = true
      ids.push(node.item.id)
      this.#expiry.set(node, now + REVOKE_RETRY_MS)
    }
    return ids
  }

  /** Returns the checkpoints that are due. Remaining times are rounded up to full seconds. */
  takeDueCheckpoints(limit: number): LeaseCheckpoint[] {
    const now = this.#now()
    const checkpoints: LeaseCheckpoint[] = []
    while (checkpoints.length < limit) {
      const node = this.#checkpoints.peek()
      if (node === undefined || node.dueMs > now) break
      const lease = node.item
      const remainingMs = lease.deadlineMs - now
      if (remainingMs <= 0) {
        this.#checkpoints.remove(node)
        continue
      }
      lease.proposedCheckpoint = ++this.#checkpointCount
      const savedMs = Math.max(remainingMs, this.#getFirstCheckpointMs(lease))
      // A new leader may have extended the lease beyond its TTL. Checkpoints must not exceed it.
      const seconds = Math.min(lease.ttlSeconds, Math.ceil(savedMs / 1000))
      checkpoints.push({ ID: lease.id, remaining_TTL: seconds })
      this.#scheduleCheckpoint(lease, now)
    }
    return checkpoints
  }

  /** Returns the current time, after starting new leases at that time. */
  #now(): number {
    const now = this.#clock.now()
    if (this.#notStarted.size > 0) {
      for (const lease of this.#notStarted) this.#setDeadline(lease, now, 0)
      this.#notStarted.clear()
    }
    return now
  }

  #setDeadline(lease: Lease, now: number, extendMs: number, earliestMs = 0): void {
    const seconds = lease.remainingSeconds > 0 ? lease.remainingSeconds : lease.ttlSeconds
    lease.deadlineMs = Math.max(earliestMs, now + seconds * 1000 + extendMs)
    lease.startedMs = now
    lease.renewal = ++this.#renewals
    this.#expiry.set(lease.expiry, lease.deadlineMs)
    this.#scheduleCheckpoint(lease, now)
  }

  /**
   * Schedules a checkpoint, unless the lease expires first. Checkpoints start early, so that short
   * terms count, and then become rarer. A renewed lease waits for the whole interval, because its
   * next renewal would have to clear the checkpoint through the log.
   */
  #scheduleCheckpoint(lease: Lease, now: number): void {
    const earlyMs = lease.isRenewed
      ? Number.POSITIVE_INFINITY
      : Math.max(this.#getFirstCheckpointMs(lease), (now - lease.startedMs) * CHECKPOINT_SHARE)
    const dueMs = now + Math.min(earlyMs, this.#checkpointIntervalMs)
    if (dueMs < lease.deadlineMs) this.#checkpoints.set(lease.checkpoint, dueMs)
    else this.#checkpoints.remove(lease.checkpoint)
  }

  #getFirstCheckpointMs({ id }: Lease): number {
    const ms = isFixedLeaseId(id) ? FIXED_CHECKPOINT_MS : IDLE_CHECKPOINT_MS
    return Math.min(ms, this.#checkpointIntervalMs)
  }
}
