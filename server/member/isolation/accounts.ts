/**
 * Says whose data a key is. It belongs to the users who may write it, apart from root.
 *
 * All keys with the same writers form an account: a service has one for its own names, and one
 * with each set of services with which it shares others. So a full queue does not use up the room
 * of its consumer. This follows from the permissions alone, and needs nothing stored with a key.
 */

import { parseLimitsRole, type UserLimits } from '../../../client/wire/user-limits.js'
import { contains, type Interval } from '../../mvcc/interval.js'
import type { Store } from '../../mvcc/store.js'
import { hasRootRole } from '../../state/auth/auth-store.js'
import { findLastStartingBy } from '../../state/auth/interval-set.js'
import type { StateMachine } from '../../state/machine.js'
import { type Amount, WriteMeter } from './write-meter.js'

/** A user without the role root. */
export interface LimitedUser {
  readonly name: string
  /** Those that its role sets. */
  readonly limits: Partial<UserLimits>
  readonly pendingLeases: WriteMeter
  /** Number of its leases when these limits were read. */
  readonly initialLeases: number
}

/** Adjacent keys with the same writers, such as the locks of one service. */
export interface AccountRange extends Interval {
  readonly account: Account
  /** What unapplied writes add. */
  readonly pending: WriteMeter
  /** All recent puts, which become history. */
  readonly recent: WriteMeter
}

/** The keys that the same users may write. */
export class Account {
  readonly ranges: AccountRange[] = []
  /** What unapplied writes add. */
  readonly pending = new WriteMeter()
  /** The smallest measured size. It exceeds a limit that was set when the data was already there. */
  readonly smallest: Amount = { count: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY }
  readonly #store: Store
  #measured: { revision: number; size: Amount; written: Amount } | undefined

  constructor(
    store: Store,
    readonly users: ReadonlySet<LimitedUser>,
  ) {
    this.#store = store
  }

  /** Returns the size of the live keys. */
  measure(): Amount {
    const { revision, written } = this.#store
    if (this.#measured?.revision === revision) return this.#measured.size
    const size = { count: 0, bytes: 0 }
    for (const range of this.ranges) {
      const { count, bytes } = this.#store.estimateLive(range)
      size.count += count
      size.bytes += bytes
    }
    this.smallest.count = Math.min(this.smallest.count, size.count)
    this.smallest.bytes = Math.min(this.smallest.bytes, size.bytes)
    this.#measured = { revision, size, written: { ...written } }
    return size
  }

  /** Returns an upper bound in constant time: as if all puts since the last measurement were here. */
  overestimate(): Amount {
    if (this.#measured === undefined) return this.measure()
    const { size, written } = this.#measured
    const now = this.#store.written
    return {
      count: size.count + now.count - written.count,
      bytes: size.bytes + now.bytes - written.bytes,
    }
  }
}

/** The accounts at one auth revision. */
export class Accounts {
  readonly #users = new Map<string, LimitedUser>()
  readonly #pendingLeasesOfUnknown = new WriteMeter()
  readonly #machine: StateMachine
  readonly #revision: number
  readonly #byUsers = new Map<string, Account>()
  /** Sorted, and without gaps. The keys that only root may write have an account without users. */
  readonly #ranges: AccountRange[] = []
  #lastRange: AccountRange | undefined

  constructor(machine: StateMachine) {
    const { auth } = machine
    this.#machine = machine
    this.#revision = auth.revision
    // The users whose permissions start or end at each key.
    const edges = new Map<string, LimitedUser[]>([['', []]])
    for (const { name, roles } of auth.users().filter((one) => !hasRootRole(one))) {
      const limits = Object.assign({}, ...roles.map((role) => parseLimitsRole(name, role)))
      const user = {
        name,
        limits,
        initialLeases: machine.lessor.countGranted(name),
        pendingLeases: new WriteMeter(),
      }
      this.#users.set(name, user)
      this.#getAccount([user])
      for (const { from, to } of auth.permissionsOf(name).write.intervals)
        for (const key of to === undefined ? [from] : [from, to])
          edges.getOrInsert(key, []).push(user)
    }
    const writers = new Set<LimitedUser>()
    const keys = [...edges.keys()].sort()
    for (const [i, from] of keys.entries()) {
      for (const user of edges.get(from)!) if (!writers.delete(user)) writers.add(user)
      const [account, to] = [this.#getAccount([...writers]), keys[i + 1]]
      const range = { from, to, account, pending: new WriteMeter(), recent: new WriteMeter() }
      account.ranges.push(range)
      this.#ranges.push(range)
    }
  }

  /** Whether neither a snapshot nor a change to users or roles has outdated the accounts. */
  isCurrent(machine: StateMachine): boolean {
    return machine === this.#machine && machine.auth.revision === this.#revision
  }

  /** Returns undefined for root. A certificate's name that is no user can still grant leases. */
  findUser(name: string): LimitedUser | undefined {
    if (this.#machine.auth.findUser(name) !== undefined) return this.#users.get(name)
    return { name, limits: {}, initialLeases: 0, pendingLeases: this.#pendingLeasesOfUnknown }
  }

  /** Returns the accounts that have users. Each user has one of its own. */
  list(): Account[] {
    return [...this.#byUsers.values()].filter(({ users }) => users.size > 0)
  }

  /** Returns the range that contains a key. */
  getRange(key: string): AccountRange {
    if (this.#lastRange === undefined || !contains(this.#lastRange, key))
      this.#lastRange = findLastStartingBy(this.#ranges, key)!
    return this.#lastRange
  }

  #getAccount(users: LimitedUser[]): Account {
    users.sort((a, b) => (a.name < b.name ? -1 : 1))
    const id = JSON.stringify(users.map(({ name }) => name))
    return this.#byUsers.getOrInsertComputed(
      id,
      () => new Account(this.#machine.store, new Set(users)),
    )
  }
}
