/** Copies users, roles and the state of authentication from etcd's database. */

import { isUtf8 } from 'node:buffer'
import { Role, User } from '../../client/wire/generated/auth.js'
import { AuthStateRecord, RoleRecord, UserRecord } from '../../client/wire/generated/command.js'
import { AUTH_RECORDS } from '../state/auth/auth-store.js'
import { SnapshotDamaged } from '../storage/snapshot-format.js'
import type { BatchWriter } from './batch-writer.js'
import type { BoltReader } from './bolt-reader.js'
import { parseMessage, RESTORED_REVISION_MAX } from './etcd-records.js'

/** Copies the three buckets of authentication. @throws {SnapshotDamaged} */
export async function importAuth(source: BoltReader, target: BatchWriter): Promise<void> {
  const { table, stateKey, userPrefix, rolePrefix, recordKey } = AUTH_RECORDS
  const state = await readAuthState(source)
  // Members of the first release can join a cluster only while this table is empty.
  if (state.isEnabled || state.revision > 1)
    target.put(table, stateKey, AuthStateRecord.encode(state).finish())
  for await (const leaf of source.leaves('authUsers')) {
    for (const [key, bytes] of leaf) {
      const user = parseMessage('authUsers', bytes, User.decode)
      const record = {
        name: parseName(key, user.name),
        passwordHash: user.password,
        hasNoPassword: user.options?.noPassword ?? false,
        roles: user.roles,
        // The file does not say when the password was set, so all older tokens are invalid.
        revision: state.revision,
      }
      target.put(table, recordKey(userPrefix, record.name), UserRecord.encode(record).finish())
    }
    await target.writeIfFull()
  }
  for await (const leaf of source.leaves('authRoles')) {
    for (const [key, bytes] of leaf) {
      const role = parseMessage('authRoles', bytes, Role.decode)
      const record = { name: parseName(key, role.name), permissions: role.keyPermission }
      target.put(table, recordKey(rolePrefix, record.name), RoleRecord.encode(record).finish())
    }
    await target.writeIfFull()
  }
}

/** Reads whether authentication is enabled, and its revision. @throws {SnapshotDamaged} */
export async function readAuthState(source: BoltReader): Promise<AuthStateRecord> {
  const enabled = (await source.find('auth', 'authEnabled'))?.toString('hex') ?? '00'
  const revision = (await source.find('auth', 'authRevision')) ?? Buffer.alloc(8)
  const isValid =
    ['00', '01'].includes(enabled) &&
    revision.length === 8 &&
    revision.readBigUInt64BE() <= RESTORED_REVISION_MAX
  if (!isValid) throw new SnapshotDamaged('a record in the bucket "auth" is not valid')
  return { isEnabled: enabled === '01', revision: Math.max(1, Number(revision.readBigUInt64BE())) }
}

function parseName(key: string, stored: Uint8Array): string {
  const name = Buffer.from(key, 'latin1')
  if (name.equals(stored) && isUtf8(name)) return name.toString()
  throw new SnapshotDamaged(
    `the name of the user or role ${JSON.stringify(name.toString('utf8', 0, 100))} is damaged or not UTF-8`,
  )
}
