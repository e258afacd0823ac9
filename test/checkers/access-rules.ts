/**
 * Checks that users have no access after a revocation, a password change or their deletion.
 *
 * The log gives the successive states of users and roles. Each successful call and each watch event
 * needs one state with the client's password and all necessary permissions, which
 *
 * - existed before the response arrived;
 * - was not replaced before the store reached the revision in the response;
 * - for a write or a linearizable read, was not replaced before the call began.
 *
 * A state counts as replaced once any member has applied the next change, which is before that
 * change is acknowledged. The log replay (log-replay.ts) also checks each write at its log index.
 */

import type { ResponseHeader } from '../../client/wire/generated/rpc.js'
import { ModelUsers } from '../support/model/users.js'
import type { CommittedEntry } from './committed.js'
import { describeValue } from './describe-value.js'
import type { Violation } from './operation.js'
import type { Need } from './replay-access.js'

/** A successful call or a delivered watch event. Times are true time in milliseconds. */
export interface AccessRecord {
  readonly description: string
  readonly username: string
  /** Hash of the client's password in base64, as in the log. */
  readonly hashedPassword: string
  readonly needs: readonly Need[]
  /** Revision of the response or the event. */
  readonly revision: number
  /** Undefined for events and serializable reads, which may come from a member that lags. */
  readonly beganMs: number | undefined
  readonly endedMs: number
}

/** The users and roles after a change. */
interface AuthState {
  readonly users: ModelUsers
  readonly entry: CommittedEntry
  /** Revision of the store at the change. */
  readonly revision: number
}

/** Maximum number of reported violations, because one error can cause many. */
const VIOLATIONS_MAX = 10

/** Checks accesses that were made while authentication was enabled. */
export function checkAccesses(
  accesses: readonly AccessRecord[],
  committed: readonly CommittedEntry[],
): Violation[] {
  const states = listAuthStates(committed)
  return accesses.flatMap((access) => checkAccess(access, states) ?? []).slice(0, VIOLATIONS_MAX)
}

function listAuthStates(committed: readonly CommittedEntry[]): AuthState[] {
  const users = new ModelUsers()
  return committed.flatMap((entry) => {
    const { command, result } = entry
    if (!command?.auth || command.auth.login || !result?.ok) return []
    users.execute(command.auth)
    const { header } = result.response as { header: ResponseHeader }
    return { users: users.fork(), entry, revision: header.revision }
  })
}

function checkAccess(access: AccessRecord, states: readonly AuthState[]): Violation | undefined {
  const { description, username, hashedPassword, needs, revision, beganMs = 0, endedMs } = access
  const last = states.findLastIndex(
    ({ users, entry }) =>
      entry.atMs <= endedMs &&
      users.find(username)?.hashedPassword === hashedPassword &&
      needs.every((need) => users.allowsRange(username, ...need)),
  )
  if (last === -1)
    return {
      rule: 'access never granted',
      message: `${description}: ${username} had no permission`,
    }
  const revocation = states[last + 1]
  if (revocation === undefined) return undefined
  const { index, atMs, command } = revocation.entry
  if (revocation.revision >= revision && atMs >= beganMs) return undefined
  const change = `entry ${index} (${Math.round(atMs)} ms, revision ${revocation.revision})`
  return {
    rule: 'access after revocation',
    message: `${description}: ${username} lost access with ${change}: ${describeValue(command?.auth)}`,
  }
}
