/** As in etcd, a member counts as healthy five seconds after it has started. */

import { expect, test } from '@jest/globals'
import { Cluster } from '../../client/wire/methods.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

test.each([
  [3_000, 0],
  [3_000, 1],
  [3_250, 0],
  [3_250, 1],
])('after %d ms of downtime, follower %d accepts a removal 5 s later', async (downMs, through) => {
  const sim = await ClusterSimulation.start(3)
  try {
    const leader = await sim.leader()
    const followers = sim.machines.filter((machine) => machine !== leader)
    await sim.run(500)
    await sim.kill(followers[0]!)
    await sim.run(downMs)
    await sim.boot(followers[0]!)
    const request = { ID: followers[1 - through]!.member!.id }
    const remove = () =>
      sim.runUntilSettled(sim.client(followers[through]!).call(Cluster.memberRemove, request))
    await sim.run(3_500)
    await expect(remove()).rejects.toThrow('unhealthy cluster')
    await sim.run(1_500)
    expect((await remove()).members).toHaveLength(2)
  } finally {
    await sim.stop()
  }
})
