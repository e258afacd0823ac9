/** Every call with a time limit fails with the same code when the cluster refuses it. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import type { Client, ConclaveError } from '../../client/index.js'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import * as recipes from '../index.js'

type Limit = { readonly timeoutMs?: number }
/** Creates an object, and returns a call to it. */
type Row = (app: recipes.Coordinator, client: Client, name: string) => (limit: Limit) => unknown

const row =
  <T>(create: (...args: Parameters<Row>) => T, call: (made: T, limit: Limit) => unknown): Row =>
  (...args) => {
    const made = create(...args)
    return (limit) => call(made, limit)
  }
/** Returns a row for each of the calls to one kind of object. */
const rows = <T>(
  kind: string,
  create: (...args: Parameters<Row>) => T,
  calls: Record<string, (made: T, limit: Limit) => unknown>,
) => Object.entries(calls).map(([name, call]) => [`${kind}.${name}`, row(create, call)] as const)
/** For calls that have no limit by default. */
const always = ({ timeoutMs = 5_000 }: Limit) => ({ timeoutMs })
const wait = ({ timeoutMs = 5_000 }: Limit) => ({ waitMs: timeoutMs })
const idle = () => {}

const ROWS = [
  ...rows('client', (_, client) => client, {
    get: ({ kv }, limit) => kv.get('k', limit),
    put: ({ kv }, limit) => kv.put('k', 'v', limit),
    delete: ({ kv }, limit) => kv.delete('k', limit),
    update: ({ kv }, limit) => kv.update('u', () => 'v', limit),
    txn: (client, limit) => client.txn().commit(limit),
    grant: ({ lease }, limit) => lease.grant(60, limit),
    leases: ({ lease }, limit) => lease.list(limit),
    cache: (client, limit) => client.cache('c/').ready(always(limit)),
    stm: (client, limit) => recipes.stm(client, (tx) => tx.get('k'), always(limit)),
    members: ({ cluster }, limit) => cluster.list(limit),
    alarms: ({ maintenance }, limit) => maintenance.alarms(limit),
    users: ({ auth }, limit) => auth.users.list(limit),
    session: (client, limit) => recipes.Session.create(client, limit),
  }),
  ...rows('app', (app, _, name) => ({ app, name }), {
    ready: ({ app }, limit) => app.ready(limit),
    lock: ({ app, name }, limit) => app.lock(name, idle, wait(limit)),
    lockAll: ({ app, name }, limit) => app.lockAll([name], idle, wait(limit)),
    lockHolder: ({ app, name }, limit) => app.lockHolder(name, limit),
    once: ({ app, name }, limit) => app.once(name, idle, wait(limit)),
    // A service that has been loaded is resolved without the cluster.
    resolve: ({ app }, limit) => app.resolve(`s${sim.now | 0}`, wait(limit)),
    read: ({ app, name }, limit) => app.rwLock(name).read.using(idle, wait(limit)),
    write: ({ app, name }, limit) => app.rwLock(name).write.using(idle, wait(limit)),
  }),
  ...rows('queue', (app, _, name) => app.queue(name), {
    enqueue: (queue, limit) => queue.enqueue(1, limit),
    enqueueMany: (queue, limit) => queue.enqueueMany([{ value: 1 }, { value: 2 }], limit),
    upsert: (queue, limit) => queue.upsert('a', 1, limit),
    run: (queue, limit) => queue.run(1, wait(limit)),
    result: (queue, limit) => queue.result('a', wait(limit)),
    claim: (queue, limit) => queue.claim(wait(limit)),
    receive: (queue, limit) => queue.receive(wait(limit)),
    get: (queue, limit) => queue.get('a', limit),
    cancel: (queue, limit) => queue.cancel('a', limit),
    remove: (queue, limit) => queue.remove('a', limit),
    replace: (queue, limit) => queue.replace('a', 1, limit),
    changeDelay: (queue, limit) => queue.changeDelay('a', 1, limit),
    purge: (queue, limit) => queue.purge(limit),
    pause: (queue, limit) => queue.pause(limit),
    resume: (queue, limit) => queue.resume(limit),
    setLimits: (queue, limit) => queue.setLimits({}, limit),
    length: (queue, limit) => queue.length(limit),
    inspect: (queue, limit) => queue.inspect(limit),
  }),
  ...rows('topic', (app, _, name) => app.topic(name), {
    publish: (topic, limit) => topic.publish(1, limit),
    length: (topic, limit) => topic.length(limit),
    ack: (topic, limit) => topic.cursor('a').ack({ revision: 1 }, limit),
  }),
  ...rows('limiter', (app, _, name) => app.limiter(name, { limit: 9, intervalMs: 60_000 }), {
    take: (limiter, limit) => limiter.take(limit),
    tryAcquire: (limiter, limit) => limiter.tryAcquire(limit),
    acquire: (limiter, limit) => limiter.acquire(wait(limit)),
    available: (limiter, limit) => limiter.available(limit),
    setLimit: (limiter, limit) => limiter.setLimit({ limit: 5, intervalMs: 1_000 }, limit),
    reset: (limiter, limit) => limiter.reset(limit),
  }),
  ...rows('semaphore', (app, _, name) => app.semaphore(name, { limit: 9 }), {
    acquire: (semaphore, limit) => semaphore.acquire(wait(limit)),
    tryAcquire: (semaphore, limit) => semaphore.tryAcquire(limit),
    setLimit: (semaphore, limit) => semaphore.setLimit(9, limit),
  }),
  ...rows('config', (app, _, name) => app.config(name, { default: 1 }), {
    set: (config, limit) => config.set(1, limit),
    update: (config, limit) => config.update((value) => value + 1, limit),
  }),
  ...rows('counter', (_, client, name) => new recipes.Counter(client, name), {
    add: (counter, limit) => counter.add(1, limit),
    get: (counter, limit) => counter.get(limit),
    set: (counter, limit) => counter.set(1, limit),
    compareAndSet: (counter, limit) => counter.compareAndSet(0, 1, limit),
  }),
  ...rows('sequence', (_, client, name) => new recipes.Sequence(client, name, { blockSize: 1 }), {
    next: (sequence, limit) => sequence.next(1, limit),
  }),
  ...rows('mutex', (_, client, name) => new recipes.Mutex(client, name), {
    using: (mutex, limit) => mutex.using(idle, wait(limit)),
    tryAcquire: async (mutex, limit) => (await mutex.tryAcquire(limit))?.release(),
  }),
  ...rows('election', (_, client, name) => new recipes.Election(client, name), {
    campaign: async (election, limit) => (await election.campaign('a', wait(limit))).resign(),
  }),
  ...rows('barrier', (_, client, name) => new recipes.Barrier(client, name), {
    // Its request outlasts the call, so in an outage it may truly have an unknown outcome.
    hold: (barrier, limit) =>
      barrier
        .hold(limit)
        .catch((error) => Promise.reject(error.outcomeUnknown ? error.cause : error)),
    wait: (barrier, limit) => barrier.wait(wait(limit)),
    release: (barrier, limit) => barrier.release(limit),
  }),
  ...rows('latch', (_, client, name) => new recipes.Latch(client, name, 5), {
    countDown: (latch, limit) => latch.countDown({ id: 'a', ...limit }),
    wait: (latch, limit) => latch.wait(wait(limit)),
    reset: (latch, limit) => latch.reset(limit),
  }),
  ...rows('doubleBarrier', (_, client, name) => new recipes.DoubleBarrier(client, name, 2), {
    enter: (barrier, limit) => barrier.enter(wait(limit)),
  }),
  ...rows('cron', (_, client, name) => new recipes.Cron(client, name), {
    put: (cron, limit) => cron.put({ name: 'a', schedule: '@daily' }, limit),
    add: (cron, limit) => cron.add({ name: 'a', schedule: '@daily' }, limit),
    remove: (cron, limit) => cron.remove('a', limit),
    pause: (cron, limit) => cron.pause(limit),
    trigger: (cron, limit) => cron.trigger('a', limit),
    jobs: (cron, limit) => cron.jobs(limit),
  }),
  ...rows('new', (_, client, name) => ({ client, name }), {
    cron: ({ client, name }, limit) => new recipes.Cron(client, name).start(always(limit)),
    config: ({ client, name }, limit) => new recipes.Config(client, name).ready(always(limit)),
    node: ({ client, name }, limit) =>
      new recipes.PersistentNode(client, name, 1).start(always(limit)),
    group: ({ client, name }, limit) =>
      new recipes.GroupMembership(client, name, { memberId: 'a' }).join(1, always(limit)),
    registration: ({ client, name }, limit) =>
      new recipes.Registry(client, name).register({ name, address: 'a', port: 1 }, always(limit)),
    service: ({ client, name }, limit) =>
      new recipes.Registry(client, name).service(name).ready(always(limit)),
  }),
]

let sim: RecipeSimulation
afterEach(() => sim.stop())

async function enableAuth(): Promise<void> {
  const { auth } = sim.worker('setup').client
  await sim.settle(auth.users.add('root', 'root'))
  await sim.settle(auth.users.grantRole('root', 'root'))
  await sim.settle(auth.users.add('certified'))
  await sim.settle(auth.enable())
}

const REFUSALS = [
  ['connection', 'unavailable', undefined, () => sim.members.kill(sim.members.machines[0]!)],
  ['password', 'unauthenticated', { username: 'root', password: 'wrong' }, enableAuth],
  [
    'user without a password',
    'unauthenticated',
    { username: 'certified', password: 'x' },
    enableAuth,
  ],
  ['client without a user', 'unauthenticated', undefined, enableAuth],
] as const

describe.each(REFUSALS)('a refused %s', (_, expected, auth, refuse) => {
  async function open(pipeline: 'auto' | 'off') {
    sim = new RecipeSimulation(await ClusterSimulation.start(1, { bcryptCost: 4 }))
    const { client } = sim.worker('a', silentLog, pipeline, auth && { auth })
    return new recipes.Coordinator({ service: 'orders', client })
  }

  test.each([
    ['first', 'auto', {}],
    ['first', 'auto', { timeoutMs: 500 }],
    ['later', 'auto', {}],
    ['later', 'auto', { timeoutMs: 500 }],
    ['later', 'off', { timeoutMs: 500 }],
  ] as const)(
    `fails a %s call with ${expected} (pipeline %s, %j)`,
    async (when, pipeline, limit) => {
      const app = await open(pipeline)
      if (when === 'first') await refuse()
      const calls = ROWS.map(
        ([name, create], i) => [name, create(app, app.client, `n${i}`)] as const,
      )
      const callAll = async () => {
        const outcomes = calls.map(async ([name, call]) => {
          try {
            return [
              name,
              (await waitAtMost(app.client, (async () => call(limit))(), 60_000))
                ? 'no error'
                : 'no end',
            ]
          } catch (error) {
            return [name, (error as ConclaveError).code]
          }
        })
        return sim.settle(Promise.all(outcomes))
      }
      if (when === 'later') {
        await callAll()
        await refuse()
        await sim.run(1_000)
      }
      const others = (await callAll()).filter(([, code]) => code !== expected)
      expect(others.map((outcome) => outcome.join(': '))).toEqual([])
    },
  )

  test(`${expected === 'unavailable' ? 'only delays' : 'fails'} register`, async () => {
    const app = await open('auto')
    await refuse()
    const outcome = app.register({ address: 'a', port: 1 }).then(
      () => 'pending',
      ({ code }) => code,
    )
    expect(await sim.settle(outcome)).toBe(expected === 'unavailable' ? 'pending' : expected)
  })
})
