/** Callbacks, codecs and schemas that throw, hang or return the wrong thing. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Client, json, type ValueCodec } from '../../client/index.js'
import { ODD_THROWN_VALUES } from '../../recipes/core/thrown-values.test.fixture.js'
import {
  Config,
  ConfigTree,
  Coordinator,
  ElectionObserver,
  GroupMembership,
  LeaderSelector,
  Partitioner,
  PersistentNode,
  Registry,
  stm,
  Topic,
  WorkerIds,
} from '../../recipes/index.js'
import { RecipeSimulation, type Worker } from '../support/simulated-cluster/recipe-simulation.js'

let sim: RecipeSimulation
let worker: Worker
let client: Client
let warnings: string[]

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  warnings = []
  worker = sim.worker('a', { ...silentLog, warn: (line) => warnings.push(line) })
  client = worker.client
})
afterEach(() => sim.stop())

/** Returns what a promise rejects with, in a box: some values cannot be passed to `resolve`. */
const rejection = (promise: Promise<unknown>) =>
  sim.settle(
    promise.then(
      () => undefined,
      (thrown: unknown) => ({ thrown }),
    ),
  )

const createSchema = (validate: () => unknown) =>
  ({ '~standard': { version: 1, vendor: 'test', validate } }) as never

async function createConfig(codec: ValueCodec<number> = json()) {
  const config = new Config(client, 'a', { default: 0, codec })
  await sim.settle(config.ready())
  return config
}

async function createPartitioner(weightOf: () => unknown) {
  const group = new GroupMembership(client, 'g', { memberId: 'x' })
  const partitioner = new Partitioner(group, { weightOf: weightOf as never })
  await sim.settle(Promise.all([group.join(1), partitioner.ready()]))
  await sim.run(100)
  return partitioner
}

describe.each(ODD_THROWN_VALUES)('%s', (_, create) => {
  const thrown = create()
  const fail = (): never => {
    throw thrown
  }
  const isThrown = (outcome: { thrown: unknown } | undefined) =>
    outcome !== undefined && Object.is(outcome.thrown, thrown)

  test('from stm and Config.update reaches the caller, even with a time limit', async () => {
    const config = await createConfig()
    expect(isThrown(await rejection(stm(client, fail, { timeoutMs: 1_000 })))).toBe(true)
    expect(isThrown(await rejection(config.update(fail)))).toBe(true)
    await sim.settle(config.update((n) => n + 1))
  })

  test.each(['read', 'write'] as const)(
    'from a %s lock reaches the caller, and frees the lock',
    async (side) => {
      const lock = new Coordinator({ client, service: 's' }).rwLock('a')
      expect(isThrown(await rejection(lock[side].using(fail)))).toBe(true)
      expect(await sim.settle(lock.participants())).toEqual([])
    },
  )

  test("from a leader's callback is logged, also while it stops, and the selector goes on", async () => {
    const selector = new LeaderSelector(client, 'a')
    let terms = 0
    selector.start(async ({ signal }) => {
      if (++terms === 3) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      fail()
    })
    await sim.until('the third term has begun', () => terms === 3)
    expect(warnings).toHaveLength(1)
    expect(warnings[0]!.length).toBeLessThan(1_100)
    const errors: unknown[] = []
    selector.on('error', (error) => errors.push(error))
    await sim.settle(selector.close())
    expect(errors.map((error) => Object.is(error, thrown))).toEqual([true])
  })

  test('from a codec or a schema makes the value invalid', async () => {
    await sim.settle(client.kv.put('a', '1'))
    await sim.settle(client.kv.put('t/a', '1'))
    const config = await createConfig({ encode: fail, decode: fail })
    const tree = new ConfigTree(client, 't', { default: 0, schema: createSchema(fail) })
    await sim.settle(tree.ready())
    expect([config.invalid?.code, tree.invalid?.code]).toEqual(['invalid-value', 'invalid-value'])
    expect([config.get(), tree.get(), warnings.length]).toEqual([0, 0, 2])
    expect((await sim.failure(config.set(1))).code).toBe('invalid-argument')
  })

  test.each(['throws', 'rejects'])(
    'that takeOver %s is reported, and it is asked again',
    async (how) => {
      await sim.settle(client.kv.put('a', 'other'))
      let calls = 0
      const decide = () => ++calls > 1 || fail()
      const takeOver = how === 'throws' ? decide : async () => decide()
      const node = new PersistentNode(client, 'a', 1, { takeOver })
      expect(await rejection(node.start())).toBeDefined()
      await sim.until('the node has the key', () => node.present)
      expect(warnings.length).toBeGreaterThan(0)
    },
  )

  test('from weightOf is logged, and the member gets no keys', async () => {
    expect((await createPartitioner(fail)).ownerOf('k')).toBeUndefined()
    expect(warnings).toHaveLength(1)
  })
})

test.each<[string, () => unknown]>([
  ['undefined', () => undefined],
  ['a number', () => 7],
  ['a promise that rejects', () => Promise.reject(new Error())],
])('a codec that encodes to %s is refused before anything is sent', async (_, encode) => {
  const codec = { encode, decode: () => 0 } as ValueCodec<number>
  const config = await createConfig(codec)
  for (const call of [
    () => config.set(1),
    () => new Topic(client, 't', { codec }).publish(1),
    () => new GroupMembership(client, 'g', { memberId: 'x', codec }).join(1),
    async () => new PersistentNode(client, 'n', 1, { codec }),
    () => stm(client, (tx) => tx.withCodec(codec).put('s', 1)),
  ])
    expect((await sim.failure(call())).message).toMatch(/codec must return a string/)
  expect(await sim.keys()).toEqual([])
})

test.each([undefined, true, {}])(
  'a schema that returns %p makes the value invalid',
  async (result) => {
    await sim.settle(client.kv.put('t/a', '1'))
    const tree = new ConfigTree(client, 't', { schema: createSchema(() => result) })
    expect((await sim.failure(tree.ready())).message).toMatch(/validate\(\) must return/)
  },
)

test.each<[string, () => unknown]>([
  ['null', () => null],
  ['text', () => 'heavy'],
  ['a promise that rejects', () => Promise.reject(new Error())],
])('a weight that is %s is logged', async (_, weightOf) => {
  expect((await createPartitioner(weightOf)).ownerOf('k')).toBeUndefined()
  expect(warnings).toHaveLength(1)
})

test.each([true, false])('an async takeOver that resolves with %p decides', async (answer) => {
  await sim.settle(client.kv.put('a', 'other'))
  const node = new PersistentNode(client, 'a', 1, { takeOver: async () => answer })
  await rejection(node.start({ timeoutMs: 1_000 }))
  expect(node.present).toBe(answer)
})

describe.each<[string, () => unknown]>([
  ['throws', () => JSON.parse('mistake')],
  ['rejects', () => Promise.reject(new Error('mistake'))],
])('a listener that %s is logged, and the next one runs', (_, fail) => {
  /** Adds the listeners, and causes their event. */
  const CAUSES: Readonly<Record<string, (next: () => void) => unknown>> = {
    Config: async (next) => {
      await new Config(client, 'a', { default: 0 }).on('change', fail).on('change', next).ready()
      await client.kv.put('a', '1')
    },
    GroupMembership: (next) =>
      new GroupMembership(client, 'a', { memberId: 'x' })
        .on('present', fail)
        .on('present', next)
        .join(1),
    LeaderSelector: (next) =>
      new LeaderSelector(client, 'a')
        .on('elected', fail)
        .on('elected', next)
        .start(() => {}),
    Partitioner: async (next) => {
      const group = new GroupMembership(client, 'a', { memberId: 'x' })
      await new Partitioner(group).on('moved', fail).on('moved', next).ready()
      await group.join(1)
    },
    PersistentNode: (next) =>
      new PersistentNode(client, 'a', 1).on('present', fail).on('present', next).start(),
    Service: (next) => {
      const registry = new Registry(client, 'a')
      registry.service('s').on('up', fail).on('up', next)
      return registry.register({ name: 's', address: 'h', port: 1 })
    },
  }

  test.each(Object.entries(CAUSES))('%s', async (_, cause) => {
    await sim.settle(new Promise<void>((resolve) => void cause(resolve)))
    await sim.run(100)
    expect(warnings).toEqual([expect.stringMatching(/^A listener of .* failed: .*mistake/)])
  })
})

test('a partitioner reports a move to a listener that was added after earlier changes', async () => {
  const partitioner = await createPartitioner(() => 1)
  const join = (memberId: string) =>
    sim.settle(new GroupMembership(client, 'g', { memberId }).join(1))
  await join('y')
  await sim.run(100)
  let moves = 0
  partitioner.on('moved', () => moves++)
  await join('z')
  await sim.run(100)
  expect([moves, partitioner.ownersOf('k', 5).length]).toEqual([1, 3])
})

test('an update whose callback hangs times out, and does not block other updates', async () => {
  const config = await createConfig()
  const hung = config
    .update(() => new Promise(() => {}), { timeoutMs: 30_000 })
    .catch((error) => error)
  await sim.settle(Promise.all(Array.from({ length: 50 }, () => config.update((n) => n + 1))))
  expect([config.get(), sim.now < 10_000]).toEqual([50, true])
  expect((await sim.settle(hung)).message).toMatch(/the callback did not return/)
})

test('a transaction that hangs after a conflict does not block others, and onConflict may reject', async () => {
  const onConflict = () => Promise.reject(new Error('no metrics'))
  let committed = 0
  for (let i = 0; i < 20; i++) {
    let attempts = 0
    const increment = stm(
      client,
      async (tx) => {
        tx.put('a', ((await tx.get<number>('a')) ?? 0) + 1)
        if (i % 10 === 5 && ++attempts > 1) await new Promise(() => {})
      },
      { onConflict },
    )
    void increment.then(() => committed++)
  }
  await sim.until('the others have committed', () => committed >= 18, 10_000)
  expect(warnings[0]).toMatch(/onConflict\(\) failed: no metrics/)
})

test("the log has the cause of a leader's failure", async () => {
  const selector = new LeaderSelector(client, 'a')
  selector.start(() =>
    Promise.reject(new TypeError('fetch failed', { cause: { code: 'ENOTFOUND' } })),
  )
  await sim.until('the failure is logged', () => warnings.length > 0)
  expect(warnings[0]).toMatch(/fetch failed.*ENOTFOUND/)
})

test('a topic logs why it cannot drop old messages', async () => {
  const topic = new Topic(client, 't', { retention: { count: 1 } })
  await sim.settle(topic.publish(1))
  void worker.injectFault('Txn', 'held').then((send) => {
    void worker.injectFault('Txn', 'refused')
    return send()
  })
  await sim.settle(topic.publish(2))
  expect(warnings).toEqual([expect.stringContaining("Dropping old messages of 't' failed")])
})

test.each(['before', 'while'])(
  'an observer logs an outage that begins %s it watches',
  async (when) => {
    const leaders = new ElectionObserver(client, 'a').observe()
    if (when === 'while') await sim.settle(leaders.next())
    else sim.cut(worker)
    leaders.next().catch(() => {})
    await sim.run(100)
    sim.cut(worker)
    await sim.until('the outage is logged', () => warnings.length > 0, 60_000)
  },
)

test('a worker id whose quarantine cannot start does not block the next one', async () => {
  const ids = new WorkerIds(client, 'a', { quarantineMs: 1_000 })
  await sim.settle(ids.acquire())
  void worker.injectFault('LeaseGrant', 'held').then((send) => client.clock.after(600, send))
  const controller = new AbortController()
  client.clock.after(500, () => controller.abort())
  expect((await sim.failure(ids.acquire({ signal: controller.signal }))).code).toBe('cancelled')
  expect((await sim.settle(ids.acquire({ waitMs: 1_000 }))).id).toBe(1)
})

test('an async decode of a configuration that rejects is logged', async () => {
  await createConfig({ encode: String, decode: () => Promise.reject(new Error('no')) as never })
  await sim.settle(client.kv.put('a', '1'))
  await sim.run(100)
  expect(warnings).toEqual([expect.stringContaining('cannot decode')])
})
