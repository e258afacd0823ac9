/** Uses of the recipes that share values, numbers and messages. */

import { expect } from '@jest/globals'
import {
  Config,
  ConfigTree,
  Counter,
  Queue,
  RateLimiter,
  Sequence,
  stm,
  Topic,
} from '../../../../recipes/index.js'
import { type Scenarios, waitThenUnblock } from './scenario.js'

/** See {@link Scenarios}. */
export const DATA_SCENARIOS: Scenarios = {
  async 'cache: cache a prefix'({ user, root, name }) {
    const cache = user.cache(name, { decode: (kv) => kv.text() })
    await cache.ready()
    await root.kv.put(`${name}/a`, '1')
    await root.kv.put('elsewhere', '')
    expect(await cache.get(`${name}/a`, { consistent: true })).toBe('1')
  },
  async 'config: follow a value'({ user, root, name }) {
    const config = new Config(user, name, { default: 1 })
    await config.ready()
    const changed = new Promise((resolve) => config.on('change', resolve))
    await root.kv.put(name, '2')
    expect(await changed).toMatchObject({ value: 2 })
  },
  async 'config: change a value'({ user, name }) {
    const config = new Config<number>(user, name, { default: 1 })
    await config.ready()
    await config.set(2)
    await config.update((value) => value + 1)
    expect(config.get()).toBe(3)
  },
  async 'config: follow a tree'({ user, root, name }) {
    await root.kv.put(`${name}/a`, '1')
    const tree = new ConfigTree(user, name)
    await tree.ready()
    const changed = new Promise((resolve) => tree.on('change', resolve))
    await root.kv.put(`${name}/b`, '2')
    expect(await changed).toMatchObject({ value: { a: 1, b: 2 } })
  },
  async 'config: change a tree'({ user, name }) {
    const tree = new ConfigTree(user, name)
    await tree.ready()
    await tree.set('a/b', 1)
    expect(tree.get()).toEqual({ a: { b: 1 } })
  },
  async 'counter: change the counter'({ user, name }) {
    const counter = new Counter(user, name)
    await counter.add()
    await counter.compareAndSet(1, 5)
    expect(await counter.set(0)).toBe(5)
  },
  async 'counter: read it'({ user, root, name }) {
    await new Counter(root, name).add(3)
    expect(await new Counter(user, name).get()).toBe(3)
  },
  async 'sequence: take numbers'({ user, root, name }) {
    const sequence = new Sequence(user, name)
    await sequence.next()
    await new Sequence(root, name).next()
    expect(await sequence.next()).toBe(3)
  },
  async 'rate-limiter: acquire permits'({ user, name }) {
    const limiter = new RateLimiter(user, name, { limit: 1, intervalMs: 3_600_000 })
    await limiter.acquire()
    expect(await limiter.tryAcquire()).toBe(false)
    await limiter.reset()
    expect(await limiter.available()).toBe(1)
    // Waiting and repeated writes use the keys for turns, which are optional.
    await limiter.setLimit({ limit: 1, intervalMs: 150 })
    for (let i = 0; i < 4; i++) await limiter.acquire()
  },
  async 'stm: read a key'({ user, root, name }) {
    await root.kv.put(name, '1')
    expect(await stm(user, (tx) => tx.get(name))).toBe(1)
  },
  async 'stm: change a key'({ user, root, name }) {
    const add = () => stm(user, async (tx) => tx.put(name, ((await tx.get<number>(name)) ?? 0) + 1))
    await Promise.all([add(), add()])
    expect((await root.kv.get(name))?.text()).toBe('2')
  },
  async 'pubsub: publish'({ user, root, name }) {
    const topic = new Topic(user, name, { retention: { count: 1 } })
    for (const value of [1, 2, 3]) await topic.publish(value)
    expect(await root.kv.count(`${name}/message/`)).toBeGreaterThan(0)
  },
  async 'pubsub: subscribe'({ user, root, name }) {
    const messages = new Topic(user, name).subscribe()[Symbol.asyncIterator]()
    const publish = () => new Topic(root, name).publish(1)
    expect((await waitThenUnblock(user, () => messages.next(), publish)).value?.value).toBe(1)
  },
  async 'pubsub: subscribe with a cursor'({ user, root, name }) {
    const revision = await new Topic(root, name).publish(1)
    const topic = new Topic(user, name)
    const cursor = topic.cursor('subscriber')
    for await (const message of topic.subscribe({ from: cursor })) {
      await cursor.ack(message)
      break
    }
    expect(await cursor.position()).toBe(revision)
  },
  async 'queue: enqueue'({ user, root, name }) {
    const queue = new Queue(user, name, { lengthMax: 1 })
    await queue.enqueue(1, { id: 'a' })
    const item = await new Queue(root, name).receive()
    await waitThenUnblock(
      user,
      () => queue.enqueue(2, { whenFull: 'wait' }),
      () => item.ack(),
    )
    expect(await queue.length()).toBe(1)
  },
  async 'queue: consume'({ user, root, name }) {
    await new Queue(root, name).enqueue(1, { id: 'a' })
    const queue = new Queue(user, name, { attemptsMax: 1 })
    const item = await queue.receive()
    const listening = queue.consume(() => {}).on('dead', () => {})
    await item.nack()
    await listening.close()
    await queue.dead.requeue('a')
    await new Promise((resolve) => queue.consume(() => {}).on('acked', resolve))
    expect(await queue.length()).toBe(0)
    await queue.close()
  },
  async 'queue: inspect'({ user, root, name }) {
    await new Queue(root, name).enqueue(1)
    const queue = new Queue(user, name)
    expect((await queue.inspect()).ready).toHaveLength(1)
    expect([await queue.length(), await queue.dead.list()]).toEqual([1, []])
  },
}
