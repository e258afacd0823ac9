/** The requests that calls by id and bulk calls take. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { QueueSimulation } from '../../../test/support/simulated-cluster/queue-simulation.js'
import { type Queue, UnrecoverableError } from '../../index.js'

const COUNT = 400

let sim: QueueSimulation
let client: Client
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  const admin = sim.createUser('admin', { keep: { done: { count: COUNT } } })
  queue = admin.queue
  client = admin.worker.client
  const items = Array.from({ length: COUNT }, (_, i) => ({ value: 'x', id: `i${i}` }))
  await sim.settle(queue.enqueueMany(items))
})
afterEach(() => sim.stop())

/** Returns the result of a call, and the number of its requests. */
async function measure(call: () => Promise<unknown>): Promise<[unknown, number]> {
  const count = () =>
    Object.values(client.metrics().calls).reduce((sum, one) => sum + one.succeeded, 0)
  const before = count()
  return [await sim.settle(call()), count() - before]
}

async function consumeAll(handler: () => void, event: 'acked' | 'dead'): Promise<void> {
  let ended = 0
  const consumer = sim.createUser('worker').queue.consume(handler, { concurrency: 100 })
  consumer.on(event, () => ended++)
  await sim.until('the end of all items', () => ended === COUNT)
  await sim.settle(consumer.close())
}

test('a call by id takes two reads, and one write if it changes the item', async () => {
  expect(await measure(() => queue.get('i1'))).toMatchObject([{ state: 'ready' }, 2])
  expect(await measure(() => queue.get('unknown'))).toEqual([undefined, 1])
  expect((await measure(() => queue.upsert('i1', 'y')))[1]).toBe(3)
  expect(await measure(() => queue.cancel('i1'))).toEqual([true, 3])
})

test('purge takes two requests for 100 items, and a few to list them', async () => {
  expect(await measure(() => queue.purge())).toEqual([COUNT, 2 * 4 + 6])
})

test('deleteFinished takes two requests for 200 items, and one to list the results', async () => {
  await consumeAll(() => {}, 'acked')
  expect(await measure(() => queue.deleteFinished({ olderThanMs: 0 }))).toEqual([COUNT, 2 * 2 + 1])
})

test.each(['requeueAll', 'purgeAll'] as const)(
  'dead.%s takes two requests for 100 letters, and one to list them',
  async (call) => {
    await consumeAll(() => {
      throw new UnrecoverableError('refused')
    }, 'dead')
    expect(await measure(() => queue.dead[call]())).toEqual([COUNT, 2 * 4 + 1])
  },
)
