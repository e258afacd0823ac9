/** Membership changes, and their effects on clients. */

import { afterEach, describe, expect, test } from '@jest/globals'
import type { Member } from '../../client/wire/generated/rpc.js'
import { Cluster, Maintenance } from '../../client/wire/methods.js'
import { MemoryDatabases } from '../../server/host/database/memory.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { RawPipeline } from './raw-pipeline.js'

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

/** Time after which connections count as healthy, in milliseconds. */
const SETTLED_MS = 6_000

function add(through: MemberMachine, machine: MemberMachine, isLearner = false) {
  const request = { peerURLs: [machine.peerUrl], isLearner }
  return sim.runUntilSettled(sim.client(through).call(Cluster.memberAdd, request))
}

function remove(through: MemberMachine, ID: bigint) {
  return sim.runUntilSettled(sim.client(through).call(Cluster.memberRemove, { ID }))
}

function promote(through: MemberMachine, ID: bigint) {
  return sim.runUntilSettled(sim.client(through).call(Cluster.memberPromote, { ID }))
}

function moveLeader(through: MemberMachine, targetID: bigint) {
  return sim.runUntilSettled(sim.client(through).call(Maintenance.moveLeader, { targetID }))
}

async function list(through: MemberMachine): Promise<Member[]> {
  const call = sim.client(through).call(Cluster.memberList, { linearizable: true })
  return (await sim.runUntilSettled(call)).members
}

const names = async (through: MemberMachine) => (await list(through)).map(({ name }) => name).sort()

const idOf = (machine: MemberMachine): bigint => machine.member!.id

/** Adds a member and waits until it has published its name. */
async function join(through: MemberMachine, isLearner = false): Promise<MemberMachine> {
  const machine = sim.addMachine()
  await add(through, machine, isLearner)
  await sim.boot(machine)
  await sim.until(
    `${machine.name} to join`,
    () => machine.member!.machine.members.get(idOf(machine))?.name === machine.name,
  )
  return machine
}

const others = (machine: MemberMachine) => sim.machines.filter((other) => other !== machine)

describe('adding members', () => {
  test('a new member gets all data, publishes its name, and serves requests', async () => {
    sim = await ClusterSimulation.start(1)
    const [first] = sim.machines
    for (let i = 0; i < 20; i++) await sim.put(first!, `k${i}`, `v${i}`)
    const second = await join(first!)
    expect(await sim.get(second, 'k19')).toBe('v19')
    await sim.put(second, 'new', 'x')
    expect(await sim.get(first!, 'new')).toBe('x')
    expect(await names(second)).toEqual(['m1', 'm2'])
    expect((await sim.fingerprints()).size).toBe(1)
  })

  test('three members can become five, two of which may fail', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    await join(others(leader)[0]!)
    await sim.run(SETTLED_MS)
    const fifth = await join(leader)
    await sim.put(fifth, 'k', 'v')
    await sim.kill(leader, true)
    await sim.kill(others(leader)[0]!, true)
    const left = sim.machines.filter(({ member }) => member !== undefined)
    const successor = await sim.leader(left)
    expect(await sim.get(successor, 'k')).toBe('v')
  })

  test('a learner has no vote, serves local reads only, and can be promoted through any member', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    await sim.put(leader, 'k', 'v')
    const learner = await join(leader, true)
    expect(await sim.get(learner, 'k', { serializable: true })).toBe('v')
    await expect(sim.get(learner, 'k')).rejects.toThrow('rpc not supported for learner')
    const pipeline = new RawPipeline(sim.client(learner))
    await sim.until('the end of the pipeline', () => pipeline.closed !== undefined)
    expect(pipeline.closed?.error?.details).toBe('etcdserver: rpc not supported for learner')
    await expect(moveLeader(leader, idOf(learner))).rejects.toThrow('bad leader transferee')
    const { members } = await promote(others(leader)[0]!, idOf(learner))
    expect(members.every(({ isLearner }) => !isLearner)).toBe(true)
    await sim.until('the learner to catch up', () => !learner.member!.isLearner)
    expect(await sim.get(learner, 'k')).toBe('v')
    await moveLeader(leader, idOf(learner))
    expect(await sim.leader()).toBe(learner)
  })
})

describe('the health check', () => {
  test('changes are rejected until the members have been connected for five seconds, even after an election', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const spare = sim.addMachine()
    await expect(add(leader, spare)).rejects.toThrow('unhealthy cluster')
    await expect(add(others(leader)[0]!, spare, true)).rejects.toThrow('unhealthy cluster')
    await expect(remove(leader, idOf(others(leader)[0]!))).rejects.toThrow('unhealthy cluster')
    await sim.run(SETTLED_MS)
    const successor = others(leader)[0]!
    await moveLeader(leader, idOf(successor))
    await sim.until('the successor to lead', () => successor.member!.isLeader)
    await add(successor, spare)
  })

  test('a disconnected member makes the cluster unhealthy, but can be removed', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    const [cut, kept] = others(leader) as [MemberMachine, MemberMachine]
    sim.network.isolate(cut.name, [leader.name, kept.name])
    await sim.run(SETTLED_MS)
    const spare = sim.addMachine()
    await expect(add(leader, spare)).rejects.toThrow('unhealthy cluster')
    await expect(remove(leader, idOf(kept))).rejects.toThrow('unhealthy cluster')
    expect((await remove(leader, idOf(cut))).members).toHaveLength(2)
  })

  test('adding a second member needs no health check, but adding further ones does', async () => {
    sim = await ClusterSimulation.start(1)
    const [first] = sim.machines
    await add(first!, sim.addMachine())
    const third = sim.addMachine()
    await expect(add(first!, third)).rejects.toThrow('not enough started members')
    await expect(add(first!, third, true)).rejects.toThrow('unhealthy cluster')
  })

  test('without the strict check, all changes are accepted', async () => {
    sim = await ClusterSimulation.start(3, { strictReconfigCheck: false })
    const leader = await sim.leader()
    await add(leader, sim.addMachine())
    expect((await remove(leader, idOf(others(leader)[0]!))).members).toHaveLength(3)
  })
})

describe('concurrent changes', () => {
  test('through different members are all executed', async () => {
    sim = await ClusterSimulation.start(3, { maxLearners: 3 })
    await sim.run(SETTLED_MS)
    const asked = sim.machines.map((through) => {
      const request = { peerURLs: [sim.addMachine().peerUrl], isLearner: true }
      return sim.client(through).call(Cluster.memberAdd, request)
    })
    await sim.runUntilSettled(Promise.all(asked))
    expect((await list(sim.machines[0]!)).filter(({ isLearner }) => isLearner)).toHaveLength(3)
  })

  test('never exceed the maximum number of learners', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const asked = sim.machines.map((through) => {
      const request = { peerURLs: [sim.addMachine().peerUrl], isLearner: true }
      return sim.client(through).call(Cluster.memberAdd, request)
    })
    const ends = await sim.runUntilSettled(Promise.allSettled(asked))
    expect(ends.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
    expect((await list(sim.machines[0]!)).filter(({ isLearner }) => isLearner)).toHaveLength(1)
  })
})

describe('a member with outdated addresses', () => {
  test('still responds to peers that have moved', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    const [behind, moving] = others(leader) as [MemberMachine, MemberMachine]
    await sim.kill(behind)
    for (const machine of [leader, moving]) {
      const ID = idOf(machine)
      machine.peerUrl = machine.peerUrl.replace(':2', ':3')
      const request = { ID, peerURLs: [machine.peerUrl] }
      await sim.runUntilSettled(sim.client(machine).call(Cluster.memberUpdate, request))
      await sim.kill(machine)
      await sim.boot(machine)
      await sim.leader()
    }
    await sim.put(leader, 'k', 'v')
    await sim.boot(behind)
    expect(await sim.get(behind, 'k')).toBe('v')
    await sim.until('the new addresses', () =>
      sim.machines.every(
        ({ member }) => member!.machine.members.get(idOf(leader))!.peerUrls[0] === leader.peerUrl,
      ),
    )
  })

  test('gets all data from members that joined while it was down', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    const [behind] = others(leader)
    const fourth = await join(leader)
    await sim.run(SETTLED_MS)
    await sim.kill(behind!)
    const fifth = await join(leader)
    await moveLeader(leader, idOf(fifth))
    await sim.until('the fifth member to lead', () => fifth.member!.isLeader)
    await sim.put(fourth, 'k', 'v')
    await sim.boot(behind!)
    expect(await sim.get(behind!, 'k', { serializable: false })).toBe('v')
    expect(fifth.member!.isLeader).toBe(true)
  })
})

describe('a leadership transfer', () => {
  test('to an isolated member times out, and delays writes only briefly', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const [cut] = others(leader)
    sim.network.isolate(
      cut!.name,
      sim.machines.map(({ name }) => name).filter((name) => name !== cut!.name),
    )
    const startedMs = sim.clock.now()
    const moved = sim
      .client(leader)
      .call(Maintenance.moveLeader, { targetID: idOf(cut!) })
      .catch((error: Error) => error.message)
    await sim.run(100)
    await sim.put(leader, 'k', 'v')
    expect(sim.clock.now() - startedMs).toBeLessThan(1_500)
    expect(await sim.runUntilSettled(moved)).toContain('leader transfer took too long')
    expect(leader.member!.isLeader).toBe(true)
  })

  test('to the leader itself changes nothing, and is rejected by a follower', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const { term } = leader.member!.raft
    await moveLeader(leader, idOf(leader))
    await expect(moveLeader(others(leader)[0]!, idOf(leader))).rejects.toThrow('not leader')
    expect(leader.member!.raft.term).toBe(term)
  })
})

describe('removing members', () => {
  test('a removed follower is notified and shuts down without an error', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    const [gone, kept] = others(leader) as [MemberMachine, MemberMachine]
    await remove(leader, idOf(gone))
    await sim.until('the removed member to exit', () => gone.failure !== undefined, 5_000)
    expect(gone.failure).toMatchObject({ code: 'MEMBER_REMOVED' })
    await sim.put(kept, 'k', 'v')
    expect(await list(kept)).toHaveLength(2)
  })

  test('the leader of two members can remove itself, and the other one continues', async () => {
    sim = await ClusterSimulation.start(2)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    const [other] = others(leader)
    await remove(leader, idOf(leader))
    await sim.until('the removed member to exit', () => leader.failure !== undefined, 5_000)
    await sim.kill(leader, true)
    expect(await sim.leader([other!])).toBe(other)
    await sim.put(other!, 'k', 'v')
    expect(await names(other!)).toEqual([other!.name])
  })

  test('a removed leader transfers its leadership, so that writes do not wait for an election timeout', async () => {
    for (const asked of [0, 1]) {
      sim = await ClusterSimulation.start(3)
      await sim.run(SETTLED_MS)
      const leader = await sim.leader()
      const kept = others(leader)[1]!
      const startedMs = sim.clock.now()
      await remove(asked === 0 ? leader : kept, idOf(leader))
      await sim.put(kept, 'k', 'v')
      expect(sim.clock.now() - startedMs).toBeLessThan(1_000)
      if (asked === 0) await sim.stop()
    }
  })

  test('a member that is removed before it has received any data shuts down', async () => {
    sim = await ClusterSimulation.start(1)
    const [first] = sim.machines
    const second = sim.addMachine()
    const { member } = await add(first!, second, true)
    const booting = sim.boot(second)
    sim.network.cut(first!.name, second.name)
    await booting
    await sim.run(1_000)
    await remove(first!, member!.ID)
    sim.network.heal()
    await sim.until('the member to exit', () => second.failure !== undefined, 20_000)
    expect(second.failure).toMatchObject({ code: 'MEMBER_REMOVED' })
  })

  test('the last member continues after a removal, even if both members lose power right after the response', async () => {
    for (const through of ['the leader', 'the other']) {
      sim = await ClusterSimulation.start(2)
      await sim.run(SETTLED_MS)
      const leader = await sim.leader()
      const [other] = others(leader)
      await remove(through === 'the leader' ? leader : other!, idOf(leader))
      await sim.kill(leader, true)
      await sim.kill(other!, true)
      await sim.boot(other!)
      expect(await sim.leader([other!])).toBe(other)
      if (through === 'the leader') await sim.stop()
    }
  })

  test('a member that was removed before it first started cannot start', async () => {
    sim = await ClusterSimulation.start(1)
    const [first] = sim.machines
    const second = sim.addMachine()
    const { member } = await add(first!, second, true)
    await remove(first!, member!.ID)
    await expect(sim.boot(second)).rejects.toThrow('has no member with peer URLs')
  })

  test('a member that lost its data is not accepted as a new one', async () => {
    sim = await ClusterSimulation.start(1)
    const [first] = sim.machines
    const second = await join(first!)
    await sim.kill(second)
    Object.assign(second, { disk: sim.addMachine().disk, databases: new MemoryDatabases() })
    await expect(sim.boot(second)).rejects.toThrow('has run before')
  })

  test('the same URLs can be added again as a different member, even within a second', async () => {
    sim = await ClusterSimulation.start(1)
    const [first] = sim.machines
    const second = sim.addMachine()
    const ids = new Set<bigint>()
    for (let i = 0; i < 3; i++) {
      const { member } = await add(first!, second, true)
      ids.add(member!.ID)
      await remove(first!, member!.ID)
    }
    expect(ids.size).toBe(3)
  })

  test('a member that was removed while it was down is notified when it restarts', async () => {
    sim = await ClusterSimulation.start(3)
    await sim.run(SETTLED_MS)
    const leader = await sim.leader()
    const [gone] = others(leader)
    const id = idOf(gone!)
    await sim.kill(gone!)
    await sim.run(SETTLED_MS)
    await remove(leader, id)
    const { term } = leader.member!.raft
    await sim.boot(gone!)
    await sim.until('the removed member to exit', () => gone!.failure !== undefined, 10_000)
    expect(gone!.failure).toMatchObject({ code: 'MEMBER_REMOVED' })
    expect(leader.member!.raft.term).toBe(term)
  })
})
