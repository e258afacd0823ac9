/** Groups: one item at a time, in order, and in turns. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { sleep } from '../../../client/internal.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import { type Queue, UnrecoverableError } from '../../index.js'
import { shrinkWindows } from './window-sizes.js'

let sim: QueueSimulation
let producer: QueueUser
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  producer = sim.createUser('producer')
  queue = producer.queue
})
afterEach(() => sim.stop())

test('a group keeps its order through delays, priorities, retries and a crash', async () => {
  const options = [{}, { delayMs: 2_000 }, { priority: 9 }, {}, { priority: -9 }, {}]
  const log: string[] = []
  await sim.startConsumers(
    3,
    async ({ value, attempt }, { worker }) => {
      log.push(`start ${value}`)
      if (value === '3' && attempt === 1) sim.kill(worker)
      await sleep(worker.clock, 100)
      if (value === '2' && attempt === 1) throw new Error('no')
      log.push(`end ${value}`)
    },
    { concurrency: 4 },
  )
  await sim.settle(
    queue.enqueueMany(options.map((one, i) => ({ ...one, value: `${i}`, group: 'a/📬' }))),
  )
  await sim.run(20_000)
  expect(log).toEqual(
    [0, 1, 2, 3, 4, 5].flatMap((i) => [
      ...Array(i === 2 || i === 3 ? 2 : 1).fill(`start ${i}`),
      `end ${i}`,
    ]),
  )
  expect(await sim.leftovers()).toEqual([])
})

test('groups take turns with each other, and with the items that have none', async () => {
  await sim.fill(producer, 2_100, { group: 'large' }, 'large')
  await sim.fill(producer, 100, {}, 'plain')
  await sim.fill(producer, 2, { group: 'small' }, 'small')
  const values: string[] = []
  await sim.startConsumers(
    1,
    ({ value }, { worker }) => values.push(value) && sleep(worker.clock, 100),
  )
  await sim.until('ten have started', () => values.length >= 10)
  expect(values.slice(0, 10).join(' ')).toBe(
    'plain0 large0 plain1 small0 plain2 large1 plain3 small1 plain4 large2',
  )
})

test('groupConcurrency lets a group start more items, also while it runs', async () => {
  const all = await sim.fill(producer, 30, { group: 'a' })
  const values: string[] = []
  await sim.startConsumers(1, ({ value }) => new Promise(() => values.push(value)), {
    concurrency: 30,
  })
  expect(values).toEqual(['0'])
  await sim.settle(queue.setLimits({ groupConcurrency: 20 }))
  await sim.run(1_000)
  expect(values).toEqual(all.slice(0, 20))
})

test.each<['continue' | 'hold', string, (queue: Queue<string>) => Promise<unknown>, string]>([
  ['continue', 'requeue', ({ dead }) => dead.requeue('a'), 'a b | a'],
  ['hold', 'requeue', ({ dead }) => dead.requeue('a'), 'a | a b'],
  ['hold', 'purge', ({ dead }) => dead.purgeAll(), 'a | b'],
  ['hold', 'remove', (one) => one.remove('a'), 'a | b'],
])("whenDead: '%s', and then %s", async (whenDead, _name, resolve, expected) => {
  await sim.settle(
    queue.enqueueMany(['a', 'b'].map((id) => ({ id, value: id, group: 'g', whenDead }))),
  )
  const log: string[] = []
  await sim.startConsumers(
    1,
    ({ value }) => log.push(value) === 1 && Promise.reject(new UnrecoverableError()),
  )
  await sim.run(5_000)
  expect(await sim.settle(queue.dead.list())).toMatchObject([
    { group: 'g', holdsGroup: whenDead === 'hold' },
  ])
  log.push('|')
  await sim.settle(resolve(queue))
  await sim.run(1_000)
  expect([log.join(' '), await sim.leftovers()]).toEqual([expected, []])
})

test('changes by id keep the order of a group, and removing its first item lets it go on', async () => {
  const values: string[] = []
  await sim.startConsumers(1, ({ value }) => values.push(value))
  await sim.settle(
    queue.enqueueMany(
      [...'abcd'].map((id) => ({ id, value: id, group: 'g', delayMs: id === 'a' ? 60_000 : 0 })),
    ),
  )
  await sim.settle(Promise.all([queue.upsert('b', 'B'), queue.replace('d', 'D', { priority: 5 })]))
  expect((await sim.failure(queue.upsert('c', 'C', { group: 'other' }))).message).toMatch(
    /cannot move/,
  )
  expect(await sim.settle(queue.get('b'))).toMatchObject({ group: 'g', value: 'B' })
  await sim.settle(queue.remove('a'))
  await sim.run(1_000)
  expect([values, await sim.leftovers()]).toEqual([['B', 'c', 'D'], []])
})

test('purge and remove leave no keys of groups, even without a consumer', async () => {
  await sim.settle(
    queue.enqueueMany(Array.from({ length: 240 }, (_, i) => ({ value: 'x', group: `${i % 120}` }))),
  )
  const user = sim.createUser('a')
  await sim.receive(user)
  await sim.run(1_000)
  await sim.settle(user.queue.close())
  expect(await sim.settle(queue.purge())).toBe(240)
  await sim.settle(queue.remove(await sim.settle(queue.enqueue('x', { group: 'g' }))))
  expect(await sim.leftovers()).toEqual([])
})

test.each([
  { group: '' },
  { group: 7 },
  { group: 'ä'.repeat(513) },
  { group: '\ud83d' },
  { whenDead: 'hold' },
  { group: 'g', whenDead: true },
])('rejects the options %#', async (options) => {
  expect((await sim.failure(queue.enqueue('x', options as never))).message).toMatch(
    /group|whenDead/,
  )
})

test('groups from before the first consumer start oldest first, and only urgent ones overtake', async () => {
  const waiting = Array.from({ length: 600 }, (_, i) => `${i}`)
  await sim.settle(producer.queue.enqueueMany(waiting.map((value) => ({ value, group: value }))))
  const { worker, queue } = sim.createUser('consumer')
  shrinkWindows(worker.client, 40)
  worker.link.distanceMs = 5
  const values: string[] = []
  queue.consume(({ value }) => values.push(value), { concurrency: 50 })
  await sim.until('the first has started', () => values.length > 0)
  await sim.fill(producer, 1, { group: 'late' }, 'late')
  await sim.fill(producer, 1, { group: 'urgent', priority: 1 }, 'urgent')
  await sim.until('all have started', () => values.length === 602)
  expect(values.filter((value) => value !== 'urgent0')).toEqual([...waiting, 'late0'])
  expect(values.indexOf('urgent0')).toBeLessThan(300)
})
