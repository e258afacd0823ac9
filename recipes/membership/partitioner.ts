/** Assigns keys to the members of a group by rendezvous hashing. */

import type { CacheWait } from '../../client/index.js'
import {
  checkFunction,
  checkOptions,
  describeValue,
  invalidArgument,
  type Known,
  type Listener,
  type OptionTable,
  TypedEvents,
  toError,
} from '../../client/internal.js'
import { checkSynchronous } from '../core/checks/promises.js'
import { checkInternalCall } from '../core/checks/values.js'
import {
  createFailureReporter,
  type FailureReporter,
  logListenerErrors,
} from '../core/failure-reporter.js'
import type { GroupChange, GroupMember } from './group-member.js'
import type { GroupMembership } from './group-membership.js'
import { KeyOwners } from './key-owners.js'

/** Options for a {@link Partitioner}. */
export interface PartitionerOptions<T> {
  /**
   * Returns the weight of a member, 0 or greater. Must return the same weight in every process. If
   * it throws or returns an invalid weight, the weight is 0. Default: 1 for all members.
   */
  readonly weightOf?: ((member: GroupMember<T>) => number) | undefined
}

const OPTIONS: OptionTable<PartitionerOptions<unknown>> = { weightOf: true }

const GROUP_EVENTS = ['join', 'leave', 'update'] as const
const PRESENCE_EVENTS = ['present', 'absent'] as const

/** A change in members, weights or this process's own membership that may have moved keys. */
export class PartitionMove {
  /** Revision of the change. If only this process's `mine` has changed, that of the last list. */
  readonly revision: number
  readonly #before: KeyOwners
  readonly #after: KeyOwners

  /** @internal */
  constructor(revision: number, before: KeyOwners, after: KeyOwners) {
    checkInternalCall(before instanceof KeyOwners, 'PartitionMove', "partitioner.on('moved')")
    this.revision = revision
    this.#before = before
    this.#after = after
  }

  /**
   * Returns the owners of a key before and after the change. Undefined if there were no members.
   * While this process tries to rejoin, and once another has taken over its id, the id has no keys,
   * as for {@link Partitioner.mine}. When this process takes over an id, the keys stay with that id.
   */
  of(key: string | Uint8Array): {
    readonly from: string | undefined
    readonly to: string | undefined
  } {
    return { from: this.#before.ownerOf(key), to: this.#after.ownerOf(key) }
  }
}

/** Events of a {@link Partitioner}. */
export interface PartitionerEvents {
  /**
   * Members joined or left, a weight changed, or this process dropped out of the group or returned.
   * From `ready()` until the group is closed, every change of `mine()` has this event.
   */
  readonly moved: PartitionMove
  /** `weightOf` failed for a member. */
  readonly error: Error
}

const EVENTS: Known<keyof PartitionerEvents> = { moved: true, error: true }

/**
 * Assigns every key to a member of a group, without communication.
 *
 * Processes that have seen the same revision of the group agree on all owners. When members join,
 * leave or change their weight, only the necessary keys move. Until all processes have seen such a
 * change, two of them can both own a key: hold a mutex for the key to prevent conflicts.
 * `group.guard()` only checks that this process is still a member, not that it owns the key.
 *
 * All calls except {@link ready} take 0 round trips. `mine` is false as soon as this process has
 * lost its lease, before another member owns the key.
 *
 * @example
 * const group = new GroupMembership<{ cores: number }>(client, 'workers', { memberId: 'w-1' })
 * const partitioner = new Partitioner(group, { weightOf: ({ payload }) => payload.cores })
 * partitioner.on('moved', (move) => {
 *   for (const shard of ['s0', 's1', 's2']) console.log(shard, move.of(shard))
 * })
 * await group.join({ cores: 8 })
 * await partitioner.ready()
 * if (partitioner.mine('s1')) console.log('this process owns s1')
 */
export class Partitioner<T = unknown> implements AsyncDisposable {
  readonly group: GroupMembership<T>
  readonly #weightOf: (member: GroupMember<T>) => number
  readonly #events: TypedEvents<PartitionerEvents>
  readonly #failureReporter: FailureReporter
  #owners: KeyOwners | undefined
  /** The owners that the listeners know, with which the next change is compared. */
  #reported: KeyOwners | undefined
  /** The same according to the list alone, which `ownerOf` uses. */
  #reportedList: KeyOwners | undefined
  /** Whether the listeners know this process to be in the group. */
  #isReportedJoined = false
  /** Whether the program has awaited {@link ready} or looked up a key. */
  #isRead = false
  /** Whether there has been a change that no listener was waiting for. */
  #isOutdated = false
  /** The owners that were last computed, from which the next ones are derived. */
  #lastOwners = new KeyOwners()
  readonly #onGroupChange = ({ member, revision }: GroupChange<T>) => {
    this.#owners = undefined
    // An own join moves keys only with its response, when `mine` changes.
    const isOwnJoin = member.id === this.group.memberId && this.group.isAboutToJoin
    if (!isOwnJoin || this.#reported === undefined) this.#report(revision)
  }
  readonly #onPresenceChange = () => {
    if (this.#reported !== undefined) this.#report(this.group.revision)
  }

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(group: GroupMembership<T>, options: PartitionerOptions<T> = {}) {
    if (typeof group?.members !== 'function')
      throw invalidArgument(`group must be a GroupMembership, not ${describeValue(group)}.`)
    checkOptions(options, OPTIONS)
    const { weightOf = () => 1 } = options
    checkFunction(weightOf, 'weightOf')
    this.group = group
    this.#events = new TypedEvents(
      EVENTS,
      logListenerErrors(group.client, `a partitioner of '${group.name}'`),
    )
    const label = `Computing a weight in '${group.name}'`
    this.#failureReporter = createFailureReporter(group.client, label, () =>
      this.#events.has('error'),
    )
    this.#weightOf = weightOf
    for (const name of GROUP_EVENTS) group.on(name, this.#onGroupChange)
    for (const name of PRESENCE_EVENTS) group.on(name, this.#onPresenceChange)
    group.leaveListeners?.add(this.#onPresenceChange)
  }

  /** Adds a listener. */
  on<K extends keyof PartitionerEvents>(name: K, listener: Listener<PartitionerEvents[K]>): this {
    this.#events.on(name, listener)
    // The next change is compared with these owners.
    if (this.#isOutdated) {
      this.#reported = undefined
      this.#report(0)
    }
    return this
  }

  /** Removes a listener. */
  off<K extends keyof PartitionerEvents>(name: K, listener: Listener<PartitionerEvents[K]>): this {
    this.#events.off(name, listener)
    return this
  }

  /** Waits for the group's list of members. Throws the same errors as `group.ready()`. */
  async ready(options: CacheWait = {}): Promise<void> {
    await this.group.ready(options)
    this.#getOwners()
  }

  /**
   * Returns the id of the member that owns the key. Undefined if the group is empty.
   *
   * @throws {ConclaveError} `failed-precondition`: the members are not {@link ready}.
   */
  ownerOf(key: string | Uint8Array): string | undefined {
    return this.#getOwners().ownerOf(key)
  }

  /**
   * Returns the first `n` owners of the key, for example for replicas. Fewer if the group is
   * smaller.
   */
  ownersOf(key: string | Uint8Array, n: number): string[] {
    return this.#getOwners().ownersOf(key, n)
  }

  /**
   * Whether this process is in the group and owns the key. False as soon as the lease deadline has
   * passed.
   */
  mine(key: string | Uint8Array): boolean {
    const { memberId, joined } = this.group
    return joined && this.ownerOf(key) === memberId
  }

  /** Stops listening to the group, which stays open. Idempotent. */
  close(): void {
    for (const name of GROUP_EVENTS) this.group.off(name, this.#onGroupChange)
    for (const name of PRESENCE_EVENTS) this.group.off(name, this.#onPresenceChange)
    this.group.leaveListeners?.delete(this.#onPresenceChange)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #getOwners(): KeyOwners {
    const owners = this.#updateOwners()
    if (this.#reported === undefined) {
      this.#reported = this.#omitSelfIfAbsent(owners)
      this.#reportedList = owners
      this.#isReportedJoined = this.group.joined
    } else if (!this.#isRead && !this.#isReportedJoined && !this.group.joined)
      // The first list may have shown this process too early. The program now relies on `mine`.
      this.#reported = this.#omitSelfIfAbsent(this.#reported)
    this.#isRead = true
    return owners
  }

  /** The list still has this process after its own loss, since it may no longer get changes. */
  #omitSelfIfAbsent(owners: KeyOwners): KeyOwners {
    if (!this.group.isAbsent) return owners
    return owners.withMembers([...owners.members].filter(({ id }) => id !== this.group.memberId))
  }

  #updateOwners(): KeyOwners {
    if (this.#owners !== undefined) return this.#owners
    const members = this.group
      .members()
      .map((member) => ({ id: member.id, weight: this.#getWeight(member) }))
    this.#lastOwners = this.#lastOwners.withMembers(members.filter(({ weight }) => weight > 0))
    this.#owners = this.#lastOwners
    return this.#owners
  }

  #getWeight(member: GroupMember<T>): number {
    try {
      const weight = checkSynchronous(this.#weightOf(member), 'weightOf')
      const number = weight === null ? Number.NaN : Number(weight)
      if (number >= 0 && number < Number.POSITIVE_INFINITY) return number
      throw invalidArgument(
        `The weight of the member '${member.id}' must be 0 or greater, not ${describeValue(weight)}.`,
      )
    } catch (error) {
      this.#failureReporter.reportSingleFailure(toError(error))
      this.#events.emit('error', toError(error))
      return 0
    }
  }

  #report(revision: number): void {
    this.#isOutdated = !this.#events.has('moved') && !this.#events.has('error')
    // A listener could no longer use the group, and the program may be about to close its client.
    if (this.#isOutdated || this.group.isClosed) return
    const owners = this.#updateOwners()
    const before = this.#reported
    // The first list is no move, also if it shows this process before its join has a response.
    const after = before || this.#isRead ? this.#omitSelfIfAbsent(owners) : owners
    // When this process takes over its id, `mine` changes although the owners do not.
    const hasJoined = this.#isRead && this.group.joined && !this.#isReportedJoined
    const isNew =
      owners !== this.#reportedList ||
      (hasJoined && [...after.members].some(({ id }) => id === this.group.memberId))
    this.#reported = after
    this.#reportedList = owners
    this.#isReportedJoined = this.group.joined
    if (before !== undefined && (isNew || before.withMembers(after.members) !== before))
      this.#events.emit('moved', new PartitionMove(revision, before, after))
  }
}
