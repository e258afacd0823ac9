/** What each recipe does in `fleet.sim.test.ts`, and the bounds on what that costs. */

import type { Client } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import * as recipes from '../../recipes/index.js'

type Operation = () => Promise<unknown>
/** An upper bound for one operation, or a function from the number of clients to it. */
type Bound = number | ((clientCount: number) => number)

/** One use of a recipe by every client of a fleet. */
export interface FleetRow {
  /** Its page in docs/reference/recipes, and after a comma what sets the row apart. */
  readonly name: string
  readonly server?: 'etcd'
  readonly requests: Bound
  readonly events: Bound
  /**
   * Whether the clients call once, all at the same time, because the recipe is not for calls in a
   * loop or has no share to compete for. It is fair if all are served.
   */
  readonly isBurst?: true
  /** Prepares a client, and returns its operation. */
  start(client: Client, index: number, clientCount: number): Operation | Promise<Operation>
}

const using =
  <T>(
    create: (client: Client, index: number, count: number) => T | Promise<T>,
    run: (recipe: T, client: Client) => Promise<unknown>,
  ): FleetRow['start'] =>
  async (client, index, count) => {
    const recipe = await create(client, index, count)
    return () => run(recipe, client)
  }

const hold = (lock: { using(work: () => Promise<void>): Promise<unknown> }, { clock }: Client) =>
  lock.using(() => sleep(clock, 5))

/** Starts an instance of a service with five jobs. */
async function startInstance(client: Client) {
  // The names decide where jobs run, and so what they cost. The default name has no seed.
  const instance = `i${client.random.next()}`
  const app = new recipes.Coordinator({ client, service: 'x', instance })
  const schedule = (job: string) => app.schedule(job, '0 6 29 2 *', nothing)
  for (const job of ['poll', 'invoices', 'reports', 'cleanup']) await schedule(job)
  return { app, cron: await schedule('sweep') }
}

const counter = using(
  (client) => new recipes.Counter(client, 'x'),
  (one) => one.add(),
)
const sequence = using(
  (client) => new recipes.Sequence(client, 'x'),
  (one) => one.next(),
)
const limiter = using(
  (client) => new recipes.RateLimiter(client, 'x', { limit: 1e7, intervalMs: 60_000 }),
  (one) => one.take(),
)
const exhausted = using(
  (client) => new recipes.RateLimiter(client, 'x', { limit: 50, intervalMs: 1_000, burst: 5 }),
  (one) => one.acquire(),
)
const visitors = (client: Client) => {
  let next = 0
  return () =>
    new recipes.RateLimiter(client, `x${next++ % 7}`, { limit: 1e7, intervalMs: 60_000 }).take()
}
const flood = (client: Client) => async () => {
  for (let i = 0; i < 100; i++)
    await new recipes.RateLimiter(client, 'x', { limit: 1, intervalMs: 3_600_000 }).take()
}
const upsert = using(
  (client) => new recipes.Queue(client, 'x'),
  (one) => one.upsert('id', 'work', { delayMs: 600_000 }),
)
const stm = (client: Client) => () =>
  recipes.stm(client, async (tx) => tx.put('x', Number((await tx.get('x')) ?? 0) + 1))

const [nothing, perClient] = [
  () => {},
  (each: number, more = 0) =>
    (count: number) =>
      each * count + more,
]

async function whenReady<T extends { ready(): Promise<unknown> }>(view: T): Promise<T> {
  await view.ready()
  return view
}

async function joinGroup(client: Client, index: number) {
  const group = new recipes.GroupMembership<number>(client, 'x', { memberId: `m${index}` })
  await group.join(0)
  return whenReady(group)
}

/** Each call gets the next number. */
const counting =
  (
    run: (client: Client, call: number, clientCount: number) => Promise<unknown>,
  ): FleetRow['start'] =>
  (client, _, count) => {
    let call = 0
    return () => run(client, ++call, count)
  }

/** The rows of the test. */
export const FLEET_ROWS: readonly FleetRow[] = [
  { name: 'counter', requests: 1.1, events: 0, start: counter },
  { name: 'counter, on etcd', server: 'etcd', requests: 6, events: 2, start: counter },
  { name: 'sequence', requests: 1.1, events: 0, start: sequence },
  { name: 'sequence, on etcd', server: 'etcd', requests: 6, events: 2, start: sequence },
  { name: 'rate-limiter', requests: 1.1, events: 0, start: limiter },
  { name: 'rate-limiter, on etcd', server: 'etcd', requests: 6, events: 2, start: limiter },
  { name: 'rate-limiter, visitors', requests: 1, events: 0, start: visitors },
  {
    name: 'rate-limiter, a flood of 100 calls',
    requests: 1,
    events: 0,
    isBurst: true,
    start: flood,
  },
  { name: 'rate-limiter, exhausted', requests: 4, events: 2, start: exhausted },
  {
    name: 'rate-limiter, exhausted on etcd',
    server: 'etcd',
    requests: 4,
    events: 2,
    start: exhausted,
  },
  { name: 'stm', requests: 8, events: 2, start: stm },
  { name: 'stm, on etcd', server: 'etcd', requests: 8, events: 2, start: stm },
  {
    name: 'mutex',
    requests: 3,
    events: 2,
    start: using((client) => new recipes.Mutex(client, 'x'), hold),
  },

  {
    name: 'rwlock',
    requests: 3.1,
    events: 2,
    start: counting((client, call) =>
      hold(new recipes.RWLock(client, 'x')[call % 2 ? 'write' : 'read'], client),
    ),
  },
  {
    name: 'multilock',
    requests: 6,
    events: 2,
    start: using((client) => new recipes.MultiLock(client, ['x', 'y']), hold),
  },
  {
    name: 'semaphore',
    requests: 4,
    events: 3,
    start: using((client) => new recipes.Semaphore(client, 'x', { limit: 3 }), hold),
  },
  {
    name: 'election',
    requests: 3,
    events: 2,
    start: using(
      (client) => new recipes.Election(client, 'x'),
      async (one) => (await one.campaign('me')).release(),
    ),
  },
  {
    name: 'leader-selector',
    requests: 5,
    events: 2,
    start: (client) => () =>
      new recipes.LeaderSelector(client, 'x', { autoRequeue: false }).run(nothing),
  },
  {
    name: 'coordinator',
    requests: 3,
    events: 2,
    start: using(
      (client, i) => new recipes.Coordinator({ client, service: 'x', instance: `i${i}` }),
      (app) => app.lock('x', nothing),
    ),
  },
  {
    name: 'coordinator, once',
    isBurst: true,
    requests: 6,
    events: 4,
    start(client, i) {
      const app = new recipes.Coordinator({ client, service: 'x', instance: `i${i}` })
      let call = 0
      return () => app.once(`migration-${++call}`, () => sleep(client.clock, 300))
    },
  },
  {
    name: 'session',
    isBurst: true,
    requests: 2,
    events: 0,
    start: (client) => async () => (await recipes.Session.create(client)).close(),
  },
  {
    name: 'worker-id',
    isBurst: true,
    requests: 6,
    events: 2,
    start: using(
      (client) => new recipes.WorkerIds(client, 'x', { bits: 10 }),
      async (ids) => (await ids.acquire()).release(),
    ),
  },
  {
    name: 'node-cron',
    isBurst: true,
    requests: 1,
    events: 0,
    start: counting((client, call) =>
      new recipes.RunCoordinator(client).shouldRun(`run-${call}`, 30_000),
    ),
  },
  {
    name: 'persistent-node',
    isBurst: true,
    requests: 1,
    events: 1,
    async start(client, i) {
      const node = new recipes.PersistentNode(client, `x/${i}`, 0)
      await node.start()
      return () => node.update(client.clock.now())
    },
  },
  {
    name: 'barrier',
    isBurst: true,
    requests: 4,
    events: 1,
    start: (client, i) => async () => {
      const barrier = new recipes.Barrier(client, 'x')
      if (i === 0) await barrier.hold()
      await sleep(client.clock, i === 0 ? 300 : 20)
      await (i === 0 ? barrier.release() : barrier.wait())
    },
  },
  {
    name: 'latch',
    isBurst: true,
    requests: 3,
    events: perClient(1),
    start: counting(async (client, call, count) => {
      const latch = new recipes.Latch(client, `x${call}`, count)
      await latch.countDown({ id: `${client.random.next()}` })
      await latch.wait()
    }),
  },
  {
    name: 'double-barrier',
    isBurst: true,
    requests: 7,
    events: 3,
    start: using(
      async (client, _, count) =>
        new recipes.DoubleBarrier(await recipes.Session.create(client), 'x', count),
      (one) => one.enter().then(() => one.leave()),
    ),
  },
  // Every client has asked to hear of each change in these rows.
  {
    name: 'cache',
    isBurst: true,
    requests: 1,
    events: perClient(1),
    start: using(
      (client) => whenReady(client.cache('x/', { decode: (kv) => kv.text() })),
      (_, client) => client.kv.put('x/a', ''),
    ),
  },
  {
    name: 'config',
    isBurst: true,
    requests: 8,
    events: perClient(1, 2),
    start: using(
      (client) => whenReady(new recipes.Config(client, 'x', { default: 0 })),
      (one) => one.update((n) => n + 1),
    ),
  },
  {
    name: 'group-membership',
    isBurst: true,
    requests: 1,
    events: perClient(1, 1),
    start: using(joinGroup, (group, { clock }) => group.update(clock.now())),
  },
  {
    name: 'partitioner',
    isBurst: true,
    requests: 1,
    events: perClient(1, 1),
    async start(client, i) {
      const group = await joinGroup(client, i)
      await new recipes.Partitioner(group).ready()
      return () => group.update(client.clock.now())
    },
  },
  {
    name: 'registry',
    isBurst: true,
    requests: 3,
    events: perClient(3, 3),
    async start(client, i) {
      const registry = new recipes.Registry(client, 'x')
      await registry.service('orders').ready()
      return async () =>
        (await registry.register({ name: 'orders', address: '127.0.0.1', port: 1_000 + i })).close()
    },
  },
  {
    name: 'pubsub',
    isBurst: true,
    requests: 2,
    events: perClient(1),
    start(client) {
      const topic = new recipes.Topic(client, 'x')
      const subscribe = async () => {
        for await (const _ of topic.subscribe());
      }
      subscribe().catch(nothing)
      return () => topic.publish('news')
    },
  },
  {
    name: 'queue',
    isBurst: true,
    requests: 4,
    events: 5,
    start(client) {
      const queue = new recipes.Queue(client, 'x')
      queue.consume(nothing)
      return () => queue.enqueue('work')
    },
  },
  { name: 'queue, upsert', isBurst: true, requests: 9, events: 2, start: upsert },
  { name: 'queue, upsert on etcd', server: 'etcd', requests: 7, events: 2, start: upsert },
  // With a job for each node, all nodes are members, and hear of all work.
  {
    name: 'cron',
    isBurst: true,
    requests: 6,
    events: perClient(8),
    async start(client, i) {
      const cron = new recipes.Cron(client, 'x', { node: `n${i}` })
      cron.handle('work', nothing)
      await cron.put({ name: `job${i}`, handler: 'work', schedule: '0 6 29 2 *' })
      await cron.start()
      return () => cron.trigger(`job${i}`)
    },
  },
  {
    name: 'cron, a run in a service',
    isBurst: true,
    requests: 12,
    events: 70,
    start: using(startInstance, ({ cron }) => cron.trigger('sweep', { overlap: 'allow' })),
  },
  {
    name: 'cron, a restart of a service',
    isBurst: true,
    requests: 70,
    events: 300,
    async start(client) {
      let { app } = await startInstance(client)
      return async () => {
        await app.close()
        ;({ app } = await startInstance(client))
      }
    },
  },
]

/** Uses whose reads cover the keys that earlier calls have deleted. */
export const DELETING_ROWS: readonly Pick<FleetRow, 'name' | 'server' | 'start'>[] = [
  {
    name: 'queue, a group',
    start(client) {
      const queue = new recipes.Queue(client, 'x')
      let onHandled = nothing
      queue.consume(() => onHandled())
      return () =>
        Promise.all([
          new Promise<void>((resolve) => (onHandled = resolve)),
          queue.enqueue('work', { group: 'g' }),
        ])
    },
  },
  {
    name: 'queue, receive by a new worker',
    start: (client) => async () => {
      const queue = new recipes.Queue(client, 'x')
      await queue.enqueue('work')
      await (await queue.receive()).ack()
      await queue.close()
    },
  },
  {
    name: 'pubsub, a short retention',
    start: using(
      (client) => new recipes.Topic(client, 'x', { retention: { count: 10 } }),
      (topic) => topic.publish('news'),
    ),
  },
]
