/** The settings of a run with authentication, and the names and keys of its users. */

import type { SeededRandom } from '../../support/random.js'

/** Ways in which a user loses access for some time. */
export const REVOCATIONS = [
  'revokePermission',
  'restrictPermission',
  'revokeRole',
  'deleteRole',
  'changePassword',
  'deleteUser',
] as const

/** A way in which a user loses access. */
export type Revocation = (typeof REVOCATIONS)[number]

/** Users with few permissions. All other clients of the run log in as root. */
export interface AuthPlan {
  readonly users: number
  /** Mean number of calls that each client of a user starts per second, one at a time. */
  readonly callsPerSecond: number
  /** Mean time for which a user has access, and for which it then has none, in milliseconds. */
  readonly changeEveryMs: number
  readonly revocations: readonly Revocation[]
}

/** Credentials of operators and of the usual workloads. */
export const ROOT_CREDENTIALS = { username: 'root', password: 'root' } as const

/** Prefix of the keys that users are granted. They share them, and so cause events for each other. */
export const SHARED_PREFIX = 'users/shared/'
/** A key that no user is granted. */
export const PRIVATE_KEY = 'users/private'

/** Draws the settings. */
export function drawAuth(random: SeededRandom): AuthPlan {
  return {
    users: random.between(2, 3),
    callsPerSecond: random.pick([2, 5, 10]),
    changeEveryMs: random.pick([500, 2_000, 5_000]),
    revocations: random.chance(0.7) ? REVOCATIONS : [random.pick(REVOCATIONS)],
  }
}
