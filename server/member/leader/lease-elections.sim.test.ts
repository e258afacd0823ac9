/** Leases that no client renews expire although leaders change often. Sessions keep their time. */

import { afterEach, expect, test } from '@jest/globals'
import { LeasePool } from '../../../client/internal.js'
import { CoordinatorSimulation } from '../../../test/support/simulated-cluster/coordinator-simulation.js'

let sim: CoordinatorSimulation
afterEach(() => sim.stop())

async function start(members: number) {
  sim = await CoordinatorSimulation.start(members)
  return sim.createInstance('a').app
}

/** Restarts the leader `count` times, each time after it has led for `termMs`. */
async function runTerms(count: number, termMs: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await sim.run(termMs)
    const leader = await sim.members.leader()
    await sim.members.kill(leader)
    await sim.members.boot(leader)
    await sim.members.leader()
  }
}

test.each([1, 3])('keys with a TTL expire in terms of 1.5 s, with %i members', async (members) => {
  const app = await start(members)
  const { client } = app
  const lease = await sim.settle(new LeasePool(client, { openMs: 1_000, keepMs: 8_000 }).get(1))
  await sim.settle(client.kv.put('pooled', '', { lease }))
  await sim.settle(client.kv.put('ttl', '', { ttlSeconds: 8 }))
  await sim.settle(app.once('mail', () => 1, { keepMs: 8_000 }))
  await runTerms(5, 1_500)
  expect(await sim.keys()).toHaveLength(3)
  await runTerms(6, 1_500)
  expect(await sim.keys()).toEqual([])
})

test('results and remembered ids of a queue expire in terms of 20 s', async () => {
  const queue = (await start(1)).queue('mails')
  queue.consume(() => 'sent')
  await sim.settle(queue.run('hello', { id: 'one' }))
  await sim.settle(queue.close())
  await runTerms(14, 20_000)
  const listQueueKeys = async () => (await sim.keys()).filter((key) => key.includes('/queues/'))
  expect(await listQueueKeys()).toEqual([expect.stringMatching(/one$/)])
  await runTerms(10, 20_000)
  expect(await listQueueKeys()).toEqual([])
})

test('a plain lease expires in terms of 35 s', async () => {
  const { client } = await start(1)
  const lease = await sim.settle(client.lease.grant(120))
  await sim.settle(client.kv.put('plain', '', { lease }))
  await runTerms(3, 35_000)
  expect(await sim.keys()).toEqual(['plain'])
  await runTerms(2, 35_000)
  expect(await sim.keys()).toEqual([])
})

test.each([
  { ttlSeconds: 10, isRenewed: false, leftMs: 10_000 },
  { ttlSeconds: 33, isRenewed: false, leftMs: 30_000 },
  { ttlSeconds: 60, isRenewed: true, leftMs: 60_000 },
])('a new leader gives a silent holder time: %j', async ({ ttlSeconds, isRenewed, leftMs }) => {
  const { client } = await start(1)
  const lease = await sim.settle(client.lease.grant(ttlSeconds))
  if (isRenewed) await sim.settle(client.lease.keepAliveOnce(lease))
  await runTerms(1, ttlSeconds * 1_000 - 500)
  await sim.run(leftMs)
  expect(await sim.settle(client.lease.keepAliveOnce(lease))).toBe(ttlSeconds)
})
