/** One whole use of each recipe, from a new name to the call that ends its work. */

import type { Client } from '../../../client/index.js'
import * as recipes from '../../../recipes/index.js'

/** How an application uses a recipe. */
export interface RecipeUse {
  /** Uses a new name, and finishes with it. */
  once(client: Client, name: string): Promise<unknown>
  /** Returns a call that many callers make at once. Absent if each process has one caller. */
  share?(client: Client, name: string): () => Promise<unknown>
  /** Keys that may remain on a lease that expires by itself. */
  readonly expiring?: RegExp
  /** Keys that are the recipe's value, and stay until the application deletes them. */
  readonly stored?: RegExp
}

const nothing = () => {}
const RATE = { limit: 100_000, intervalMs: 60_000 }
const registries = new WeakMap<Client, recipes.Registry>()
const coordinators = new WeakMap<Client, recipes.Coordinator>()

function getCoordinator(client: Client): recipes.Coordinator {
  if (!coordinators.has(client))
    coordinators.set(client, new recipes.Coordinator({ service: 's', instance: 'a', client }))
  return coordinators.get(client)!
}

/** A recipe whose whole use is one call. */
function oneCall(share: NonNullable<RecipeUse['share']>, keys: Partial<RecipeUse> = {}): RecipeUse {
  return { ...keys, share, once: (client, name) => share(client, name)() }
}

/** All recipes. */
export const USES: Readonly<Record<string, RecipeUse>> = {
  Mutex: oneCall((client, name) => () => new recipes.Mutex(client, name).using(nothing)),
  hold: oneCall((client, name) => async () => {
    const options = { ttlSeconds: 600, waitMs: Number.POSITIVE_INFINITY }
    await (await getCoordinator(client).hold(name, options)).release()
  }),
  MultiLock: oneCall(
    (client, name) => () =>
      new recipes.MultiLock(client, [`${name}/a`, `${name}/b`]).using(nothing),
  ),
  RWLock: oneCall((client, name) => () => new recipes.RWLock(client, name).read.using(nothing)),
  Semaphore: oneCall(
    (client, name) => () => new recipes.Semaphore(client, name, { limit: 5 }).using(nothing),
    { expiring: /\/limit$/ },
  ),
  Election: {
    async once(client, name) {
      const election = new recipes.Election(client, name)
      const leadership = await election.campaign('me')
      for await (const _ of election.observe()) break
      await leadership.resign()
    },
    share: (client, name) => async () => {
      await (await new recipes.Election(client, name).campaign('me')).resign()
    },
  },
  LeaderSelector: {
    once: (client, name) =>
      new recipes.LeaderSelector(client, name, { autoRequeue: false }).run(nothing),
  },
  WorkerIds: oneCall((client, name) => async () => {
    await (await new recipes.WorkerIds(client, name, { quarantineMs: 0 }).acquire()).release()
  }),
  RateLimiter: oneCall(
    (client, name) => () => new recipes.RateLimiter(client, name, RATE).tryAcquire(),
    { expiring: /\/bucket$/ },
  ),
  Counter: oneCall((client, name) => () => new recipes.Counter(client, name).add(), {
    stored: /\/value$/,
  }),
  Sequence: oneCall((client, name) => () => new recipes.Sequence(client, name).next(), {
    stored: /\/next$/,
  }),
  stm: oneCall(
    (client, name) => () =>
      recipes.stm(client, async (tx) => tx.put(name, `${(await tx.get(name)) === null}`)),
    { stored: /^[\d-]+$/ },
  ),
  Topic: {
    async once(client, name) {
      const topic = new recipes.Topic(client, name)
      for await (const message of topic.subscribe({ from: await topic.publish(1) })) {
        await client.kv.delete(message.key)
        break
      }
    },
    share: (client, name) => () => new recipes.Topic(client, name).publish(1),
  },
  Barrier: {
    async once(client, name) {
      const barrier = new recipes.Barrier(client, name)
      await barrier.hold()
      await Promise.all([barrier.wait(), barrier.release()])
    },
    share: (client, name) => () => new recipes.Barrier(client, name).wait(),
  },
  DoubleBarrier: {
    async once(client, name) {
      const barrier = new recipes.DoubleBarrier(client, name, 1)
      await barrier.enter()
      await barrier.leave()
      await new recipes.DoubleBarrier(client, name, 2).enter({ waitMs: 1 }).catch(nothing)
    },
  },
  Latch: {
    async once(client, name) {
      const latch = new recipes.Latch(client, name, 1)
      await Promise.all([latch.wait(), latch.countDown({ id: 'a' })])
      await latch.reset()
    },
  },
  'Config and ConfigTree': {
    async once(client, name) {
      const config = new recipes.Config(client, name, { default: 1 })
      const tree = new recipes.ConfigTree(client, name)
      await Promise.all([config.ready(), tree.ready()])
      await config.update((n) => n + 1)
      config.close()
      tree.close()
      await client.kv.delete(name)
    },
  },
  PersistentNode: {
    async once(client, name) {
      const node = new recipes.PersistentNode(client, name, 1)
      await node.start()
      await node.close()
    },
  },
  GroupMembership: {
    async once(client, name) {
      const group = new recipes.GroupMembership(client, name, { memberId: 'me' })
      const partitioner = new recipes.Partitioner(group)
      await group.join(1)
      await partitioner.ready()
      partitioner.close()
      await group.close()
    },
  },
  Registry: {
    async once(client, name) {
      const registry = new recipes.Registry(client, name)
      await registry.register({ name: 'api', address: '127.0.0.1', port: 1 })
      await registry.service('api').ready()
      await registry.close()
    },
  },
  'a service in a registry that stays open': {
    async once(client, name) {
      if (!registries.has(client)) registries.set(client, new recipes.Registry(client, 'services'))
      const registry = registries.get(client)!
      const registration = await registry.register({ name, address: '127.0.0.1', port: 1 })
      const service = registry.service(name)
      recipes.checkAll(service, () => true)
      await service.using(nothing)
      await registration.close()
      service.close()
    },
  },
  'Coordinator.once': oneCall(
    (client, name) => () => getCoordinator(client).once(name, nothing, { keepMs: 60_000 }),
    { expiring: /\/once\// },
  ),
  'other names in a coordinator that stays open': {
    async once(client, name) {
      const app = getCoordinator(client)
      await app.semaphore(name, { limit: 5 }).using(() => app.limiter(name, RATE).acquire())
      await app.config(name, { default: 1 }).ready()
      app.config(name).close()
    },
    expiring: /\/(limit|bucket)$/,
  },
  'a queue and a leader in a coordinator that stays open': {
    async once(client, name) {
      const app = getCoordinator(client)
      const queue = app.queue(name)
      await queue.enqueue(1)
      await new Promise((resolve) => queue.consume(nothing).on('acked', resolve))
      await Promise.all([queue.close(), app.lead(name, nothing).close()])
    },
    expiring: /\/seen\//,
    stored: /\/@service\/(closed|instance\/a)$/,
  },
  Queue: {
    async once(client, name) {
      const queue = new recipes.Queue(client, name)
      await queue.enqueue(1)
      await (await queue.receive()).ack()
      await queue.close()
    },
    share(client, name) {
      const queue = new recipes.Queue(client, name, { lengthMax: 100_000 })
      return () => queue.enqueue(1)
    },
    expiring: /\/seen\//,
  },
  Cron: {
    async once(client, name) {
      const cron = new recipes.Cron(client, name.replaceAll('/', '-')).handle('mail', nothing)
      const finished = new Promise((resolve) => cron.on('finished', resolve))
      await cron.put({ name: 'mail', runInMs: 0 })
      await cron.start()
      await finished
      await cron.remove('mail')
      await cron.close()
    },
    share(client, name) {
      const cron = new recipes.Cron(client, name)
      let count = 0
      return () => cron.put({ name: `job-${count++}`, handler: 'mail', schedule: '@daily' })
    },
  },
}
