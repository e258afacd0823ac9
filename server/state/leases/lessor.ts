/**
 * Manages the leases, the keys attached to them and, on the leader, their deadlines.
 *
 * Only log entries change the leases and their attached keys. Leases are stored in the table
 * `lease`; attached keys are read from the store on startup. Deadlines exist only in the leader's
 * memory.
 *
 * An expired lease is revoked through the log, with the leader's term. In a later term, the
 * revocation is rejected and the new leader decides (etcd #15247).
 *
 * A leader must not promise a client more time than its successor would give the lease. If a lease
 * has a checkpoint, a successor starts it with the remaining TTL from there. A renewal must
 * therefore first clear the checkpoint through the log (`mustClear`).
 */

import { ConclaveError } from '../../../client/errors.js'
import type { Clock } from '../../../client/host/clock.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { LeaseRecord } from '../../../client/wire/generated/command.js'
import type { LeaseCheckpoint } from '../../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { Backend } from '../../storage/backend.js'
import { compareIds, idKey } from '../id-key.js'
import type { HeapQuota } from '../space/heap-quota.js'
import { LEASE_TTL_SECONDS_MAX, type Lease, type LeaseWriter, newLease } from './lease.js'
import { LeaseClock } from './lease-clock.js'
import { LeaseDeadlines } from './lease-deadlines.js'

/** Options for {@link Lessor}. */
export interface LessorOptions {
  readonly backend: Backend
  /** Clock for the leader's deadlines. It does not affect how log entries are applied. */
  readonly clock: Clock
  /**
   * Longest time between checkpoints of a lease, in milliseconds. Default 5 minutes, as in etcd.
   */
  readonly checkpointIntervalMs?: number
  /** Counts the leases. The key index counts their keys. */
  readonly heapQuota?: HeapQuota
}

/** A lease and its remaining time. */
export interface LeaseView {
  readonly id: bigint
  /** Granted TTL in seconds. */
  readonly ttlSeconds: number
  /** Seconds left, rounded down; 0 if it has expired and is being revoked. */
  readonly remainingSeconds: number
}

const TABLE = 'lease'

/** Heap bytes of a lease without keys, on the leader. */
export const LEASE_HEAP_BYTES = 672

/** Maximum number of leases, and of keys on one lease. V8 cannot grow larger maps and sets. */
const ENTRIES_MAX = 8_000_000

/** All leases in the cluster. */
export class Lessor {
  readonly #backend: Backend
  readonly #leases = new Map<bigint, Lease>()
  readonly #countsByUser = new Map<string, number>()
  readonly #clock: LeaseClock
  readonly #deadlines: LeaseDeadlines
  #leading = false
  /** Leases that have had {@link ENTRIES_MAX} keys. */
  readonly #largeLeases = new Set<Lease>()

  /**
   * @param keys the live keys that are attached to leases.
   * @throws {Error} if the lease of a key does not exist, because the database is corrupt.
   */
  constructor(options: LessorOptions, keys: Iterable<{ key: string; lease: bigint }>) {
    this.#backend = options.backend
    this.#clock = new LeaseClock(options.clock)
    this.#deadlines = new LeaseDeadlines(this.#clock, options.checkpointIntervalMs ?? 300_000)
    options.heapQuota?.track(this)
    for (const [, bytes] of this.#backend.entries(TABLE)) {
      options.heapQuota?.assertFits()
      const { ID, ttlSeconds, grantedIndex, username, remainingSeconds } = LeaseRecord.decode(bytes)
      this.#leases.set(ID, newLease(ID, ttlSeconds, grantedIndex, username, remainingSeconds))
      this.#count(username, 1)
    }
    for (const { key, lease } of keys) this.attach(key, lease)
  }

  /** Number of leases. */
  get size(): number {
    return this.#leases.size
  }

  /** Estimated size on the heap in bytes. */
  get heapBytes(): number {
    return this.#leases.size * LEASE_HEAP_BYTES
  }

  /** Whether the number of leases, or of keys on one lease, has reached its limit. */
  get isFull(): boolean {
    for (const { keys } of this.#largeLeases) if (keys.size >= ENTRIES_MAX) return true
    return this.#leases.size >= ENTRIES_MAX
  }

  /** Frees the leases, to make room for another state. The lessor must not be read again. */
  release(): void {
    this.#leases.clear()
    this.#largeLeases.clear()
  }

  /** Whether the lease exists, expired or not. */
  has(id: bigint): boolean {
    return this.#leases.has(id)
  }

  /** Index of the log entry that granted the lease. Undefined if the lease does not exist. */
  grantedIndex(id: bigint): number | undefined {
    return this.#leases.get(id)?.grantedIndex
  }

  /** User who granted the lease; empty without authentication, or if the lease does not exist. */
  findGranter(id: bigint): string {
    return this.#leases.get(id)?.username ?? ''
  }

  /** Number of leases that a user has granted. */
  countGranted(username: string): number {
    return this.#countsByUser.get(username) ?? 0
  }

  /** Granted TTL in seconds. Undefined if the lease does not exist. */
  findTtlSeconds(id: bigint): number | undefined {
    return this.#leases.get(id)?.ttlSeconds
  }

  /**
   * Whether the lease exists and was granted at or before `appliedIndex`, which means that it is
   * the one that the leader saw. If `appliedIndex` is 0, any existing lease counts.
   */
  existedAt(id: bigint, appliedIndex: number): boolean {
    const lease = this.#leases.get(id)
    return lease !== undefined && (appliedIndex === 0 || lease.grantedIndex <= appliedIndex)
  }

  /** The keys attached to the lease, sorted. Empty if the lease does not exist. */
  keys(id: bigint): string[] {
    return this.unsortedKeys(id).sort()
  }

  /** The keys attached to the lease, unsorted. */
  unsortedKeys(id: bigint): string[] {
    return [...(this.#leases.get(id)?.keys ?? [])]
  }

  /** Iterates over the keys attached to the lease, unsorted. */
  iterateKeys(id: bigint): Iterable<string> {
    return this.#leases.get(id)?.keys ?? []
  }

  /** A user who is known to have permission to write all attached keys. */
  findWriter(id: bigint): LeaseWriter | undefined {
    return this.#leases.get(id)?.writer
  }

  /** Number of keys attached to the lease. */
  keyCount(id: bigint): number {
    return this.#leases.get(id)?.keys.size ?? 0
  }

  /** The replicated records, sorted by id. Used by fingerprints and tests. */
  *records(): Iterable<LeaseRecord> {
    const leases = [...this.#leases.values()].sort((a, b) => compareIds(a.id, b.id))
    for (const lease of leases) yield toRecord(lease)
  }

  // Replicated part, changed only when a log entry is applied.

  /**
   * Creates a lease. The proposer has raised the TTL to the cluster's minimum; here it is only
   * raised to 1 s, so that this member's settings do not affect the result.
   *
   * @param index index of the log entry.
   * @param username user who requested the lease.
   * @returns the TTL in seconds.
   * @throws leaseNotFound (id 0, as in etcd), leaseTTLTooLarge, leaseExist
   */
  grant(id: bigint, ttlSeconds: number, index: number, username = ''): number {
    if (id === 0n) throw etcdErrors.leaseNotFound.error()
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw etcdErrors.leaseTTLTooLarge.error()
    if (this.#leases.has(id)) throw etcdErrors.leaseExist.error()
    const lease = newLease(id, Math.max(1, ttlSeconds), index, username)
    this.#leases.set(id, lease)
    this.#count(username, 1)
    this.#persist(lease)
    if (this.#leading) this.#deadlines.add(lease)
    return lease.ttlSeconds
  }

  /** Removes a lease whose keys have been deleted. */
  remove(id: bigint): void {
    const lease = this.#leases.get(id)
    if (lease === undefined) throw new Error(`Cannot remove lease ${id}: it does not exist`)
    if (lease.keys.size > 0)
      throw new Error(`Cannot remove lease ${id}: it has ${lease.keys.size} keys`)
    this.#leases.delete(id)
    this.#count(lease.username, -1)
    this.#largeLeases.delete(lease)
    this.#backend.delete(TABLE, idKey(id))
    this.#deadlines.remove(lease)
  }

  /** Stores the remaining TTL of a lease; 0 means the full TTL. Skips unknown leases. */
  checkpoint({ ID, remaining_TTL: remainingSeconds }: LeaseCheckpoint): void {
    const lease = this.#leases.get(ID)
    if (lease === undefined) return
    const remaining = Math.min(lease.ttlSeconds, Math.max(0, remainingSeconds))
    if (remaining === lease.remainingSeconds) return
    lease.remainingSeconds = remaining
    this.#persist(lease)
  }

  /** Attaches a key to a lease, which must exist. 0n has no effect. */
  attach(key: string, id: bigint): void {
    if (id === 0n) return
    const lease = this.#leases.get(id)
    if (lease === undefined)
      throw new ConclaveError('DATABASE_DAMAGED', `lease ${id} of a key does not exist`)
    if (lease.keys.add(key).size === ENTRIES_MAX) this.#largeLeases.add(lease)
  }

  /**
   * Records who may write all attached keys. With authentication, must be called before each write
   * that may attach a key to the lease; undefined if the writer may do anything.
   */
  setWriter(id: bigint, writer: LeaseWriter | undefined): void {
    const lease = this.#leases.get(id)
    if (lease !== undefined) lease.writer = writer
  }

  /** Detaches a key from a lease. 0n has no effect. */
  detach(key: string, id: bigint): void {
    if (id !== 0n) this.#leases.get(id)?.keys.delete(key)
  }

  // Used by the leader only.

  /** Whether this member is the leader, so that deadlines are running. */
  get leading(): boolean {
    return this.#leading
  }

  /**
   * Starts all deadlines, because this member has become the leader.
   *
   * Must not be called before the first entry of the term has been applied: from then on, no
   * checkpoint from an earlier leader can follow a renewal.
   *
   * @param extendMs added to each deadline to make up for the time without a leader: one election
   *   timeout.
   */
  promote(extendMs: number): void {
    this.#leading = true
    this.#deadlines.start(this.#leases, extendMs)
  }

  /** Notes that this leader can serve renewals now. Deadlines are postponed if the calls stop. */
  confirmServing(): void {
    this.#clock.confirmServing()
  }

  /** Stops all deadlines. Called if this member is not the leader. */
  demote(): void {
    this.#leading = false
    this.#deadlines.stop(this.#leases)
  }

  /**
   * Whether a checkpoint with remaining TTL 0 must be applied before `renew` can promise the
   * full TTL. Costs at most one log entry per lease and term or checkpoint interval.
   */
  mustClear(id: bigint): boolean {
    const lease = this.#leases.get(id)
    return lease !== undefined && (lease.remainingSeconds > 0 || lease.proposedCheckpoint > 0)
  }

  /**
   * Called before a checkpoint with remaining TTL 0 is proposed. Returns a function to call once it
   * has been applied. A checkpoint that is proposed in between follows it in the log, and so still
   * has to be cleared.
   */
  beginClear(id: bigint): () => void {
    const lease = this.#leases.get(id)
    const cleared = lease?.proposedCheckpoint
    return () => {
      if (lease !== undefined && lease.proposedCheckpoint === cleared) lease.proposedCheckpoint = 0
    }
  }

  /**
   * Renews a lease for its full TTL. The caller must have confirmed with a majority that this
   * member is the leader.
   *
   * @returns the TTL in seconds.
   * @throws notLeader, leaseNotFound (also if the lease is being revoked); UNAVAILABLE while
   *   `mustClear` is true, which may have changed since the caller checked: clear the checkpoint
   *   and retry
   */
  renew(id: bigint): number {
    if (!this.#leading) throw etcdErrors.notLeader.error()
    const lease = this.#leases.get(id)
    if (lease === undefined || lease.revoking) throw etcdErrors.leaseNotFound.error()
    if (this.mustClear(id))
      throw new RpcError(
        Status.UNAVAILABLE,
        `Cannot renew lease ${id}: its checkpoint must be cleared first. Retry the request.`,
      )
    this.#deadlines.renew(lease)
    return lease.ttlSeconds
  }

  /**
   * Returns up to `limit` expired leases to revoke; see {@link LeaseDeadlines.takeExpired}. Empty
   * if this member is not the leader.
   */
  expired(limit: number): bigint[] {
    return this.#leading ? this.#deadlines.takeExpired(limit) : []
  }

  /**
   * Returns up to `limit` checkpoints to propose. Empty if this member is not the leader.
   *
   * This member must propose them in this turn and not forward them: a checkpoint in a later
   * term could shorten a lease that the new leader has renewed.
   */
  checkpoints(limit = Number.POSITIVE_INFINITY): LeaseCheckpoint[] {
    return this.#leading ? this.#deadlines.takeDueCheckpoints(limit) : []
  }

  /**
   * Returns a lease and its remaining time, or undefined if it does not exist.
   *
   * @throws notLeader
   */
  timeToLive(id: bigint): LeaseView | undefined {
    if (!this.#leading) throw etcdErrors.notLeader.error()
    const lease = this.#leases.get(id)
    if (lease === undefined) return undefined
    const remainingSeconds = Math.floor(this.#deadlines.remainingMs(lease) / 1000)
    return { id, ttlSeconds: lease.ttlSeconds, remainingSeconds }
  }

  /** All lease ids, sorted by deadline and last renewal on the leader, and by id on followers. */
  list(): bigint[] {
    const leases = [...this.#leases.values()]
    if (this.#leading) {
      this.#deadlines.startNewLeases()
      leases.sort((a, b) => a.deadlineMs - b.deadlineMs || a.renewal - b.renewal)
    } else leases.sort((a, b) => compareIds(a.id, b.id))
    return leases.map((lease) => lease.id)
  }

  #count(username: string, difference: number): void {
    const count = this.countGranted(username) + difference
    if (count > 0) this.#countsByUser.set(username, count)
    else this.#countsByUser.delete(username)
  }

  #persist(lease: Lease): void {
    this.#backend.put(TABLE, idKey(lease.id), LeaseRecord.encode(toRecord(lease)).finish())
  }
}

function toRecord(lease: Lease): LeaseRecord {
  const { id: ID, ttlSeconds, remainingSeconds, grantedIndex, username } = lease
  return { ID, ttlSeconds, remainingSeconds, grantedIndex, username }
}
