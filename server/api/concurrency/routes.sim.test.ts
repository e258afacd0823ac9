/** Tests waiters and observers of the Lock and Election services on a simulated cluster. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { InProcessTransport } from '../../../client/host/transport-inprocess.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { Auth, Election, KV, Lease, Lock } from '../../../client/wire/methods.js'
import { type RpcError, Status } from '../../../client/wire/status.js'
import { AuthCluster, toMetadata } from '../../../test/support/auth/auth-cluster.js'
import { bytesOf } from '../../../test/support/model/requests.js'
import { ClusterSimulation } from '../../../test/support/simulated-cluster/cluster-simulation.js'
import type { MemberOptions } from '../../config/config.js'
import { createKvService } from '../kv.js'
import { createConcurrencyServices } from './routes.js'

const name = bytesOf('q')
const QUEUE = { key: bytesOf('q/'), rangeEnd: bytesOf('q0') }
const DENIED = `${Status.UNKNOWN} ${etcdErrors.permissionDenied.text}`
const STOPPED = `${Status.UNAVAILABLE} ${etcdErrors.stopped.text}`
const EXPIRED = `${Status.UNKNOWN} mutex: session is expired`

let cluster: AuthCluster
let sim: ClusterSimulation

afterEach(() => sim.stop())

/** Starts a cluster with the leases 1 to 3. */
async function start(size = 1, options: MemberOptions = {}): Promise<void> {
  sim = await ClusterSimulation.start(size, options)
  cluster = new AuthCluster(sim)
  for (const ID of [1n, 2n, 3n]) await cluster.asRoot(Lease.leaseGrant, { ID, TTL: 600 })
}

/** Enables authentication, and returns the token of a user with access to the queue only. */
async function enableAuth(): Promise<string> {
  await cluster.addUser('root')
  await cluster.addUser('ann', ['readwrite', 'q/', 'q0'])
  await cluster.asRoot(Auth.authEnable, {})
  cluster.rootToken = await cluster.login('root')
  return cluster.login('ann')
}

const describeError = ({ code, details }: RpcError) => `${code} ${details}`

async function enqueue(
  lease: bigint,
  { method = Lock.lock, token = '', channel = sim.client(sim.machines[0]!) } = {},
) {
  const controller = new AbortController()
  const options = { metadata: toMetadata(token || undefined), signal: controller.signal }
  const waiter = { state: 'waiting', cancel: () => controller.abort() }
  void channel
    .call(method, { name, lease }, options)
    .then(() => 'holding', describeError)
    .then((state) => Object.assign(waiter, { state }))
  await sim.run(200)
  return waiter
}

async function release(lease: bigint, machine = sim.machines[0]!): Promise<void> {
  const key = bytesOf(`q/${lease}`)
  await cluster.call(cluster.rootToken || undefined, Lock.unlock, { key }, machine)
  await sim.run(200)
}

async function listLeases(): Promise<bigint[]> {
  await sim.run(200)
  return (await cluster.asRoot(KV.range, QUEUE)).kvs.map(({ lease }) => lease)
}

/** `received` gets the values and then the status. */
async function observe(token?: string, machine = sim.machines[0]!) {
  const stream = sim.client(machine).stream(Election.observe, { metadata: toMetadata(token) })
  const received: string[] = []
  stream.receive({
    message: ({ kv }) => received.push(Buffer.from(kv!.value).toString().trim()),
    close: (error) => received.push(error === undefined ? 'OK' : describeError(error)),
  })
  stream.send({ name })
  stream.end()
  await sim.run(200)
  return { stream, received }
}

const watchStats = () => sim.machines[0]!.member!.watchHub.stats

describe.each([
  ['Lock', Lock.lock],
  ['Campaign', Election.campaign as unknown as typeof Lock.lock],
])('a waiting %s call', (_, method) => {
  test('keeps waiting for the holder when its predecessor cancels', async () => {
    await start()
    await enqueue(3n, { method })
    const [second, third] = [await enqueue(2n, { method }), await enqueue(1n, { method })]
    second.cancel()
    expect([await listLeases(), third.state]).toEqual([[1n, 3n], 'waiting'])
    await release(3n)
    expect([third.state, watchStats().streams]).toEqual(['holding', 0])
  })

  test('that is cancelled before its write is applied deletes only a key of its own', async () => {
    await start(3)
    const leader = await sim.leader()
    const channel = sim.client(leader)
    const followers = sim.machines.filter((machine) => machine !== leader)
    const cancelEarly = async () => {
      for (const { clock } of followers) clock!.pause()
      const waiter = await enqueue(1n, { method, channel })
      expect(waiter.state).toBe('waiting')
      waiter.cancel()
      await sim.run(10)
      for (const { clock } of followers) clock!.resume()
      return listLeases()
    }
    expect(await cancelEarly()).toEqual([])
    await enqueue(1n, { method })
    expect(await cancelEarly()).toEqual([1n])
  })

  test('does not delay a stop, and keeps its place for a retry on another member', async () => {
    await start(3)
    const [first, other] = sim.machines
    const channel = sim.client(other!)
    await enqueue(1n)
    const waiter = await enqueue(2n, { method })
    const last = await enqueue(3n, { channel })
    const startMs = sim.clock.now()
    await sim.runUntilSettled(first!.member!.drain(5_000))
    expect(sim.clock.now() - startMs).toBeLessThan(100)
    await sim.runUntilSettled(first!.member!.stop())
    const retry = await enqueue(2n, { method, channel })
    await release(1n, other)
    expect([waiter.state, retry.state, last.state]).toEqual([STOPPED, 'holding', 'waiting'])
  })

  test.each(['read', 'write'] as const)('ends when its user may only %s', async (access) => {
    await start()
    const token = await enableAuth()
    await enqueue(1n, { method, token })
    const waiter = await enqueue(2n, { method, token })
    await cluster.addUser('unrelated')
    expect([await listLeases(), waiter.state]).toEqual([[1n, 2n], 'waiting'])
    await cluster.grant('ann', access, 'q/', 'q0')
    // The conditional deletion runs as the user, and needs both permissions.
    expect(await listLeases()).toEqual([1n, 2n])
    expect(waiter.state).toBe(DENIED)
  })

  test('ends when authentication is enabled', async () => {
    await start()
    await enqueue(1n)
    const waiter = await enqueue(2n, { method })
    await enableAuth()
    await sim.run(200)
    expect(waiter.state).toContain(etcdErrors.userEmpty.text)
  })

  test('deletes its key when it is cancelled after its token has expired', async () => {
    await start(1, { authTokenTtlMs: 5_000 })
    const token = await enableAuth()
    await enqueue(1n, { token })
    const waiter = await enqueue(2n, { method, token })
    await sim.run(8_000)
    cluster.rootToken = await cluster.login('root')
    expect(await listLeases()).toEqual([1n, 2n])
    waiter.cancel()
    expect(await listLeases()).toEqual([1n])
  })
})

describe('a lock', () => {
  test('is not granted to a waiter whose key has moved to the end of the queue', async () => {
    await start()
    await enqueue(1n)
    const waiters = [await enqueue(2n), await enqueue(3n)]
    await release(2n)
    waiters.push(await enqueue(2n))
    await release(1n)
    expect(waiters.map(({ state }) => state)).toEqual([EXPIRED, 'holding', 'waiting'])
    expect(await listLeases()).toEqual([2n, 3n])
  })

  test('without a lease is released after 60 seconds', async () => {
    await start()
    await enqueue(0n)
    const waiter = await enqueue(1n)
    await sim.run(58_000)
    expect(waiter.state).toBe('waiting')
    await sim.run(4_000)
    expect(waiter.state).toBe('holding')
  })

  test('can be released while the limit on waiters is reached', async () => {
    await start()
    const { clock } = sim
    const member = sim.machines[0]!.member!
    const routes = createConcurrencyServices(member, clock, createKvService(member, clock), 1)
    const channel = new InProcessTransport({ clock, services: () => routes }).connect('any')
    await enqueue(1n, { channel })
    const [waiter, rejected] = [await enqueue(2n, { channel }), await enqueue(3n, { channel })]
    expect(rejected.state).toContain(etcdErrors.requestTooManyRequests.text)
    await sim.runUntilSettled(channel.call(Lock.unlock, { key: bytesOf('q/1') }))
    expect([await listLeases(), waiter.state]).toEqual([[2n], 'holding'])
  })

  test('with 1,000 waiters wakes one of them for each release', async () => {
    await start()
    await enqueue(1n)
    const channel = sim.client(sim.machines[0]!)
    const granted: Uint8Array[] = []
    for (let i = 0; i < 1_000; i++)
      channel.call(Lock.lock, { name }).then(({ key }) => granted.push(key), describeError)
    await sim.until('all calls to wait', () => watchStats().watchers === 1_000)
    await release(1n)
    for (let count = 1; count <= 5; count++) {
      expect([granted.length, watchStats().events]).toEqual([count, count])
      await cluster.asRoot(Lock.unlock, { key: granted.at(-1)! })
      await sim.run(200)
    }
  })
})

describe('a waiter and an observer on a follower', () => {
  async function startWaiting() {
    await start(3, { snapshotCount: 10, snapshotCatchupEntries: 2 })
    const leader = await sim.leader()
    const follower = sim.machines.find((machine) => machine !== leader)!
    await sim.put(leader, 'q/1', 'first')
    await sim.put(leader, 'q/2', 'second')
    const waiter = await enqueue(2n, { channel: sim.client(follower) })
    return { leader, follower, waiter, ...(await observe(undefined, follower)) }
  }

  test('continue after a leader change', async () => {
    const { leader, waiter, received } = await startWaiting()
    await sim.kill(leader)
    await release(1n, await sim.leader())
    expect([waiter.state, received]).toEqual(['holding', ['first', 'second']])
  })

  test.each([
    { isReleased: true, isCompacted: false },
    { isReleased: true, isCompacted: true },
    { isReleased: false, isCompacted: true },
  ])('continue after a snapshot: %j', async ({ isReleased, isCompacted }) => {
    const { leader, follower, waiter, received } = await startWaiting()
    const { machine } = follower.member!
    const others = sim.machines.filter((other) => other !== follower).map((other) => other.name)
    sim.network.isolate(follower.name, others)
    if (isReleased) await release(1n, leader)
    for (let i = 0; i < 60; i++) {
      await sim.put(leader, 'other', '')
      if (isCompacted && i === 20)
        await cluster.call(undefined, KV.compact, { revision: 20 }, leader)
      await sim.run(100)
    }
    // Watches resume before the snapshot file is deleted, and reads only afterwards.
    follower.disk.delay = async ({ operation }) => {
      if (operation === 'remove')
        await new Promise<void>((resolve) => sim.clock.after(100, resolve))
    }
    sim.network.heal()
    await sim.until('the snapshot', () => follower.member!.machine !== machine)
    await sim.run(2_000)
    expect(waiter.state).toBe(isReleased ? 'holding' : 'waiting')
    await release(1n, leader)
    expect([waiter.state, received]).toEqual(['holding', ['first', 'second']])
  })
})

describe('an observer', () => {
  test('that reads slowly gets every value in order, and leaves no watch behind', async () => {
    await start()
    const { stream, received } = await observe()
    stream.pause()
    const values = Array.from({ length: 100 }, (_, i) => String(i))
    for (const value of values) await sim.put(sim.machines[0]!, 'q/1', value.padEnd(50_000))
    expect(watchStats().events).toBeLessThan(values.length)
    stream.resume()
    await sim.run(1_000)
    expect(received).toEqual(values)
    stream.fail(etcdErrors.canceled.error())
    await sim.run(200)
    expect(watchStats().streams).toBe(0)
  })

  test('ends when it loses its permission, and when the member stops', async () => {
    await start()
    const [ann, root] = [await observe(await enableAuth()), await observe(cluster.rootToken)]
    await cluster.asRoot(Election.campaign, { name, lease: 1n, value: bytesOf('a') })
    await cluster.asRoot(Auth.roleDelete, { role: 'ann' })
    await cluster.asRoot(Election.campaign, { name, lease: 1n, value: bytesOf('b') })
    await sim.runUntilSettled(sim.machines[0]!.member!.stop())
    await sim.run(200)
    expect(ann.received).toEqual(['a', 'OK'])
    expect(root.received).toEqual(['a', 'b', STOPPED])
  })
})
