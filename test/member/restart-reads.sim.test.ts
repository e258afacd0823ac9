/** What a member serves right after a crash, when its database lags behind its log. */

import { afterEach, expect, test } from '@jest/globals'
import { KV } from '../../client/wire/methods.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation

afterEach(() => sim.stop())

/** Starts a cluster with a key that all databases have. Returns its leader and the other members. */
async function start(size: number): Promise<[MemberMachine, ...MemberMachine[]]> {
  sim = await ClusterSimulation.start(size)
  const leader = await sim.leader()
  await sim.put(leader, 'k', 'old')
  await sim.run(1_000)
  return [leader, ...sim.machines.filter((machine) => machine !== leader)]
}

/** Asks a member all the time, as a client does. Returns its first answer, and when it came. */
async function readFirst(machine: MemberMachine) {
  const startMs = sim.clock.now()
  while (sim.clock.now() - startMs < 60_000) {
    const value = await sim.get(machine, 'k', { serializable: true }).catch(() => undefined)
    if (value !== undefined) return { value, ms: sim.clock.now() - startMs }
    await sim.run(1)
  }
  throw new Error(`${machine.name} does not answer`)
}

test.each([
  ['the only member', 1, 0],
  ['the leader', 3, 0],
  ['a follower', 3, 1],
])('%s serves the write that it acknowledged before its crash', async (_, size, position) => {
  const machine = (await start(size))[position]!
  for (const isPowerLoss of [false, true]) {
    await sim.put(machine, 'k', `new ${isPowerLoss}`)
    await sim.kill(machine, isPowerLoss)
    await sim.open(machine)
    expect((await readFirst(machine)).value).toBe(`new ${isPowerLoss}`)
  }
})

test('the members serve the last write after all have lost power', async () => {
  const [leader] = await start(3)
  await sim.put(leader, 'k', 'new')
  for (const machine of sim.machines) await sim.kill(machine, true)
  for (const machine of sim.machines) {
    await sim.open(machine)
    await sim.run(300)
  }
  expect((await readFirst(leader)).value).toBe('new')
})

test('a member does not wait for entries that a new leader has replaced', async () => {
  const [leader, ...others] = await start(3)
  sim.network.isolate(
    leader.name,
    others.map(({ name }) => name),
  )
  const put = { key: Buffer.from('k'), value: Buffer.from('lost') }
  for (let i = 0; i < 10; i++)
    sim
      .client(leader)
      .call(KV.put, put)
      .catch(() => {})
  await sim.run(10)
  await sim.kill(leader)
  await sim.leader(others)
  sim.network.heal()
  await sim.open(leader)
  const { value, ms } = await readFirst(leader)
  expect(value).toBe('old')
  expect(ms).toBeLessThan(1_000)
})

test.each([
  ['at once if it has applied its whole log', 1_000, 50],
  ['after a short wait if only a majority could confirm its last entry', 0, 2_200],
])('a member without a majority answers %s', async (_, idleMs, waitMsMax) => {
  const [leader] = await start(3)
  await sim.put(leader, 'k', 'before')
  await sim.put(leader, 'k', 'last')
  if (idleMs > 0) await sim.run(idleMs)
  for (const machine of sim.machines) await sim.kill(machine)
  await sim.open(leader)
  const { value, ms } = await readFirst(leader)
  expect(idleMs > 0 ? ['last'] : ['before', 'last']).toContain(value)
  expect(ms).toBeLessThan(waitMsMax)
})
