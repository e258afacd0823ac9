/** Recipes send the terms of their backlogs. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Keyspace } from '../../client/index.js'
import { BacklogTerms, type TxnRequest } from '../../client/wire/generated/rpc.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Cron, Queue, Topic } from '../index.js'

let sim: RecipeSimulation
beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

test.each<[string, number, (client: Keyspace) => Promise<unknown>]>([
  ['queue', 4_000_000, (client) => new Queue(client, 'q').enqueue('')],
  ['topic', 450_000, (client) => new Topic(client, 't').publish('')],
  ['cron group', 450_000, (client) => new Cron(client, 'g').put({ name: 'j' })],
])('a %s asks for %i keys', async (_, keysMax, add) => {
  const { client, injectFault } = sim.worker('a')
  const sent: Partial<TxnRequest>[] = []
  void injectFault('Txn', 'held', (request) => {
    sent.push(request)
    return false
  })
  await sim.settle(add(client))
  const { backlogTerms } = sent.findLast((one) => one.backlogPrefix?.length)!
  expect(BacklogTerms.decode(backlogTerms!)).toMatchObject({ keysMax, versions: 9 })
})
