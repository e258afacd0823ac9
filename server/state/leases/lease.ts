/** A lease in memory, with replicated fields and fields that only the leader uses. */

import { createHeapNode, type HeapNode } from './deadline-heap.js'

/** Longest TTL that can be granted, in seconds. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000

/** A user who may write all keys of a lease, and the auth revision for which this holds. */
export interface LeaseWriter {
  readonly username: string
  readonly revision: number
}

/** One lease. Only the lessor changes it. */
export interface Lease {
  readonly id: bigint
  /** Granted TTL in seconds, at least 1. */
  readonly ttlSeconds: number
  /**
   * Replicated: index of the log entry that granted the lease. Distinguishes it from an earlier
   * lease with the same id.
   */
  readonly grantedIndex: number
  /** Replicated: user who granted the lease; empty without authentication. */
  readonly username: string
  /** Replicated: remaining TTL at the last checkpoint, in seconds; 0 means the full TTL. */
  remainingSeconds: number
  /** Replicated: the attached keys, unsorted. */
  readonly keys: Set<string>
  /** A user who may write all attached keys. Saves checking each key again for the next put. */
  writer: LeaseWriter | undefined
  /** Leader only: deadline in milliseconds on the `LeaseClock`; infinite on other members. */
  deadlineMs: number
  /** Leader only: when this leader last set the deadline, on the `LeaseClock`. */
  startedMs: number
  /** Leader only: whether this leader has renewed the lease. */
  isRenewed: boolean
  /** Leader only: counter that orders leases with equal deadlines by their last renewal. */
  renewal: number
  /** Leader only: number of the last proposed checkpoint; 0 once it has been cleared. */
  proposedCheckpoint: number
  /** Leader only: whether the lease has expired and is being revoked. It then cannot be renewed. */
  revoking: boolean
  /** Leader only: its node in the heap of deadlines. */
  readonly expiry: HeapNode<Lease>
  /** Leader only: its node in the heap of checkpoints. */
  readonly checkpoint: HeapNode<Lease>
}

/** Creates a lease without keys or deadline. */
export function newLease(
  id: bigint,
  ttlSeconds: number,
  grantedIndex: number,
  username: string,
  remainingSeconds = 0,
): Lease {
  const lease = {
    id,
    ttlSeconds,
    grantedIndex,
    username,
    remainingSeconds,
    keys: new Set<string>(),
    writer: undefined,
    deadlineMs: Number.POSITIVE_INFINITY,
    startedMs: 0,
    isRenewed: false,
    renewal: 0,
    proposedCheckpoint: 0,
    revoking: false,
  } as Lease
  return Object.assign(lease, { expiry: createHeapNode(lease), checkpoint: createHeapNode(lease) })
}
