/** Decides whether a user has room for the keys or the lease that one write adds. */

import { isFixedLeaseId } from '../../../client/wire/fixed-lease.js'
import type { LeaseGrantRequest } from '../../../client/wire/generated/rpc.js'
import type { UserLimits } from '../../../client/wire/user-limits.js'
import type { ClientCall } from '../../state/auth/effects.js'
import type { StateMachine } from '../../state/machine.js'
import type { Account, AccountRange, Accounts, LimitedUser } from './accounts.js'
import { Growth } from './growth.js'
import { refuseUser, type Shortage } from './refusals.js'
import { ALLOWANCES, type Allowance, type Room } from './room.js'
import type { Amount } from './write-meter.js'

/** Share of the limits up to which a range is small. */
const SMALL_SHARE = 1 / 32
/** What running work may fill in a range however low the limits are, as with the history of jobs. */
const WORK_ROOM = { keys: 10_000, bytes: 4 * 2 ** 20 }
/** Number of keys on a lease from which a plain put is taken for data, and not for a registration. */
const SESSION_KEYS = 32

/**
 * A lease gets one step of reserve for each of these that its TTL does not exceed. So leaked leases
 * leave room for sessions with a shorter TTL.
 */
const LEASE_STEP_TTL_SECONDS = [600, 60, 30, 15]
const LEASE_STEP = { share: 0.05, min: 10 }
/** A longer fixed lease counts with this TTL, because a consumer needs one to finish an item. */
const FIXED_LEASE_TTL_SECONDS = 60

/** The state against which a write is checked. */
export interface CheckContext {
  readonly machine: StateMachine
  readonly accounts: Accounts
  readonly room: Room
  readonly user: LimitedUser
  readonly nowMs: number
}

/** The puts of one write in one account. */
export interface AccountWrite extends Amount {
  readonly account: Account
  readonly ranges: AccountRange[]
}

/** Returns an upper bound on what the write adds to the account. @throws {RpcError} a refusal. */
export function checkKeys(context: CheckContext, call: ClientCall, write: AccountWrite): Amount {
  const { machine, accounts, room, user, nowMs } = context
  const { account } = write
  const pending = account.pending.at(nowMs)
  const own = room.getLimits(user)
  if (!findShortage(room, own, ALLOWANCES.new, account.overestimate(), add(pending, write)))
    return write
  const size = account.measure()
  const isCounted = (key: string) => accounts.getRange(key).account === account
  const { amount, purpose } = new Growth(machine, call, isCounted)
  if (amount.count === 0 && amount.bytes === 0) return amount
  const highest = purpose === 'new' ? own : getReserveLimits(room, account)
  const limits = amount.count > 0 ? highest : { ...highest, keys: Number.POSITIVE_INFINITY }
  const added = add(pending, amount)
  const shortage = findShortage(room, limits, ALLOWANCES[purpose], size, added)
  if (shortage === undefined) return amount
  const total = add(size, added)
  const isPlain = call.txn ? call.txn.backlogPrefix.length > 0 : purpose === 'new'
  const isWork = purpose !== 'new' && machine.lessor.keyCount(call.put?.lease ?? 0n) < SESSION_KEYS
  const small = {
    bytes: Math.max(SMALL_SHARE * limits.bytes, isWork ? WORK_ROOM.bytes : 0),
    keys: Math.max(SMALL_SHARE * limits.keys, isWork ? WORK_ROOM.keys : 0),
    leases: 0,
  }
  // Another user may have filled a shared account, or the store.
  const isOwnExcess = account.users.size === 1 && findExcess(limits, 1, total)
  const fitsReserve =
    !(isPlain && isOwnExcess) && write.ranges.every((one) => isSmall(context, small, one, amount))
  if (fitsReserve) return amount
  throw refuseUser(room, user, shortage, { bytes: total.bytes, keys: total.count }, account.users)
}

/** @throws {RpcError} a refusal. */
export function checkLease(context: CheckContext, { ID, TTL }: LeaseGrantRequest): void {
  const { machine, room, user, nowMs } = context
  // The repetition of a grant must get `leaseExist`.
  if (machine.lessor.has(ID)) return
  const pending = user.pendingLeases.at(nowMs).count + 1
  const leases = machine.lessor.countGranted(user.name) + pending
  const [total, added] = [room.weighLeases(leases), room.weighLeases(pending)]
  const ttlSeconds = isFixedLeaseId(ID) ? Math.min(TTL, FIXED_LEASE_TTL_SECONDS) : TTL
  const steps = LEASE_STEP_TTL_SECONDS.filter((max) => ttlSeconds <= max).length
  const allowance = steps > 0 ? ALLOWANCES.held : ALLOWANCES.new
  const limit = Math.max(room.getLimits(user).leases, steps > 0 ? user.initialLeases : 0)
  const shortage =
    leases > limit + steps * Math.max(LEASE_STEP.min, LEASE_STEP.share * limit)
      ? 'leases'
      : room.findFullQuota(ALLOWANCES.small, total, added) &&
        room.findFullQuota(allowance, total, added)
  if (shortage) throw refuseUser(room, user, shortage, { leases })
}

/**
 * Returns the limits from which the reserve counts. Users must be able to work off what another one
 * with higher limits has added, and what they had before their limits were set.
 */
function getReserveLimits(room: Room, { users, smallest }: Account): UserLimits {
  const { bytes, keys, leases } = room.combineLimits(users, Math.max)
  return { bytes: Math.max(bytes, smallest.bytes), keys: Math.max(keys, smallest.count), leases }
}

function findShortage(
  room: Room,
  limits: UserLimits,
  allowance: Allowance,
  size: Amount,
  added: Amount,
): Shortage | undefined {
  const total = add(size, added)
  return (
    findExcess(limits, allowance.factor, total) ??
    room.findFullQuota(allowance, room.weighKeys(total), room.weighKeys(added))
  )
}

/** A range with little data is not the one that has used up its account. */
function isSmall(
  { machine, room, nowMs }: CheckContext,
  limits: UserLimits,
  range: AccountRange,
  amount: Amount,
): boolean {
  const [size, added] = [machine.store.estimateLive(range), add(range.pending.at(nowMs), amount)]
  return !findShortage(room, limits, ALLOWANCES.small, size, added)
}

function findExcess(limits: UserLimits, factor: number, total: Amount): Shortage | undefined {
  if (total.bytes > factor * limits.bytes) return 'bytes'
  return total.count > factor * limits.keys ? 'keys' : undefined
}

function add(a: Amount, b: Amount): Amount {
  return { count: a.count + b.count, bytes: a.bytes + b.bytes }
}
