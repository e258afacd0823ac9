/** `enqueue`, `enqueueMany` and `run` with the id of a dead letter. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { ItemOptions } from './new-item.js'

const OPTIONS = { attemptsMax: 1, dedupSeconds: 10 }

let sim: QueueSimulation
let user: QueueUser

beforeEach(async () => {
  sim = await QueueSimulation.start()
  user = sim.createUser('a', OPTIONS)
})
afterEach(() => sim.stop())

async function addLetter(id: string, options: ItemOptions = {}) {
  await sim.settle(user.queue.enqueue('bad', { id, ...options }))
  await sim.settle((await sim.receive(user)).nack())
}

const get = (id: string) => sim.settle(user.queue.get(id))

describe.each([{}, { lengthMax: 40 }])('with %j', (limit) => {
  const createProducer = () => sim.createUser('b', { ...OPTIONS, ...limit })

  test.each([10_000, 60_000])('a batch revives letters after %i ms, in their group', async (ms) => {
    const ids = Array.from({ length: 31 }, (_, i) => `${i}`)
    for (const id of ids) await addLetter(id, { group: 'g' })
    await sim.run(ms)
    const items = ids.map((id, i) => ({ id, value: id.padEnd(i % 2 ? 600 : 0) }))
    const { queue, worker } = createProducer()
    void worker.injectFault('Txn', 'answerLost', (txn) => (txn as TxnRequest).success.length > 31)
    expect(await sim.settle(queue.enqueueMany(items))).toEqual(
      ids.map((id) => ({ id, duplicate: false })),
    )
    for (const { id, value } of items) {
      const item = await sim.receive(user)
      expect(item).toMatchObject({ id, value, group: 'g', attempt: 1 })
      await sim.settle(item.ack())
    }
    expect(await sim.leftovers()).toEqual([])
  })

  test('a letter that holds its group stays, and fails only its own call', async () => {
    await addLetter('x', { group: 'g', whenDead: 'hold' })
    const { queue } = createProducer()
    expect(await sim.settle(queue.enqueue('repeated', { id: 'x' }))).toBe('x')
    await sim.run(10_000)
    const calls = [queue.enqueue('new', { id: 'x' }), queue.enqueue('other', { id: 'y' })]
    expect(await sim.settle(Promise.allSettled(calls))).toMatchObject([
      { reason: { code: 'failed-precondition' } },
      { value: 'y' },
    ])
    expect((await sim.failure(queue.run('new', { id: 'x' }))).code).toBe('failed-precondition')
    expect(await get('x')).toMatchObject({ state: 'dead', value: 'bad' })
  })
})

test('a bad item is tried at most once in dedupSeconds, counted from its failure', async () => {
  await sim.settle(user.queue.enqueue('bad', { id: 'x' }))
  await sim.run(60_000)
  await sim.settle((await sim.receive(user)).nack())
  await sim.run(9_000)
  await sim.settle(user.queue.enqueue('early', { id: 'x' }))
  expect((await sim.failure(user.queue.run('early', { id: 'x' }))).code).toBe('item-failed')
  expect(await get('x')).toMatchObject({ state: 'dead', value: 'bad' })
  await sim.run(1_000)
  user.queue.consume(({ value }) => value)
  expect(await sim.settle(user.queue.run('good', { id: 'x' }))).toBe('good')
})

test('a full queue keeps the letter', async () => {
  await addLetter('x')
  await sim.run(10_000)
  const { queue } = sim.createUser('b', { ...OPTIONS, lengthMax: 1 })
  await sim.settle(queue.enqueue('other'))
  expect((await sim.failure(queue.enqueue('new', { id: 'x' }))).code).toBe('queue-full')
  const waiting = queue.enqueue('new', { id: 'x', whenFull: 'wait' })
  expect(await get('x')).toMatchObject({ state: 'dead', value: 'bad' })
  await sim.settle((await sim.receive(user)).ack())
  await sim.settle(waiting)
  expect(await get('x')).toMatchObject({ state: 'ready', value: 'new' })
})

test('one of several producers revives the letter', async () => {
  await addLetter('x')
  await sim.run(10_000)
  const calls = ['b', 'c', 'd'].map((value) =>
    sim.createUser(value, OPTIONS).queue.enqueueMany([{ id: 'x', value }]),
  )
  const results = (await sim.settle(Promise.all(calls))).flat()
  expect(results.filter(({ duplicate }) => !duplicate)).toHaveLength(1)
})
