/** What clients hold counts against a member's heap, and only the largest of them is refused. */

import { afterEach, expect, test } from '@jest/globals'
import type { CallOptions, Channel } from '../../client/host/transport.js'
import { type Client, type ConclaveError, connect } from '../../client/index.js'
import type { Method } from '../../client/wire/method.js'
import {
  Auth,
  Election,
  Health,
  KV,
  Lease,
  Lock,
  Pipeline,
  Watch,
} from '../../client/wire/methods.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

/** Leaves 500,000 bytes for data and clients. */
const HEAP_BYTES = 2_000_000
const REFUSAL = 'the user shop holds the most'

let sim: ClusterSimulation
let channel: Channel
const clients: Client[] = []

afterEach(async () => {
  for (const client of clients.splice(0)) client.close()
  await sim.stop()
})

async function start(size = 1): Promise<void> {
  sim = new ClusterSimulation(size)
  for (const machine of sim.machines)
    await sim.boot(Object.assign(machine, { heapBytes: HEAP_BYTES }))
  channel = sim.client(await sim.leader())
}

async function startWithUsers(): Promise<void> {
  await start()
  const call = <T>(promise: Promise<T>) => sim.runUntilSettled(promise)
  await call(channel.call(Auth.roleAdd, { name: 'root' }))
  for (const name of ['root', 'shop', 'billing']) {
    await call(channel.call(Auth.userAdd, { name, password: name }))
    await call(channel.call(Auth.userGrantRole, { user: name, role: 'root' }))
  }
  await call(channel.call(Auth.authEnable, {}))
}

async function logIn(name: string): Promise<CallOptions> {
  const login = channel.call(Auth.authenticate, { name, password: name })
  return { metadata: { token: (await sim.runUntilSettled(login)).token } }
}

function createClient(username?: string): Client {
  const client = connect({
    endpoints: sim.machines.map(({ clientUrl }) => clientUrl),
    transport: sim.network.createView('client'),
    clock: sim.clock,
    ...(username && { auth: { username, password: username } }),
  })
  clients.push(client)
  return client
}

/** Opens watches. Returns the errors and events that they report from now on. */
async function watch(client: Client, count: number, key = 'page') {
  const errors: ConclaveError[] = []
  const seen = { errors, puts: 0 }
  const watchers: ReturnType<Client['watch']>[] = []
  for (let i = 0; i < count; i++) {
    const watcher = client.watch(key).on('put', () => void seen.puts++)
    watchers.push(watcher.on('error', (error) => void errors.push(error)))
    // Unread responses count too, and are a large part of so small a heap.
    if (i % 50 === 0) await sim.run(10)
  }
  await sim.run(500)
  return Object.assign(seen, { watchers })
}

const getMemory = (i = 0) => sim.machines[i]!.member!.clientMemory

test('leaked watches are refused, do not move to other members, and spare the same address', async () => {
  await start(3)
  const leaker = createClient()
  const early = await watch(leaker, 1, 'config')
  const leaked = await watch(leaker, 2_000)
  await sim.run(10_000)
  expect(leaked.errors.length).toBeGreaterThan(500)
  expect(leaked.errors[0]).toMatchObject({ code: 'no-space', transient: false })
  const counts = sim.machines.map(({ member }) => member!.watchHub.watcherCount)
  expect(counts.filter((count) => count > 0)).toEqual([2_001 - leaked.errors.length])
  const neighbour = await watch(createClient(), 200, 'config')
  await sim.runUntilSettled(leaker.kv.put('config', 'v'))
  await sim.run(500)
  expect(neighbour).toMatchObject({ errors: [], puts: 200 })
  expect(early).toMatchObject({ errors: [], puts: 1 })
  for (const watcher of leaked.watchers) watcher.close()
  expect((await watch(leaker, 500)).errors).toEqual([])
})

test('one client may use the memory that no other needs, and gives it back for keys', async () => {
  await start()
  const { errors } = await watch(createClient(), 1_300)
  expect(errors).toEqual([])
  for (let i = 0; i < 20; i++) {
    await sim.put(sim.machines[0]!, `${i}`.padEnd(10_000, '.'), 'v')
    await sim.run(200)
  }
  expect(errors.length).toBeGreaterThan(300)
  expect(errors.length).toBeLessThan(600)
})

test('long keys count', async () => {
  await start()
  expect((await watch(createClient(), 30, 'k'.repeat(20_000))).errors.length).toBeGreaterThan(5)
})

test.each<[string, Method<unknown, unknown, 'bidi'>]>(
  [Watch.watch, Lease.leaseKeepAlive, Pipeline.open, Election.observe, Health.watch].map(
    (method) => [method.path, method as never],
  ),
)('leaked streams of %s are refused, and free their memory when they close', async (_, method) => {
  await startWithUsers()
  const controller = new AbortController()
  const options = { ...(await logIn('shop')), signal: controller.signal }
  const texts: string[] = []
  for (let i = 0; i < 250; i++)
    channel.stream(method, options).receive({
      message() {},
      close: (error) => void texts.push(error!.details),
    })
  await sim.run(500)
  expect(texts[0]).toContain(REFUSAL)
  expect((await watch(createClient('billing'), 200)).errors).toEqual([])
  controller.abort()
  clients[0]!.close()
  await sim.run(500)
  expect(getMemory().clients.bytes).toBeLessThan(1_000)
})

test.each([Lock.lock, Election.campaign])('waiters in $path are refused', async (method) => {
  await startWithUsers()
  const options = await logIn('shop')
  const texts: string[] = []
  const name = Buffer.from('name')
  for (let lease = 1n; lease <= 50n; lease++) {
    await sim.runUntilSettled(channel.call(Lease.leaseGrant, { ID: lease, TTL: 600 }, options))
    channel
      .call(method as typeof Lock.lock, { name, lease }, options)
      .catch(({ details }) => texts.push(details))
  }
  await sim.run(500)
  const refusedCount = texts.length
  expect(refusedCount).toBeGreaterThan(0)
  expect((await watch(createClient('billing'), 300)).errors).toEqual([])
  expect(texts.length).toBeGreaterThan(refusedCount)
  for (const text of texts) expect(text).toContain(REFUSAL)
  const queue = { key: name, rangeEnd: Buffer.from('namf'), countOnly: true }
  const { count } = await sim.runUntilSettled(channel.call(KV.range, queue, options))
  expect(count).toBe(50 - texts.length)
})

test('a user that logs in for each call loses its oldest tokens, and other users none', async () => {
  await startWithUsers()
  const [other, first] = [await logIn('billing'), await logIn('shop')]
  for (let i = 0; i < 6; i++) await Promise.all(Array.from({ length: 200 }, () => logIn('shop')))
  const read = (options: CallOptions) =>
    sim.runUntilSettled(channel.call(KV.range, { key: Buffer.from('k') }, options))
  await expect(read(first)).rejects.toThrow('invalid auth token')
  await read(other)
  await read(await logIn('shop'))
  expect(getMemory().findLargest()?.name).toBe('user shop')
})

test('events for a client that does not read stay in the history, and none is lost', async () => {
  await start()
  const [machine] = sim.machines
  const stream = channel.stream(Watch.watch)
  let eventCount = 0
  stream.receive({
    message({ events }) {
      eventCount += events.length
    },
    close() {},
  })
  stream.send({ createRequest: { key: Buffer.from('k'), rangeEnd: Buffer.from('l') } })
  await sim.run(100)
  stream.pause()
  const success = Array.from({ length: 100 }, (_, i) => ({
    requestPut: { key: Buffer.from(`k${i}`), value: Buffer.alloc(20) },
  }))
  for (let i = 0; i < 70; i++) await sim.runUntilSettled(channel.call(KV.txn, { success }))
  expect(machine!.member!.watchHub.stats.queueEvents).toBeLessThan(2_500)
  stream.resume()
  await sim.until('all events', () => eventCount === 7_000)
  expect(getMemory().refusedCount).toBe(0)
})
