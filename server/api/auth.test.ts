/** Tests logins, tokens and the permissions of calls on a simulated cluster. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { MessageStream } from '../../client/host/calls/stream.js'
import { encodeBytes, type Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { PipelineAnswer, PipelineCall } from '../../client/wire/generated/pipeline.js'
import type { WatchRequest, WatchResponse } from '../../client/wire/generated/rpc.js'
import type { Method } from '../../client/wire/method.js'
import {
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
  Pipeline,
  Watch,
} from '../../client/wire/methods.js'
import { AuthCluster, toMetadata } from '../../test/support/auth/auth-cluster.js'
import { bytesOf, op, put, range, txn } from '../../test/support/model/requests.js'
import { SeededRandom } from '../../test/support/random.js'
import type { MemberMachine } from '../../test/support/simulated-cluster/cluster-simulation.js'
import { createCheckedUnaryRoute } from './checked-routes.js'
import { createClientServices } from './services.js'

const { userEmpty, permissionDenied, invalidAuthToken, authFailed } = etcdErrors

let cluster: AuthCluster

afterEach(async () => {
  await cluster.sim.stop()
})

describe('a token', () => {
  test('is accepted by all members, even by one that has not applied the login yet', async () => {
    cluster = await AuthCluster.start(3)
    const leader = await cluster.sim.leader()
    const token = await cluster.login('root', 'root', leader)
    for (const machine of cluster.machines) {
      const { count } = await cluster.call(token, KV.range, range('a'), machine)
      expect(count).toBe(0)
    }
    const [follower] = cluster.machines.filter((machine) => machine !== leader)
    const index = follower!.member!.machine.appliedIndex
    const early = `abcdefghijklmnop.${index + 1_000}`
    expect(await cluster.outcome(early, KV.range, range('a'), follower)).toBe(invalidAuthToken.text)
  })

  test('expires if it is not used, and not while it is used', async () => {
    cluster = await AuthCluster.start(1, { authTokenTtlMs: 10_000 })
    const [used, unused] = [await cluster.login('root'), await cluster.login('root')]
    for (let i = 0; i < 4; i++) {
      await cluster.sim.run(6_000)
      await cluster.call(used, KV.range, range('a'))
    }
    expect(await cluster.outcome(unused, KV.range, range('a'))).toBe(invalidAuthToken.text)
  })

  test('becomes invalid when its user gets a new password, is deleted, or the member restarts', async () => {
    cluster = await AuthCluster.start(1)
    await cluster.addUser('ann', ['read', 'a'])
    const read = async (token: string) => cluster.outcome(token, KV.range, range('a'))
    const first = await cluster.login('ann')
    await cluster.asRoot(Auth.roleAdd, { name: 'other' })
    expect(await read(first)).toBe('ok')
    await cluster.asRoot(Auth.userChangePassword, { name: 'ann', password: 'new' })
    expect(await read(first)).toBe(invalidAuthToken.text)
    const second = await cluster.login('ann', 'new')
    await cluster.asRoot(Auth.userDelete, { name: 'ann' })
    await cluster.asRoot(Auth.userAdd, { name: 'ann', password: 'ann' })
    await cluster.asRoot(Auth.userGrantRole, { user: 'ann', role: 'ann' })
    expect(await read(second)).toBe(invalidAuthToken.text)
    const [machine] = cluster.machines
    await cluster.sim.runUntilSettled(machine!.member!.commit())
    await cluster.sim.kill(machine!)
    await cluster.sim.boot(machine!)
    await cluster.sim.leader()
    expect(await read(cluster.rootToken)).toBe(invalidAuthToken.text)
    expect(await read(await cluster.login('ann'))).toBe('ok')
  })

  test('cannot be taken from the log', async () => {
    cluster = await AuthCluster.start(1)
    const [letters, index] = cluster.rootToken.split('.')
    const log = (await cluster.sim.runUntilSettled(readLog(cluster.machines[0]!))).toString(
      'latin1',
    )
    expect(log.includes(letters!)).toBe(false)
    const digest = log.match(/[0-9a-f]{64}/g)!.at(-1)
    expect(await cluster.outcome(`${digest}.${index}`, KV.range, range('a'))).toBe(
      invalidAuthToken.text,
    )
    expect(await cluster.outcome(cluster.rootToken, KV.range, range('a'))).toBe('ok')
  })

  test('can be sent like an HTTP bearer token', async () => {
    cluster = await AuthCluster.start(1)
    const metadata = { authorization: `Bearer ${cluster.rootToken}` }
    const call = cluster.sim.client(cluster.machines[0]!).call(KV.range, range('a'), { metadata })
    expect((await cluster.sim.runUntilSettled(call)).count).toBe(0)
  })
})

describe('a login', () => {
  test('fails with a wrong password, for an unknown user and without a password', async () => {
    cluster = await AuthCluster.start(1)
    await cluster.asRoot(Auth.userAdd, { name: 'cert', options: { noPassword: true } })
    const login = (name: string, password: string) =>
      cluster.outcome(undefined, Auth.authenticate, { name, password })
    expect(await login('root', 'wrong')).toBe(authFailed.text)
    expect(await login('nobody', 'nobody')).toBe(authFailed.text)
    expect(await login('cert', '')).toMatch(/password was given for no password user/)
    await cluster.asRoot(Auth.authDisable, {})
    expect(await login('root', 'root')).toBe(etcdErrors.authNotEnabled.text)
  })

  test('accepts passwords of up to 72 bytes, and the log contains only their hashes', async () => {
    cluster = await AuthCluster.start(1)
    const password = 'ü'.repeat(36)
    await cluster.asRoot(Auth.userAdd, { name: 'ann', password })
    await cluster.login('ann', password)
    const tooLong = { name: 'bob', password: `${password}!` }
    expect(await cluster.outcome(cluster.rootToken, Auth.userAdd, tooLong)).toBe(
      'bcrypt: password length exceeds 72 bytes',
    )
    const log = await cluster.sim.runUntilSettled(readLog(cluster.machines[0]!))
    expect(log.includes('ann')).toBe(true)
    expect(log.includes(password)).toBe(false)
  })
})

/** Reads all segments of a member's log. */
async function readLog({ disk }: MemberMachine): Promise<Buffer> {
  const mount = disk.mount()
  const directory = '/data/member/log'
  const parts = (await mount.list(directory)).map(async (name) => {
    const file = await mount.open(`${directory}/${name}`, 'read')
    const bytes = await file.readAt(0, file.size)
    await file.close()
    return bytes
  })
  return Buffer.concat(await Promise.all(parts))
}

describe('with authentication', () => {
  beforeEach(async () => {
    cluster = await AuthCluster.start(1)
    await cluster.addUser('ann', ['readwrite', 'a', 'b'])
  })

  test('every method but those for logging in needs a token', async () => {
    const { member, clock } = cluster.machines[0]!
    const routes = createClientServices(member!, {
      clock: clock!,
      random: new SeededRandom(1),
    })
    const open: string[] = []
    for (const { method, unary } of routes) {
      if (unary === undefined) continue
      const unaryMethod = method as Method<object, object, 'unary'>
      const request = {
        key: bytesOf('a'),
        name: 'root',
        role: 'root',
        leader: { key: bytesOf('a') },
      }
      const outcome = await cluster.outcome(undefined, unaryMethod, request)
      if (outcome !== userEmpty.text) open.push(`${method.path}: ${outcome}`)
    }
    expect(open).toEqual([
      '/etcdserverpb.Auth/AuthStatus: ok',
      `/etcdserverpb.Auth/Authenticate: ${authFailed.text}`,
      '/grpc.health.v1.Health/Check: ok',
      '/grpc.health.v1.Health/List: ok',
    ])
  })

  test('a method without an access rule cannot be served', () => {
    const method = { ...KV.range, path: '/etcdserverpb.KV/New' }
    expect(() => createCheckedUnaryRoute(cluster.machines[0]!.member!, method, () => ({}))).toThrow(
      'has no access rule',
    )
  })

  test('the certificate of a JSON gateway is not the user of its calls', () => {
    const { authentication } = cluster.machines[0]!.member!
    const identify = (metadata = {}) => authentication.identify({ metadata, commonName: 'root' })
    expect(identify()).toMatchObject({ username: 'root' })
    expect(identify({ 'grpcgateway-accept': '*/*' })).toEqual({ username: '', revision: 0 })
  })

  test('a transaction cannot attach a key to a lease that has keys of other users', async () => {
    await cluster.asRoot(Lease.leaseGrant, { ID: 5n, TTL: 60 })
    const ann = await cluster.login('ann')
    const attach = txn([], [op.txn([], [op.put('a', '', { lease: 5n })])])
    expect(await cluster.outcome(ann, KV.txn, attach)).toBe('ok')
    await cluster.asRoot(KV.put, put('x', '', { lease: 5n }))
    expect(await cluster.outcome(ann, KV.txn, attach)).toBe(permissionDenied.text)
  })

  test('a call with an invalid token is rejected, even if it needs no permission', async () => {
    for (const method of [KV.range, KV.put, Auth.authStatus, Cluster.memberList])
      expect(await cluster.outcome('x.1', method as typeof KV.range, { key: bytesOf('a') })).toBe(
        invalidAuthToken.text,
      )
  })

  test('an invalid request gets the same error as without authentication', async () => {
    expect(await cluster.outcome(undefined, KV.range, {})).toBe(etcdErrors.emptyKey.text)
    expect(await cluster.outcome(undefined, KV.put, {})).toBe(etcdErrors.emptyKey.text)
    expect(await cluster.outcome(undefined, KV.txn, txn([], [op.range('')]))).toBe(
      etcdErrors.emptyKey.text,
    )
  })

  test('a user reads and writes the keys that its roles allow', async () => {
    const ann = await cluster.login('ann')
    const outcomes = [
      await cluster.outcome(ann, KV.put, put('a', '1')),
      await cluster.outcome(ann, KV.put, put('b', '1')),
      await cluster.outcome(ann, KV.range, range('a', 'b')),
      await cluster.outcome(ann, KV.range, range('a', 'c')),
      await cluster.outcome(ann, KV.txn, txn([], [op.range('a')])),
      await cluster.outcome(ann, KV.txn, txn([], [op.range('a')], [op.range('c')])),
    ]
    const { text } = permissionDenied
    expect(outcomes).toEqual(['ok', text, 'ok', text, 'ok', text])
  })

  test('a user reads itself and its roles, and nothing else about users', async () => {
    const ann = await cluster.login('ann')
    expect((await cluster.call(ann, Auth.userGet, { name: 'ann' })).roles).toEqual(['ann'])
    expect((await cluster.call(ann, Auth.roleGet, { role: 'ann' })).perm).toHaveLength(1)
    const { text } = permissionDenied
    expect(await cluster.outcome(ann, Auth.userGet, { name: 'root' })).toBe(text)
    expect(await cluster.outcome(ann, Auth.roleGet, { role: 'root' })).toBe(text)
    expect(await cluster.outcome(ann, Auth.userList, {})).toBe(text)
    expect(await cluster.outcome(ann, Auth.roleList, {})).toBe(text)
  })

  test('the keys of a lease need permission: to read for listing them, to write for renewing', async () => {
    await cluster.addUser('bob', ['read', 'a', 'b'])
    const [ann, bob] = [await cluster.login('ann'), await cluster.login('bob')]
    const lease = { ID: 5n }
    await cluster.call(bob, Lease.leaseGrant, { ...lease, TTL: 60 })
    expect(await cluster.outcome(bob, Lease.leaseTimeToLive, { ...lease, keys: true })).toBe('ok')
    expect(await renew(bob, lease.ID)).toBe(60)
    await cluster.call(ann, KV.put, put('a', '', { lease: lease.ID }))
    expect(await cluster.outcome(bob, Lease.leaseLeases, {})).toBe('ok')
    expect(await renew(bob, lease.ID)).toBe(permissionDenied.text)
    expect(await renew(ann, lease.ID)).toBe(60)
    expect(await cluster.outcome(bob, Lease.leaseRevoke, lease)).toBe(permissionDenied.text)
    await cluster.asRoot(KV.put, put('x', '', { lease: lease.ID }))
    const { text } = permissionDenied
    expect(await cluster.outcome(ann, Lease.leaseTimeToLive, { ...lease, keys: true })).toBe(text)
    expect(await cluster.outcome(ann, Lease.leaseTimeToLive, lease)).toBe('ok')
    expect(await cluster.outcome(ann, Lease.leaseLeases, {})).toBe(text)
  })

  test('an expired lease is revoked without the permission of any user', async () => {
    await cluster.asRoot(Lease.leaseGrant, { ID: 5n, TTL: 2 })
    await cluster.asRoot(KV.put, put('x', '', { lease: 5n }))
    await cluster.sim.run(5_000)
    expect((await cluster.asRoot(KV.range, range('x'))).count).toBe(0)
  })

  test('only root may use the maintenance calls that reveal or change the whole store', async () => {
    const ann = await cluster.login('ann')
    const { text } = permissionDenied
    expect(await cluster.outcome(ann, Maintenance.hashKV, {})).toBe(text)
    expect(await cluster.outcome(ann, Maintenance.moveLeader, { targetID: 1n })).toBe(text)
    expect(await cluster.outcome(ann, KV.compact, { revision: 1 })).toBe(text)
    expect(await cluster.outcome(ann, Cluster.memberRemove, { ID: 1n })).toBe(text)
    expect(await cluster.outcome(ann, Maintenance.status, {})).toBe('ok')
  })
})

/** Sends one keep-alive. Returns the new TTL, or the text of the error. */
async function renew(token: string, ID: bigint): Promise<number | string> {
  const [machine] = cluster.machines
  const options = { metadata: toMetadata(token) }
  const stream = cluster.sim.client(machine!).stream(Lease.leaseKeepAlive, options)
  const renewed = new Promise<number | string>((resolve) => {
    stream.receive({
      message: ({ TTL }) => resolve(TTL),
      close: (error) => resolve(error?.details ?? 'closed'),
    })
  })
  stream.send({ ID })
  const outcome = await cluster.sim.runUntilSettled(renewed)
  stream.end()
  return outcome
}

describe('a watch', () => {
  let stream: MessageStream<WatchResponse, Init<WatchRequest>>
  let responses: WatchResponse[]

  const open = (token: string | undefined) => {
    responses = []
    const options = { metadata: toMetadata(token) }
    stream = cluster.sim.client(cluster.machines[0]!).stream(Watch.watch, options)
    stream.receive({ message: (response) => responses.push(response), close: () => {} })
  }
  const create = async (key: string, end = '') => {
    stream.send({ createRequest: { key: bytesOf(key), rangeEnd: bytesOf(end) } })
    const count = responses.length
    await cluster.sim.until('a response', () => responses.length > count)
    const { watchId, canceled, cancelReason } = responses.at(-1)!
    return canceled ? cancelReason : watchId
  }
  const DENIED = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied'
  const EMPTY = 'rpc error: code = InvalidArgument desc = etcdserver: user name is empty'

  beforeEach(async () => {
    cluster = await AuthCluster.start(1)
    await cluster.addUser('ann', ['read', 'a', 'b'])
  })

  test('is canceled at once if its user may not read the keys', async () => {
    open(await cluster.login('ann'))
    expect([await create('a'), await create('c'), await create('a', '\0')]).toEqual([
      0,
      DENIED,
      DENIED,
    ])
    open(undefined)
    expect(await create('a')).toBe(EMPTY)
    open('x.1')
    expect(await create('a')).toMatch(/Unauthenticated desc = etcdserver: invalid auth token/)
  })

  test('is canceled when its user loses the permission, and continues after other changes', async () => {
    await cluster.grant('ann', 'read', 'k')
    open(await cluster.login('ann'))
    expect([await create('a'), await create('k')]).toEqual([0, 1])
    await cluster.addUser('bob')
    await cluster.asRoot(KV.put, put('k', '1'))
    await cluster.asRoot(Auth.roleRevokePermission, { role: 'ann', key: bytesOf('k') })
    await cluster.sim.run(10)
    await cluster.asRoot(KV.put, put('k', '2'))
    await cluster.asRoot(KV.put, put('a', '3'))
    await cluster.sim.run(10)
    const seen = responses
      .slice(2)
      .map(({ watchId, canceled, cancelReason, events }) => [
        watchId,
        canceled ? cancelReason : Buffer.from(events[0]!.kv!.value).toString(),
      ])
    expect(seen).toEqual([
      [1, '1'],
      [1, DENIED],
      [0, '3'],
    ])
    await cluster.asRoot(Auth.userDelete, { name: 'ann' })
    await cluster.sim.run(10)
    expect(responses.at(-1)).toMatchObject({ watchId: 0, canceled: true, cancelReason: DENIED })
  })

  test('gets no event of a write that is applied together with the deletion of its user', async () => {
    open(await cluster.login('ann'))
    await create('a')
    const channel = cluster.sim.client(cluster.machines[0]!)
    const options = { metadata: toMetadata(cluster.rootToken) }
    await cluster.asRoot(Lease.leaseGrant, { ID: 5n, TTL: 60 })
    await cluster.asRoot(KV.put, put('a', '1', { lease: 5n }))
    await cluster.sim.runUntilSettled(
      Promise.all([
        channel.call(Auth.userDelete, { name: 'ann' }, options),
        channel.call(Lease.leaseRevoke, { ID: 5n }, options),
      ]),
    )
    await cluster.sim.run(10)
    expect(responses.slice(2)).toMatchObject([{ canceled: true, cancelReason: DENIED }])
  })

  test('gets no event in a snapshot in which its user has lost the permission', async () => {
    await cluster.sim.stop()
    cluster = await AuthCluster.start(3, { snapshotCount: 10, snapshotCatchupEntries: 1 })
    const { sim, rootToken } = cluster
    await cluster.addUser('ann', ['read', 'a'])
    open(await cluster.login('ann'))
    await create('a')
    sim.network.isolate('m1', ['m2', 'm3'])
    const leader = await sim.leader(sim.machines.slice(1))
    await cluster.call(rootToken, Auth.userRevokeRole, { name: 'ann', role: 'ann' }, leader)
    for (let i = 0; i < 30; i++) await cluster.call(rootToken, KV.put, put('a', `${i}`), leader)
    await sim.run(1_000)
    expect(leader.member!.raft.firstIndex).toBeGreaterThan(sim.machines[0]!.member!.raft.commit + 2)
    sim.network.heal()
    await sim.until('a response', () => responses.length > 1)
    expect(responses.slice(1)).toMatchObject([{ canceled: true, cancelReason: DENIED }])
  })

  test('without a user is canceled when authentication is enabled', async () => {
    await cluster.asRoot(Auth.authDisable, {})
    open(undefined)
    expect(await create('a')).toBe(0)
    await cluster.call(undefined, Auth.authEnable, {})
    await cluster.sim.run(10)
    expect(responses.at(-1)).toMatchObject({ watchId: 0, canceled: true, cancelReason: EMPTY })
  })
})

describe('a pipeline', () => {
  /** Opens a pipeline, sends calls and returns the errors of their answers, or of the stream. */
  const send = async (
    token: string | undefined,
    session: bigint,
    ...calls: Init<PipelineCall>[]
  ) => {
    const options = { metadata: toMetadata(token) }
    const stream = cluster.sim.client(cluster.machines[0]!).stream(Pipeline.open, options)
    const answers: string[] = []
    stream.receive({
      message({ welcome, answers: received }) {
        if (welcome !== undefined)
          stream.send({ calls: calls.map((call) => encodeBytes(PipelineCall, call)) })
        for (const bytes of received)
          answers.push(PipelineAnswer.decode(bytes, undefined, -1).error?.text ?? 'ok')
      },
      close: (error) => answers.push(error?.details ?? 'closed'),
    })
    stream.send({ hello: { session } })
    await cluster.sim.until('all answers', () => answers.length > 0)
    await cluster.sim.run(100)
    stream.end()
    return answers
  }

  test('authorizes each call for the user of the stream', async () => {
    cluster = await AuthCluster.start(1)
    await cluster.addUser('ann', ['readwrite', 'a', 'b'])
    await cluster.addUser('bob', ['readwrite', 'a', 'b'])
    const [ann, bob] = [await cluster.login('ann'), await cluster.login('bob')]
    await cluster.call(ann, Lease.leaseGrant, { ID: 7n, TTL: 60 })
    const { text } = permissionDenied
    const answers = await send(
      ann,
      7n,
      { range: range('a') },
      { range: range('x') },
      { sequence: 1, put: put('a', '1') },
      { sequence: 2, put: put('x', '1') },
      { sequence: 3, deleteRange: { key: bytesOf('a'), prevKv: true } },
    )
    expect(answers).toEqual(['ok', text, 'ok', text, 'ok'])
    // The session keeps the deleted value for ann.
    const repeated = { sequence: 3, deleteRange: { key: bytesOf('a'), prevKv: true } }
    expect(await send(bob, 7n, repeated)).toEqual([etcdErrors.leaseNotFound.text])
    expect(await send(undefined, 0n, { range: range('a') })).toEqual([userEmpty.text])
  })
})
