/**
 * A database that exceeds its quota rejects writes until space is freed and the alarm is disarmed.
 */

import { afterEach, expect, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { KV, Lease, Maintenance } from '../../client/wire/methods.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

const QUOTA_BYTES = 100_000
const VALUE = 'x'.repeat(5_000)

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

/**
 * Writes until a write is rejected because of the quota. @returns the number of accepted writes.
 */
async function fillUp(machine: MemberMachine): Promise<number> {
  for (let i = 0; i < 100; i++)
    try {
      await sim.put(machine, `k${i}`, VALUE)
    } catch (error) {
      expect((error as Error).message).toContain(etcdErrors.noSpace.text)
      return i
    }
  throw new Error('No write was rejected because of the quota')
}

const alarms = async (machine: MemberMachine) => {
  const call = sim.client(machine).call(Maintenance.alarm, { action: AlarmAction.GET })
  return (await sim.runUntilSettled(call)).alarms
}

test('writes are rejected until space is freed and the alarm is disarmed; reads and deletions still work', async () => {
  sim = await ClusterSimulation.start(3, { quotaBackendBytes: QUOTA_BYTES })
  const leader = await sim.leader()
  const follower = sim.machines.find((machine) => machine !== leader)!
  const written = await fillUp(leader)
  await sim.run(1000)
  const raised = await alarms(follower)
  expect(raised.map(({ alarm }) => alarm)).toEqual(raised.map(() => AlarmType.NOSPACE))
  expect(raised.length).toBeGreaterThan(0)
  const indexBefore = leader.member!.machine.appliedIndex
  for (let i = 0; i < 20; i++)
    await expect(sim.put(follower, 'k', 'v')).rejects.toThrow(etcdErrors.noSpace.text)
  await sim.run(1000)
  // Rejected writes may add log entries, but must not raise the alarm again each time.
  expect(leader.member!.machine.appliedIndex - indexBefore).toBeLessThan(45)
  const client = sim.client(follower)
  await expect(sim.runUntilSettled(client.call(Lease.leaseGrant, { TTL: 10 }))).rejects.toThrow(
    etcdErrors.noSpace.text,
  )
  expect(await sim.get(follower, 'k0')).toBe(VALUE)
  const all = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') }
  const { deleted, header } = await sim.runUntilSettled(client.call(KV.deleteRange, all))
  expect(deleted).toBe(written)
  await sim.runUntilSettled(client.call(KV.compact, { revision: header!.revision, physical: true }))
  await expect(sim.put(follower, 'k', 'v')).rejects.toThrow(etcdErrors.noSpace.text)
  for (const alarm of await alarms(follower))
    await sim.runUntilSettled(
      client.call(Maintenance.alarm, { ...alarm, action: AlarmAction.DEACTIVATE }),
    )
  expect(await alarms(leader)).toEqual([])
  await sim.run(1000)
  await sim.put(follower, 'k', 'v')
  expect((await sim.fingerprints()).size).toBe(1)
})

test('an alarm that is disarmed without freeing space is raised again by the next write', async () => {
  sim = await ClusterSimulation.start(1, { quotaBackendBytes: QUOTA_BYTES })
  const [machine] = sim.machines
  await fillUp(machine!)
  await sim.run(1000)
  const [alarm] = await alarms(machine!)
  const disarm = sim
    .client(machine!)
    .call(Maintenance.alarm, { ...alarm!, action: AlarmAction.DEACTIVATE })
  expect((await sim.runUntilSettled(disarm)).alarms).toEqual([alarm])
  await expect(sim.put(machine!, 'k', VALUE)).rejects.toThrow(etcdErrors.noSpace.text)
  await sim.run(1000)
  expect(await alarms(machine!)).toEqual([alarm])
})

test('rejections without a quorum do not fill the log with alarms', async () => {
  sim = await ClusterSimulation.start(3, { quotaBackendBytes: QUOTA_BYTES })
  const leader = await sim.leader()
  for (let i = 0; i < 14; i++) await sim.put(leader, `k${i}`, VALUE)
  const others = sim.machines.filter((machine) => machine !== leader)
  sim.network.isolate(
    leader.name,
    others.map(({ name }) => name),
  )
  const before = leader.member!.raft.lastIndex
  const large = 'x'.repeat(QUOTA_BYTES / 2)
  for (let i = 0; i < 50; i++)
    await expect(sim.put(leader, 'k', large)).rejects.toThrow(etcdErrors.noSpace.text)
  expect(leader.member!.raft.lastIndex - before).toBeLessThan(5)
})
