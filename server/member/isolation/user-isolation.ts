/**
 * With `--isolate-users`, refuses the writes by which one user could stop the others.
 *
 * The checks precede the proposal, so they never affect how an entry is applied, and members with
 * and without the flag can be in one cluster.
 */

import type { Clock } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import type { PutRequest, UserUsage } from '../../../client/wire/generated/rpc.js'
import { RpcError } from '../../../client/wire/status.js'
import { readUserRefusal } from '../../../client/wire/user-limits.js'
import { RepeatedWarning } from '../../host/log/repeated-warning.js'
import { decodeKey } from '../../mvcc/interval.js'
import { estimateStoredBytes } from '../../mvcc/key-index.js'
import type { ClientCall } from '../../state/auth/effects.js'
import type { StateMachine } from '../../state/machine.js'
import type { SpaceManager } from '../space/space-manager.js'
import { Accounts } from './accounts.js'
import { listPuts } from './growth.js'
import { isForeignAttachment, isForeignLease, refuseForeignLease } from './lease-owners.js'
import { type AccountWrite, type CheckContext, checkKeys, checkLease } from './limit-check.js'
import { PageOverhead } from './page-overhead.js'
import { Room } from './room.js'
import { describeAccount, listUsages } from './usages.js'
import { type Amount, callBoth, subtract } from './write-meter.js'
import { WriteThrottle } from './write-throttle.js'

/** Dependencies of {@link UserIsolation}. */
export interface UserIsolationOptions {
  /** The flag. */
  readonly isolateUsers: boolean
  readonly clock: Clock
  readonly log: Log
  readonly machine: () => StateMachine
  readonly usedBytes: () => number
  readonly spaceManager: SpaceManager
}

/** The limits of users and the owners of leases, at one member. */
export class UserIsolation {
  readonly #options: UserIsolationOptions
  readonly #throttle: WriteThrottle
  readonly #pageOverhead: PageOverhead
  readonly #refusals: RepeatedWarning
  #accounts: Accounts | undefined
  #room: Room | undefined

  constructor(options: UserIsolationOptions) {
    this.#options = options
    this.#refusals = new RepeatedWarning(
      options.log,
      'refused a write of a user that has no room',
      { clock: options.clock },
    )
    this.#pageOverhead = new PageOverhead(options.usedBytes)
    this.#throttle = new WriteThrottle(options.spaceManager)
  }

  /** Whether users have limits. That needs the flag and authentication. */
  get isOn(): boolean {
    return this.#options.isolateUsers && this.#options.machine().auth.isEnabled
  }

  /** Whether the limits apply to a user. They never do to root. */
  limits(username: string): boolean {
    return this.isOn && this.#getAccounts().findUser(username) !== undefined
  }

  /**
   * Checks a write of a user that {@link limits} applies to, and reserves room for it.
   *
   * @returns a function to call once when the write has been applied or dropped.
   * @throws {RpcError} a refusal; `requestTooManyRequests` if there will be room soon;
   *   `PERMISSION_DENIED` for another user's lease.
   */
  admit(username: string, call: ClientCall): (() => void) | undefined {
    const { put, txn, leaseGrant, leaseRevoke } = call
    if (!(put || txn || leaseGrant || leaseRevoke)) return undefined
    const machine = this.#options.machine()
    const accounts = this.#getAccounts()
    const user = accounts.findUser(username)!
    if (leaseRevoke && isForeignLease(machine, username, leaseRevoke.ID))
      throw refuseForeignLease(username, leaseRevoke.ID)
    const nowMs = this.#options.clock.now()
    const context = { machine, accounts, room: this.#getRoom(nowMs), user, nowMs }
    try {
      if (leaseGrant === undefined) return this.#admitPuts(context, call)
      checkLease(context, leaseGrant)
    } catch (error) {
      this.#logRefusal(username, error)
      throw error
    }
    const sum = user.pendingLeases.at(nowMs).add({ count: 1, bytes: 0 })
    return () => subtract(sum, 1, 0)
  }

  /** Whether {@link admit} would let a user revoke a lease. */
  mayRevoke(username: string, id: bigint): boolean {
    return !this.limits(username) || !isForeignLease(this.#options.machine(), username, id)
  }

  /** Returns what the users have, as far as this user may see it. It needs no flag. */
  listUsages(username: string): UserUsage[] {
    return listUsages(this.#options.machine(), this.#getAccounts(), this.#getRoom(), username)
  }

  /** Returns what all users have, for metrics. Empty while the limits do not apply. */
  listAllUsages(): UserUsage[] {
    if (!this.isOn) return []
    const [machine, room] = [this.#options.machine(), this.#getRoom()]
    return this.#getAccounts()
      .list()
      .map((account) => describeAccount(machine, room, account))
  }

  #logRefusal(user: string, error: unknown): void {
    const reason = error instanceof RpcError ? readUserRefusal(error.details) : undefined
    if (reason !== undefined) this.#refusals.report({ user, reason }, user)
  }

  #admitPuts(context: CheckContext, call: ClientCall): (() => void) | undefined {
    const { machine, user, nowMs } = context
    const puts = listPuts(call)
    for (const put of puts)
      if (isForeignAttachment(machine, user.name, put))
        throw refuseForeignLease(user.name, put.lease)
    const writes = groupByAccount(context, puts)
    if (writes.length === 0) return undefined
    const amounts = writes.map((write) => checkKeys(context, call, write))
    for (const write of writes) this.#throttle.check(context, write)
    let release: (() => void) | undefined
    for (let i = 0; i < writes.length; i++)
      release = callBoth(release, this.#reserve(writes[i]!, amounts[i]!, nowMs))
    return release
  }

  /** The result keeps few objects, since each garbage collection copies the writes in progress. */
  #reserve(write: AccountWrite, growth: Amount, nowMs: number): () => void {
    const { count, bytes } = growth
    const { count: putCount, bytes: putBytes } = write
    const ofMember = this.#throttle.add(write, nowMs)
    const ofAccount = write.account.pending.add(growth)
    const ofRanges = write.ranges.map(({ pending }) => pending.at(nowMs).add(growth))
    return () => {
      subtract(ofMember, putCount, putBytes)
      subtract(ofAccount, count, bytes)
      for (const sum of ofRanges) subtract(sum, count, bytes)
    }
  }

  #getAccounts(): Accounts {
    const machine = this.#options.machine()
    if (!this.#accounts?.isCurrent(machine)) this.#accounts = new Accounts(machine)
    return this.#accounts
  }

  #getRoom(nowMs = this.#options.clock.now()): Room {
    const machine = this.#options.machine()
    const overhead = this.#pageOverhead.measure(machine.store, nowMs)
    if (this.#room?.appliedIndex !== machine.appliedIndex || this.#room.pageOverhead !== overhead)
      this.#room = new Room(machine, this.#options.spaceManager.smallestQuotas, overhead)
    return this.#room
  }
}

/** Returns nothing if the user may not write a key: the write is rejected when it is applied. */
function groupByAccount(context: CheckContext, puts: readonly PutRequest[]): AccountWrite[] {
  const writes: AccountWrite[] = []
  for (const put of puts) {
    const key = decodeKey(put.key)
    const range = context.accounts.getRange(key)
    const { account } = range
    if (!account.users.has(context.user)) return []
    const { value } = (put.ignoreValue && context.machine.store.get(key)) || put
    const bytes = estimateStoredBytes(key.length + value.length)
    const write = writes.find((one) => one.account === account)
    if (write === undefined) writes.push({ account, ranges: [range], count: 1, bytes })
    else {
      if (!write.ranges.includes(range)) write.ranges.push(range)
      write.count++
      write.bytes += bytes
    }
  }
  return writes
}
