/** On every put by a user, etcd checks all keys of the lease. conclave may limit leases instead. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Coordinator } from '../../recipes/index.js'
import { UsersSimulation } from '../support/simulated-cluster/users-simulation.js'

let sim: UsersSimulation

beforeEach(async () => {
  sim = await UsersSimulation.startWithRoot()
})
afterEach(() => sim.stop())

const NAMES = Array.from({ length: 250 }, (_, i) => `name-${i}`)
const forAll = (call: (name: string) => Promise<unknown>) =>
  sim.settle(Promise.all(NAMES.map(call)))
const takePermits = (app: Coordinator) =>
  forAll((name) => app.limiter(name, { limit: 10, intervalMs: 3_600_000 }).tryAcquire())

/** Returns the largest number of keys with this text that are on one lease. */
async function countLargest(text: string): Promise<number> {
  const counts = new Map<bigint, number>()
  for (const { keyString, lease } of (await sim.settle(sim.root.kv.getAll({ all: true }))).kvs)
    if (keyString.includes(text)) counts.set(lease, (counts.get(lease) ?? 0) + 1)
  return Math.max(...counts.values())
}

test.each([
  ['about 100 keys on etcd', 'off', 100, 132],
  ['many keys on conclave', 'auto', 250, 1_000],
] as const)('a lease gets %s', async (_, pipeline, min, max) => {
  const { app, client } = await sim.addService('orders', { pipeline, queue: ['mails'] })
  const queue = app.queue('mails')
  await forAll((id) => queue.enqueue(1, { id, keepResult: true }))
  let ackCount = 0
  queue.consume(() => 1, { concurrency: 50 }).on('acked', () => ackCount++)
  await sim.until('all results', () => ackCount === NAMES.length)
  await forAll((name) => client.kv.put(`orders/ttl/${name}`, '', { ttlSeconds: 600 }))
  for (const text of ['/seen/', '/result/', '/ttl/']) {
    const count = await countLargest(text)
    expect(count).toBeGreaterThanOrEqual(min)
    expect(count).toBeLessThanOrEqual(max)
  }
})

test('on etcd, limiters that are used again stay on their small leases', async () => {
  const { app, worker } = await sim.addService('orders', { pipeline: 'off' })
  await takePermits(app)
  worker.calls.clear()
  await takePermits(app)
  expect(worker.calls.get('LeaseGrant')).toBeUndefined()
  expect(await countLargest('/bucket')).toBe(100)
})
