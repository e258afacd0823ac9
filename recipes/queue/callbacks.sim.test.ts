/** Handlers, codecs, listeners and `backoffMs` that misbehave never stall a consumer. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { json, op, type ValueCodec } from '../../client/index.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../test/support/simulated-cluster/queue-simulation.js'
import { ODD_THROWN_VALUES } from '../core/thrown-values.test.fixture.js'
import { Cron, type ItemHandler } from '../index.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

const raise = (thrown: unknown): never => {
  throw thrown
}

/** Consumes `bad` and `good`, and expects that the first dies and the second is acknowledged. */
async function expectProgress(user: QueueUser, onBad: ItemHandler<string>) {
  const done: string[] = []
  const consumer = user.queue.consume((item, signal) => item.value === 'bad' && onBad(item, signal))
  consumer.on('acked', ({ value }) => done.push(value))
  await sim.enqueue(user, 'bad', 'good')
  await sim.run(5_000)
  const dead = await sim.settle(user.queue.dead.list())
  expect([done, dead.length, await sim.settle(user.queue.length())]).toEqual([['good'], 1, 0])
  expect(JSON.stringify(dead[0]).length).toBeLessThan(8_000)
}

describe.each(ODD_THROWN_VALUES)('%s, thrown by', (_name, create) => {
  test('a handler and backoffMs', async () => {
    const user = sim.createUser('a', { attemptsMax: 3, backoffMs: () => raise(create()) })
    await expectProgress(user, () => raise(create()))
    expect(sim.warnings.filter((line) => line.startsWith('backoffMs of'))).toHaveLength(1)
  })

  test('a codec', async () => {
    const decode = (bytes: Uint8Array) => {
      const value = json<string>().decode(bytes)
      return value === 'bad' ? raise(create()) : value
    }
    const encode = (value: string) => (value === '' ? raise(create()) : JSON.stringify(value))
    const user = sim.createUser('a', { attemptsMax: 2, codec: { encode, decode } })
    await expectProgress(user, () => {})
    expect((await sim.failure(user.queue.enqueue(''))).code).toBe('invalid-argument')
  })

  test('listeners', async () => {
    const user = sim.createUser('a', { attemptsMax: 1 })
    const consumer = user.queue.consume(({ value }) => value === 'bad' && raise('no'))
    for (const name of ['acked', 'failed', 'dead'] as const)
      consumer.on(name, () => raise(create())).on(name, async () => raise(create()))
    await sim.enqueue(user, 'bad', 'good', 'better')
    await sim.run(1_000)
    expect(await sim.settle(user.queue.length())).toBe(0)
    expect(sim.warnings[0]).toMatch(/^A callback for 'q' failed/)
  })
})

test.each<[string, () => unknown]>([
  ['NaN', () => Number.NaN],
  ['infinity', () => Number.POSITIVE_INFINITY],
  ['a negative number', () => -1],
  ['undefined', () => undefined],
  ['a string', () => '10'],
  ['a promise that hangs', () => new Promise(() => {})],
  ['a promise that rejects', () => Promise.reject(new Error('no'))],
])('backoffMs may return %s', async (_name, backoffMs) => {
  const user = sim.createUser('a', { attemptsMax: 3, backoffMs: backoffMs as () => number })
  await expectProgress(user, () => raise('no'))
})

test('backoffMs may throw when another worker has crashed', async () => {
  const [a, b] = [sim.createUser('a'), sim.createUser('b', { backoffMs: () => raise('no') })]
  await sim.enqueue(a, 'x')
  await sim.receive(a)
  sim.kill(a.worker)
  expect((await sim.receive(b)).attempt).toBe(2)
})

test.each<[string, () => unknown]>([
  ['undefined', () => undefined],
  ['a number', () => 7],
  ['a promise', () => Promise.reject(new Error('no'))],
])('an enqueue fails if the codec returns %s', async (_name, encode) => {
  const codec = { ...json<string>(), encode } as ValueCodec<string>
  const { code, message } = await sim.failure(sim.createUser('a', { codec }).queue.enqueue('x'))
  expect([code, message]).toEqual(['invalid-argument', expect.stringContaining('codec')])
})

describe('an async decode', () => {
  const decode = async (bytes: Uint8Array) => {
    const value = json<string>().decode(bytes)
    if (value === 'hangs') await new Promise(() => {})
    return value === 'bad' ? raise(new Error('no schema')) : value
  }
  const codec = { ...json<string>(), decode } as unknown as ValueCodec<string>

  test('starts the handler only once it has resolved', async () => {
    const user = sim.createUser('a', { attemptsMax: 1, codec })
    await sim.enqueue(user, 'hangs', 'bad', 'good')
    const values: unknown[] = []
    user.queue.consume(({ value }) => values.push(value), { prefetch: 2, handlerTimeoutMs: 500 })
    await sim.run(2_000)
    expect(values).toEqual([expect.any(Promise)])
    expect(await values[0]).toBe('good')
    const codes = (await sim.settle(user.queue.dead.list())).map(({ failure }) => failure.code)
    expect(codes.sort()).toEqual(['deadline-exceeded', 'invalid-value'])
  })

  test('that rejects leaves the item to a consumer that can decode it', async () => {
    const [a, b] = [sim.createUser('a', { attemptsMax: 1, codec }), sim.createUser('b')]
    const values: string[] = []
    for (const { queue } of [a, b]) queue.consume(({ value }) => values.push(value))
    await sim.run(500)
    await sim.enqueue(a, 'bad', 'bad', 'bad', 'bad')
    await sim.run(2_000)
    expect(values).toEqual(['bad', 'bad', 'bad', 'bad'])
  })

  test('that rejects after receive() is logged', async () => {
    const user = sim.createUser('a', { codec })
    await sim.enqueue(user, 'bad')
    await expect((await sim.receive(user)).value).rejects.toMatchObject({ code: 'invalid-value' })
    expect(sim.warnings).toEqual([expect.stringMatching(/^The codec .*no schema/)])
  })
})

test.each([
  [undefined, 'The handler threw undefined.'],
  [1, '1'],
])('a handler that throws %p leaves a plain reason', async (thrown, reason) => {
  const user = sim.createUser('a', { attemptsMax: 1 })
  await expectProgress(user, () => raise(thrown))
  expect(await sim.settle(user.queue.dead.list())).toMatchObject([{ error: reason }])
  expect(sim.warnings).toContain(`A handler for 'q' failed: ${reason}`)
})

test.each([function* () {}, async function* () {}])(
  'a generator function is rejected as a handler, because it would never run',
  (handler) => {
    const { queue, worker } = sim.createUser('a')
    expect(() => queue.consume(handler)).toThrow(/must not be a generator/)
    expect(() => new Cron(worker.client, 'group').handle('task', handler)).toThrow(
      /must not be a generator/,
    )
  },
)

test('the error for a codec names the method that it lacks', () => {
  expect(() => sim.createUser('a', { codec: JSON as never })).toThrow(/without encode\(\)/)
})

test('an item is settled even if its handler does not await an ack that is rejected', async () => {
  const user = sim.createUser('a')
  const also = [op.put('result', '1'), op.put('result', '2')]
  user.queue.consume((item) => void item.ack({ also }).catch(() => {}))
  await sim.enqueue(user, 'x')
  await sim.run(1_000)
  expect(await sim.leftovers()).toEqual([])
})

test('an item that cannot be decoded is returned even if the server rejects that at first', async () => {
  const decode = () => {
    for (let i = 0; i < 3; i++) void user.worker.injectFault('Txn', 'refused')
    return raise('no')
  }
  const user = sim.createUser('a', { attemptsMax: 1, codec: { ...json<string>(), decode } })
  user.queue.consume(() => {})
  await sim.enqueue(user, 'x')
  await sim.run(5_000)
  expect(await sim.settle(user.queue.dead.count())).toBe(1)
})
