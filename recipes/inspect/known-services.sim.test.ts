/** A service that had an address or has died is known, and a finding, until it is forgotten. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { checkRecipes } from '../../doctor/recipe-checks.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { UsersSimulation } from '../../test/support/simulated-cluster/users-simulation.js'
import { Coordinator, Inspector, Registry } from '../index.js'
import { listWork } from './instance-work.js'
import { listWorkers } from './known-services.js'
import { Reader, toBatches } from './reader.js'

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
  const listRecords = async () => (await sim.keys()).filter((key) => key.includes('@service'))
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
  ])(
    'a worker with %s is a finding if it dies, and leaves no record if it closes',
    async (recipe, work) => {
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
      expect([await doctor(), await list(), await listRecords()]).toEqual([[], [], []])
    },
  )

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
    expect(await list()).toEqual([])
    const [first, last] = [await start('e', consume), await start('f', consume)]
    await sim.settle(first.app.close())
    sim.kill(last.worker)
    await sim.run(15_000)
    expect(await list()).toMatchObject([{ ended: 'died' }])
  })

  test('a script that closes last does not hide a missing address', async () => {
    sim.kill((await start('web', register)).worker)
    await sim.run(15_000)
    await sim.settle((await start('script', consume)).app.close())
    expect(await doctor()).toEqual([expect.stringContaining("Calls to 'orders' fail")])
  })

  test('an instance that closes does not hide the death of a successor with its name', async () => {
    const [old, next] = [await start('a', consume), await start('a', consume)]
    await sim.settle(old.app.close())
    sim.kill(next.worker)
    await sim.run(15_000)
    expect(await list()).toMatchObject([{ ended: 'died' }])
  })

  // `a` and `b` are instances of one service, and `x` is one of another. Each has registered the room.
  test.each([
    ['a closes', false],
    ['a drains', false],
    ['a closes, a exits', false],
    ['a closes+exits', false],
    ['a exits', true],
    ['a closes, b closes', false],
    ['a+b closes', false],
    ['a closes, b dies', true],
    ['a closes, b exits', true],
    ['a closes, x closes', false],
    ['b pauses, a closes, b resumes, b dies', true],
    ['a closes, a registers, a dies', true],
    ['a disconnects, a closes, a reconnects', false],
    ['a closes, a disconnects, a reconnects', false],
  ])('after "%s", the name of a room is missed: %s', async (story, isMissed) => {
    const steps = story.split(', ').map((step) => step.split(' ').map((one) => one.split('+')))
    const join = async (id: string) => {
      const { app, worker } = await start(id, idle, id === 'x' ? 'other' : 'orders')
      const open = () => app.register({ ...PLACE, name: 'room' })
      let room = await sim.settle(open())
      const verbs: Record<string, () => unknown> = {
        closes: () => room.close(),
        drains: () => room.drain(),
        pauses: () => room.pause(),
        resumes: () => room.resume(),
        registers: async () => (room = await open()),
        exits: () => app.close(),
        dies: () => sim.kill(worker),
        disconnects: () => sim.cut(worker),
        reconnects: () => sim.heal(),
      }
      return verbs
    }
    const all = new Map<string, Awaited<ReturnType<typeof join>>>()
    for (const id of new Set(steps.flatMap(([ids]) => ids!))) all.set(id, await join(id))
    await sim.run(1_000)
    for (const [ids, verbs] of steps) {
      const act = async (id: string) => {
        for (const verb of verbs!) await all.get(id)![verb]!()
      }
      await sim.settle(Promise.all(ids!.map(act)))
      await sim.run(/dies|connects/.test(verbs![0]!) ? 30_000 : 1_000)
    }
    expect(await doctor()).toEqual(
      isMissed ? [expect.stringContaining("Calls to 'room' fail")] : [],
    )
    if (!isMissed && story.endsWith('exits')) expect(await listRecords()).toEqual([])
  })

  test('each of 250 names is recorded, withdrawn, missed and forgotten', async () => {
    await start('worker', consume)
    const { app, worker } = await start('web', idle)
    const names = Array.from({ length: 250 }, (_, i) => `room-${100 + i}`)
    const rooms = await sim.settle(
      Promise.all(names.map((name) => app.register({ ...PLACE, name }))),
    )
    await sim.settle(Promise.all(rooms.slice(0, 120).map((room) => room.close())))
    await sim.run(1_000)
    sim.kill(worker)
    await sim.run(15_000)
    expect(await list()).toMatchObject([{ name: 'orders', unserved: names.slice(120) }])
    await sim.settle(inspector.forgetService('orders'))
    expect(await doctor()).toEqual([])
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

  test('pages list each service once, and those that have ended last', async () => {
    const registry = new Registry(operator, 'conclave/services')
    for (const name of ['a-b', 'c', 'z']) await sim.settle(registry.register({ name, ...PLACE }))
    for (const name of ['a', 'b', 'c']) await start(name, consume, name)
    await start('once', (app) => app.once('x', idle), 'd')
    // As 0.7 leaves them.
    for (const name of ['0', 'b-c', 'y'])
      await sim.settle(operator.kv.put(`conclave/once/${name}/@service/closed`, 'true'))
    for (let limit = 1; limit <= 8; limit++) {
      const pages = []
      let after: string | undefined
      do {
        const page = await sim.settle(inspector.services({ limit, after }))
        pages.push(page.items.map(({ name, ended }) => (ended ? `${name} ${ended}` : name)))
        after = page.next
      } while (after !== undefined)
      const ended = ['0 closed', 'b-c closed', 'y closed']
      expect(pages).toEqual(toBatches(['a-b', 'a', 'b', 'c', 'z', ...ended], limit))
    }
    expect(await doctor()).toEqual([])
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
    expect(many.listing).toBeLessThanOrEqual(few.listing + 5)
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
    const list = async () => (await sim.settle(new Inspector(sim.root).services())).items
    await sim.settle((await sim.settle(app.register(PLACE))).close())
    await sim.run(1_000)
    expect(await list()).toMatchObject([{ name: 'shop', workers: 1, unserved: [] }])
    await sim.settle(Promise.all([app.close(), other.close()]))
    expect([await list(), sim.logged]).toMatchObject([[{ unserved: ['shop'] }], []])
  } finally {
    await sim.stop()
  }
})
