/** The rule that decides when a queued key gets the lock. Each kind of lock has its own rule. */

import type { Compare, Holder, KeyValue, Op, OpResult, RequestOptions } from '../../client/index.js'
import type { KeyTraits } from '../core/session/own-key.js'
import type { SessionLease } from '../core/session/session-lease.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import type { WatchTarget } from '../core/waiting/wait-for-change.js'

/** Why a key has not been granted yet. */
export interface Blockers {
  /** The attempt checks again when any of these changes, or immediately if the list is empty. */
  readonly watched: readonly WatchTarget[]
  /** Set if this is the only older key with the policy's `queuePrefix`. */
  readonly onlyKey?: Uint8Array | undefined
  /**
   * With {@link GrantPolicy.allowsPassing}: no key of this kind with this token or a higher one has been
   * passed. Undefined if the read does not show that.
   */
  readonly oldestUnpassed?: number | undefined
  /** A clause for the timeout error, such as "the key a/b is in front". */
  readonly reason: string
}

/** What a policy sees of a `KeyOwnership`. */
export interface GrantedKey {
  readonly session: SessionLease
  readonly key: string
  readonly state: 'held' | 'released' | 'lost'
  readonly signal: AbortSignal
}

/** The keys of a queue at one revision, oldest first. */
export interface QueueListing {
  readonly keys: readonly { readonly kv: KeyValue; readonly holds: boolean }[]
  readonly revision: number
}

/** What `resume()` needs to know about the keys of a recipe. */
export interface ResumableQueue {
  /** The keys of a session start with `<one of these>/<lease id>`. */
  readonly keyNames: readonly string[]
  readKeys(options: RequestOptions): Promise<QueueListing>
  getTraits?(key: string): KeyTraits | undefined
}

/** Decides whether a key is granted. A policy that keeps state must be created for each attempt. */
export interface GrantPolicy {
  /** If set, a new key is granted whenever no key has this prefix. It must include the new key. */
  readonly queuePrefix?: string
  /** Whether a newer key can get the lock before the caller of an older one has it. */
  readonly allowsPassing?: boolean
  /** The conditions on which nothing blocks a new key, for a caller that does not wait. Default: none. */
  freeConditions?(): readonly Compare[]
  /** Conditions for creating the key, in addition to the condition that it does not exist yet. */
  joinConditions?(): readonly Compare[]
  /**
   * Called if one of the {@link joinConditions} did not hold, before the next try.
   *
   * @throws an error that `acquire` passes on to its caller.
   */
  handleRefusedJoin?(waiting: WaitContext): Promise<void>
  /** Returns the operations of a join: `put`, and the reads that {@link findBlockers} needs. */
  createJoinOps(put: Op): readonly Op[]
  /** Returns these reads for an existing key with the create revision `token`. */
  createReadOps(token: number): readonly Op[]
  /** Returns what blocks the key with the create revision `token`. Undefined if it is granted. */
  findBlockers(results: readonly OpResult[], token: number): Blockers | undefined
  /** Called before a granted key is held. Lets the keys that it has passed find that out. */
  recordPassing?(waiting: WaitContext): Promise<void> | undefined
  /** Called once the key is held. */
  onGranted?(held: GrantedKey): void
  /** Reads the oldest holder, for a timeout error. Undefined if there is none. */
  readHolder(options: RequestOptions): Promise<Holder | undefined>
}
