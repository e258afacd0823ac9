/** Offers reach free workers in order, whatever happens to the dispatcher or to a request. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { sleep } from '../../../client/internal.js'
import {
  isSettling,
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { Queue } from '../../index.js'

let sim: QueueSimulation
let producer: QueueUser
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  producer = sim.createUser('producer')
  queue = producer.queue
})
afterEach(() => sim.stop())

describe('when the dispatcher', () => {
  test.each<[string, number, (users: QueueUser[]) => unknown]>([
    ['closes', 100, ([first]) => first!.queue.close()],
    ['is killed', 2_000, ([first]) => sim.kill(first!.worker)],
    ['is blocked', 2_000, ([first]) => first!.worker.clock.pause()],
    [
      'is killed with its deputy',
      3_000,
      (users) => users.slice(0, 2).map(({ worker }) => sim.kill(worker)),
    ],
  ])('%s, the others pause for less than %i ms', async (_name, pauseMsMax, stop) => {
    const starts: number[] = []
    const users = await sim.startConsumers(
      4,
      (_item, { worker }) => starts.push(sim.now) && sleep(worker.clock, 50),
    )
    await sim.fill(producer, 150)
    await sim.run(500)
    stop(users)
    await sim.until('most have started', () => starts.length > 140)
    expect(Math.max(...starts.slice(1).map((ms, i) => ms - starts[i]!))).toBeLessThan(pauseMsMax)
  })

  test('is killed while nothing is written, a delayed item is still on time', async () => {
    let count = 0
    const [first] = await sim.startConsumers(2, () => count++)
    await sim.fill(producer, 1, { delayMs: 3_000 })
    sim.kill(first!.worker)
    await sim.until('the item has started', () => count === 1, 3_200)
  })

  test('is idle, no process writes', async () => {
    await sim.startConsumers(5, () => {})
    await sim.fill(producer, 1, { delayMs: 3_600_000 })
    await sim.run(1_000)
    const { revision } = await sim.settle(queue.inspect())
    await sim.run(30_000)
    expect((await sim.settle(queue.inspect())).revision).toBe(revision)
  })
})

/** Starts a dispatcher that takes no items, so that all offers are written. */
async function startIdleDispatcher(): Promise<QueueUser> {
  const user = sim.createUser('dispatcher')
  await sim.failure(user.queue.receive({ waitMs: 100 }))
  return user
}

test('no item waits behind a handler that hangs while another worker is free', async () => {
  await startIdleDispatcher()
  let count = 0
  const users = await sim.startConsumers(2, () => ++count === 30 && new Promise(() => {}))
  for (const { worker } of users) worker.link.distanceMs = 1
  await sim.fill(producer, 60)
  await sim.until('all have started', () => count === 60, 300)
})

test('an item comes back if its worker has left without returning it', async () => {
  const [dispatcher, user] = [await startIdleDispatcher(), sim.createUser('a')]
  await sim.fill(producer, 1)
  await sim.receive(user)
  void user.worker.injectFault('Txn', 'held', isSettling)
  await sim.settle(user.queue.close())
  expect((await sim.receive(dispatcher)).value).toBe('0')
})

test('handlers that all block their event loops still run side by side', async () => {
  let count = 0
  await sim.startConsumers(3, (_item, { worker: { clock } }) => {
    count++
    clock.pause()
    sim.members.clock.after(3_000, () => clock.resume())
    return sleep(clock, 1)
  })
  await sim.fill(producer, 30)
  await sim.until('all have started', () => count === 30, 40_000)
})

test('a new worker gets a share of what was offered ahead', async () => {
  await startIdleDispatcher()
  const names: string[] = []
  const start = () =>
    sim.startConsumers(1, (_item, { worker }) => names.push(worker.name) && sleep(worker.clock, 30))
  await sim.fill(producer, 14)
  await start()
  await start()
  expect(new Set(names).size).toBe(2)
})

test('an urgent item recalls what was offered ahead', async () => {
  await startIdleDispatcher()
  const values: string[] = []
  const users = await sim.startConsumers(
    3,
    ({ value }) => values.push(value) === 200 && void queue.enqueue('urgent', { priority: 1 }),
    { concurrency: 4 },
  )
  for (const { worker } of users) worker.link.distanceMs = 5
  await sim.fill(producer, 600)
  await sim.until('all have started', () => values.length === 601)
  expect(values.indexOf('urgent')).toBeLessThan(200 + 3 * 12)
})

test('a single handler gets an urgent item that it has enqueued next', async () => {
  await sim.fill(producer, 3)
  const values: string[] = []
  await sim.startConsumers(
    1,
    ({ value }, user) => values.push(value) === 1 && user.queue.enqueue('urgent', { priority: 1 }),
  )
  expect(values).toEqual(['0', 'urgent', '1', '2'])
})

test('workers that are far away still get items', async () => {
  await startIdleDispatcher()
  let count = 0
  for (const name of ['a', 'b']) {
    const user = sim.createUser(name)
    user.worker.link.distanceMs = 300
    user.queue.consume(() => count++)
  }
  await sim.fill(producer, 3)
  await sim.until('all have started', () => count === 3, 10_000)
})

describe.each([undefined, 'g'])('with the group %s', (group) => {
  test.each(['before', 'after'])(
    'a consumer that starts %s the backlog gets it in the order of the log',
    async (when) => {
      const values: string[] = []
      const consume = () =>
        sim.startConsumers(1, ({ value }) => values.push(value), { concurrency: 60 })
      await sim.settle(queue.pause())
      if (when === 'before') await consume()
      // The keys of a producer that has been idle sort before those of older items.
      const rare = sim.createUser('rare')
      const expected: string[] = []
      for (const round of 'abc')
        expected.push(
          ...(await sim.fill(rare, 2, { group }, `rare ${round}`)),
          ...(await sim.fill(producer, group ? 35 : 1_400, { group }, round)),
        )
      if (when === 'after') await consume()
      await sim.settle(queue.resume())
      await sim.until('all have started', () => values.length >= expected.length)
      expect(values).toEqual(expected)
    },
  )
})

test('a short delay needs no wall clock, even behind many delayed items', async () => {
  await sim.fill(producer, 600, { delayMs: 1_000_000 })
  let count = 0
  await sim.startConsumers(1, () => count++)
  producer.worker.clock.stepWall(3_600_000)
  await sim.fill(producer, 1, { delayMs: 5_000 })
  await sim.run(4_900)
  expect(count).toBe(0)
  await sim.until('the item has started', () => count === 1, 200)
})

test.each(['answerLost', 'arrivesLate', 'refused'] as const)(
  'the fault %s in every few requests loses and repeats nothing',
  async (fault) => {
    for (const period of [3, 4, 7]) {
      const [values, late]: [string[], (() => Promise<void>)[]] = [[], []]
      const users = ['a', 'b'].map((name) => sim.createUser(`${name}${period}`))
      for (const user of users) {
        let count = 0
        const inject = async () => {
          for (let i = 0; i < 10; i++)
            late.push(await user.worker.injectFault('Txn', fault, () => ++count % period === 0))
        }
        void inject()
        user.queue.consume(({ value, attempt }) =>
          values.push(`${value}${attempt > 1 ? ' again' : ''}`),
        )
      }
      const expected: string[] = []
      for (const [i, options] of [{}, { group: 'g' }, { delayMs: 100 }].entries()) {
        expected.push(...(await sim.fill(producer, 6, options, `${i}`)))
        await sim.until('all have started', () => values.length >= expected.length)
        for (const deliver of late) await sim.settle(deliver().catch(() => {}))
      }
      for (const { worker } of users) worker.clearFaults()
      await sim.settle(Promise.all(users.map((user) => user.queue.close())))
      expect([values.sort(), await sim.leftovers()]).toEqual([expected, []])
    }
  },
)

test('50 consumers need at most two events for an item, even if their handlers end one by one', async () => {
  await sim.settle(queue.pause())
  await sim.fill(producer, 2_000)
  let count = 0
  const users = await sim.startConsumers(
    50,
    (_item, { worker }) => ++count && sleep(worker.clock, 20),
    { concurrency: 4 },
  )
  const measure = () => users.reduce((sum, { worker }) => sum + worker.events.count, 0)
  const before = measure()
  await sim.settle(queue.resume())
  await sim.until('all have started', () => count === 2_000)
  expect((measure() - before) / count).toBeLessThan(2)
})
