/** An operator takes one name from a running service, which goes on with all others. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { type GrantFlags, listFlagGrants } from '../../cli/cluster/setup/permissions.js'
import { type Coordinator, Mutex, RateLimiter } from '../../recipes/index.js'
import { waitForAbort } from '../../recipes/internal.js'
import { grantTo, takeFrom } from '../support/service-grants.js'
import { UsersSimulation } from '../support/simulated-cluster/users-simulation.js'

let sim: UsersSimulation
let count = 0

beforeEach(async () => {
  sim = await UsersSimulation.startWithRoot()
})
afterEach(() => sim.stop())

/** What a service does with one name. */
interface Use {
  /** Takes what can be held, and returns its signals. */
  hold(app: Coordinator): Promise<AbortSignal>[]
  /** Makes calls that end by themselves. */
  call(app: Coordinator): Promise<unknown>[]
}

const HOURLY = { limit: 1_000, intervalMs: 3_600_000 }
const toSignal = ({ signal }: { signal: AbortSignal }) => signal

/** Starts a callback that runs until its signal aborts. */
function holdIn(start: (work: (held: { signal: AbortSignal }) => Promise<void>) => unknown) {
  return new Promise<AbortSignal>((resolve, reject) => {
    const started = start(async ({ signal }) => {
      resolve(signal)
      await waitForAbort(signal)
      throw signal.reason
    })
    Promise.resolve(started).catch(reject)
  })
}

const useName = (name: string, shared: boolean): Use => ({
  hold: (app) => [
    app.lock(name, { shared, waitMs: 60_000 }).then(toSignal),
    app.semaphore(name, { shared, limit: 1 }).acquire().then(toSignal),
    holdIn((work) => app.lead(name, work, { shared })),
    holdIn((work) => app.once(name, work, { shared })),
  ],
  call: (app) => [
    app.lock([name, count++], () => {}, { shared }),
    app.once([name, count++], () => 1, { shared, keepMs: 3_600_000 }),
    app.semaphore([name, count++], { shared, limit: 2 }).using(() => {}),
    app.limiter(name, { shared, ...HOURLY }).acquire(),
  ],
})

const useJobs = (shared: boolean): Use => ({
  hold: (app) => [holdIn((work) => app.schedule('long', '*/5 * * * * *', work, { shared }))],
  call: (app) => [
    new Promise((ran, fail) => {
      const now = new Date(app.client.clock.wall())
      app.schedule(['job', count++], now, () => ran(0), { shared }).catch(fail)
    }),
  ],
})

const useQueue = (name: string): Use => ({
  hold(app) {
    app.queue([name, 'quick']).consume(() => 1)
    const queue = app.queue(name)
    const enqueued = queue.enqueue(1, { id: 'only' })
    return [enqueued.then(() => holdIn((work) => queue.consume((_, signal) => work({ signal }))))]
  },
  call: (app) => [app.queue([name, 'quick']).run(1, { id: `item-${count++}` })],
})

const useTopic = (name: string): Use => ({
  hold(app) {
    const ended = new AbortController()
    const read = async () => {
      for await (const _ of app.topic(name).subscribe());
    }
    read().catch(() => ended.abort())
    return [Promise.resolve(ended.signal)]
  },
  call: (app) => [app.topic(name).publish(1)],
})

const usePrefix = (prefix: string): Use => ({
  hold: ({ client }) => [new Mutex(client, `${prefix}lock`).acquire().then(toSignal)],
  call: ({ client }) => [
    client.kv.put(`${prefix}${count++}`, '', { ttlSeconds: 3_600 }),
    new RateLimiter(client, `${prefix}limiter`, HOURLY).acquire(),
  ],
})

type Names = Partial<GrantFlags>
const toGrants = (names: Names) => listFlagGrants({ prefix: 'conclave', ...names })

const ALL: Names = {
  queue: ['a', 'b'],
  topic: ['a', 'b'],
  shared: ['a', 'b'],
  sharedJobs: true,
  write: ['a/', 'b/'],
}
const REVOKED: [Names, Use][] = [
  [{ queue: ['a'] }, useQueue('a')],
  [{ topic: ['a'] }, useTopic('a')],
  [{ shared: ['a'] }, useName('a', true)],
  [{ sharedJobs: true }, useJobs(true)],
  [{ write: ['a/'] }, usePrefix('a/')],
]
const USES = [
  ...REVOKED.map(([, use]) => use),
  ...[useName('a', false), useJobs(false)],
  ...[useQueue('b'), useTopic('b'), useName('b', true), usePrefix('b/')],
]

const settleAll = <T>(promises: Promise<T>[]) => sim.settle(Promise.all(promises))

test.each(
  REVOKED.flatMap(([names, use]) =>
    (['auto', 'off'] as const).map((mode) => [names, mode, use] as const),
  ),
)('revoking %j affects nothing else, with the pipeline %s', async (names, mode, revoked) => {
  const { app, user } = await sim.addService('orders', { ...ALL, pipeline: mode })
  const { app: other } = await sim.addService('billing', ALL)
  const rest = USES.filter((use) => use !== revoked)
  const registration = await sim.settle(app.register({ port: 80, address: '10.0.0.1' }))
  const lost = await settleAll(revoked.hold(app))
  const kept = await settleAll(rest.flatMap((use) => use.hold(app)))
  await settleAll(USES.flatMap((use) => use.call(app)))

  await sim.settle(takeFrom(user, toGrants(names)))
  for (let i = 0; i < 2; i++) {
    void Promise.allSettled(revoked.call(app))
    await settleAll(rest.flatMap((use) => use.call(app)))
    await sim.run(6_000)
  }
  await settleAll([...revoked.hold(other), ...revoked.call(other)])
  expect(lost.filter(({ aborted }) => !aborted)).toEqual([])
  expect(kept.filter(({ aborted }) => aborted).map(({ reason }) => reason)).toEqual([])
  expect(registration.registered).toBe(true)
  expect(sim.logged.filter((line) => /\/(b|orders)\b/.test(line.split(':')[0]!))).toEqual([])

  await sim.settle(grantTo(user, toGrants(names)))
  await settleAll(revoked.call(app))
})

test('close() right after a revocation frees all other names', async () => {
  const { app, user } = await sim.addService('orders', ALL)
  const uses = [
    useName('a', true),
    useName('b', true),
    useName('c', false),
    useQueue('a'),
    useJobs(true),
  ]
  await settleAll(uses.flatMap((use) => use.hold(app)))
  await sim.settle(takeFrom(user, toGrants({ shared: ['a'], queue: ['a'], sharedJobs: true })))
  await sim.settle(app.close({ timeoutMs: 1_000 }))
  const { kvs } = await sim.settle(sim.root.kv.getAll({ all: true }))
  const keys = kvs.map(({ keyString }) => keyString)
  expect(keys.filter((key) => /\/[bc](@once)?\/(?!limit)/.test(key))).toEqual([])
  expect(sim.logged.filter((line) => line.includes('A step in closing'))).toEqual([])
})

test('a lock outlasts the revocation of many names while the event loop is blocked', async () => {
  const shared = Array.from({ length: 20 }, (_, i) => `name-${i}`)
  const { app, user, worker } = await sim.addService('orders', { shared })
  await settleAll(shared.map((name) => app.lock(name, { shared: true })))
  const lock = await sim.settle(app.lock('own'))
  await sim.settle(takeFrom(user, toGrants({ shared })))
  await sim.block(worker, 30_000)
  await sim.run(5_000)
  expect(lock.held).toBe(true)
})

// Without a pipeline, a lease for expiring keys takes 100 of them; see lease-sizes.sim.test.ts.
test('many names share few leases', async () => {
  const { app, worker } = await sim.addService('orders', { write: ['conclave/'], pipeline: 'off' })
  const countGrants = async (use: (i: number) => Promise<unknown>) => {
    worker.calls.clear()
    await settleAll(Array.from({ length: 200 }, (_, i) => use(i)))
    return worker.calls.get('LeaseGrant')
  }
  expect(await countGrants((i) => app.lock(`own-${i}`))).toBe(1)
  expect(await countGrants((i) => app.limiter(`own-${i}`, HOURLY).acquire())).toBe(2)
  expect(await countGrants((i) => app.lock(['order', i], { shared: true }))).toBe(1)
  expect(await countGrants((i) => app.queue(['mails', i]).enqueue(1))).toBe(2)
  expect(await countGrants((i) => app.lock(`order-${i}`, { shared: true }))).toBe(64)
  expect(await countGrants((i) => app.queue(`mails-${i}`).enqueue(1))).toBe(65)
  expect(await countGrants((i) => new Mutex(app.client, `conclave/${i}/x`).acquire())).toBe(64)
})
