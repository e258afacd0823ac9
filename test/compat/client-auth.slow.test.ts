/**
 * The client's authentication against our server and etcd: users, roles and tokens that expire.
 *
 * A token becomes invalid when its member restarts and when any user or role changes. To the
 * client, both look like an expired token.
 */

import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals'
import { type Client, type ConnectOptions, connect } from '../../client/index.js'
import { selectServerPrograms } from '../support/client/server-kind.js'
import { expectFailure, takeEvents } from '../support/outcome.js'
import { ProcessCluster } from '../support/processes/process-cluster.js'

const ROOT = { username: 'root', password: 'the root of it' }
const READER = { username: 'reader', password: 'reads:with:colons' }

describe.each(selectServerPrograms())('authentication against %s', (_name, server) => {
  let cluster: ProcessCluster
  let root: Client
  const open: Client[] = []

  const client = (options: ConnectOptions) => {
    const one = connect({ endpoints: cluster.endpoints, env: {}, ...options })
    open.push(one)
    return one
  }
  /** Invalidates all existing tokens. */
  const invalidateTokens = async () => {
    await root.auth.users.add(`someone ${Math.floor(performance.now())}`, 'x')
  }

  beforeAll(async () => {
    cluster = await ProcessCluster.start(1, {
      server,
      // The lowest cost, because the tests log in often.
      flags: ['--bcrypt-cost', '4'],
    })
    const anonymous = connect({ endpoints: cluster.endpoints, env: {} })
    const { users, roles } = anonymous.auth
    await users.add(ROOT.username, ROOT.password)
    await roles.add('root')
    await users.grantRole('root', 'root')
    await users.add(READER.username, READER.password)
    await roles.add('reads')
    await roles.grant('reads', 'read', { prefix: 'open/' })
    await users.grantRole('reader', 'reads')
    await anonymous.auth.enable()
    anonymous.close()
    root = connect({ endpoints: cluster.endpoints, env: {}, auth: ROOT })
  }, 60_000)
  afterEach(() => {
    for (const one of open.splice(0)) one.close()
  })
  afterAll(async () => {
    root?.close()
    await cluster?.stop()
  }, 60_000)

  test('a client without a user is rejected, and the error says what is missing', async () => {
    const anonymous = client({})
    expect(await expectFailure(anonymous.kv.get('k'))).toMatchObject({ code: 'unauthenticated' })
    expect(await expectFailure(anonymous.kv.put('k', 'v'))).toMatchObject({
      code: 'unauthenticated',
      outcomeUnknown: false,
    })
    expect((await expectFailure(takeEvents(anonymous.watch('k'), 1))).code).toBe('unauthenticated')
  })

  test('a wrong password is rejected at once, for calls and for watches', async () => {
    const auth = { username: 'root', password: 'not this one' }
    const wrong = client({ auth, timeoutMs: 120_000 })
    const error = await expectFailure(wrong.kv.put('k', 'v'))
    expect(error).toMatchObject({ code: 'unauthenticated', outcomeUnknown: false })
    expect(error.message).not.toContain('not this one')
    expect((await expectFailure(wrong.kv.get('k'))).code).toBe('unauthenticated')
    expect((await expectFailure(takeEvents(wrong.watch('k'), 1))).code).toBe('unauthenticated')
    const lost = new Promise((resolve) => {
      wrong.lease.keepAlive(1n, { onLost: resolve })
    })
    expect(await lost).toMatchObject({ code: 'unauthenticated' })
  })

  test('a user may do what its roles allow, and no more', async () => {
    await root.kv.put('open/a', '1')
    for (const env of [
      { CONCLAVE_USER: `${READER.username}:${READER.password}` },
      { ETCDCTL_USER: READER.username, ETCDCTL_PASSWORD: READER.password },
    ]) {
      const reader = client({ env })
      expect((await reader.kv.get('open/a'))?.text()).toBe('1')
      expect(await expectFailure(reader.kv.put('open/a', '2'))).toMatchObject({
        code: 'permission-denied',
        outcomeUnknown: false,
      })
      expect((await expectFailure(reader.kv.get('other'))).code).toBe('permission-denied')
      expect((await expectFailure(reader.auth.users.list())).code).toBe('permission-denied')
      const watcher = reader.watch({ prefix: 'open/' }, { startRevision: 1 })
      expect((await takeEvents(watcher, 1))[0]?.kv.keyString).toBe('open/a')
      expect((await expectFailure(takeEvents(reader.watch('other'), 1))).code).toBe(
        'permission-denied',
      )
    }
  })

  test('users and roles are returned as they were created', async () => {
    const { users, roles } = root.auth
    expect(await users.list()).toEqual(expect.arrayContaining(['root', 'reader']))
    expect(await users.get('reader')).toEqual({ roles: ['reads'] })
    await roles.add('writes')
    await roles.grant('writes', 'write', 'one')
    await roles.grant('writes', 'readwrite', { fromKey: 'z' })
    const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
    const shown = (await roles.get('writes')).permissions.map(({ access, key, rangeEnd }) => [
      access,
      text(key),
      text(rangeEnd),
    ])
    expect(shown).toEqual([
      ['write', 'one', ''],
      ['readwrite', 'z', '\0'],
    ])
    await roles.revoke('writes', { fromKey: 'z' })
    expect((await roles.get('writes')).permissions).toHaveLength(1)
    await users.add('temp', 'x')
    await users.grantRole('temp', 'writes')
    await users.revokeRole('temp', 'writes')
    await users.changePassword('temp', 'y')
    const temp = client({ auth: { username: 'temp', password: 'y' } })
    expect((await expectFailure(temp.kv.get('one'))).code).toBe('permission-denied')
    await users.delete('temp')
    await roles.delete('writes')
    expect(await roles.list()).not.toContain('writes')
    expect((await expectFailure(users.get('temp'))).code).toBe('auth-state')
    expect((await expectFailure(users.add('root', 'x'))).code).toBe('auth-state')
    if ((await root.maintenance.status()).version.startsWith('3.4.'))
      expect((await expectFailure(root.auth.status())).code).toBe('unimplemented')
    else expect(await root.auth.status()).toMatchObject({ enabled: true })
  })

  test('invalid arguments are rejected before anything is sent', async () => {
    const { users, roles } = root.auth
    for (const act of [
      () => users.add('', 'x'),
      () => users.add('a', ''),
      () => users.grantRole('root', ''),
      () => roles.grant('reads', 'all' as never, 'k'),
      () => roles.grant('reads', 'read', ''),
    ])
      expect(await expectFailure(act)).toMatchObject({ code: 'invalid-argument', etcd: undefined })
  })

  test('calls that are rejected because of an outdated token succeed with a new one', async () => {
    const reader = client({ auth: READER, pipeline: 'off' })
    await reader.kv.get('open/a')
    await invalidateTokens()
    await Promise.all(Array.from({ length: 200 }, () => reader.kv.get('open/a')))
    expect(reader.metrics().calls['KV/Range']).toMatchObject({ succeeded: 201, failed: {} })
  })

  test('a write whose token was rejected is retried, because it was not executed', async () => {
    const writer = client({ auth: ROOT })
    await writer.kv.put('counter', '0')
    await invalidateTokens()
    await writer.kv.put('counter', '1')
    expect((await writer.kv.get('counter'))?.version).toBe(2)
    await root.kv.delete('counter')
  })

  test('a watch that starts with an outdated token continues with a new one', async () => {
    const reader = client({ auth: READER })
    const first = reader.watch('open/first')
    await first.created
    await invalidateTokens()
    const second = reader.watch('open/second')
    await second.created
    await root.kv.put('open/first', '1')
    await root.kv.put('open/second', '2')
    expect((await takeEvents(first, 1))[0]?.kv.text()).toBe('1')
    expect((await takeEvents(second, 1))[0]?.kv.text()).toBe('2')
  })

  test('calls, watches and leases continue when the member restarts and forgets their tokens', async () => {
    const one = client({ auth: ROOT, timeoutMs: 20_000 })
    const lease = await one.lease.grant(60)
    const watcher = one.watch('open/after')
    await watcher.created
    await cluster.restart(true)
    // The read finds out that the connection is closed, and is retried. A write would fail.
    await one.kv.get('open/after')
    await one.kv.put('open/after', '1')
    expect((await takeEvents(watcher, 1))[0]?.kv.text()).toBe('1')
    expect(await one.lease.keepAliveOnce(lease.id)).toBe(60)
  }, 40_000)

  test('credentials are ignored by a server without authentication', async () => {
    await root.auth.disable()
    const one = client({ auth: { username: 'who', password: 'ever' } })
    await one.kv.put('k', 'v')
    await one.watch('k').created
    await root.auth.enable()
    expect((await expectFailure(one.kv.get('k'))).code).toBe('unauthenticated')
  })
})
