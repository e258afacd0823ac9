/** Many processes that publish to one full topic. */

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { FleetSimulation } from '../../test/support/simulated-cluster/fleet-simulation.js'
import { Topic } from '../index.js'
import { TopicStore } from './topic-store.js'

let sim: FleetSimulation

beforeEach(async () => {
  sim = await FleetSimulation.start()
})
afterEach(() => {
  jest.restoreAllMocks()
  return sim.stop()
})

/** Returns the publishers of a full topic. Each has published one message. */
async function fill(processes: number, count: number) {
  const fleet = await sim.addFleet(processes, 'etcd')
  const topics = fleet.map(({ client }) => new Topic(client, 't', { retention: { count } }))
  await sim.settle(Promise.all(Array.from({ length: count }, (_, i) => topics[0]!.publish(i))))
  for (const topic of topics) await sim.settle(topic.publish(0))
  return topics
}

test('they list each old message about once, and send each new one once', async () => {
  const topics = await fill(20, 600)
  const list = jest.spyOn(TopicStore.prototype, 'listForCleanup')
  const { requests } = await sim.drive(
    topics.map((topic) => () => topic.publish(0)),
    900,
  )
  const listings = await Promise.all(
    list.mock.results.map(({ value }) => value as ReturnType<TopicStore['listForCleanup']>),
  )
  expect(listings.flatMap(({ kvs }) => kvs).length / 900).toBeLessThan(1.5)
  expect(requests).toBeLessThan(1.25)
  expect(Math.max(...listings.map(({ count }) => count))).toBeLessThanOrEqual(600 + 20 * 30)
})

test('a process that hangs in its cleanup neither stops the others nor lifts the limit', async () => {
  const [hung, ...others] = await fill(3, 100)
  for (let i = 0; i < 10; i++)
    for (const one of [hung!, ...others]) await sim.settle(one.publish(i))
  const list = jest
    .spyOn(TopicStore.prototype, 'listForCleanup')
    .mockReturnValueOnce(new Promise(() => {}))
  while (list.mock.calls.length === 0) await sim.settle(hung!.publish(0, { timeoutMs: 100 }))
  for (let i = 0; i < 30; i++) {
    await sim.settle(others[i % 2]!.publish(i))
    expect(await sim.settle(others[0]!.length())).toBeLessThanOrEqual(100 + 3 * 5)
  }
})

test.each([
  ['held', 'published'],
  ['answerLost', 'outcome-unknown'],
] as const)(
  'a process that is slower than the retention publishes once: %s',
  async (fault, outcome) => {
    const [slow, fast] = await fill(2, 1)
    const worker = sim.workers[0]!
    const values: unknown[] = []
    const watcher = fast!.client.watch({ prefix: 't/message/' })
    await sim.settle(watcher.on('put', ({ kv }) => values.push(kv.json())).created)
    const requests = (['held', 'held', fault] as const).map((one) => worker.injectFault('Txn', one))
    const result = slow!.publish('slow').then(
      () => 'published',
      ({ code }) => code,
    )
    for (const request of requests) {
      const send = await sim.settle(request)
      for (const i of [1, 2]) await sim.settle(fast!.publish(i))
      await send()
    }
    await sim.run(2)
    const { revision } = await sim.settle(fast!.client.kv.put('after', ''))
    expect(await sim.settle(result)).toBe(outcome)
    await sim.run(500)
    expect(values.filter((value) => value === 'slow')).toHaveLength(1)
    expect(
      (await sim.settle(fast!.client.kv.getAll('t/message/'))).kvs[0]!.createRevision,
    ).toBeLessThan(revision)
  },
)
