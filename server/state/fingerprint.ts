/**
 * Describes the replicated state as text, so that members can be compared. Leaves out what can
 * differ between members with the same state: deadlines, the progress of a compaction, and sizes.
 */

import { encodeBytes } from '../../client/wire/codec.js'
import { RoleRecord, UserRecord } from '../../client/wire/generated/command.js'
import type { Store } from '../mvcc/store.js'
import { crc32c } from '../storage/crc32c.js'
import type { AuthStore } from './auth/auth-store.js'
import type { Lessor } from './leases/lessor.js'
import type { Members } from './members/members.js'
import type { Sessions } from './pipeline/sessions.js'
import type { Alarms } from './space/alarms.js'

/** State that a fingerprint covers. */
export interface FingerprintSource {
  readonly appliedIndex: number
  readonly appliedTerm: number
  readonly confState: object
  readonly clusterVersion: string
  readonly store: Store
  readonly lessor: Lessor
  readonly sessions: Sessions
  readonly members: Members
  readonly alarms: Alarms
  readonly auth: AuthStore
}

/** Returns one line for each part of the state. */
export async function computeFingerprint(state: FingerprintSource): Promise<string> {
  const { store, lessor, sessions, members, alarms, auth } = state
  await store.waitForTransactionEnd()
  const { revision, compactRevision, keyCount } = store
  const lines = {
    applied: [state.appliedIndex, state.appliedTerm],
    confState: state.confState,
    clusterVersion: state.clusterVersion,
    clusterId: members.clusterId,
    members: members.list(),
    removed: members.removedIds(),
    alarms: alarms.get(0),
    auth: { isEnabled: auth.isEnabled, revision: auth.revision },
    users: auth.users().map((user) => [user.name, crc32c(encodeBytes(UserRecord, user))]),
    roles: auth.roles().map((role) => [role.name, crc32c(encodeBytes(RoleRecord, role))]),
    leases: [...lessor.records()].map((record) => ({ ...record, keys: lessor.keys(record.ID) })),
    sessions: [...sessions.records()].map(({ answers, ...session }) => ({
      ...session,
      answers: answers.reduce((hash, answer) => crc32c(answer, hash), 0),
    })),
    store: { revision, compactRevision, keyCount },
    hash: (await store.hash(revision)).hash,
  }
  const text = (value: unknown) =>
    JSON.stringify(value, (_, inner) => (typeof inner === 'bigint' ? String(inner) : inner))
  return Object.entries(lines)
    .map(([name, value]) => `${name} ${text(value)}`)
    .join('\n')
}
