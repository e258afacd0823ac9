/** The messages of one client are published in the order of its calls. */

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Topic } from '../index.js'

const NUMBERS = Array.from({ length: 20 }, (_, i) => i)

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

async function expectOrder(client: Client, calls: Promise<number>[]): Promise<void> {
  const revisions = await sim.settle(Promise.all(calls))
  expect(revisions).toEqual(revisions.toSorted((a, b) => a - b))
  expect(await sim.settle(new Topic(client, 't').length())).toBe(calls.length)
}

test.each(['auto', 'off'] as const)('with several objects and sizes, pipeline %s', async (mode) => {
  const { client } = sim.worker('a', undefined, mode)
  const topic = new Topic(client, 't')
  const first = topic.publish('')
  await sim.settle(first)
  const calls = NUMBERS.map((i) =>
    (i % 3 ? topic : new Topic(client, 't')).publish('x'.repeat(i === 4 ? 1_000_000 : 1)),
  )
  await expectOrder(client, [first, ...calls])
})

test.each([
  ['held', 'none'],
  ['arrivesLate', 'none'],
  ['held', 'as issued'],
  ['arrivesLate', 'as issued'],
  ['answerLost', 'as issued'],
] as const)("if a request has the fault %s, and the client's order is %s", async (fault, order) => {
  const { client, injectFault } = sim.worker('a')
  // Faults apply only to single requests, so this stands for a pipeline that breaks in a round.
  const guarantees = { ...client.guarantees, order }
  jest.spyOn(client, 'guarantees', 'get').mockReturnValue(guarantees)
  let puts = 0
  const isFifth = (request: object) =>
    Reflect.get(request, 'success')[0]?.requestPut && ++puts === 5
  const sent = injectFault('Txn', fault, isFifth)
  const topic = new Topic(client, 't')
  const calls = NUMBERS.map((i) => topic.publish(i))
  const deliver = await sim.settle(sent)
  await sim.run(500)
  await sim.settle(deliver())
  await expectOrder(client, calls)
})

test('a burst may take longer than the time limit of one call', async () => {
  const { client, link } = sim.worker('a')
  link.distanceMs = client.timeoutMs / 10
  const topic = new Topic(client, 't')
  await expectOrder(
    client,
    NUMBERS.map((i) => topic.publish(i)),
  )
})
