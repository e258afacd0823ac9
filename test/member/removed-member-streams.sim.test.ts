/** A removed member can keep running for its vote. Its clients must not wait for events from it. */

import { expect, test } from '@jest/globals'
import { Cluster, Watch } from '../../client/wire/methods.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

test('a removed member ends its watches and refuses new ones while it waits to stop', async () => {
  const sim = await ClusterSimulation.start(3)
  try {
    const leader = await sim.leader()
    const [removed, other] = sim.machines.filter((machine) => machine !== leader)
    const endings: (string | undefined)[] = []
    const watch = () => {
      const stream = sim.client(removed!).stream(Watch.watch, {})
      stream.receive({ message() {}, close: (error) => endings.push(error?.details) })
      stream.send({ createRequest: { key: Buffer.from('k') } })
    }
    await sim.run(6_000)
    watch()
    const { machine } = leader.member!
    const request = { ID: removed!.member!.id }
    void sim.client(leader).call(Cluster.memberRemove, request)
    await sim.until('the removal', () => machine.members.isRemoved(request.ID))
    // Without this member's report, the removed one does not hear from a majority.
    await sim.kill(other!)
    await sim.run(3_000)
    watch()
    await sim.run(100)
    expect(removed!.member?.isRunning).toBe(true)
    expect(endings).toEqual(['etcdserver: server stopped', 'etcdserver: server stopped'])
  } finally {
    await sim.stop()
  }
})
