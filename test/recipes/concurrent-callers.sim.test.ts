/** Many callers in one process do not race each other: the requests per call stay constant. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import {
  Barrier,
  Config,
  Coordinator,
  Counter,
  Election,
  GroupMembership,
  Latch,
  PersistentNode,
  Sequence,
  stm,
  Topic,
  type Transaction,
  WorkerIds,
} from '../../recipes/index.js'
import { sampleCases } from '../support/depth.js'
import { RecipeSimulation } from '../support/simulated-cluster/recipe-simulation.js'

const CALLERS = 200

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

/** Calls `call` for all callers at once. They share one object, or have one each. */
type CallAll = <T, R>(
  create: () => T | Promise<T>,
  call: (object: T, i: number) => Promise<R>,
) => Promise<R[]>

const countDistinct = (values: readonly unknown[]) => new Set(values).size

async function createConfig(client: Client) {
  const config = new Config(client, 'a', { default: 0 })
  await config.ready()
  return config
}

async function increment(tx: Transaction, think?: () => Promise<void>) {
  const value = ((await tx.get<number>('a')) ?? 0) + 1
  await think?.()
  tx.put('a', value)
  return value
}

/** Upper bounds on the requests per call, and calls whose results must all differ. */
const CALLS: [string, number, (client: Client, all: CallAll) => Promise<unknown[]>][] = [
  [
    'Counter.add',
    0.1,
    (client, all) =>
      all(
        () => new Counter(client, 'a'),
        (one) => one.add(),
      ),
  ],
  [
    'Counter.set',
    0.1,
    (client, all) =>
      all(
        () => new Counter(client, 'a'),
        (one, i) => one.set(i + 1),
      ),
  ],
  [
    'Sequence.next',
    0.1,
    (client, all) =>
      all(
        () => new Sequence(client, 'a'),
        (one) => one.next(),
      ),
  ],
  [
    'Config.update',
    5,
    (client, all) =>
      all(
        () => createConfig(client),
        (one) => one.update((n) => n + 1),
      ),
  ],
  [
    'Topic.publish',
    3,
    (client, all) =>
      all(
        () => new Topic(client, 'a', { retention: { count: 10 } }),
        (one, i) => one.publish(i),
      ),
  ],
  [
    'Latch.countDown',
    2.1,
    (client, all) =>
      all(
        () => new Latch(client, 'a', CALLERS),
        (one, i) => one.countDown({ id: `${i}` }),
      ),
  ],
  [
    'Barrier.hold',
    1.1,
    (client, all) =>
      all(
        () => new Barrier(client, 'a'),
        (one, i) => one.hold().then(() => i),
      ),
  ],
  [
    'WorkerIds.acquire',
    4.1,
    (client, all) =>
      all(
        () => new WorkerIds(client, 'a'),
        async (one) => (await one.acquire()).id,
      ),
  ],
  [
    'WorkerIds.tryAcquire',
    4.1,
    (client, all) =>
      all(
        () => new WorkerIds(client, 'a'),
        async (one) => (await one.tryAcquire())?.id,
      ),
  ],
  [
    'Election.campaign',
    2.1,
    (client, all) =>
      all(
        () => new Election(client, 'a'),
        async (one) => {
          const leadership = await one.campaign('x')
          await leadership.release()
          return leadership.fencingToken
        },
      ),
  ],
  [
    'stm',
    4.5,
    (client, all) =>
      all(
        () => {},
        () => stm(client, increment),
      ),
  ],
  [
    'stm with a slow body',
    6.5,
    (client, all) =>
      all(
        () => {},
        (_, i) => stm(client, (tx) => increment(tx, () => sleep(client.clock, i % 7))),
      ),
  ],
  [
    'stm on a range',
    4.5,
    (client, all) =>
      all(
        () => {},
        () =>
          stm(client, async (tx) => {
            const [{ value = 0 } = {}] = await tx.getAll<number>('a/')
            tx.put('a/n', value + 1)
            return value
          }),
      ),
  ],
]

function countRequests(client: Client): number {
  const methods = Object.entries(client.metrics().calls)
  return methods.reduce(
    (sum, [name, { succeeded }]) => sum + (name.startsWith('KV/') ? succeeded : 0),
    0,
  )
}

describe.each(['auto', 'off'] as const)("with pipeline: '%s'", (pipeline) => {
  describe.each(sampleCases(['one object', 'an object each'], 1))('and %s', (objects) => {
    test.each(CALLS)('%s takes at most %d requests per call', async (_, requestsMax, run) => {
      const { client } = sim.worker('a', undefined, pipeline)
      await sim.settle(client.kv.put('connected', ''))
      const all: CallAll = async (create, call) => {
        const shared = objects === 'one object' ? create() : undefined
        return Promise.all(
          Array.from({ length: CALLERS }, async (_, i) => call(await (shared ?? create()), i)),
        )
      }
      expect(countDistinct(await sim.settle(run(client, all)))).toBe(CALLERS)
      expect(countRequests(client) / CALLERS).toBeLessThanOrEqual(requestsMax)
    })
  })
})

test('many once() calls for one name run the work once, with a request each', async () => {
  const { client } = sim.worker('a')
  const app = new Coordinator({ service: 's', instance: 'a', client })
  const calls = Array.from({ length: CALLERS }, (_, i) => app.once('a', () => i))
  expect(countDistinct(await sim.settle(Promise.all(calls)))).toBe(1)
  expect(countRequests(client) / CALLERS).toBeLessThanOrEqual(1.1)
})

test('exactly one of many compareAndSet() calls succeeds', async () => {
  const { client } = sim.worker('a')
  const swaps = Array.from({ length: CALLERS }, (_, i) =>
    new Counter(client, 'a').compareAndSet(0, i + 1),
  )
  expect((await sim.settle(Promise.all(swaps))).filter(Boolean)).toHaveLength(1)
  expect(countRequests(client)).toBe(2)
})

test.each<[string, (client: Client) => Promise<(value: number) => Promise<void>>]>([
  [
    'a persistent node',
    async (client) => {
      const node = new PersistentNode(client, 'a', -1)
      await node.start()
      return (value) => node.update(value)
    },
  ],
  [
    'a group',
    async (client) => {
      const group = new GroupMembership(client, 'a', { memberId: 'x' })
      await group.join(-1)
      return (value) => group.update(value)
    },
  ],
])('an update of %s resolves without waiting for later ones', async (_, start) => {
  const worker = sim.worker('a')
  const update = await sim.settle(start(worker.client))
  const sending = worker.injectFault('Txn', 'held')
  const first = update(1)
  const send = await sim.settle(sending)
  update(2).catch(() => {})
  void worker.injectFault('Txn', 'held')
  await send()
  await sim.settle(first)
})
