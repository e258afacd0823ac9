/** A service is known until it is forgotten, and is a finding if it had an address or has died. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { UsersSimulation } from '../../test/support/simulated-cluster/users-simulation.js'
import { Coordinator, Inspector, Registry } from '../index.js'
import { checkRecipes } from './checks/recipe-checks.js'
import { listWork } from './instance-work.js'
import { listWorkers } from './known-services.js'
import { Reader } from './reader.js'

const PLACE = { address: '127.0.0.1', port: 80 }
const idle = () => {}
const never = () => new Promise<never>(() => {})

async function check(client: Client): Promise<string[]> {
  const { findings } = await checkRecipes(new Inspector(client), 'services', {}, 0)
  return findings.map(({ subject, problem, detail }) => `${subject}: ${problem}. ${detail}`)
}

describe('without users', () => {
  let sim: CoordinatorSimulation
  let inspector: Inspector
  let operator: Client

  beforeEach(async () => {
    sim = await CoordinatorSimulation.start()
    operator = sim.worker('operator').client
    inspector = new Inspector(operator)
  })
  afterEach(() => sim.stop())

  const doctor = () => sim.settle(check(operator))
  const list = async () => (await sim.settle(inspector.services())).items
  const createReader = () => new Reader(operator, 'conclave', {})

  async function start(id: string, work: (app: Coordinator) => unknown, service = 'orders') {
    const instance = sim.createInstance(id, { service, version: '2.4' })
    await sim.settle(Promise.resolve(work(instance.app)))
    await sim.settle(instance.app.ready())
    return instance
  }

  const consume = (app: Coordinator) => app.queue('mails').consume(idle)
  const register = (app: Coordinator) => app.register(PLACE)

  test.each<[string, (app: Coordinator) => unknown]>([
    ['cron', (app) => app.schedule('feed', '@daily', idle, { shared: true })],
    ['leaders', (app) => app.lead('sync', idle, { shared: true })],
    ['queues', consume],
  ])('a worker with %s is a finding if it dies, and not if it closes', async (recipe, work) => {
    const { worker } = await start('a', work)
    expect(await sim.settle(listWorkers(createReader(), undefined, undefined))).toEqual([
      { service: 'orders', id: 'a', version: '2.4', recipes: [recipe] },
    ])
    expect(await list()).toMatchObject([{ workers: 1, versions: [{ version: '2.4' }] }])
    expect(await doctor()).toEqual([])
    sim.kill(worker)
    await sim.run(15_000)
    expect(await doctor()).toEqual([
      expect.stringMatching(/^orders: no instances.*without closing/),
    ])
    await sim.settle((await start('b', work)).app.close())
    expect(await doctor()).toEqual([])
    expect(await list()).toMatchObject([{ name: 'orders', workers: 0, ended: 'closed' }])
  })

  test('a service with an address is a finding after compaction, until it is forgotten', async () => {
    const { app } = await start('a', register)
    expect((await sim.failure(inspector.forgetService('orders'))).code).toBe('failed-precondition')
    await sim.settle(app.close())
    await sim.settle(operator.kv.compact((await sim.settle(operator.kv.put('x', ''))).revision))
    expect(await doctor()).toEqual([expect.stringContaining("Calls to 'orders' fail")])
    await sim.settle(inspector.forgetService('orders'))
    expect([await doctor(), await list(), await sim.keys()]).toEqual([[], [], ['x']])
    expect((await sim.failure(inspector.forgetService('orders'))).code).toBe('not-found')
  })

  test('workers do not hide a missing address, and forgetting it keeps them', async () => {
    const { worker } = await start('worker', consume)
    const web = await start('web', (app) => app.register({ ...PLACE, name: 'admin' }))
    expect(await list()).toMatchObject([{ name: 'admin' }, { name: 'orders', workers: 1 }])
    await sim.settle(web.app.close())
    expect(await doctor()).toEqual([expect.stringMatching(/^orders: not registered.*'admin'/)])
    await sim.settle(inspector.forgetService('orders'))
    expect([await doctor(), await list()]).toMatchObject([[], [{ workers: 1 }]])
    sim.kill(worker)
    await sim.run(15_000)
    expect(await list()).toMatchObject([{ ended: 'died' }])
  })

  test('only the end of the last instance counts', async () => {
    const all = []
    for (const id of ['a', 'b', 'c', 'd']) all.push(await start(id, consume))
    sim.kill(all.pop()!.worker)
    await sim.run(15_000)
    await sim.settle(Promise.all(all.map(({ app }) => app.close())))
    expect(await list()).toMatchObject([{ ended: 'closed' }])
    const [first, last] = [await start('e', consume), await start('f', consume)]
    await sim.settle(first.app.close())
    sim.kill(last.worker)
    await sim.run(15_000)
    expect(await list()).toMatchObject([{ ended: 'died' }])
  })

  test('a worker returns after it has lost its lease, or after a refused write', async () => {
    const { app, worker } = sim.createInstance('a')
    void worker.injectFault('Txn', 'refused', (request) =>
      JSON.stringify(request, (_, one) => (typeof one === 'bigint' ? '' : one)).includes(
        [...Buffer.from('@service')].join(),
      ),
    )
    app.lead('sync', idle)
    await sim.run(500)
    expect(await list()).toEqual([])
    await sim.run(2_000)
    expect(await list()).toMatchObject([{ workers: 1 }])
    sim.cut(worker)
    await sim.run(15_000)
    expect(await list()).toMatchObject([{ ended: 'died' }])
    sim.heal()
    await sim.run(15_000)
    expect([await doctor(), await list()]).toMatchObject([[], [{ workers: 1 }]])
  })

  test('a script that locks and enqueues leaves no record', async () => {
    const { app } = await start('a', (app) => app.lock('x', () => app.queue('mails').enqueue(1)))
    await sim.settle(app.close())
    expect((await sim.keys()).filter((key) => !key.startsWith('conclave/queues/'))).toEqual([])
  })

  test('pages list each registered or known service once', async () => {
    const registry = new Registry(operator, 'conclave/services')
    for (const name of ['a-b', 'c', 'z']) await sim.settle(registry.register({ name, ...PLACE }))
    for (const name of ['a', 'b', 'c']) await start(name, consume, name)
    await start('once', (app) => app.once('x', idle), 'd')
    const names = []
    let after: string | undefined
    do {
      const page = await sim.settle(inspector.services({ limit: 2, after }))
      names.push(...page.items.map(({ name }) => name))
      after = page.next
    } while (after !== undefined)
    expect(names).toEqual(['a-b', 'a', 'b', 'c', 'z'])
  })

  test('the work of an instance has the names that the program has passed', async () => {
    await start('other', consume, 'billing')
    await start('a', async (app) => {
      app.lead('eu/sync', idle)
      await app.lock('bob@example.com')
      await app.schedule('eu/daily', '@daily', never, { firstRun: 'now' })
      app.queue('mail/out').consume(never)
      await app.queue('mail/out').enqueue(1, { id: 'first' })
    })
    await sim.run(3_000)
    const work = await sim.settle(listWork(createReader(), 'orders'))
    expect(work.map((one) => Object.values(one).join(' ')).sort()).toEqual([
      'a item mail/out first',
      'a job orders/eu/daily',
      'a leader orders/eu/sync',
      'a lock orders/bob@example.com',
      'a queue mail/out',
    ])
  })

  test('5 and 300 instances cost the same requests, to record and to read', async () => {
    const { client, calls, events } = sim.worker('instances')
    const reading = sim.workers[0]!.calls
    const apps: Coordinator[] = []
    const count = async (all: Map<string, number>, run: () => Promise<unknown>) => {
      all.clear()
      await sim.settle(run())
      return (all.get('Txn') ?? 0) + (all.get('Range') ?? 0)
    }
    const add = () => {
      apps.push(new Coordinator({ service: 'orders', instance: `i${apps.length}`, client }))
      return register(apps.at(-1)!).then(() => apps.at(-1)!.ready())
    }
    const measure = async (size: number) => {
      await sim.settle(Promise.all(Array.from({ length: size - apps.length }, add)))
      await sim.run(1_000)
      events.count = 0
      const starting = await count(calls, add)
      const closing = await count(calls, () => apps.pop()!.close())
      const idling = await count(calls, () => sim.createInstance(`timer${size}`).sleep(2_000))
      const own = { starting, closing, idling, events: events.count }
      expect(await list()).toMatchObject([{ instances: size, workers: 0 }])
      const checking = await count(reading, () => check(operator))
      return { own, checking, listing: await count(reading, () => inspector.services()) }
    }
    const [few, many] = [await measure(5), await measure(300)]
    expect(many.own).toEqual(few.own)
    // A search takes one more request to jump past a folder that exceeds its page.
    expect(many.checking).toBeLessThanOrEqual(few.checking + 2)
    expect(many.listing).toBeLessThanOrEqual(few.listing + 4)
  })
})

test('a user from `credentials` records its service, and one without the right works', async () => {
  const sim = await UsersSimulation.startWithRoot()
  try {
    const { app, client } = await sim.addService('shop', { write: ['conclave/leaders/other/'] })
    const other = new Coordinator({ service: 'other', client })
    const leaders = [app, other].map((one) => one.lead('sync', idle))
    await sim.run(5_000)
    expect(leaders.map(({ leads }) => leads)).toEqual([true, true])
    await sim.settle(Promise.all([app.close(), other.close()]))
    const { items } = await sim.settle(new Inspector(sim.root).services())
    expect([items, sim.logged]).toMatchObject([[{ name: 'shop', ended: 'closed' }], []])
  } finally {
    await sim.stop()
  }
})
