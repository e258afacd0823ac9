/** A member stays reachable when its peer URL is changed to an unreachable one. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { Cluster } from '../../client/wire/methods.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation
let leader: MemberMachine
let moved: MemberMachine

beforeEach(async () => {
  sim = await ClusterSimulation.start(3)
  leader = await sim.leader()
  moved = sim.machines.find((machine) => machine !== leader)!
  await sim.run(6_000)
  const request = { ID: moved.member!.id, peerURLs: ['http://127.0.0.1:1'] }
  await sim.runUntilSettled(sim.client(leader).call(Cluster.memberUpdate, request))
})
afterEach(() => sim.stop())

/** Writes through a member, and waits up to `waitMs` for the write to reach the moved member. */
async function replicates(through: MemberMachine, waitMs: number): Promise<void> {
  const { header } = await sim.put(through, 'k', 'v')
  const has = () => moved.member!.machine.store.revision >= header!.revision
  await sim.until('the write on the moved member', has, waitMs)
}

test('existing connections are kept, so writes still arrive', async () => {
  const { term } = leader.member!.raft
  await replicates(leader, 100)
  await sim.run(10_000)
  await replicates(moved, 100)
  expect(leader.member!.raft.term).toBe(term)
})

test('the member is reachable again once its connections have broken and the leader has restarted', async () => {
  sim.network.breakConnections(moved.name)
  await replicates(leader, 5_000)
  await sim.kill(leader)
  await sim.boot(leader)
  await replicates(await sim.leader(), 5_000)
})

test('a member is reached at its new address, even if another member has taken its old one', async () => {
  const other = sim.machines.find((machine) => machine !== leader && machine !== moved)!
  const former = moved.peerUrl
  await sim.kill(moved)
  const update = (machine: MemberMachine) =>
    sim.runUntilSettled(
      sim
        .client(leader)
        .call(Cluster.memberUpdate, { ID: id(machine), peerURLs: [machine.peerUrl] }),
    )
  const ids = new Map(leader.member!.machine.members.list().map(({ name, ID }) => [name, ID]))
  const id = ({ name }: MemberMachine) => ids.get(name)!
  moved.peerUrl = 'http://127.0.0.1:3001'
  await update(moved)
  other.peerUrl = former
  await update(other)
  await sim.kill(other)
  await sim.boot(other)
  // This is long enough for the other members to try every address of the stopped one.
  await sim.run(20_000)
  await sim.boot(moved)
  await replicates(leader, 5_000)
})
