/** Tests the pipeline's move to the leader with real members, in virtual time. */

import { expect, test } from '@jest/globals'
import { type ConnectOptions, connect } from '../../client/index.js'
import { addUser, enableAuth } from '../support/client/users.js'
import { expectFailure } from '../support/outcome.js'
import { SeededRandom } from '../support/random.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

test.each([
  ['a client without a user', false],
  ['a user with permission for one prefix', true],
])('overlapping reads and writes keep their order while %s moves', async (_, hasUser) => {
  const sim = await ClusterSimulation.start(3)
  const leader = await sim.leader()
  const machines = [...sim.machines.filter((machine) => machine !== leader), leader]
  const countStreams = () => machines.map(({ member }) => member!.pipelines.size)
  const seeded = new SeededRandom(1)
  const options: ConnectOptions = {
    endpoints: machines.map(({ clientUrl }) => clientUrl),
    transport: sim.network.createView('client'),
    clock: sim.clock,
    random: { next: () => 0, bytes: (length) => seeded.bytes(length) },
  }
  const createUser = async () => {
    await using admin = connect({ ...options, pipeline: 'off' })
    const user = await addUser(admin, 'app', [['readwrite', { prefix: 'k' }]])
    await enableAuth(admin)
    return user
  }
  const client = connect({ ...options, auth: hasUser && (await sim.runUntilSettled(createUser())) })
  try {
    await sim.runUntilSettled(client.kv.put('k/first', ''))
    expect(countStreams()).toEqual([1, 0, 0])
    const pairs = []
    for (let i = 0; i < 300; i++) {
      pairs.push(Promise.all([client.kv.put('k', `${i}`), client.kv.get('k')]))
      await sim.run(1)
    }
    const results = await sim.runUntilSettled(Promise.all(pairs))
    expect(results.map(([, read]) => read?.version)).toEqual(pairs.map((_, i) => i + 1))
    expect(countStreams()).toEqual([0, 0, 1])
    if (!hasUser) return
    const denied = await sim.runUntilSettled(expectFailure(client.kv.put('other', '')))
    expect(denied.code).toBe('permission-denied')
  } finally {
    client.close()
    await sim.stop()
  }
})
