/** Tests which leases survive a blocked event loop, and what the client believes about them. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { measureBlockedMs, onBlocked } from '../internal.js'
import type { KeepAliveListener } from './keep-alive.js'

let sim: RecipeSimulation
beforeEach(async () => {
  sim = await RecipeSimulation.start(3)
})
afterEach(() => sim.stop())

async function hold(options: KeepAliveListener = { blockedMsMax: 60_000 }) {
  const worker = sim.worker('holder', undefined, 'auto')
  const lease = await sim.settle(worker.client.lease.grant(10))
  await sim.settle(worker.client.kv.put('held', '', { lease }))
  const losses: string[] = []
  const alive = worker.client.lease.keepAlive(lease, {
    ...options,
    onLost: ({ code }) => losses.push(code),
  })
  await sim.run(1_000)
  const read = async () => ({
    isBelieved: alive.aliveUntilMs! > sim.now,
    exists: (await sim.keys()).includes('held'),
  })
  return { worker, lease, losses, alive, read }
}

const KEPT = { isBelieved: true, exists: true }
const LOST = { isBelieved: false, exists: false }

test("a lease and the pipeline's session survive a block in which the leader dies", async () => {
  const { worker, losses, read } = await hold({ blockedMsMax: 90_000 })
  const leases = await sim.settle(worker.client.lease.list())
  worker.clock.block()
  await sim.run(12_000)
  await sim.members.kill(await sim.members.leader())
  await sim.run(75_000)
  expect(await read()).toEqual(KEPT)
  worker.clock.unblock()
  await sim.run(15_000)
  expect(losses).toEqual([])
  expect(new Set(await sim.settle(worker.client.lease.list()))).toEqual(new Set(leases))
})

test.each([
  ['past the limit', 5_000, 'block'],
  ['without a limit', 0, 'block'],
  ['in a paused process', 60_000, 'pause'],
] as const)('a lease is not renewed %s', async (_, blockedMsMax, stop) => {
  const { worker, read } = await hold({ blockedMsMax })
  await sim.block(worker, 1)
  worker.clock[stop]()
  await sim.run(16_000)
  expect(await read()).toEqual(LOST)
})

test('the limit applies to each block of a series', async () => {
  const { worker, read } = await hold({ blockedMsMax: 15_000 })
  for (let i = 0; i < 4; i++) await sim.block(worker, 12_000)
  expect(await read()).toEqual(KEPT)
})

test('a renewal that is closed during a block ends', async () => {
  const { worker, alive, read } = await hold()
  worker.clock.block()
  alive.close()
  await sim.run(12_000)
  expect(await read()).toEqual(LOST)
})

test('a blocked client that is cut off stops believing before its lease ends', async () => {
  const { worker, read } = await hold()
  worker.clock.block()
  await sim.run(15_000)
  sim.cut(worker)
  for (let i = 0; i < 120; i++) {
    await sim.run(100)
    expect(await read()).not.toEqual({ isBelieved: true, exists: false })
  }
  expect(await read()).toEqual(LOST)
})

test('a lease that is revoked during a block is reported as not found', async () => {
  const { worker, lease, losses, read } = await hold()
  worker.clock.block()
  await sim.run(15_000)
  await sim.settle(sim.worker('operator').client.lease.revoke(lease))
  await sim.run(4_000)
  expect(await read()).toEqual(LOST)
  worker.clock.unblock()
  expect(losses).toEqual(['lease-not-found'])
})

test.each([false, true])('ignoresExpiry renews after an outage (blocked: %s)', async (blocks) => {
  const { worker, losses, read } = await hold({ ignoresExpiry: true, blockedMsMax: 60_000 })
  if (blocks) worker.clock.block()
  for (const machine of sim.members.machines) await sim.members.kill(machine)
  await sim.run(20_000)
  for (const machine of sim.members.machines) await sim.members.boot(machine)
  await sim.run(25_000)
  expect(await read()).toEqual({ isBelieved: !blocks, exists: true })
  expect(losses).toEqual([])
})

test('blocks are measured while they last, and reported when they end', async () => {
  const worker = sim.worker('a')
  const reported: number[] = []
  onBlocked(worker.clock, (ms) => reported.push(Math.round(ms)))
  const sinceMs = sim.now + 500
  await sim.block(worker, 2_000)
  await sim.run(1_000)
  worker.clock.block()
  await sim.run(300)
  expect(measureBlockedMs(worker.clock, sinceMs)).toBeCloseTo(1_800)
  expect(reported).toEqual([2_000])
})
