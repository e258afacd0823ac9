/**
 * A server without authentication responds like etcd to calls to the Auth service, and accepts a
 * client with a configured user.
 */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Method } from '../../client/wire/method.js'
import { Auth } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { connectPatiently } from '../support/client/patient.js'
import { describeWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { type RunningPair, startPair } from './pair-of-servers.js'

const etcd = findEtcd()
const USER = { name: 'app', password: 'secret' }
const key = Buffer.from('k')

const CALLS: readonly (readonly [name: keyof typeof Auth, request?: object])[] = [
  ['authStatus'],
  ['authenticate', USER],
  ['authenticate'],
  ['authEnable'],
  ['authDisable'],
  ['userList'],
  ['userGet', USER],
  ['userDelete', USER],
  ['userChangePassword', USER],
  ['userGrantRole', { user: 'app', role: 'r' }],
  ['userRevokeRole', { name: 'app', role: 'r' }],
  ['userAdd'],
  ['roleList'],
  ['roleGet', { role: 'r' }],
  ['roleDelete', { role: 'r' }],
  ['roleGrantPermission', { name: 'r', perm: { key } }],
  ['roleRevokePermission', { role: 'r', key }],
  ['roleAdd'],
]

describeWithTools({ etcd }, 'the Auth service without users', () => {
  let pair: RunningPair
  beforeAll(async () => {
    pair = await startPair(etcd!, 'memory')
  })
  afterAll(() => pair?.stop())

  test.each(CALLS)('%s %j', async (name, request = {}) => {
    const answer = async (side: 'ours' | 'etcd') => {
      const method = Auth[name] as unknown as Method<object, { header?: object }, 'unary'>
      try {
        const { header, ...rest } = await pair[side].call(method, request)
        return { ...rest, hasHeader: header !== undefined }
      } catch (error) {
        if (!(error instanceof RpcError)) throw error
        return `${error.code} ${error.details}`
      }
    }
    const theirs = await answer('etcd')
    // etcd 3.4 has no AuthStatus.
    if (String(theirs).startsWith(String(Status.UNIMPLEMENTED))) return
    expect(await answer('ours')).toEqual(theirs)
  })

  test('a client with a user can read and write', async () => {
    const client = connectPatiently({
      endpoints: pair.addresses.ours,
      auth: { username: 'app', password: 'secret' },
      env: {},
    })
    await client.kv.put('k', 'v')
    expect((await client.kv.get('k'))?.text()).toBe('v')
    client.close()
  })
})
