/** Calls and states beyond the model in test/recipes/queue-model: many items, limits and time. */

import { readFileSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { Queue } from '../../index.js'
import { CALL_TABLE, type ItemCall } from './call-table.js'

let sim: QueueSimulation
let user: QueueUser
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  user = sim.createUser('a', { attemptsMax: 1, dedupSeconds: 3_600 })
  queue = user.queue
})
afterEach(() => sim.stop())

test('the reference shows the table', () => {
  const [head, , ...rows] = /^\| State .*?\n\n/ms
    .exec(readFileSync('docs/reference/recipes/queue-calls.md', 'utf8'))![0]
    .trim()
    .split('\n')
    .map((line) =>
      line
        .split('|')
        .slice(2, -1)
        .map((cell) => /[\w.]+/.exec(cell)?.[0]),
    )
  const calls = head!.map((name) => (name === 'replace' ? 'update' : name) as ItemCall)
  expect(rows).toEqual(Object.values(CALL_TABLE).map((row) => calls.map((call) => row[call])))
})

test('purge removes the items that a starting consumer moves meanwhile', async () => {
  const items = Array.from({ length: 1_200 }, (_, i) => ({
    value: '',
    group: `${i}`,
    delayMs: 1e7,
  }))
  await sim.settle(queue.enqueueMany(items))
  user.worker.link.distanceMs = 50
  sim.createUser('b').queue.consume(() => {})
  expect(await sim.settle(queue.purge())).toBe(items.length)
  expect(await sim.leftovers()).toEqual([])
})

test('requeueAll restores the order of a long group, also if a letter has failed twice', async () => {
  const values = Array.from({ length: 120 }, (_, i) => `${i}`)
  let runs: string[] | undefined
  queue.consume(({ value }) => runs!.push(value))
  await sim.settle(
    queue.enqueueMany(values.map((id, i) => ({ id, value: id, group: 'g', priority: i % 3 }))),
  )
  await sim.run(5_000)
  expect(await sim.settle(queue.dead.requeue('0'))).toBe(true)
  await sim.run(1_000)
  runs = []
  expect(await sim.settle(queue.dead.requeueAll())).toBe(values.length)
  await sim.run(5_000)
  expect(runs).toEqual(values)
})

test('at lengthMax, upsert corrects a letter, and a refused one keeps its id in use', async () => {
  const bounded = sim.createUser('b', { lengthMax: 1 }).queue
  for (const id of ['done', 'dead', 'waiting'])
    await sim.settle(queue.enqueue(id, { id, group: 'g', whenDead: 'hold' }))
  await sim.settle((await sim.receive(user)).ack())
  await sim.settle((await sim.receive(user)).nack())
  expect((await sim.failure(bounded.upsert('done', 'again'))).code).toBe('queue-full')
  expect(await sim.settle(queue.enqueueMany([{ id: 'done', value: '' }]))).toMatchObject([
    { duplicate: true },
  ])
  await sim.settle(bounded.upsert('dead', 'corrected'))
  expect(await sim.receive(user)).toMatchObject({ value: 'corrected', group: 'g' })
})

describe('the id of a cancelled, running item', () => {
  const cancelRunning = async () => {
    const id = await sim.settle(queue.enqueue('old'))
    const item = await sim.receive(user)
    await sim.settle(queue.cancel(id))
    return { id, item }
  }

  test('can be enqueued once, also if it was generated', async () => {
    const { id, item } = await cancelRunning()
    for (const value of ['new', 'duplicate']) await sim.settle(queue.enqueue(value, { id }))
    await sim.settle(item.ack())
    expect(await sim.receive(user)).toMatchObject({ id, value: 'new', attempt: 1 })
  })

  test.each([{}, { lengthMax: 10 }])(
    'in another group fails its whole call and no other, with %j',
    async (options) => {
      const { id } = await cancelRunning()
      const producer = sim.createUser('b', options).queue
      const refused = producer.enqueueMany([{ value: 'a' }, { value: 'b', id, group: 'g' }])
      const other = producer.enqueue('other')
      expect((await sim.failure(refused)).message).toContain('its handler still runs')
      const otherId = await sim.settle(other)
      expect((await sim.settle(queue.inspect())).ready).toMatchObject([{ id: otherId }])
    },
  )

  test('is free although a key has outlived the item, as version 0.3 stored it', async () => {
    await sim.settle(user.worker.client.kv.put('q/cancelled/x', ''))
    await sim.settle(queue.enqueue('new', { id: 'x' }))
    await sim.settle((await sim.receive(user)).ack())
    expect(await sim.leftovers()).toEqual([])
  })
})

test.each<[string, (id: string) => Promise<boolean>]>([
  ['cancel', (id) => queue.cancel(id)],
  ['remove', (id) => queue.remove(id)],
  ['dead.purge', (id) => queue.dead.purge(id)],
])('an enqueue does not overtake a pending %s of its ids', async (name, free) => {
  const ids = ['x', 'y', 'z']
  for (const id of ids) {
    await sim.settle(queue.enqueue('old', { id }))
    if (name === 'dead.purge') await sim.settle((await sim.receive(user)).nack())
  }
  await sim.settle(
    Promise.all([
      ...ids.map(free),
      queue.enqueue('new', { id: 'x' }),
      queue.enqueueMany(ids.map((id) => ({ id, value: 'many' }))),
    ]),
  )
  const items = await sim.settle(Promise.all(ids.map((id) => queue.get(id))))
  expect(items.map((item) => item?.value)).toEqual([
    expect.stringMatching(/new|many/),
    'many',
    'many',
  ])
})

test('result does not overtake a pending upsert', async () => {
  queue.consume(({ value }) => value)
  await sim.settle(queue.run('old', { id: 'x' }))
  const calls = [queue.upsert('x', 'new', { keepResult: true }), queue.result('x')]
  expect(await sim.settle(Promise.all(calls))).toEqual([undefined, 'new'])
})

test('a distant caller hears of a cancellation although the id is used again at once', async () => {
  const far = sim.createUser('far')
  far.worker.link.distanceMs = 300
  const running = far.queue.run('old', { id: 'x' })
  await sim.receive(user)
  await sim.run(3_000)
  await sim.settle(queue.cancel('x').then(() => queue.enqueue('new', { id: 'x' })))
  expect((await sim.failure(running)).code).toBe('cancelled')
})

test('a duplicate leaves no keys of its group', async () => {
  await sim.settle(queue.enqueue('', { id: 'x' }))
  const before = await sim.leftovers()
  await sim.settle(queue.enqueue('', { id: 'x', group: 'g' }))
  expect(await sim.leftovers()).toEqual(before)
})

test('a repeated run says that its id is a duplicate once the result has expired', async () => {
  const consumer = queue.consume(({ value }) => value)
  expect(await sim.settle(queue.run('first', { id: 'x' }))).toBe('first')
  await sim.settle(consumer.close())
  await sim.run(7 * 60_000)
  expect((await sim.failure(queue.run('second', { id: 'x' }))).code).toBe('already-exists')
  expect(await sim.settle(queue.length())).toBe(0)
})

test('cancelled items are trimmed by keep.done although no handler runs', async () => {
  queue = sim.createUser('b', { keep: { done: { count: 2 } } }).queue
  queue.consume(() => {})
  await sim.run(5_000)
  for (let i = 0; i < 6; i++)
    await sim.settle(queue.enqueue('', { delayMs: 1e7 }).then((id) => queue.cancel(id)))
  await sim.run(3_000)
  expect(await sim.leftovers()).toHaveLength(2)
})

test('a negative delay means now, in every call', async () => {
  const past = { delayMs: -3 }
  const calls = [
    () => queue.enqueue('', { id: 'x', attemptsMax: 2, ...past }),
    async () => (await queue.receive()).nack(past),
    async () => (await queue.receive()).release(past),
    ...[
      () => queue.changeDelay('x', -3),
      () => queue.replace('x', '', past),
      () => queue.upsert('x', '', past),
    ].map((call: () => Promise<unknown>) => () => queue.changeDelay('x', 1e7).then(call)),
  ]
  for (const call of calls) {
    await sim.settle<unknown>(call())
    expect(await sim.settle(queue.get('x'))).toMatchObject({ state: 'ready' })
  }
})
