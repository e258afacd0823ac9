/** Few of a queue's many workers hear of an election, and the roles are still filled. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { sum } from '../../../test/support/fairness.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'

const SIZE = 100

let sim: QueueSimulation
let users: QueueUser[]
let handled: number

beforeEach(async () => {
  sim = await QueueSimulation.start()
  handled = 0
})
afterEach(() => sim.stop())

/** Starts workers, and closes the first ones, which watch the roles in any case. */
async function startMany(ttlSeconds: number): Promise<void> {
  const first = await sim.startConsumers(16, () => handled++)
  users = await sim.startConsumers(SIZE, () => handled++, { ttlSeconds })
  for (const { queue } of first) await sim.settle(queue.close())
  await sim.run(6_000)
  // The first worker is one that has sent least, and so has no role.
  users.sort((a, b) => a.worker.calls.get('Txn')! - b.worker.calls.get('Txn')!)
}

async function expectWorkWithin(ms: number): Promise<void> {
  const before = handled
  await sim.fill(sim.createUser('producer'), 1)
  await sim.until('the item has run', () => handled > before, ms)
}

/** Kills workers, and waits until one of the others is the dispatcher. */
async function expectElection(dead: QueueUser[], ms: number, afterwards = async () => {}) {
  const { client } = sim.worker('observer')
  for (const { worker } of dead) sim.kill(worker)
  const watcher = client.watch('q/control/dispatcher', { filters: ['no-delete'] })
  let isElected = false
  watcher.on('put', () => {
    isElected = true
  })
  await sim.settle(watcher.created)
  await afterwards()
  await sim.until('a new dispatcher', () => isElected, ms)
}

test('no replacement in a deploy reaches more than a few workers', async () => {
  await startMany(600)
  const count = () => sum(sim.workers.map(({ events }) => events.count))
  for (const { queue } of users) {
    const before = count()
    await sim.startConsumers(1, () => handled++, { ttlSeconds: 600 })
    await sim.settle(queue.close())
    await sim.run(1_000)
    expect(count() - before).toBeLessThanOrEqual(SIZE)
  }
  await expectWorkWithin(100)
})

test('the last worker takes over at once when all others close', async () => {
  await startMany(600)
  await sim.settle(Promise.all(users.slice(1).map(({ queue }) => queue.close())))
  await expectWorkWithin(500)
})

test.each([
  [5, 8_000],
  [600, 61_000],
])('when all others die with leases of %i s, it takes over within %i ms', async (ttl, ms) => {
  await startMany(ttl)
  await expectElection(users.slice(1), ms)
})

test('a new worker takes over soon after all others have died', async () => {
  await startMany(600)
  await expectElection(users, 4_000, async () => void (await sim.startConsumers(1, () => {})))
})
