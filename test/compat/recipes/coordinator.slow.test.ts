/** The same coordinator program on every kind of server, and on a simulated cluster with faults. */

import { test } from '@jest/globals'
import { runCoordinatorProgram } from '../../support/coordinator-program.js'
import { ClusterSimulation } from '../../support/simulated-cluster/cluster-simulation.js'
import { RecipeSimulation } from '../../support/simulated-cluster/recipe-simulation.js'
import { onServers } from './on-servers.js'

onServers((server) => {
  test(
    'a service with two instances works',
    () => runCoordinatorProgram({ createClient: () => server.client(), prefix: 'conclave' }),
    30_000,
  )
})

test.each([1, 2, 3, 4, 5, 6])(
  'it survives the loss of a simulated leader, seed %d',
  async (seed) => {
    const sim = new RecipeSimulation(await ClusterSimulation.start(3, {}, seed))
    const pipeline = seed % 2 === 0 ? 'auto' : 'off'
    const createClient = () => sim.worker(`w${sim.workers.length}`, undefined, pipeline).client
    const leader = await sim.members.leader()
    const disturb = async () => {
      await sim.members.kill(leader, true)
      await new Promise<void>((resolve) => sim.members.clock.after(3_000 + 137 * seed, resolve))
    }
    try {
      await sim.settle(runCoordinatorProgram({ createClient, prefix: 'conclave', disturb }))
    } finally {
      await sim.stop()
    }
  },
)
