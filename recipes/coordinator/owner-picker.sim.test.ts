/** `resolve` with the option `shard`: what it finds, why it fails, and which views it keeps. */

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { waitForAbort } from '../core/retry/abort.js'
import { Coordinator, type ShardWork } from '../index.js'

const shard = { of: 'tenants', name: 'acme' }
const AT = { address: '10.0.0.7', port: 80 }

let sim: RecipeSimulation
beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

function create(service: string, instance = service) {
  const worker = sim.worker(instance)
  return Object.assign(new Coordinator({ service, instance, client: worker.client }), { worker })
}

async function own(app: Coordinator, work: ShardWork = () => {}) {
  await sim.settle(app.shards('tenants').add(['acme']))
  app.shards('tenants').run(work)
  await sim.until('an owner', () => app.shards('tenants').owned('acme') !== undefined)
}

test('says what is missing, step by step, and then reads the owner from memory', async () => {
  const [web, app] = [create('web'), create('worker', 'a')]
  const explain = async () => {
    const startMs = sim.now
    const { code, message } = await sim.failure(web.resolve('worker', { shard, waitMs: 3_000 }))
    expect([code, Math.round((sim.now - startMs) / 100)]).toEqual(['unavailable', 30])
    return message
  }
  expect(await explain()).toMatch(
    /'acme' of 'tenants' in the service 'worker'.*no instance is registered/,
  )
  await sim.settle(create('worker', 'b').register({ ...AT, port: 81 }))
  expect(await explain()).toMatch(/the shard is unknown\./)
  await sim.settle(app.shards('tenants').add(['acme']))
  expect(await explain()).toMatch(/is moving, and has no owner/)
  await own(app)
  expect(await explain()).toMatch(/its owner 'a' has no address/)
  await sim.settle(app.register(AT))
  await sim.run(1_000)
  const calls = [...web.worker.calls]
  const prefer = [{ version: 'other' }]
  for (let i = 0; i < 4; i++)
    expect(await sim.settle(web.resolve('worker', { shard, prefer }))).toMatchObject({
      id: 'a',
      ...AT,
    })
  expect([...web.worker.calls]).toEqual(calls)
})

test.each(['shard', 'address'])(
  'a waiting call goes on as soon as the %s is there',
  async (last) => {
    const [web, app] = [create('web'), create('worker')]
    const steps = [() => own(app), () => sim.settle(app.register(AT))]
    if (last === 'shard') steps.reverse()
    await steps[0]!()
    const resolving = web.resolve('worker', { shard })
    await sim.run(1_200)
    await steps[1]!()
    const startMs = sim.now
    await sim.settle(resolving)
    expect(sim.now - startMs).toBeLessThan(30)
  },
)

test('finds the owner under another name, whatever its status, and shows no further field', async () => {
  const [web, app] = [create('web'), create('worker')]
  await own(app)
  const registration = await sim.settle(app.register({ ...AT, name: 'outbox' }))
  await sim.settle(registration.update({ status: 'down', metadata: { zone: 'a' } }))
  expect(await sim.settle(web.resolve('outbox', { shard }))).toStrictEqual({
    ...{ name: 'outbox', id: 'worker', ...AT, protocol: 'http', version: '', weight: 1 },
    ...{
      metadata: { zone: 'a' },
      status: 'down',
      hostPort: '10.0.0.7:80',
      url: 'http://10.0.0.7:80',
    },
  })
  await sim.settle(registration.close())
  await sim.run(60_000)
  const { message } = await sim.failure(web.resolve('outbox', { shard }))
  expect(message).toContain('ms: no instance is registered, so no owner has an address')
  const { key } = await sim.settle(app.register({ ...AT, port: 81 }))
  expect((await sim.settle(app.client.kv.get(key)))!.text()).not.toContain('provider')
})

test('an owner that closes, and has left the registry, counts as a move', async () => {
  const [web, app] = [create('web'), create('worker')]
  await own(app, ({ signal }) => waitForAbort(signal).then(() => new Promise(() => {})))
  const closing = app.close()
  const { message } = await sim.failure(web.resolve('worker', { shard, waitMs: 2_000 }))
  expect(message).toMatch(/is moving, and its owner 'worker' is closing/)
  await sim.settle(closing)
})

test('an outage leaves a known owner reachable, and is blamed for the other shards', async () => {
  const [web, app] = [create('web'), create('worker')]
  await own(app)
  await sim.settle(app.register(AT))
  await sim.settle(web.resolve('worker', { shard }))
  sim.cut(web.worker)
  await sim.run(60_000)
  expect((await sim.settle(web.resolve('worker', { shard }))).id).toBe('worker')
  for (const other of [
    { ...shard, name: 'new' },
    { ...shard, of: 'new' },
  ])
    expect((await sim.failure(web.resolve('worker', { shard: other }))).message).toMatch(
      /within 10000 ms: the cluster did not respond/,
    )
  sim.heal()
})

test('a waiting call ends with its signal, and when the coordinator closes', async () => {
  const [web, controller] = [create('web'), new AbortController()]
  const calls = [{ signal: controller.signal }, {}].map((options) =>
    web.resolve('worker', { ...options, shard, waitMs: 600_000 }).catch((error) => error.code),
  )
  await sim.run(1_500)
  controller.abort()
  await sim.settle(web.close())
  expect(await sim.settle(Promise.all(calls))).toEqual(['cancelled', 'closed'])
})

test('views are shared, do not pile up for mistyped names, and close when idle', async () => {
  const [web, app] = [create('web'), create('worker')]
  await own(app)
  await sim.settle(app.register({ ...AT, protocol: 'grpc' }))
  const cache = jest.spyOn(web.client, 'cache')
  const countOpen = () =>
    cache.mock.results.filter(
      ({ value }, i) =>
        `${cache.mock.calls[i]![0]}`.includes('/shards/') && !(value as { closed: boolean }).closed,
    ).length
  await sim.settle(web.resolve('worker', { shard }))
  await sim.failure(web.fetch('http://worker/', { shard, waitMs: 0 }))
  expect(countOpen()).toBe(1)
  for (let i = 0; i < 60; i++)
    await sim.failure(web.resolve('worker', { shard: { ...shard, of: `typo${i}` }, waitMs: 0 }))
  expect(countOpen()).toBe(33)
  await sim.run(11_000)
  expect(countOpen()).toBe(1)
  await sim.settle(app.close())
  await sim.run(3_610_000)
  expect(countOpen()).toBe(0)
  await sim.failure(web.resolve('worker', { shard, waitMs: 0 }))
  await sim.settle(web.close())
  expect(countOpen()).toBe(0)
})

test.each(['acme', { name: 'acme' }, { of: 'a', name: 7 }, { ...shard, set: 'a' }] as never[])(
  'refuses the shard %j',
  async (shard) => {
    const web = create('web')
    for (const call of [web.resolve('worker', { shard }), web.fetch('http://worker', { shard })])
      await expect(call).rejects.toMatchObject({ code: 'invalid-argument' })
  },
)
