/** A cluster that has authentication from its first moment, with `initialClusterAuth`. */

import { afterEach, expect, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Auth } from '../../client/wire/methods.js'
import { resolveConfig } from '../../server/config/config.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

const OPTIONS = { initialClusterAuth: true, clientCertAuth: true }

let sim: ClusterSimulation
afterEach(() => sim?.stop())

test('refuses calls without a user before it has a leader, and after restarts', async () => {
  sim = new ClusterSimulation(3, OPTIONS)
  const first = sim.machines[0]!
  await sim.boot(first)
  const refusal = etcdErrors.userEmpty.text
  await expect(sim.get(first, 'k', { serializable: true })).rejects.toThrow(refusal)
  for (const machine of sim.machines.slice(1)) await sim.boot(machine)
  await sim.leader()
  await sim.kill(first, true)
  await sim.boot(first)
  await sim.leader()
  for (const machine of sim.machines)
    await expect(sim.put(machine, 'k', 'v')).rejects.toThrow(refusal)
  const login = sim.client(first).call(Auth.authenticate, { name: 'root', password: '' })
  await expect(sim.runUntilSettled(login)).rejects.toThrow(/authentication failed/)
  expect((await sim.fingerprints()).size).toBe(1)
})

test('a founder without the option does not become part of the cluster', async () => {
  sim = new ClusterSimulation(3)
  for (const machine of sim.machines) {
    if (machine.name !== 'm3') Object.assign(machine.options, OPTIONS)
    await sim.boot(machine)
  }
  await sim.leader()
  await sim.run(10_000)
  expect(sim.machines.map(({ member }) => member!.raft.leader !== 0n)).toEqual([true, true, false])
})

test('has no effect on a member with data', async () => {
  sim = await ClusterSimulation.start(1)
  const machine = sim.machines[0]!
  await sim.kill(machine)
  Object.assign(machine.options, OPTIONS)
  await sim.boot(machine)
  await sim.put(await sim.leader(), 'k', 'v')
  expect(await sim.get(machine, 'k')).toBe('v')
})

test('needs client certificates, without which root could not connect', () => {
  expect(() => resolveConfig({ initialClusterAuth: true })).toThrow(/needs `clientCertAuth`/)
})
