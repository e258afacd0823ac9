/** Calls that wait only for the cluster give up after the client's `timeoutMs`. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Client, ConclaveError } from '../../client/index.js'
import {
  Barrier,
  Config,
  ConfigTree,
  Counter,
  Election,
  GroupMembership,
  Latch,
  PersistentNode,
  Registry,
  Sequence,
  SessionSource,
  stm,
  Topic,
  WorkerIds,
} from '../../recipes/index.js'
import { RecipeSimulation } from '../support/simulated-cluster/recipe-simulation.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

type Call = () => Promise<unknown>

/** Prepares a call while the cluster is still up. */
const CALLS: Readonly<Record<string, (client: Client) => Call | Promise<Call>>> = {
  'Barrier.hold': (client) => () => new Barrier(client, 'a').hold(),
  'Barrier.hold with sessions': (client) => () =>
    new Barrier(new SessionSource(client), 'a').hold(),
  'Barrier.release': (client) => () => new Barrier(client, 'a').release(),
  'Config.update': async (client) => {
    const config = new Config(client, 'a', { default: 0 })
    await config.ready()
    return () => config.update((n) => n + 1)
  },
  'ConfigTree.set': async (client) => {
    const tree = new ConfigTree(client, 'a')
    await tree.ready()
    return () => tree.set('b', 1)
  },
  'Counter.add': (client) => () => new Counter(client, 'a').add(),
  'Counter.set after a write': async (client) => {
    const counter = new Counter(client, 'a')
    await counter.add()
    return () => counter.set(1)
  },
  'Election.leader': (client) => () => new Election(client, 'a').leader(),
  'GroupMembership.members': (client) => () =>
    new GroupMembership(client, 'a').members({ consistent: true }),
  'Latch.countDown': (client) => () => new Latch(client, 'a', 1).countDown({ id: 'a' }),
  'Latch.reset': (client) => () => new Latch(client, 'a', 1).reset(),
  'PersistentNode.update': async (client) => {
    const node = new PersistentNode(client, 'a', 1)
    await node.start()
    return () => node.update(2)
  },
  'Registration.update': async (client) => {
    const registration = await new Registry(client, 'a').register({
      name: 's',
      address: 'h',
      port: 1,
    })
    return () => registration.update({ weight: 2 })
  },
  'Sequence.next': (client) => () => new Sequence(client, 'a').next(),
  'Service.using': (client) => () => new Registry(client, 'a').service('s').using(() => {}),
  'stm that reads': (client) => () => stm(client, (tx) => tx.get('a')),
  'stm that only writes': async (client) => {
    const write = () => stm(client, (tx) => tx.put('a', 1))
    await write()
    return write
  },
  'Topic.publish': (client) => () => new Topic(client, 'a').publish(1),
  'TopicCursor.ack': (client) => () => new Topic(client, 'a').cursor('c').ack({ revision: 1 }),
  'WorkerIds.tryAcquire': (client) => () => new WorkerIds(client, 'a').tryAcquire(),
}

test.each(Object.entries(CALLS))('%s fails in time for each of 20 callers', async (_, prepare) => {
  const worker = sim.worker('a')
  const call = await sim.settle(Promise.resolve(prepare(worker.client)))
  sim.cut(worker)
  const startedAtMs = sim.now
  const calls = Array.from({ length: 20 }, () => call().catch((error) => error))
  const errors = (await sim.settle(Promise.all(calls))) as ConclaveError[]
  for (const error of errors)
    expect(error.code).toMatch(/deadline-exceeded|unavailable|outcome-unknown/)
  // A call may take 1 s for its turn, and 1 s to clean up.
  expect(sim.now - startedAtMs).toBeLessThanOrEqual(worker.client.timeoutMs + 2_000)
})
