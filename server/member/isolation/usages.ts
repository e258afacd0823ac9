/** Reports what each user has, for `conclave du` and `conclave doctor`. */

import type { UserUsage } from '../../../client/wire/generated/rpc.js'
import { hasRootRole } from '../../state/auth/auth-store.js'
import type { StateMachine } from '../../state/machine.js'
import type { Account, Accounts } from './accounts.js'
import { ALLOWANCES, type Allowance, type Room } from './room.js'

/** Returns all accounts for root. Other users see their own, and those whose keys they may read. */
export function listUsages(
  machine: StateMachine,
  accounts: Accounts,
  room: Room,
  username: string,
): UserUsage[] {
  const record = machine.auth.findUser(username)
  if (record === undefined) return []
  const { read } = machine.auth.permissionsOf(username)
  const isVisible = ({ users, ranges }: Account) =>
    hasRootRole(record) ||
    users.has(accounts.findUser(username)!) ||
    (ranges.length > 0 && ranges.every((range) => read.covers(range)))
  return accounts
    .list()
    .filter(isVisible)
    .map((account) => describeAccount(machine, room, account))
}

/** Describes what the users of one account have. */
export function describeAccount({ lessor }: StateMachine, room: Room, account: Account): UserUsage {
  const users = Array.from(account.users, ({ name }) => name)
  const size = account.measure()
  const leases = users.length === 1 ? lessor.countGranted(users[0]!) : 0
  const limits = room.combineLimits(account.users, Math.min)
  const shares = [room.weighKeys(size), room.weighLeases(leases)].flatMap((own) =>
    (['database', 'heap'] as const).map((name) => {
      const use = (one: Allowance) => (room.live[name] + one.weight * own[name]) / one.storeShare
      return Math.min(use(ALLOWANCES.new), use(ALLOWANCES.small))
    }),
  )
  return {
    users,
    bytes: size.bytes,
    keys: size.count,
    leases,
    bytesMax: limits.bytes,
    keysMax: limits.keys,
    leasesMax: limits.leases,
    storePercent: Math.round(100 * Math.max(...shares)),
  }
}
