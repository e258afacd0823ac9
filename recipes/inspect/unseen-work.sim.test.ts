/** Background work that has stopped shows in `doctor` while that lasts, and healthy work does not. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { listSeeds } from '../../test/support/depth.js'
import { SeededRandom } from '../../test/support/random.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { readFindingLines } from '../../test/support/simulated-cluster/findings.js'
import { type Coordinator, Inspector } from '../index.js'

let sim: CoordinatorSimulation
let operator: Client

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  operator = sim.worker('operator').client
})
afterEach(() => sim.stop())

const never = () => new Promise<never>(() => {})
const doctor = () => sim.settle(readFindingLines(operator))
const readElection = () => sim.settle(new Inspector(operator).leader('outbox'))

describe('an election', () => {
  function relay(): never {
    throw new TypeError('The outbox has no column sent_at')
  }

  test.each([
    ['at once', 2, 0],
    ['after 40 s', 1, 40_000],
    ['once in each of many instances', 8, 1_000],
  ])('whose callbacks throw %s shows with its stack, until a term works', async (_, count, ms) => {
    let isBroken = true
    const all = Array.from({ length: count }, (_, i) => sim.createInstance(`i${i}`))
    for (const { app, sleep } of all)
      app.lead('outbox', () => sleep(ms).then(() => isBroken && relay()))
    await sim.run(4 * ms + 5_000)
    for (const _ of [1, 2, 3, 4]) {
      expect(await doctor()).toEqual([expect.stringMatching(/^orders.outbox: failing.*sent_at/)])
      expect((await readElection()).failing!.failure.stack).toContain('relay')
      expect((await sim.settle(new Inspector(operator).leaders())).items).toMatchObject([
        { name: 'orders/outbox', failing: {} },
      ])
      await sim.run(13_000)
    }
    expect(await sim.settle(all[0]!.app.health())).toMatchObject({ status: 'up' })
    isBroken = false
    await sim.run(2 * ms + 40_000)
    expect([await doctor(), (await readElection()).failing]).toEqual([[], undefined])
    expect((await sim.keys()).filter((key) => key.includes('@problems'))).toEqual([])
  })

  test('with one failure is no finding', async () => {
    let count = 0
    sim.createInstance('a').app.lead('outbox', () => count++ === 0 && relay())
    await sim.run(3_000)
    expect(await doctor()).toEqual([])
  })

  test.each(['closes', 'dies'])('shows no failure of an instance that %s', async (end) => {
    const { app, worker } = sim.createInstance('a')
    app.lead('outbox', relay)
    await sim.run(5_000)
    if (end === 'dies') sim.kill(worker)
    await (end === 'dies' ? sim.run(62_000) : sim.settle(app.close()))
    expect(await doctor()).toEqual(end === 'dies' ? [expect.stringContaining('no instances')] : [])
  })

  test('whose former leader does not stop shows, and one that a plain key blocks', async () => {
    const { app, worker } = sim.createInstance('a')
    await sim.settle(operator.kv.put('conclave/leaders/orders/other/note', ''))
    app.lead('other', never)
    app.lead('outbox', never)
    await sim.run(1_000)
    sim.cut(worker)
    await sim.run(12_000)
    sim.heal()
    await sim.run(40_000)
    expect(await doctor()).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/^orders.outbox: cannot campaign.*never read that signal/),
        expect.stringMatching(/^orders.other: no leader.*other.note/),
      ]),
    )
  })
})

test('a lock shows if it is held far longer than usual while others wait', async () => {
  const { app, sleep } = sim.createInstance('a')
  for (const _ of [1, 2, 3])
    for (const [name, ms] of [['quick', 100] as const, ['slow', 5_000] as const])
      await sim.settle(app.lock(name, () => sleep(ms)))
  await sim.settle(Promise.all([app.lock('quick'), app.lock('slow')]))
  await sim.run(25_000)
  expect(await doctor()).toEqual([])
  const other = sim.createInstance('b').app
  for (const name of ['quick', 'slow']) other.lock(name, { waitMs: 60_000 }).catch(() => {})
  await sim.run(1_000)
  expect(await doctor()).toEqual([
    expect.stringMatching(/^orders.quick: held for 2.s.*1 waiter.*at most/),
  ])
})

test('an invalid configuration shows until it is corrected', async () => {
  sim.createInstance('a').app.config('limits', { default: 1 })
  await sim.settle(operator.kv.put('conclave/config/orders/limits', '{'))
  await sim.run(90_000)
  expect(await doctor()).toEqual([
    expect.stringMatching(/^orders: configuration not in use.*limits/),
  ])
  await sim.settle(operator.kv.put('conclave/config/orders/limits', '2'))
  await sim.run(5_000)
  expect(await doctor()).toEqual([])
})

test('many failing elections of an instance do not hide its problem of another kind', async () => {
  const { app } = sim.createInstance('a')
  for (let i = 0; i < 25; i++) app.lead(`tenant-${i}`, () => Promise.reject(new Error('no')))
  await sim.run(10_000)
  const health = () => Promise.reject(new Error('no database'))
  await sim.settle(app.register({ address: '127.0.0.1', port: 80, health }))
  await sim.run(90_000)
  expect(await doctor()).toContainEqual(expect.stringContaining('no database'))
})

test('a failing health check shows with its error, until it passes', async () => {
  let error: Error | undefined
  const { app } = sim.createInstance('a')
  await sim.settle(app.register({ address: '10.0.0.7', port: 80, health: () => error }))
  await sim.run(6_000)
  error = new Error('No database')
  await sim.run(20_000)
  expect(await doctor()).toEqual([expect.stringMatching(/^orders: unhealthy.*on a: .*No database/)])
  error = undefined
  await sim.run(10_000)
  expect(await doctor()).toEqual([])
})

test('a subscriber shows while it hangs, and after it has missed messages', async () => {
  const { app } = sim.createInstance('a')
  const topic = app.topic<number>('news', { retention: { count: 2 } })
  const { revision } = await sim.settle(operator.kv.put('start', ''))
  const messages = topic.subscribe({ from: revision })
  await sim.settle(Promise.all([messages.next(), topic.publish(0)]))
  await sim.run(65_000)
  expect(await doctor()).toEqual([expect.stringMatching(/subscriber is behind.*busy with one/)])
  const next = messages.next()
  await sim.run(5_000)
  expect(await doctor()).toEqual([])
  await sim.settle(Promise.all([next, topic.publish(1)]))
  await sim.settle(messages.return())
  for (let i = 0; i < 50; i++) await sim.settle(topic.publish(i))
  await sim.run(5_000)
  await sim.settle(topic.subscribe({ from: revision }).next())
  await sim.run(1_000)
  expect(await doctor()).toEqual([expect.stringMatching(/has missed messages/)])
})

test.each<[string, string, (app: Coordinator) => unknown, RegExp]>([
  [
    'a consumer',
    'Txn',
    (app) => app.queue('a').consume(() => {}),
    /^orders: cannot consume.*queues.a/,
  ],
  ['a candidate', 'Txn', (app) => app.lead('a', () => {}), /^orders.a: /],
  [
    'a configuration',
    'Range',
    (app) => app.config('a', { default: 1 }),
    /^orders: configuration not in use.*orders.a/,
  ],
])('%s shows while the cluster refuses it', async (_, method, start, finding) => {
  const { app, worker } = sim.createInstance('a')
  const refuse = (): unknown => worker.injectFault(method, 'refused').then(refuse)
  // Each refuses one request at a time.
  for (const _ of [1, 2, 3]) refuse()
  start(app)
  await sim.run(10_000)
  expect(await doctor()).toEqual([expect.stringMatching(finding)])
  worker.clearFaults()
  await sim.run(40_000)
  expect(await doctor()).toEqual([])
})

test.each(listSeeds(2, 20))('a healthy fleet has no finding in a deploy, seed %i', async (seed) => {
  const random = new SeededRandom(seed)
  const start = async (version: number) => {
    const { app, sleep } = sim.createInstance(`i${sim.workers.length}`)
    const work = () => sleep(random.between(0, 2_500))
    const readyAtMs = sim.now + random.between(0, 3_000)
    app.lead('outbox', ({ signal }) => sleep(600_000, signal))
    app.config('limits', { default: 1 })
    app.queue('mails').consume(() => app.lock('smtp', work, { waitMs: 60_000 }))
    await Promise.all([
      app.register({ address: '10.0.0.7', port: 80, health: () => sim.now >= readyAtMs }),
      app.schedule('often', version === 1 ? '* * * * * *' : '*/2 * * * * *', work),
      app.schedule('all', '*/3 * * * * *', work, { nodes: 'all' }),
      app.schedule('mail', '*/5 * * * * *', () => app.queue('mails').enqueue(1), { data: version }),
    ])
    return app
  }
  const apps = await sim.settle(Promise.all([1, 1, 1].map(start)))
  let isDone = false
  const deploy = async () => {
    for (const version of [2, 2, 2, 1, 1, 1]) {
      apps.push(await start(version))
      await apps.shift()!.close()
      await sim.createInstance(`pause${sim.workers.length}`).sleep(random.between(0, 4_000))
    }
    isDone = true
  }
  const deployed = deploy()
  for (; !isDone; await sim.run(400)) expect(await doctor()).toEqual([])
  await deployed
})

test('a pause that ends by itself shows only if it is long', async () => {
  const queue = sim.createInstance('a').app.queue('calls')
  queue.consume(() => {})
  await sim.settle(queue.pause({ durationMs: 60_000 }))
  await sim.settle(queue.enqueue(1))
  await sim.run(5_000)
  expect(await doctor()).toEqual([])
  await sim.settle(queue.pause({ durationMs: 7_200_000 }))
  expect(await doctor()).toEqual([expect.stringMatching(/paused for .* more.*ends by itself/)])
})
