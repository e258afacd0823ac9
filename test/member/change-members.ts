/** Fixture: membership changes in a cluster with virtual time. */

import { Cluster } from '../../client/wire/methods.js'
import type {
  ClusterSimulation,
  MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

/** Time after which connections count as healthy, in milliseconds. */
export const SETTLED_MS = 6_000

/** Adds and starts a member, and waits until its connections count as healthy. */
export async function addMember(
  sim: ClusterSimulation,
  through: MemberMachine,
  { isLearner = false, waitMs = SETTLED_MS } = {},
): Promise<MemberMachine> {
  const machine = sim.addMachine()
  const request = { peerURLs: [machine.peerUrl], isLearner }
  await sim.runUntilSettled(sim.client(through).call(Cluster.memberAdd, request))
  await sim.boot(machine)
  await sim.run(waitMs)
  return machine
}

/** Returns the sorted names of the voters that a member knows. */
export function listVoters({ member }: MemberMachine): string[] {
  const voters = member!.machine.members.list().filter(({ isLearner }) => !isLearner)
  return voters.map(({ name }) => name).sort()
}
