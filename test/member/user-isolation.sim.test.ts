/** The limits of users, and the owners of leases. */

import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Client, compare, op } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import { readUsers } from '../../doctor/internal.js'
import { Coordinator, Mutex } from '../../recipes/index.js'
import { collectUserMetrics } from '../../server/http/monitoring/user-metrics.js'
import { Backend } from '../../server/storage/backend.js'
import { UsersSimulation } from '../support/simulated-cluster/users-simulation.js'

const VALUE = 'x'.repeat(1_000)
const BYTES = 100_000

let sim: UsersSimulation
afterEach(() => {
  jest.restoreAllMocks()
  return sim.stop()
})

/** Repeats a call until it is refused. */
async function fill(add: (i: number) => Promise<unknown>) {
  let count = 0
  const repeat = async () => {
    for (; count < 2_000; count++) await add(count)
  }
  const error = await sim.failure(repeat())
  expect(error).toMatchObject({ code: 'no-space', outcomeUnknown: false })
  return { count, message: error.message }
}

const fillWithPuts = (client: Client) => fill((i) => client.kv.put(`shop/${i}`, VALUE))

async function listUsages(client = sim.root) {
  const { usages } = await sim.settle(readUsers(client))
  return Object.fromEntries(usages.map((usage) => [usage.users.join('+'), usage]))
}

describe.each(['auto', 'off'] as const)('with pipeline: %s', (pipeline) => {
  test.each<[string, number, (client: Client, i: number) => Promise<unknown>]>([
    ['bytes', BYTES, (client, i) => client.kv.put(`shop/${i}`, VALUE)],
    ['bytes', BYTES, (client, i) => client.kv.put('shop/one', VALUE.repeat(i))],
    ['keys', 100, (client, i) => client.kv.put(`shop/${i}`, '', { ttlSeconds: 300 })],
    ['leases', 50, (client) => client.lease.grant(3_600)],
  ])('a user stops at its limit on %s, until root raises it', async (name, limit, add) => {
    sim = await UsersSimulation.startWithRoot()
    const { client, user } = await sim.addService('shop', { pipeline, limits: { [name]: limit } })
    const { count, message } = await fill((i) => add(client, i))
    expect(message).toMatch(new RegExp(`^The user shop .* ${limit} ${name}.* shop --max-${name}`))
    expect(Reflect.get((await listUsages())['shop']!, name) / limit).toBeCloseTo(1, 1)
    await sim.settle(new Mutex(sim.logIn('shop', pipeline), 'shop/lock').using(() => {}))
    await sim.settle(user.setLimits({ [name]: 2 * limit }))
    await sim.settle(add(client, count))
  })

  test('writes that are sent at once do not pass the limit together', async () => {
    sim = await UsersSimulation.startWithRoot()
    const { client } = await sim.addService('shop', { pipeline, limits: { bytes: BYTES } })
    const puts = Array.from({ length: 500 }, (_, i) => client.kv.put(`shop/${i}`, VALUE))
    await sim.settle(Promise.allSettled(puts))
    expect((await listUsages())['shop']!.bytes / BYTES).toBeCloseTo(1, 1)
  })

  test('a value that exceeds the quota raises no alarm', async () => {
    sim = await UsersSimulation.startWithRoot(1, { quotaBackendBytes: 2 ** 20 })
    const { client } = await sim.addService('shop', { pipeline })
    const large = VALUE.repeat(1_100)
    expect((await sim.failure(client.kv.put('shop/a', large))).message).toMatch(/^The user shop/)
    expect((await sim.failure(client.kv.put('other', large))).code).toBe('permission-denied')
    expect(await sim.settle(sim.root.maintenance.alarms())).toEqual([])
    expect((await sim.failure(sim.root.kv.put('other', large))).code).toBe('no-space')
  })

  test('only the owner of a lease and root revoke it, or attach keys to it', async () => {
    sim = await UsersSimulation.startWithRoot()
    const owner = (await sim.addService('billing', { write: ['both/'] })).client
    const other = (await sim.addService('shop', { write: ['both/'], pipeline })).client
    const { id: lease } = await sim.settle(owner.lease.grant(60))
    await sim.settle(owner.kv.put('both/a', '', { lease }))
    const nested = op.txn({ success: [op.put('both/b', '', { lease })] })
    for (const call of [
      () => other.lease.revoke(lease),
      () => other.kv.put('both/b', '', { lease }),
      () => other.txn().if(compare('both/a').missing()).else(nested).commit(),
    ])
      expect((await sim.failure(call())).code).toBe('permission-denied')
    expect((await sim.failure(other.kv.put('both/b', '', { lease: 7n }))).code).toBe(
      'lease-not-found',
    )
    await sim.settle(other.kv.put('both/a', 'changed', { lease }))
    await sim.settle(sim.root.kv.put('both/c', '', { lease }))
    await sim.settle(sim.root.lease.revoke(lease))
    expect(await sim.settle(owner.kv.get('both/a'))).toBeNull()
  })
})

test("without the option, etcd's rules stay", async () => {
  sim = await UsersSimulation.startWithRoot(1, { isolateUsers: false })
  const { client } = await sim.addService('shop', { limits: { bytes: BYTES } })
  await sim.settle(client.kv.put('shop/a', VALUE.repeat(500)))
  await sim.settle(client.lease.revoke((await sim.settle(sim.root.lease.grant(60))).id))
  expect((await listUsages())['shop']!.bytes).toBeGreaterThan(2 * BYTES)
})

test.each<[string, (app: Coordinator, client: Client, i: number) => Promise<unknown>]>([
  ['puts', (_, client, i) => client.kv.put(`shop/${i}`, VALUE)],
  ['results', (app, _, i) => app.once([i], () => VALUE)],
  ['items', (app) => app.queue('own').enqueue(VALUE)],
  ['limiters', (app, _, i) => app.limiter([VALUE, i], { limit: 1, intervalMs: 60_000 }).acquire()],
])('a user that is full of %s still locks, registers, ticks and finishes items', async (_, add) => {
  sim = await UsersSimulation.startWithRoot()
  const shop = await sim.addService('shop', { queue: ['own'], limits: { bytes: BYTES } })
  let [ticks, items] = [0, 0]
  const schedule = (app: Coordinator) => app.schedule('job', '* * * * * *', () => void ticks++)
  await sim.settle(schedule(shop.app))
  for (let i = 0; i < 30; i++) await sim.settle(shop.app.queue('own').enqueue(VALUE))
  expect((await fill((i) => add(shop.app, shop.client, i))).message).toContain('The user shop')
  await sim.settle(shop.app.close())
  const app = new Coordinator({ service: 'shop', client: sim.logIn('shop') })
  ticks = 0
  await sim.settle(app.lock('order', () => {}))
  await sim.settle(app.register({ address: 'shop', port: 80 }))
  await sim.settle(schedule(app))
  await sim.until('ticks', () => ticks >= 5, 10_000)
  const length = await sim.settle(app.queue('own').length())
  app
    .queue('own')
    .consume(() => {})
    .on('acked', () => items++)
  await sim.until('all items', () => items === length, 10_000)
})

test('once refuses work before it runs, and still returns stored results', async () => {
  sim = await UsersSimulation.startWithRoot()
  const { app } = await sim.addService('shop', { limits: { bytes: BYTES } })
  let runs = 0
  const { count } = await fill((i) => app.once([i], () => VALUE.repeat(20) + runs++))
  expect(runs).toBe(count)
  expect(await sim.settle(app.once([0], () => ''))).toMatch(/x0$/)
})

test('a user far over a lowered limit can work off its queue, and change and delete keys', async () => {
  sim = await UsersSimulation.startWithRoot()
  const { client, user, app } = await sim.addService('shop', {
    queue: ['own'],
    limits: { bytes: 2 * BYTES },
  })
  await sim.settle(app.queue('own').enqueue(VALUE.repeat(100)))
  await fillWithPuts(client)
  await sim.settle(user.setLimits({ bytes: BYTES }))
  await sim.settle(
    app
      .queue('own')
      .receive()
      .then((item) => item.ack()),
  )
  await sim.settle(app.lock('order', () => client.kv.put('shop/0', VALUE.toUpperCase())))
  await sim.settle(client.kv.delete({ prefix: 'shop/' }))
  await sim.settle(client.kv.put('shop/0', VALUE))
})

test('a shared queue counts by itself, and a consumer with a lower limit works it off', async () => {
  sim = await UsersSimulation.startWithRoot()
  const shop = await sim.addService('shop', {
    queue: ['mails', 'replies'],
    limits: { bytes: 3 * BYTES },
  })
  const mailer = await sim.addService('mailer', {
    queue: ['mails', 'replies'],
    limits: { bytes: BYTES },
  })
  const { count, message } = await fill(() => shop.app.queue('mails').enqueue(VALUE.repeat(4)))
  expect(message).toMatch(/queue '.*mails'.* The user shop .* shares with mailer/)
  await sim.settle(mailer.client.kv.put('mailer/a', VALUE))
  await sim.settle(mailer.app.queue('replies').enqueue(''))
  expect(Object.keys(await listUsages(mailer.client))).toEqual(['mailer+shop', 'mailer'])
  let items = 0
  mailer.app.queue('mails').consume(() => void items++)
  await sim.until('all items', () => items === count)
})

test('limits and counts hold on another member, and after restarts', async () => {
  sim = await UsersSimulation.startWithRoot(3)
  const { client } = await sim.addService('shop', { pipeline: 'off', limits: { bytes: BYTES } })
  await sim.settle(client.lease.grant(3_600))
  await fillWithPuts(client)
  const before = (await listUsages())['shop']
  for (const machine of sim.members.machines) {
    await sim.members.kill(machine)
    await sim.run(5_000)
    expect((await sim.failure(client.kv.put('shop/more', VALUE))).code).toBe('no-space')
    await sim.members.boot(machine)
  }
  expect((await listUsages())['shop']).toEqual({ ...before, leases: 1 })
})

test('large users leave room for a small one, although pages are only a third full', async () => {
  const { sizes } = Backend.prototype
  jest.spyOn(Backend.prototype, 'sizes').mockImplementation(function (this: Backend) {
    const bytes = 3 * sizes.call(this).usedBytes
    return { totalBytes: bytes, usedBytes: bytes }
  })
  sim = await UsersSimulation.startWithRoot(1, { quotaBackendBytes: 2 ** 20 })
  for (const name of 'abcd') {
    const { client } = await sim.addService(name)
    const put = (i: number) => client.kv.put(`${name}/${i}`, VALUE)
    const { message } = await fill((i) => sleep(client.clock, 50).then(() => put(i)))
    expect(message).toMatch(/^The user .* of the database quota.*--quota-backend-bytes/)
  }
  const { app, client } = await sim.addService('small')
  await sim.settle(app.lock('order', () => client.kv.put('small/a', VALUE)))
})

test('the history of jobs and the results of running work outgrow a low limit', async () => {
  sim = await UsersSimulation.startWithRoot()
  const { app, client } = await sim.addService('shop', { limits: { keys: 100 } })
  let ticks = 0
  const schedule = (one: Coordinator) => one.schedule('job', '* * * * * *', () => void ticks++)
  await sim.settle(schedule(app))
  const runs = Array.from({ length: 30 }, (_, i) => app.once([i], () => sleep(client.clock, 9_000)))
  await sim.run(1_000)
  await fillWithPuts(client)
  await sim.until('ticks', () => ticks >= 80, 85_000)
  await sim.settle(Promise.all(runs).then(() => app.close()))
  await sim.settle(schedule(new Coordinator({ service: 'shop', client: sim.logIn('shop') })))
  await sim.until('ticks of a new instance', () => ticks >= 85, 10_000)
})

test.each([300, 60, 20])(
  'a user that leaks leases of %i s still locks and registers',
  async (ttl) => {
    sim = await UsersSimulation.startWithRoot()
    const { client } = await sim.addService('shop', { limits: { leases: 50 } })
    await fill(() => client.lease.grant(ttl))
    const app = new Coordinator({ service: 'shop', client: sim.logIn('shop') })
    await sim.settle(app.lock('order', () => app.register({ address: 'shop', port: 80 })))
  },
)

test('keys with many TTLs leave leases for the sessions of their user', async () => {
  sim = await UsersSimulation.startWithRoot()
  const { client } = await sim.addService('shop', { limits: { leases: 30 } })
  await fill((i) => client.kv.put(`shop/${i}`, '', { ttlSeconds: 3_600 * (i + 1) }))
  const mutex = new Mutex(sim.logIn('shop'), 'shop/lock')
  expect(await sim.settle(mutex.using(() => 'held'))).toBe('held')
})

test('a user near its limit has a metric, and its refusals one log line', async () => {
  sim = await UsersSimulation.startWithRoot()
  const { client } = await sim.addService('shop', { limits: { bytes: BYTES } })
  const { member } = await sim.members.leader()
  const readShares = () => collectUserMetrics(member!)[0]!.values
  const warn = jest.spyOn(silentLog, 'warn')
  expect(readShares()).toEqual([])
  await fillWithPuts(client)
  await fillWithPuts(client)
  expect(readShares()).toEqual([
    { labels: { limit: 'bytes', user: 'shop' }, value: expect.closeTo(1, 1) },
  ])
  expect(warn.mock.calls).toEqual([[expect.any(String), expect.objectContaining({ user: 'shop' })]])
})
