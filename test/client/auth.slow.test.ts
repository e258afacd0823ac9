/** Users, roles, passwords and tokens. */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { subject } from '../support/client/subject.js'
import { enableAuth, ROOT, removeAuth } from '../support/client/users.js'
import { expectFailure, takeEvents } from '../support/outcome.js'

const READER = { username: 'reader', password: 'reads:with:colons' }

subject(
  'auth',
  (server) => {
    beforeAll(async () => {
      const { auth } = server.client
      await auth.roles.add('reading')
      await auth.roles.grant('reading', 'read', { prefix: 'open/' })
      await auth.users.add(READER.username, READER.password)
      await auth.users.grantRole(READER.username, 'reading')
      await enableAuth(server.client)
    })
    const as = (auth: { username: string; password: string }) => server.connect({ auth })
    const asRoot = () => as(ROOT)
    const invalidateTokens = async () => {
      await asRoot().auth.users.add('passing', 'x')
      await asRoot().auth.users.delete('passing')
    }
    afterAll(async () => {
      await using root = as(ROOT)
      // Another kind of client uses the same server next.
      await removeAuth(root)
    })

    test('root may do everything and read all users and roles', async () => {
      const { kv, auth } = asRoot()
      await kv.put('open/a', '1')
      expect(await auth.users.list()).toEqual(['reader', 'root'])
      expect(await auth.users.get('reader')).toEqual({ roles: ['reading'] })
      const { permissions } = await auth.roles.get('reading')
      expect(permissions.map(({ access, key }) => [access, Buffer.from(key).toString()])).toEqual([
        ['read', 'open/'],
      ])
    })

    test('permissions, roles and users can be added and taken away', async () => {
      const { auth, maintenance } = asRoot()
      const { users, roles } = auth
      await roles.add('writes')
      await roles.grant('writes', 'write', 'one')
      await roles.grant('writes', 'readwrite', { fromKey: 'z' })
      const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
      const { permissions } = await roles.get('writes')
      expect(permissions.map((one) => [one.access, text(one.key), text(one.rangeEnd)])).toEqual([
        ['write', 'one', ''],
        ['readwrite', 'z', '\0'],
      ])
      await roles.revoke('writes', { fromKey: 'z' })
      expect((await roles.get('writes')).permissions).toHaveLength(1)
      await users.add('temp', 'x')
      await users.grantRole('temp', 'writes')
      await users.revokeRole('temp', 'writes')
      await users.changePassword('temp', 'y')
      const temp = as({ username: 'temp', password: 'y' })
      expect((await expectFailure(temp.kv.get('one'))).code).toBe('permission-denied')
      await users.delete('temp')
      await roles.delete('writes')
      expect(await roles.list()).not.toContain('writes')
      expect((await expectFailure(users.get('temp'))).code).toBe('auth-state')
      if ((await maintenance.status()).version.startsWith('3.4.'))
        expect((await expectFailure(auth.status())).code).toBe('unimplemented')
      else expect(await auth.status()).toMatchObject({ enabled: true })
    })

    test.each([
      { CONCLAVE_USER: `${READER.username}:${READER.password}` },
      { ETCDCTL_USER: READER.username, ETCDCTL_PASSWORD: READER.password },
    ])('the user may come from %j', async (env) => {
      const { kv } = server.connect({ env })
      await kv.get('open/a')
      expect((await expectFailure(kv.put('open/a', '2'))).code).toBe('permission-denied')
    })

    test('a user may do what its roles allow, and nothing else', async () => {
      await asRoot().kv.put('open/a', '1')
      const { kv, lease } = as(READER)
      expect((await kv.get('open/a'))?.text()).toBe('1')
      for (const act of [
        () => kv.put('open/a', '2'),
        () => kv.get('closed/a'),
        () => kv.getAll({ all: true }),
        () => as(READER).auth.users.list(),
      ])
        expect(await expectFailure(act)).toMatchObject({
          code: 'permission-denied',
          outcomeUnknown: false,
        })
      expect((await lease.grant(60)).ttlSeconds).toBe(60)
    })

    test('calls without a user, with a wrong password, or with an unknown user are rejected', async () => {
      for (const auth of [
        false as const,
        { ...ROOT, password: 'wrong' },
        { username: 'nobody', password: 'x' },
      ]) {
        const one = server.connect({ auth })
        expect(await expectFailure(one.kv.put('open/a', 'b'))).toMatchObject({
          code: 'unauthenticated',
          outcomeUnknown: false,
        })
        for (const act of [() => one.kv.get('open/a'), () => takeEvents(one.watch('open/a'), 1)])
          expect((await expectFailure(act)).code).toBe('unauthenticated')
      }
    })

    test('maintenance calls without permission are rejected, and their outcome is known', async () => {
      const rejected: readonly [code: string, auth: false | typeof READER][] = [
        ['unauthenticated', false],
        ['permission-denied', READER],
      ]
      for (const [code, auth] of rejected) {
        const { maintenance } = server.connect({ auth })
        for (const act of [
          () => maintenance.snapshot()[Symbol.asyncIterator]().next(),
          () => maintenance.hashKv(),
          () => maintenance.defragment(server.endpoints[0]!),
        ])
          expect(await expectFailure(act)).toMatchObject({ code, outcomeUnknown: false })
      }
    })

    test('a wrong password fails a lease renewal at once, and the error does not show it', async () => {
      const auth = { ...ROOT, password: 'not this one' }
      const { kv, lease } = server.connect({ auth, timeoutMs: 120_000 })
      expect((await expectFailure(kv.put('k', 'v'))).message).not.toContain(auth.password)
      const lost = await new Promise((onLost) => lease.keepAlive(1n, { onLost }))
      expect(lost).toMatchObject({ code: 'unauthenticated' })
    })

    test('a watch also needs permission to read', async () => {
      const reader = as(READER)
      const watcher = reader.watch('open/w')
      await watcher.created
      await asRoot().kv.put('open/w', '1')
      expect((await takeEvents(watcher, 1))[0]?.kv.text()).toBe('1')
      expect((await expectFailure(takeEvents(reader.watch('closed/w'), 1))).code).toBe(
        'permission-denied',
      )
    })

    describe('a token that is no longer valid', () => {
      test('is replaced for calls, watches and lease renewals once the server has forgotten it', async () => {
        const one = server.connect({ auth: ROOT })
        const { id } = await one.lease.grant(60)
        await one.kv.put('open/a', 'before')
        const watcher = one.watch('open/a')
        await watcher.created
        await server.cluster.restart(true)
        // The read finds out that the connection is closed, and is retried. A write would fail.
        await one.kv.get('open/a')
        await one.kv.put('open/a', 'after')
        expect((await takeEvents(watcher, 1))[0]?.kv.text()).toBe('after')
        expect(await one.lease.keepAliveOnce(id)).toBe(60)
      })

      test('is replaced for many reads at once, none of which fails', async () => {
        const reader = server.connect({ auth: READER, pipeline: 'off' })
        await reader.kv.get('open/a')
        await invalidateTokens()
        await Promise.all(Array.from({ length: 200 }, () => reader.kv.get('open/a')))
        expect(reader.metrics().calls['KV/Range']).toMatchObject({ succeeded: 201, failed: {} })
      })

      test('is replaced for a write, which is executed once', async () => {
        const { kv } = asRoot()
        await kv.put(server.keyPrefix, '0')
        await invalidateTokens()
        await kv.put(server.keyPrefix, '1')
        expect((await kv.get(server.keyPrefix))?.version).toBe(2)
      })

      test('is replaced for a new watch, and the earlier watch continues', async () => {
        const reader = as(READER)
        const first = reader.watch('open/first')
        await first.created
        await invalidateTokens()
        const second = reader.watch('open/second')
        await second.created
        await asRoot().kv.put('open/first', '1')
        await asRoot().kv.put('open/second', '2')
        expect((await takeEvents(first, 1))[0]?.kv.text()).toBe('1')
        expect((await takeEvents(second, 1))[0]?.kv.text()).toBe('2')
      })

      test('is replaced once users have changed', async () => {
        const reader = as(READER)
        await reader.kv.get('open/a')
        await asRoot().auth.roles.grant('reading', 'read', 'closed/now-open')
        expect(await reader.kv.get('closed/now-open')).toBeNull()
        await asRoot().auth.users.changePassword('reader', 'changed')
        const error = await expectFailure(async () => {
          await reader.kv.get('open/a')
          await as(READER).kv.get('open/a')
        })
        expect(error.code).toBe('unauthenticated')
        await asRoot().auth.users.changePassword('reader', READER.password)
      })
    })

    test('unknown users and roles, and duplicates, are rejected', async () => {
      const { users, roles } = asRoot().auth
      for (const act of [
        () => users.get('nobody'),
        () => users.add('reader', 'x'),
        () => roles.add('reading'),
        () => roles.get('nothing'),
        () => users.revokeRole('reader', 'root'),
      ])
        expect(await expectFailure(act)).toMatchObject({
          code: 'auth-state',
          outcomeUnknown: false,
        })
      for (const act of [
        () => users.add('', 'x'),
        () => users.add('a', ''),
        () => users.grantRole('root', ''),
        () => roles.grant('reading', 'read', ''),
        () => roles.grant('reading', 'all' as never, 'a'),
      ])
        expect(await expectFailure(act)).toMatchObject({
          code: 'invalid-argument',
          etcd: undefined,
        })
    })

    test('credentials are ignored while authentication is disabled', async () => {
      await asRoot().auth.disable()
      const one = as({ username: 'who', password: 'ever' })
      await one.kv.put('k', 'v')
      await one.watch('k').created
      await asRoot().auth.enable()
      expect((await expectFailure(one.kv.get('k'))).code).toBe('unauthenticated')
    })
  },
  // The cheapest password hash, since hashing is not tested here.
  { flags: ['--bcrypt-cost=4'] },
)
