/**
 * Records of locks, leaderships and other held resources for the lock checker.
 *
 * Positions and times come from the recorder that also records operations. A leader is recorded as
 * a holder, and so is a reader that holds a read-write lock.
 */

/** A position in the recorder's order, and its time in milliseconds. */
export interface Moment {
  readonly at: number
  readonly ms: number
}

/** How a holder lost or released its lock. */
export type HoldEnd =
  /** Released: `began` before the request, `moment` after the response. */
  | { readonly kind: 'released'; readonly began: Moment; readonly moment: Moment }
  /**
   * The signal was aborted, or the release reported the loss. `reason` is a `LossReason` from the
   * recipes, or `killed`.
   */
  | { readonly kind: 'lost'; readonly reason: string; readonly moment: Moment }
  /** The release failed: the lock may still be held. */
  | { readonly kind: 'unknown'; readonly reason: string; readonly moment: Moment }

/** Recipes whose lock, permit or leadership has a holder. */
export type HeldRecipe = 'mutex' | 'election' | 'rwlock' | 'semaphore'

/** A grant of a lock, permit or leadership. */
export interface LockRecord {
  readonly process: string
  readonly recipe: HeldRecipe
  readonly name: string
  readonly leaseId: bigint
  readonly key: string
  /** Create revision of the key. */
  readonly fencingToken: number
  /** When `acquire` or `campaign` was called. */
  readonly asked: Moment
  /** When `acquire` or `campaign` returned. */
  readonly granted: Moment
  /** Undefined if it was held until the end of the run. */
  readonly end: HoldEnd | undefined
}

/**
 * A write to a protected register: a transaction that puts the value and the token unless the
 * register has a higher token. The register has the keys `<register>/token` (ten decimal digits)
 * and `<register>/value`.
 */
export interface FencedWrite {
  readonly process: string
  readonly register: string
  /** Token of the lock that was held when the write began. */
  readonly fencingToken: number
  /** The written value, which no other write uses. */
  readonly value: string
  /** Id of the operation, which has the times and the response. */
  readonly operation: number
  /** Whether the register accepted it, or undefined if that is unknown. */
  readonly accepted: boolean | undefined
}

/** A value proclaimed by a leader. */
export interface Proclamation {
  readonly process: string
  readonly name: string
  readonly fencingToken: number
  readonly value: string
  readonly began: Moment
  readonly ended: Moment
  readonly outcome: 'done' | 'lost' | 'unknown'
}

/** A leader reported by an observer of an election. */
export interface ObservedLeader {
  readonly moment: Moment
  /** The leader, or undefined if there is none. */
  readonly leader:
    | { readonly key: string; readonly fencingToken: number; readonly value: string }
    | undefined
}

/** Everything that one observer of an election reported, in order. */
export interface ElectionObservation {
  readonly process: string
  readonly name: string
  readonly began: Moment
  readonly sightings: readonly ObservedLeader[]
}

/** All records about locks in one run. */
export interface LockMaterial {
  readonly grants: readonly LockRecord[]
  readonly writes: readonly FencedWrite[]
  readonly proclamations: readonly Proclamation[]
  readonly observations: readonly ElectionObservation[]
}
