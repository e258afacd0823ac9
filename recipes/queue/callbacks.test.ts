/** Handlers, codecs, listeners and `backoffMs` that misbehave never stall a consumer. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { json, op, type ValueCodec } from '../../client/index.js'
import { QueueSimulation, type QueueUser } from '../../test/sim/queue-simulation.js'
import type { ItemHandler } from '../index.js'
import { ODD_THROWN_VALUES } from '../thrown-values.test.fixture.js'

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

test('a handler gets the promise that a codec returns, even if it rejects while prefetched', async () => {
  const decode = () => Promise.reject(new Error('no schema')) as unknown as string
  const user = sim.createUser('a', { attemptsMax: 1, codec: { ...json<string>(), decode } })
  await sim.enqueue(user, 'x', 'y')
  user.queue.consume(({ value }) => value, { prefetch: 1 })
  await sim.run(1_000)
  const letters = await sim.settle(user.queue.dead.list())
  expect(letters.map(({ error }) => error)).toEqual(['Error: no schema', 'Error: no schema'])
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
