/** Our server and an etcd with the same keys accept and reject the same JSON web tokens. */

import { afterAll, expect, jest, test } from '@jest/globals'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { Auth, KV } from '../../client/wire/methods.js'
import type { RpcError } from '../../client/wire/status.js'
import type { SignMethod } from '../../server/host/auth/jwt.js'
import { enableUsers, ROOT, USER } from '../support/auth/enable-users.js'
import { decodeClaims, JwtFiles, makeToken } from '../support/auth/jwt-files.js'
import { cleanups } from '../support/cleanups.js'
import { put, range } from '../support/model/requests.js'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  type ServerProgram,
} from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'

jest.setTimeout(120_000)

const etcd = findEtcd()
/** Debian's etcd 3.4 does not have EdDSA. */
const METHODS: SignMethod[] = ['RS256', 'PS384', 'ES512', 'HS256']
if (process.env['ETCD_BIN'] !== undefined) METHODS.push('EdDSA')

const files = new JwtFiles()
afterAll(() => files.remove())

async function start(server: ServerProgram, option: string) {
  const flags = [`--auth-token=${option}`, '--bcrypt-cost=4']
  const cluster = await ProcessCluster.start(1, { server, flags })
  const channel = new GrpcTransport().connect(cluster.endpoints[0]!)
  cleanups.push(
    () => channel.close(),
    () => cluster.stop(),
  )
  await enableUsers({ endpoints: cluster.endpoints })
  const describe = (call: Promise<unknown>) =>
    call.then(
      () => 'ok',
      ({ code, details }: RpcError) => `${code} ${details}`,
    )
  return {
    login: async ({ username: name, password } = USER) =>
      (await channel.call(Auth.authenticate, { name, password })).token,
    write: (token: string, key = 'app/a') =>
      describe(channel.call(KV.put, put(key, ''), { metadata: { token } })),
    read: (token: string) =>
      describe(channel.call(KV.range, range('app/a'), { metadata: { token } })),
    addRole: (token: string, name: string) =>
      describe(channel.call(Auth.roleAdd, { name }, { metadata: { token } })),
  }
}

async function startBoth(option: string) {
  return [await start(OUR_COMMAND, option), await start(etcdServer(etcd!), option)] as const
}

describeWithTools({ etcd }, 'beside etcd', () => {
  test.each(METHODS)('each server accepts the %s tokens of the other', async (method) => {
    const [ours, theirs] = await startBoth(files.createOption(method))
    const [ourToken, theirToken] = [await ours.login(), await theirs.login()]
    expect(decodeClaims(ourToken)).toEqual({ ...decodeClaims(theirToken), exp: expect.any(Number) })
    expect([await ours.write(theirToken), await theirs.write(ourToken)]).toEqual(['ok', 'ok'])
    expect(await ours.write(theirToken, 'other')).toBe('7 etcdserver: permission denied')
  })

  test('both servers respond alike to invalid and outdated tokens', async () => {
    for (const server of await startBoth(files.createOption('HS256'))) {
      const token = await server.login()
      const claims = decodeClaims(token)
      for (const invalid of [
        makeToken(claims, 'none'),
        makeToken({ ...claims, exp: 1 }),
        makeToken(claims, 'HS256', 'another secret'),
        token.slice(0, -5),
      ])
        expect(await server.write(invalid)).toBe('16 etcdserver: invalid auth token')
      expect(await server.write(makeToken({ ...claims, username: 'nobody' }))).toBe(
        '7 etcdserver: permission denied',
      )
      expect(await server.write(makeToken({ username: claims.username, revision: 1e9 }))).toBe('ok')
      const root = await server.login(ROOT)
      expect([await server.addRole(root, 'a'), await server.addRole(root, 'b')]).toEqual([
        'ok',
        'ok',
      ])
      const old = '3 etcdserver: revision of auth store is old'
      expect([await server.write(token), await server.read(token)]).toEqual([old, old])
      expect(await server.read(await server.login())).toBe('ok')
    }
  })

  test.each([
    [
      'only a public key',
      `jwt,sign-method=ES256,pub-key=${files.createPair('ES256').pub}`,
      /verify-only key/,
    ],
    ['no type of tokens', '', /authentication failed/],
  ])('with %s, both servers refuse logins', async (_, option, message) => {
    for (const server of await startBoth(option))
      await expect(server.login()).rejects.toThrow(message)
  })
})
