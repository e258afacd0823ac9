/** Time in which the leader cannot serve renewals does not count against leases. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { Simulation } from '../../../test/simulator/simulation.js'

let sim: Simulation
afterEach(() => sim.stop())

async function start(members: number, ttlSeconds: number, tuning = {}, memberOptions = {}) {
  sim = await Simulation.start({ members, tuning, memberOptions })
  const client = sim.process('holder').connect([sim.leader!.clientUrl])
  const lease = await sim.runUntilSettled(client.lease.grant(ttlSeconds))
  await sim.run(500)
  return { client, lease, isGone: () => !sim.leader!.member!.machine.lessor.has(lease.id) }
}

async function freeze(ms: number, machines = sim.machines): Promise<void> {
  for (const machine of machines) machine.pause()
  await sim.run(ms)
  for (const machine of machines) machine.resume()
}

async function expectExpiry(isGone: () => boolean, fromMs: number, toMs: number): Promise<void> {
  await sim.run(fromMs)
  expect(isGone()).toBe(false)
  await sim.until('the lease has expired', isGone, toMs - fromMs)
}

describe.each([1, 3])('with %i members', (members) => {
  test('a lease keeps its remaining time while the cluster is frozen', async () => {
    const { isGone } = await start(members, 10)
    await freeze(45_000)
    await expectExpiry(isGone, 8_500, 10_500)
  })

  test('the holder of a short lease has time to reconnect', async () => {
    const { client, lease, isGone } = await start(members, 2)
    await freeze(15_000)
    await sim.run(4_500)
    await sim.runUntilSettled(client.lease.keepAliveOnce(lease))
    await expectExpiry(isGone, 1_990, 2_600)
  })

  test.each([50, 1_000])('a lease expires although stalls are only %i ms apart', async (gapMs) => {
    const { isGone } = await start(members, 3)
    for (let i = 0; i < 12; i++) {
      await freeze(6_000)
      await sim.run(gapMs)
    }
    expect(isGone()).toBe(true)
  })

  test('a renewal that waits for the disk keeps its lease', async () => {
    const { client, lease, isGone } = await start(members, 4, { leaseCheckpointIntervalMs: 1_000 })
    await sim.run(2_000)
    for (const { device } of sim.machines) device.stallUntilMs = sim.clock.now() + 3_000
    await sim.runUntilSettled(client.lease.keepAliveOnce(lease))
    await expectExpiry(isGone, 3_990, 4_600)
  })
})

test('a lease outlasts a time without a quorum that is too short for an election', async () => {
  const { isGone } = await start(3, 8, {}, { electionTimeoutMs: 5_000 })
  await sim.run(5_000)
  await freeze(
    4_000,
    sim.machines.filter((machine) => machine !== sim.leader),
  )
  await expectExpiry(isGone, 2_500, 4_500)
})
