/** Tests users, roles and permissions on a state machine. */

import { beforeEach, describe, expect, test } from '@jest/globals'
import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { Type } from '../../../client/wire/generated/auth.js'
import type { AuthCommand } from '../../../client/wire/generated/command.js'
import { AlarmAction, AlarmType, type TxnRequest } from '../../../client/wire/generated/rpc.js'
import { bytesOf, compare, del, op, put, txn } from '../../../test/support/model/requests.js'
import { AuthBed, describeResult } from '../../../test/support/state/auth-bed.js'
import { MachineBed } from '../../../test/support/state/machine-bed.js'
import { SessionBed } from '../../../test/support/state/session-bed.js'

const { permissionDenied, authOldRevision, leaseNotFound } = etcdErrors

let bed: MachineBed
let auth: AuthBed

beforeEach(async () => {
  bed = await MachineBed.founded(1)
  auth = new AuthBed(bed)
})

describe('a change is rejected with the error of etcd:', () => {
  const noKeys = { permType: Type.READ, key: bytesOf('b'), rangeEnd: bytesOf('a') }

  test.each<[string, Init<AuthCommand>]>([
    ['rootUserNotExist', { enable: {} }],
    ['userEmpty', { userAdd: {} }],
    ['userAlreadyExist', { userAdd: { name: 'ann' } }],
    ['userNotFound', { userDelete: { name: 'nobody' } }],
    ['userNotFound', { userChangePassword: { name: 'nobody' } }],
    ['userNotFound', { userGrantRole: { user: 'nobody', role: 'ann' } }],
    ['roleNotFound', { userGrantRole: { user: 'ann', role: 'none' } }],
    ['userNotFound', { userRevokeRole: { name: 'nobody', role: 'ann' } }],
    ['roleNotGranted', { userRevokeRole: { name: 'ann', role: 'root' } }],
    ['roleEmpty', { roleAdd: {} }],
    ['roleAlreadyExist', { roleAdd: { name: 'ann' } }],
    ['roleNotFound', { roleDelete: { role: 'none' } }],
    ['permissionNotGiven', { roleGrantPermission: { name: 'ann' } }],
    ['invalidAuthMgmt', { roleGrantPermission: { name: 'ann', perm: {} } }],
    ['invalidAuthMgmt', { roleGrantPermission: { name: 'ann', perm: noKeys } }],
    ['roleNotFound', { roleGrantPermission: { name: 'none', perm: { key: bytesOf('a') } } }],
    ['roleNotFound', { roleRevokePermission: { role: 'none', key: bytesOf('a') } }],
    ['permissionNotGranted', { roleRevokePermission: { role: 'ann', key: bytesOf('a') } }],
  ])('%s for %j', (error, change) => {
    auth.addUser('ann')
    const { revision } = bed.machine.auth
    expect(auth.rejected(change)).toBe(error)
    expect(bed.machine.auth.revision).toBe(revision)
  })

  test('the user root keeps its role while authentication is enabled', () => {
    auth.change({ userAdd: { name: 'root' } })
    expect(auth.rejected({ enable: {} })).toBe('rootRoleNotExist')
    // The role root can be granted even if it does not exist.
    auth.change({ userGrantRole: { user: 'root', role: 'root' } })
    auth.change({ enable: {} })
    for (const change of [
      { userDelete: { name: 'root' } },
      { userRevokeRole: { name: 'root', role: 'root' } },
      { roleDelete: { role: 'root' } },
    ])
      expect(auth.rejected(change)).toBe('invalidAuthMgmt')
    auth.change({ disable: {} })
    auth.change({ userDelete: { name: 'root' } })
  })
})

test('the auth revision starts at 1 and counts changes, but not their repetition', () => {
  const revisions: number[] = [bed.machine.auth.revision]
  const change = (command: Init<AuthCommand>) => {
    auth.change(command)
    revisions.push(bed.machine.auth.revision)
  }
  change({ userAdd: { name: 'root' } })
  change({ userGrantRole: { user: 'root', role: 'root' } })
  change({ userGrantRole: { user: 'root', role: 'root' } })
  change({ enable: {} })
  change({ disable: {} })
  change({ disable: {} })
  expect(revisions).toEqual([1, 2, 3, 3, 3, 4, 4])
})

test('a permission for the same keys replaces the earlier one, and permissions are sorted', () => {
  auth.addUser('ann', ['read', 'b'], ['readwrite', 'a', 'c'], ['read', 'a'], ['read', 'a', 'c'])
  const permissions = bed.machine.auth.findRole('ann')!.permissions
  expect(permissions.map(({ permType, key }) => [permType, Buffer.from(key).toString()])).toEqual([
    [Type.READ, 'a'],
    [Type.READ, 'a'],
    [Type.READ, 'b'],
  ])
  auth.change({ roleRevokePermission: { role: 'ann', key: bytesOf('a'), rangeEnd: bytesOf('c') } })
  expect(bed.machine.auth.findRole('ann')!.permissions).toHaveLength(2)
})

test('deleting a role revokes it from all users', () => {
  auth.addUser('ann', ['read', 'a'])
  auth.addUser('bob')
  auth.change({ userGrantRole: { user: 'bob', role: 'ann' } })
  auth.change({ roleDelete: { role: 'ann' } })
  expect(bed.machine.auth.users().map(({ name, roles }) => [name, roles])).toEqual([
    ['ann', []],
    ['bob', ['bob']],
  ])
})

test('users and roles survive a restart, a crash and a snapshot', async () => {
  auth.addUser('ann', ['readwrite', 'a', 'b'], ['read', 'x', '\0'])
  auth.addUser('ü'.repeat(2_000))
  auth.enable()
  const before = await bed.machine.fingerprint()
  expect(before).toContain('users [["ann",')
  const copy = await bed.copy()
  expect(await copy.machine.fingerprint()).toBe(before)
  await bed.restart()
  expect(await bed.machine.fingerprint()).toBe(before)
  await bed.crash()
  expect(await bed.machine.fingerprint()).toBe(before)
  expect(auth.apply('ann', { put: put('a', '1') })).toBe('ok')
})

describe('with authentication, a command is applied only if its user may', () => {
  beforeEach(() => {
    auth.addUser('ann', ['readwrite', 'a', 'b'], ['write', 'w'], ['read', 'r', 's'])
    auth.enable()
  })

  test('write the keys', () => {
    expect(auth.apply('ann', { put: put('a1', '') })).toBe('ok')
    expect(auth.apply('ann', { put: put('r', '') })).toBe(permissionDenied.text)
    expect(auth.apply('ann', { deleteRange: del('a', 'b') })).toBe('ok')
    expect(auth.apply('ann', { deleteRange: del('a', 'c') })).toBe(permissionDenied.text)
    expect(auth.apply('ann', { deleteRange: del('a', '\0') })).toBe(permissionDenied.text)
    expect(auth.apply('root', { deleteRange: del('a', '\0') })).toBe('ok')
    expect(bed.rejected({ put: put('a', '') })).toBe('userEmpty')
  })

  test('read the previous values that it returns', () => {
    expect(auth.apply('ann', { put: put('w', '') })).toBe('ok')
    expect(auth.apply('ann', { put: put('w', '', { prevKv: true }) })).toBe(permissionDenied.text)
    expect(auth.apply('ann', { deleteRange: del('w', '', { prevKv: true }) })).toBe(
      permissionDenied.text,
    )
    expect(auth.apply('ann', { deleteRange: del('w') })).toBe('ok')
  })

  test.each<[string, TxnRequest]>([
    ['a compare', txn([compare('w', {})], [op.put('a', '')])],
    ['the branch that does not run', txn([], [op.put('a', '')], [op.put('x', '')])],
    ['a range', txn([], [op.put('a', ''), op.range('a', 'c')])],
    ['a previous value', txn([], [op.put('w', '', { prevKv: true })])],
    ['a deletion', txn([], [op.del('r')])],
    ['a nested transaction', txn([], [op.txn([], [op.txn([], [op.put('x', '')])])])],
    ['a nested compare', txn([], [op.txn([compare('w', {})], [op.put('a', '')])])],
  ])('cause every effect of a transaction: %s', (_, request) => {
    const { revision } = bed.machine.store
    expect(auth.apply('ann', { txn: request })).toBe(permissionDenied.text)
    expect(auth.apply('nobody', { txn: request })).toBe(permissionDenied.text)
    expect(bed.rejected({ txn: request })).toBe('userEmpty')
    expect(bed.machine.store.revision).toBe(revision)
    expect(auth.apply('root', { txn: request })).toBe('ok')
  })

  test('write all keys of the lease that it uses or revokes', () => {
    auth.addUser('bob', ['write', 'b'])
    expect(auth.apply('bob', { leaseGrant: { ID: 1n, TTL: 60 } })).toBe('ok')
    expect(auth.apply('ann', { put: put('a1', '', { lease: 1n }) })).toBe('ok')
    // The second put does not check the keys again.
    expect(auth.apply('ann', { put: put('a2', '', { lease: 1n }) })).toBe('ok')
    expect(auth.apply('bob', { put: put('b', '', { lease: 1n }) })).toBe(permissionDenied.text)
    expect(auth.apply('bob', { leaseRevoke: { ID: 1n } })).toBe(permissionDenied.text)
    expect(auth.apply('root', { put: put('b', '', { lease: 1n }) })).toBe('ok')
    expect(auth.apply('ann', { put: put('a2', '', { lease: 1n }) })).toBe(permissionDenied.text)
    expect(auth.apply('ann', { leaseRevoke: { ID: 1n } })).toBe(permissionDenied.text)
    expect(auth.apply('root', { deleteRange: del('b') })).toBe('ok')
    expect(auth.apply('ann', { leaseRevoke: { ID: 1n } })).toBe('ok')
    expect(bed.rejected({ leaseGrant: { ID: 1n, TTL: 60 } })).toBe('userEmpty')
  })

  test('manage users, alarms and history, which needs the role root', () => {
    const alarm = { memberID: 1n, alarm: AlarmType.NOSPACE }
    for (const command of [
      { auth: { userAdd: { name: 'carl' } } },
      { auth: { disable: {} } },
      { compaction: { revision: 1 } },
      { alarm: { action: AlarmAction.DEACTIVATE, ...alarm } },
    ]) {
      expect(auth.apply('ann', command)).toBe(permissionDenied.text)
      expect(auth.apply('nobody', command)).toBe(etcdErrors.userNotFound.text)
      expect(bed.rejected(command)).toBe('userEmpty')
    }
    expect(auth.apply('ann', { alarm: { action: AlarmAction.GET, ...alarm } })).toBe('ok')
    expect(auth.apply('root', { compaction: { revision: 1 } })).toBe('ok')
    // A member needs no permission for its own commands.
    bed.ok({ alarm: { action: AlarmAction.DEACTIVATE, ...alarm }, isInternal: true })
  })

  test('a command is rejected if users have changed since its token was checked', () => {
    const ann = auth.as('ann')
    const root = auth.as('root')
    auth.addUser('bob')
    expect(describeResult(bed.apply({ put: put('a', ''), ...ann }))).toBe(authOldRevision.text)
    expect(describeResult(bed.apply({ put: put('a', ''), ...root }))).toBe(authOldRevision.text)
    // Administration continues, because each of its commands changes the revision.
    bed.ok({ auth: { roleAdd: { name: 'new' } }, ...root })
    auth.change({ userChangePassword: { name: 'root', hashedPassword: 'bmV3' } })
    const command = { auth: { roleAdd: { name: 'newer' } }, ...root }
    expect(describeResult(bed.apply(command))).toBe(authOldRevision.text)
  })
})

describe('a login', () => {
  const login = (name: string, revision = bed.machine.auth.revision) =>
    bed.apply({ auth: { login: { name, tokenPrefix: 'abc', revision } } })

  test('returns a token, which all members learn from the log', () => {
    expect(describeResult(login('root'))).toBe(etcdErrors.authNotEnabled.text)
    auth.enable()
    const applied = login('root')
    const token = `abc.${applied.index}`
    expect(applied.result).toMatchObject({ ok: true, response: { token } })
    expect(applied.login).toEqual({ username: 'root', token, revision: bed.machine.auth.revision })
  })

  test('is rejected if the user has been deleted or has a new password', () => {
    auth.addUser('ann')
    auth.enable()
    const { revision } = bed.machine.auth
    auth.change({ userChangePassword: { name: 'ann', hashedPassword: 'bmV3' } })
    const applied = login('ann', revision)
    expect([describeResult(applied), applied.login]).toEqual([authOldRevision.text, undefined])
    expect(describeResult(login('ann'))).toBe('ok')
    auth.change({ userDelete: { name: 'ann' } })
    expect(describeResult(login('ann'))).toBe(etcdErrors.authFailed.text)
    auth.change({ userAdd: { name: 'bob', options: { noPassword: true } } })
    expect(describeResult(login('bob'))).toBe(etcdErrors.authFailed.text)
  })
})

describe('the writes of a pipeline', () => {
  let session: SessionBed

  beforeEach(() => {
    auth.addUser('ann', ['readwrite', 'a', 'b'])
    auth.addUser('bob', ['readwrite', 'a', 'b'])
    auth.enable()
    expect(auth.apply('ann', { leaseGrant: { ID: 7n, TTL: 60 } })).toBe('ok')
    session = new SessionBed(bed)
  })

  test('are authorized one by one', () => {
    const calls = [{ put: put('a', '') }, { put: put('x', '') }, { compaction: { revision: 1 } }]
    session.batch(calls, {}, auth.as('ann'))
    expect([1, 2, 3].map((sequence) => session.answer(sequence).error?.text)).toEqual([
      undefined,
      permissionDenied.text,
      permissionDenied.text,
    ])
  })

  test('continue when other users change, but not after their user got a new password', () => {
    const ann = auth.as('ann')
    auth.grant('bob', 'read', 'x')
    session.batch([{ put: put('a', '') }], {}, ann)
    expect(session.answer(1).error).toBeUndefined()
    auth.change({ userChangePassword: { name: 'ann', hashedPassword: 'bmV3' } })
    session.batch([{ put: put('a', '') }], {}, ann)
    expect(session.answer(2).error?.text).toBe(authOldRevision.text)
  })

  test('are rejected in the session of another user, whose responses they would reveal', () => {
    const batch = (...[username]: string[]) =>
      describeResult(session.batch([{ put: put('a', '') }], {}, auth.as(username!)))
    expect([batch('bob'), batch('root'), batch('ann')]).toEqual([
      leaseNotFound.text,
      leaseNotFound.text,
      'ok',
    ])
    expect(describeResult(session.batch([]))).toBe(leaseNotFound.text)
  })
})

test('the state machine reports each change of permissions, in an entry or a snapshot', async () => {
  const bed = await MachineBed.founded(1)
  const users = new AuthBed(bed)
  users.addUser('root')
  users.change({ userGrantRole: { user: 'root', role: 'root' } })
  const reports: boolean[] = []
  bed.machine.onPermissionsChanged = (wasEnabled) => reports.push(wasEnabled)
  users.change({ enable: {} })
  users.apply('root', { put: { key: Buffer.from('k') } })
  users.rejected({ roleDelete: { role: 'unknown' } })
  const [same, ahead] = [await bed.copy(), await bed.copy()]
  same.machine.takeOverFrom(bed.machine)
  expect(reports).toEqual([false])

  new AuthBed(ahead).change({ roleAdd: { name: 'in the snapshot' } })
  ahead.machine.takeOverFrom(same.machine)
  expect(reports).toEqual([false, true])
  new AuthBed(ahead).change({ roleAdd: { name: 'after the snapshot' } })
  expect(reports).toEqual([false, true, true])
})
