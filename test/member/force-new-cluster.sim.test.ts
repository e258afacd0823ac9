/** `--force-new-cluster` after the loss of a majority. */

import { afterEach, expect, test } from '@jest/globals'
import { Cluster, Lease } from '../../client/wire/methods.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { addMember, listVoters, SETTLED_MS } from './change-members.js'

let sim: ClusterSimulation
afterEach(() => sim.stop())

async function start(seed = 1) {
  sim = await ClusterSimulation.start(3, { strictReconfigCheck: false }, seed)
  const leader = await sim.leader()
  const [survivor, other] = sim.machines.filter((machine) => machine !== leader)
  await sim.put(leader, 'k', 'old')
  await sim.run(200)
  return { leader, survivor: survivor!, other: other! }
}

async function cutPower(): Promise<void> {
  await Promise.all(sim.machines.map((machine) => sim.kill(machine, true)))
}

function boot(machine: MemberMachine, forceNewCluster: boolean): Promise<void> {
  Object.assign(machine.options, { forceNewCluster })
  return sim.boot(machine)
}

test('keeps ids, history, leases and the last acknowledged write, and the cluster grows again', async () => {
  const { leader, survivor, other } = await start()
  const { id: memberId, clusterId } = survivor.member!
  const lease = await sim.runUntilSettled(sim.client(leader).call(Lease.leaseGrant, { TTL: 5 }))
  await sim.put(leader, 'leased', 'v', lease.ID)
  await sim.kill(other)
  await sim.put(leader, 'k', 'last')
  await cutPower()
  await boot(survivor, true)
  expect(await sim.get(survivor, 'k')).toBe('last')
  expect(await sim.get(survivor, 'k', { revision: 2 })).toBe('old')
  expect(await sim.get(survivor, 'leased')).toBe('v')
  const { header } = await sim.put(survivor, 'k', 'new')
  expect(header).toMatchObject({ memberId, clusterId, revision: 5 })

  await addMember(sim, survivor)
  const added = await addMember(sim, survivor)
  expect((await sim.fingerprints()).size).toBe(1)
  await sim.kill(survivor)
  await sim.leader()
  expect(await sim.get(added, 'k')).toBe('new')
  expect(await sim.get(added, 'leased')).toBeUndefined()
})

test('old members that return do not change the new cluster, and stop', async () => {
  const { leader, survivor, other } = await start()
  await cutPower()
  await boot(survivor, true)
  await sim.boot(leader)
  await sim.boot(other)
  await sim.put(await sim.leader([leader, other]), 'k', 'from the old cluster')
  await sim.until('both to stop', () => [leader, other].every(({ failure }) => failure))
  expect([leader.failure?.name, other.failure?.name]).toEqual(['MemberRemoved', 'MemberRemoved'])
  expect(await sim.get(survivor, 'k')).toBe('old')
})

test('old members that the survivor has never heard of do not change the new cluster', async () => {
  const { leader, survivor, other } = await start()
  await sim.kill(survivor)
  const unknown: MemberMachine[] = []
  for (let i = 0; i < 2; i++) unknown.push(await addMember(sim, leader))
  for (const { member } of [other, leader])
    await sim.runUntilSettled(
      sim.client(unknown[0]!).call(Cluster.memberRemove, { ID: member!.id }),
    )
  await sim.put(unknown[0]!, 'k', 'from the old cluster')
  await boot(survivor, true)
  const { header } = await sim.put(survivor, 'k', 'new')
  await sim.run(SETTLED_MS)
  expect(survivor.member!.header()).toEqual(header)
  expect(await sim.get(survivor, 'k')).toBe('new')
})

test('a learner can be the survivor, again and again', async () => {
  let { survivor } = await start()
  // The fifth term does not fit into 32 bits.
  for (let i = 0; i < 6; i++) {
    survivor = await addMember(sim, survivor, { isLearner: true, waitMs: 2_000 })
    await cutPower()
    await boot(survivor, true)
    expect(listVoters(survivor)).toEqual([survivor.name])
    expect(await sim.get(survivor, 'k')).toBe('old')
  }
})

test.each(['adds a member', 'removes the survivor'])(
  'undoes a last entry that %s',
  async (what) => {
    const { leader, survivor } = await start()
    const { id: ID, raft } = survivor.member!
    const { durableIndex } = raft
    // Without the other disks, the entry is not committed.
    for (const { disk } of sim.machines)
      if (disk !== survivor.disk) disk.delay = () => new Promise(() => {})
    const client = sim.client(leader)
    const change: Promise<unknown> =
      what === 'adds a member'
        ? client.call(Cluster.memberAdd, { peerURLs: [sim.addMachine().peerUrl] })
        : client.call(Cluster.memberRemove, { ID })
    change.catch(() => {})
    await sim.until('the entry to arrive', () => raft.durableIndex > durableIndex)
    for (const isForced of [true, false]) {
      await cutPower()
      await boot(survivor, isForced)
      expect(await sim.get(survivor, 'k')).toBe('old')
      expect(listVoters(survivor)).toEqual([survivor.name])
    }
  },
)

test('a removed member refuses to start', async () => {
  const { leader, survivor } = await start()
  const ID = survivor.member!.id
  await sim.runUntilSettled(sim.client(survivor).call(Cluster.memberRemove, { ID }))
  await sim.run(500)
  await sim.kill(leader)
  await sim.kill(survivor)
  await expect(boot(survivor, true)).rejects.toThrow('has been removed from its cluster')
})

test('a power cut at any disk call leaves either all members or one, and loses nothing', async () => {
  const sizes = new Set<number>()
  for (let cutAt = 1, isCut = true; isCut; cutAt++) {
    const { survivor } = await start(cutAt)
    await cutPower()
    let points = 0
    survivor.disk.onPoint = ({ path }) => {
      if (path.includes('/log/') && ++points === cutAt) survivor.disk.crash()
    }
    await boot(survivor, true).catch(() => {})
    isCut = points >= cutAt
    survivor.disk.onPoint = undefined
    await cutPower()
    await boot(survivor, false)
    await sim.run(100)
    sizes.add(listVoters(survivor).length)
    await cutPower()
    await boot(survivor, true)
    expect(await sim.get(survivor, 'k')).toBe('old')
    await sim.stop()
  }
  expect(sizes).toEqual(new Set([3, 1]))
})
