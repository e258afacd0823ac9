/** A coordinator's identity, locks, leaders, start and close, on a simulated cluster. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { ConclaveError } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { Coordinator } from './coordinator.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const ADDRESS = { address: '10.0.0.7', port: 80 }
const never = () => new Promise<never>(() => {})
/** Jobs, their records and the receipts of enqueues outlive an instance. */
const heldKeys = async () =>
  (await sim.keys()).filter(
    (key) =>
      !/\/(jobs|states|history|seen|v2\/ready|live\/item|value)\/|@service\/(address|closed)/.test(
        key,
      ),
  )

test('holds everything on one lease but its registration and its role in a queue, and leaves only its job and service', async () => {
  const { app } = sim.createInstance('a', { version: '1.2' })
  const registration = await sim.settle(app.register(ADDRESS))
  app.lead('reconciler', () => {})
  await sim.settle(app.schedule('invoices', '@daily', () => {}))
  app.queue('mails').consume(() => {})
  const lock = await sim.settle(app.lock(['order', 7]))
  await sim.run(100)
  const { kvs } = await sim.settle(app.client.kv.getAll({ all: true }))
  const leased = kvs.filter(({ lease }) => lease !== 0n)
  const id = leased[0]!.lease.toString(16)
  expect(leased.map(({ keyString, lease }) => [keyString, lease.toString(16) === id])).toEqual([
    ['conclave/cron/orders/members/a', true],
    [`conclave/leaders/orders/reconciler/${id}`, true],
    [`conclave/locks/orders/order,7/${id}`, true],
    ['conclave/once/orders/@service/instance/a', true],
    ['conclave/queues/mails/control/dispatcher', false],
    [expect.stringContaining('conclave/queues/mails/status/worker/'), true],
    ['conclave/services/orders/a', false],
  ])
  expect(registration.instance).toMatchObject({ id: 'a', version: '1.2', protocol: 'http' })
  await sim.settle(Promise.all([app.close(), app.close(), lock.release()]))
  expect(await sim.keys()).toEqual([
    'conclave/cron/orders/jobs/invoices',
    'conclave/once/orders/@service/address/orders',
    'conclave/once/orders/@service/closed',
  ])
  expect([app.client.closed, sim.logged]).toEqual([false, []])
  expect((await sim.failure(app.lock('x'))).code).toBe('closed')
  expect((await sim.failure(app.register(ADDRESS))).code).toBe('closed')
  const { fetch } = app
  expect((await sim.failure(fetch('http://billing/'))).code).toBe('closed')
  expect(() => app.lead('x', () => {})).toThrow(/is closed/)
})

test('lockHolder names the holder of exactly that lock, and not its waiters', async () => {
  const [{ app: a }, { app: b }] = [sim.createInstance('a'), sim.createInstance('b')]
  const name = ['page', 'x/y']
  const lock = await sim.settle(a.lock(name))
  const next = b.lock(name)
  await sim.run(100)
  const { fencingToken } = lock
  expect(await sim.settle(b.lockHolder(name))).toMatchObject({ owner: 'a', fencingToken })
  expect(await sim.settle(b.lockHolder(['page', 'x']))).toBeUndefined()
  expect(await sim.settle(b.lockHolder(name, { shared: true }))).toBeUndefined()

  await sim.settle(lock.release())
  expect(await sim.settle(a.lockHolder(name))).toMatchObject({ owner: 'b' })
  await sim.settle(next.then((held) => held.release()))
  expect(await sim.settle(a.lockHolder(name))).toBeUndefined()
})

test('the signal of a leader whose callback throws aborts before its successor starts', async () => {
  const [{ app: a }, { app: b }] = [sim.createInstance('a'), sim.createInstance('b')]
  const events: string[] = []
  a.lead('x', ({ signal }) => {
    signal.addEventListener('abort', () => events.push(`a is ${signal.reason.code}`))
    if (events.length === 0) b.lead('x', () => events.push('b leads'))
    throw new Error('half started')
  })
  await sim.until('the successor', () => events.includes('b leads'))
  expect(events).toEqual(['a is cancelled', 'b leads'])
})

test('closing a selector or a queue ends only that one', async () => {
  const { app } = sim.createInstance('a')
  const lock = await sim.settle(app.lock('x'))
  const selector = app.lead('y', () => {})
  const cron = await sim.settle(app.schedule('j', '@daily', () => {}))
  app.queue('q').consume(() => {})
  await sim.run(100)
  await sim.settle(Promise.all([selector.close(), app.queue('q').close(), cron.close()]))
  expect([lock.held, await heldKeys()]).toEqual([
    true,
    [lock.key, 'conclave/once/orders/@service/instance/a'],
  ])
  await sim.settle(app.queue('q').enqueue(1))
  const again = app.lead('y', () => {})
  await sim.until('leading again', () => again.leads)
})

test.each([
  [{}, /service must be a string/],
  [{ service: '@shared' }, /must not start with '@'/],
  [{ service: 'a', instance: 'x/y' }, /instance must not contain/],
  [{ service: 'a', endpoint: 'x' }, /endpoints/],
  [{ service: 'a', client: {} }, /what connect\(\) returns/],
  [{ service: 'a', releaseOn: 'crash' }, /releaseOn/],
])('refuses the options %j', (options, message) => {
  expect(() => new Coordinator(options as never)).toThrow(message)
})

test('refuses a second job, leader or registration with the same name', async () => {
  const { app } = sim.createInstance('a')
  await sim.settle(Promise.all([app.schedule('j', '@daily', never), app.register(ADDRESS)]))
  app.lead('l', () => {})
  app.queue('q', { attemptsMax: 3 })
  expect((await sim.failure(app.schedule('j', '@hourly', never))).code).toBe('already-exists')
  expect((await sim.failure(app.register(ADDRESS))).code).toBe('already-exists')
  expect(() => app.lead('l', () => {})).toThrow(/already campaigns/)
  expect(() => app.queue('q', { attemptsMax: 4 })).toThrow(/another attemptsMax/)
  expect(app.queue('q')).toBe(app.queue('q', { attemptsMax: 3 }))
})

test('a second coordinator of a service gets another name and a warning, unless the first is closed', async () => {
  const create = () => sim.createInstance('a', { instance: undefined }).app
  await sim.settle(create().close())
  const first = create()
  expect(sim.logged).toEqual([])
  expect(create().instance).not.toBe(first.instance)
  expect(first.instance).toMatch(/-\d+-[0-9a-f]{8}$/)
  expect(sim.logged).toEqual([
    expect.stringMatching(/already has an open Coordinator for 'orders'/),
  ])
})

describe('a lock', () => {
  test('refuses a generator function, and a result that would run after the release', async () => {
    const { app } = sim.createInstance('a')
    async function* charge() {}
    expect((await sim.failure(app.lock('x', charge))).message).toMatch(/not be a generator/)
    expect((await sim.failure(app.lock('x', () => charge()))).code).toBe('unrecoverable')
  })

  test('belongs to its service unless it is shared, and its parts do not nest', async () => {
    const { app: a } = sim.createInstance('a')
    const { app: b } = sim.createInstance('b', { service: 'billing' })
    const names = [['order'], ['order', 7], ['order', 'a/b'], 'order,7']
    for (const app of [a, b])
      for (const name of names) await sim.settle(app.lock(name, { waitMs: 0 }))
    await sim.settle(a.lock('order', { shared: true }))
    expect((await sim.failure(b.lock('order', { shared: true, waitMs: 0 }))).code).toBe('busy')
  })

  test.each([0, 1, 500, 3_000, undefined])(
    'with waitMs %s is busy with its holder, or unavailable',
    async (waitMs) => {
      const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
      const options = waitMs === undefined ? {} : { waitMs }
      await sim.settle(a.app.lock('x'))
      expect(await sim.failure(b.app.lock('x', never, options))).toMatchObject({
        code: 'busy',
        heldBy: { owner: 'a' },
        message: expect.stringContaining('The holder is "a"'),
      })
      sim.cut(b.worker)
      expect((await sim.failure(b.app.lock('y', never, options))).code).toBe('unavailable')
    },
  )

  test('passes on the result or the error of its callback, and is free afterwards', async () => {
    const { app } = sim.createInstance('a')
    const error = new ConclaveError('deadline-exceeded', 'A call in the callback timed out.')
    expect(await sim.failure(app.lock('x', () => Promise.reject(error)))).toBe(error)
    expect(await sim.settle(app.lock('x', () => 7, { waitMs: 0 }))).toBe(7)
  })
})

test('a leader keeps leading after its callback returns, and hands over at once', async () => {
  const terms: string[] = []
  const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
  for (const { app } of [a, b]) {
    app.lead('l', () => terms.push(app.instance))
    await sim.run(5_000)
  }
  expect(terms).toEqual(['a'])
  void a.app.close()
  await sim.until('the next term', () => terms.length > 1, 50)
  expect(terms).toEqual(['a', 'b'])
})

describe('without a cluster', () => {
  test('the start goes on after one wait, and takes effect later', async () => {
    const { app, worker } = sim.createInstance('a')
    sim.cut(worker)
    let runs = 0
    const start = async () => {
      await app.register(ADDRESS)
      for (const name of ['j', 'k']) await app.schedule(name, '* * * * * *', () => runs++)
    }
    const selector = app.lead('l', () => {})
    expect(await sim.time(start())).toBeLessThan(3_100)
    expect(sim.logged).toEqual([expect.stringMatching(/registration.*does not respond.*up`/)])
    expect(await sim.settle(app.health())).toMatchObject({ ok: false, status: 'down' })
    expect((await sim.failure(app.ready())).code).toBe('unavailable')
    sim.heal()
    await sim.settle(app.ready({ timeoutMs: 30_000 }))
    expect(await sim.settle(app.health())).toEqual({ ok: true, status: 'up', problems: [] })
    await sim.until('runs and a leader', () => runs >= 2 && selector.leads)
  })

  test('close() during the start is quick, and nothing is written later', async () => {
    const { app, worker } = sim.createInstance('a')
    sim.cut(worker)
    const starts = Promise.allSettled([app.register(ADDRESS), app.schedule('j', '@daily', never)])
    app.lead('l', never)
    app.queue('q').consume(never)
    await sim.run(500)
    expect(await sim.time(app.close())).toBeLessThan(100)
    expect(await starts).toMatchObject([{ reason: { code: 'closed' } }, { status: 'rejected' }])
    sim.heal()
    await sim.run(20_000)
    expect([await sim.keys(), sim.logged]).toEqual([[], []])
  })

  test('close() keeps its time limit', async () => {
    const { app, worker } = sim.createInstance('a')
    await sim.settle(Promise.all([app.register(ADDRESS), app.schedule('j', '@daily', never)]))
    app.lead('l', () => {})
    await sim.run(100)
    sim.cut(worker)
    expect(await sim.time(app.close({ timeoutMs: 1_000 }))).toBeLessThanOrEqual(1_001)
  })
})

describe('close()', () => {
  test('leaves the registry, drains, resigns and releases, in this order', async () => {
    const { app, sleep } = sim.createInstance('a')
    const steps: string[] = []
    const idle = (): unknown => steps.push(`idle, registered: ${registration.registered}`)
    const registration = await sim.settle(app.register({ ...ADDRESS, idle }))
    app.lead('l', ({ signal }) => signal.addEventListener('abort', () => steps.push('resign')))
    app.queue('q').consume(async () => {
      await sleep(2_000)
      await app.lock('inner', () => app.queue('other').enqueue(1))
      steps.push('item')
    })
    void app.lock('x', async ({ signal }) => {
      await sleep(4_000)
      steps.push(`lock, aborted: ${signal.aborted}`)
    })
    await sim.settle(app.queue('q').enqueue(1))
    await sim.run(100)
    await sim.settle(app.close())
    expect(steps).toEqual(['idle, registered: false', 'item', 'resign', 'lock, aborted: false'])
    expect([await heldKeys(), sim.logged]).toEqual([[], []])
  })

  const KINDS = ['job', 'queue', 'leader', 'lock'] as const
  const startHandler = async (app: Coordinator, kind: string, handler: () => Promise<unknown>) => {
    if (kind === 'job') await (await app.schedule('j', '@daily', handler)).trigger('j')
    if (kind === 'leader') app.lead('l', handler)
    if (kind === 'lock') app.lock('x', handler).catch(() => {})
    if (kind !== 'queue') return
    app.queue('q').consume(handler)
    await app.queue('q').enqueue(1)
  }

  test('from work that an ended callback has started waits as usual', async () => {
    const { app, sleep } = sim.createInstance('a')
    void app.lock('x', () => sleep(2_000))
    const start = () => ({ closed: sleep(100).then(() => app.close()) })
    expect(await sim.time((await sim.settle(app.lock('y', start))).closed)).toBeGreaterThan(1_800)
  })

  test('begins no term while it drains, neither as a candidate nor after a failed term', async () => {
    const terms: string[] = []
    const instances = ['a', 'b', 'c'].map((name) => sim.createInstance(name))
    for (const { app, sleep } of instances) {
      await sim.settle(app.register({ ...ADDRESS, idle: () => sleep(10_000) }))
      app.lead('l', async () => {
        terms.push(app.instance)
        await sleep(2_000)
        throw new Error('Resign.')
      })
      await sim.run(100)
    }
    for (const { app } of instances.slice(0, 2)) void app.close()
    await sim.run(5_000)
    expect(terms).toEqual(['a', 'c', 'c'])
  })

  test('from the callback of another coordinator waits as usual', async () => {
    const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
    void a.app.lock('x', () => a.sleep(2_000))
    await sim.run(100)
    expect(await sim.time(b.app.lock('y', () => a.app.close()))).toBeGreaterThan(1_800)
  })

  test.each(KINDS)('names a %s that never returns, and frees its keys in time', async (kind) => {
    const { app } = sim.createInstance('a', { closeTimeoutMs: 4_000 })
    await sim.settle(startHandler(app, kind, never))
    await sim.run(100)
    expect(await sim.time(app.close())).toBeLessThanOrEqual(4_000)
    expect(sim.logged.at(-1)).toMatch(new RegExp(`of the ${kind} '.*raise closeTimeoutMs`))
    // The record of the run stays until another instance marks it as lost.
    expect((await heldKeys()).filter((key) => !key.includes('/open/'))).toEqual([
      expect.stringMatching(/@losses.\w+\.closing/),
    ])
  })
})
