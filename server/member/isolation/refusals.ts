/** The errors for a user that has no room. Each names the user and the remedy. */

import { RpcError, Status } from '../../../client/wire/status.js'
import { USER_REFUSED, type UserLimits } from '../../../client/wire/user-limits.js'
import type { LimitedUser } from './accounts.js'
import type { QuotaName, Room } from './room.js'

/** Upper bound on the other users that an error names. */
const NAMES_MAX = 3

/** A limit that a write would exceed, or a quota with too little left. */
export type Shortage = keyof UserLimits | QuotaName

/**
 * Creates the error for a shortage.
 *
 * @param use what the user would have with the write: bytes and keys, or leases.
 * @param sharers all users of the account.
 */
export function refuseUser(
  room: Room,
  user: LimitedUser,
  shortage: Shortage,
  use: Partial<UserLimits>,
  sharers: Iterable<LimitedUser> = [],
): RpcError {
  const others = [...sharers].filter((one) => one !== user).map(({ name }) => name)
  if (others.length > NAMES_MAX) others.splice(NAMES_MAX, others.length, 'others')
  const shared = others.length > 0 ? ` that it shares with ${others.join(', ')}` : ''
  const [has, free] =
    use.leases === undefined
      ? [`${use.bytes} bytes in ${use.keys} keys${shared}`, 'Delete keys, or work off its queues']
      : [`${use.leases} leases`, 'Revoke leases, or let them expire']
  const [reason, raise] =
    shortage === 'database' || shortage === 'heap'
      ? [
          `all data fills ${Math.round(100 * room.live[shortage])}% of the ${shortage} quota, whose rest is kept for smaller users and for running work`,
          shortage === 'heap' ? 'give the members a larger heap' : 'raise --quota-backend-bytes',
        ]
      : [
          `its limit is ${room.getLimits(user)[shortage]} ${shortage}`,
          `raise the limit with \`conclave credentials ${user.name} --max-${shortage}\``,
        ]
  return new RpcError(
    Status.FAILED_PRECONDITION,
    `${USER_REFUSED}${user.name} would have ${has}, and ${reason}. ${free}. An operator can see who uses what with \`conclave du\`, or ${raise}.`,
  )
}
