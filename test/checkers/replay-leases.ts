/**
 * Replays the log to get the lifetime of each lease and its attached keys.
 *
 * The events of the store are replayed alongside: those of all earlier revisions come before a
 * command, so that the keys attached to each lease are known. Two rules are checked here:
 *
 * - *L2*: the end of a lease deletes all of its keys, and no others, in one revision;
 * - *L4*: no key is attached to a lease that does not exist.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { LeaseGrantResponse } from '../../client/wire/generated/rpc.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type { Violation } from './operation.js'

/** The end of a lease. */
export interface LeaseEnd {
  readonly index: number
  /** Term of the log entry. */
  readonly term: number
  /** The lease ended between these two times. */
  readonly startedAtMs: number
  readonly atMs: number
  /** Term of the leader that noticed the expiry, or 0 if a client revoked the lease. */
  readonly leaderTerm: number
}

/** A lease from its grant to its end. A later lease can have the same id. */
export interface LeaseLifetime {
  readonly id: bigint
  readonly ttlSeconds: number
  /** The lease was granted between these two times. */
  readonly startedAtMs: number
  readonly grantedAtMs: number
  readonly grantedInTerm: number
  /** Undefined if it existed at the end of the run. */
  readonly end: LeaseEnd | undefined
}

/** Result of {@link replayLeases}. */
export interface LeaseReplay {
  /** The leases that had each id, in order. */
  readonly lives: ReadonlyMap<bigint, readonly LeaseLifetime[]>
  readonly violations: readonly Violation[]
}

/** Replays the log and checks L2 and L4. */
export function replayLeases(
  committed: readonly CommittedEntry[],
  events: readonly ModelEvent[],
): LeaseReplay {
  const replayer = new LeaseReplayer(events)
  for (const entry of committed) replayer.replayEntry(entry)
  replayer.applyEvents(Number.POSITIVE_INFINITY)
  return { lives: replayer.lives, violations: replayer.violations }
}

class LeaseReplayer {
  readonly lives = new Map<bigint, LeaseLifetime[]>()
  readonly violations: Violation[] = []
  readonly #events: readonly ModelEvent[]
  /** Index of the next event to replay. */
  #next = 0
  /** Whether the last command may have created a revision that its result does not contain. */
  #unseen = false
  readonly #alive = new Set<bigint>()
  readonly #leaseOf = new Map<string, bigint>()
  readonly #keysOf = new Map<bigint, Set<string>>()

  constructor(events: readonly ModelEvent[]) {
    this.#events = events
  }

  replayEntry(entry: CommittedEntry): void {
    const { command, result, overQuota } = entry
    if (command === undefined || result === undefined || !(result.ok || overQuota)) return
    const response = result.ok ? (result.response as Partial<LeaseGrantResponse>) : undefined
    const revision = response?.header?.revision
    if (command.leaseRevoke && revision !== undefined) {
      const from = this.#next
      this.applyEvents(revision - 1)
      const own = this.#unseen ? 0 : this.#next - from
      this.#end(entry, command.leaseRevoke.ID, revision, own)
    } else if (command.leaseGrant) {
      const { ID, TTL } = command.leaseGrant
      this.#begin(entry, ID, response?.TTL ?? Math.max(1, TTL))
    }
    this.#unseen = revision === undefined
    if (revision !== undefined) this.applyEvents(revision)
  }

  /** Replays the events up to a revision. */
  applyEvents(revision: number): void {
    for (; this.#next < this.#events.length; this.#next++) {
      const event = this.#events[this.#next]!
      if (event.revision > revision) return
      const { key, lease } = event.kv
      this.#detach(key)
      if (event.type === EventType.PUT && lease !== 0n) this.#attach(key, lease, event.revision)
    }
  }

  #begin(entry: CommittedEntry, id: bigint, ttlSeconds: number): void {
    const { startedAtMs, atMs: grantedAtMs, term: grantedInTerm } = entry
    const life = { id, ttlSeconds, startedAtMs, grantedAtMs, grantedInTerm, end: undefined }
    const lives = this.lives.get(id) ?? []
    lives.push(life)
    this.lives.set(id, lives)
    this.#alive.add(id)
  }

  /**
   * @param before number of events between the previous command and the last revision of this one.
   *   They also belong to this command, so it did not delete all keys in one revision.
   */
  #end(
    { index, term, startedAtMs, atMs, command }: CommittedEntry,
    id: bigint,
    revision: number,
    before: number,
  ) {
    const leaderTerm = command?.leaseRevoke?.leaderTerm ?? 0
    const lives = this.lives.get(id)
    const life = lives?.at(-1)
    if (lives === undefined || life === undefined || life.end !== undefined)
      this.#addViolation('L4', `lease ${id} ended at index ${index}, but did not exist`)
    else lives[lives.length - 1] = { ...life, end: { index, term, startedAtMs, atMs, leaderTerm } }
    this.#alive.delete(id)
    const keys = [...(this.#keysOf.get(id) ?? [])]
    const from = this.#next
    this.applyEvents(revision)
    const left = this.#keysOf.get(id)?.size ?? 0
    const all = keys.length === 0 || this.#next - from === keys.length
    if (left === 0 && all && before === 0) return
    const changes = `revision ${revision} made ${this.#next - from} changes and left ${left} of its ${keys.length} keys, and ${before} changes were in earlier revisions`
    this.#addViolation('L2', `lease ${id} ended at index ${index}: ${changes}`)
  }

  #attach(key: string, lease: bigint, revision: number): void {
    if (!this.#alive.has(lease)) {
      const name = JSON.stringify(key)
      this.#addViolation(
        'L4',
        `revision ${revision} attaches ${name} to lease ${lease}, which does not exist`,
      )
    }
    this.#leaseOf.set(key, lease)
    const keys = this.#keysOf.get(lease) ?? new Set()
    keys.add(key)
    this.#keysOf.set(lease, keys)
  }

  #detach(key: string): void {
    const lease = this.#leaseOf.get(key)
    if (lease === undefined) return
    this.#leaseOf.delete(key)
    this.#keysOf.get(lease)!.delete(key)
  }

  #addViolation(rule: 'L2' | 'L4', message: string): void {
    this.violations.push({ rule: `lease ${rule}`, message })
  }
}
