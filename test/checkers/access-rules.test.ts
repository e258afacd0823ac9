/** Tests the access checker with histories in which a user loses access at 100 ms and revision 5. */

import { describe, expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import { Type } from '../../client/wire/generated/auth.js'
import { type AuthCommand, Command } from '../../client/wire/generated/command.js'
import { bytesOf, range } from '../support/model/requests.js'
import { type AccessRecord, checkAccesses } from './access-rules.js'
import type { CommittedEntry } from './committed.js'

const KEYS = { key: bytesOf('a'), rangeEnd: bytesOf('c') }
const GRANT = { roleGrantPermission: { name: 'r', perm: { permType: Type.READ, ...KEYS } } }
const REVOKE = { roleRevokePermission: { role: 'r', ...KEYS } }

function change(auth: Init<AuthCommand>, atMs = 0, revision = 1): CommittedEntry {
  const result = { ok: true, response: { header: { revision } } } as const
  const command = Command.create({ auth })
  return {
    index: 1,
    term: 1,
    command,
    change: undefined,
    result,
    overQuota: false,
    startedAtMs: atMs,
    atMs,
    member: 'm1',
  }
}

function check(fields: Partial<AccessRecord>, ...changes: CommittedEntry[]): string[] {
  const access: AccessRecord = {
    description: 'a read',
    username: 'u',
    hashedPassword: 'old',
    needs: [['read', range('b')]],
    revision: 5,
    beganMs: 101,
    endedMs: 200,
    ...fields,
  }
  const setup = [
    change({ userAdd: { name: 'u', hashedPassword: 'old' } }),
    change({ roleAdd: { name: 'r' } }),
    change({ userGrantRole: { user: 'u', role: 'r' } }),
    change(GRANT),
  ]
  return checkAccesses([access], [...setup, ...changes]).map(({ rule }) => rule)
}

describe.each<[string, Init<AuthCommand>]>([
  ['a revoked permission', REVOKE],
  ['a revoked role', { userRevokeRole: { name: 'u', role: 'r' } }],
  ['a deleted role', { roleDelete: { role: 'r' } }],
  ['a new password', { userChangePassword: { name: 'u', hashedPassword: 'new' } }],
  ['a deleted user', { userDelete: { name: 'u' } }],
])('%s', (_, auth) => {
  const revocation = change(auth, 100, 5)

  test('forbids later calls, but not concurrent ones', () => {
    expect(check({}, revocation)).toEqual(['access after revocation'])
    expect(check({ beganMs: 99 }, revocation)).toEqual([])
  })

  test('forbids later events, but not earlier ones that arrive late', () => {
    expect(check({ beganMs: undefined, revision: 6 }, revocation)).toEqual([
      'access after revocation',
    ])
    expect(check({ beganMs: undefined }, revocation)).toEqual([])
  })
})

test('a new grant counts only if it comes before the response', () => {
  const revocation = change(REVOKE, 100, 5)
  expect(check({}, revocation, change(GRANT, 199, 5))).toEqual([])
  expect(check({}, revocation, change(GRANT, 201, 5))).toEqual(['access after revocation'])
})

test('a permission covers only its own keys and its own type of access', () => {
  expect(check({ needs: [['read', range('b', 'd')]] })).toEqual(['access never granted'])
  expect(check({ needs: [['write', range('b')]] })).toEqual(['access never granted'])
})
