/**
 * The client's pipeline with real members in virtual time: leaders fail, links are cut, and leases
 * end.
 */

import { afterEach, expect, test } from '@jest/globals'
import { type Client, type ConnectOptions, connect, op } from '../../client/index.js'
import { Lease } from '../../client/wire/methods.js'
import { SeededRandom } from '../support/random.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'
import { LossyTransport } from './lossy-transport.js'

const KEYS = 100
const ROUNDS = 10

let sim: ClusterSimulation
const clients: Client[] = []

function client(options: Partial<ConnectOptions> = {}): Client {
  const made = connect({
    endpoints: sim.machines.map(({ clientUrl }) => clientUrl),
    transport: sim.network.createView(`client ${clients.length}`),
    clock: sim.clock,
    random: new SeededRandom(clients.length + 1),
    pipeline: 'require',
    timeoutMs: 60_000,
    ...options,
  })
  clients.push(made)
  return made
}

afterEach(async () => {
  for (const one of clients.splice(0)) one.close()
  await sim.stop()
})

/** Increments every key once with concurrent calls. */
const countUp = (of: Client, round: number) =>
  Array.from({ length: KEYS }, (_, i) =>
    of
      .txn()
      .then(op.put(`counter/${i}`, `${round}`))
      .commit(),
  )

test('a new lease with the id of an ended session is not used as that session', async () => {
  sim = await ClusterSimulation.start(1)
  const [machine] = sim.machines
  const transport = new LossyTransport(sim.network.createView('client 0'))
  const one = client({ transport, timeoutMs: 3_000 })
  await sim.runUntilSettled(one.kv.put('first', '1'))
  const channel = sim.client(machine!)
  const { leases } = await sim.runUntilSettled(channel.call(Lease.leaseLeases, {}))
  const { ID } = leases[0]!
  transport.breakStreams()
  await sim.runUntilSettled(channel.call(Lease.leaseRevoke, { ID }))
  await sim.runUntilSettled(channel.call(Lease.leaseGrant, { ID, TTL: 600 }))
  await sim.runUntilSettled(one.kv.put('second', '2'))
  const after = await sim.runUntilSettled(channel.call(Lease.leaseLeases, {}))
  expect(after.leases).toHaveLength(2)
  expect(machine!.member!.machine.sessions.get(ID)?.applied).toBe(0)
})

test('a thousand increments are applied once and in order while leaders fail', async () => {
  sim = await ClusterSimulation.start(3)
  const one = client()
  const calls = []
  for (let round = 0; round < ROUNDS; round++) {
    calls.push(...countUp(one, round))
    await sim.run(20)
    if (round % 4 !== 1) continue
    const leader = await sim.leader()
    await sim.kill(leader, round === 1)
    calls.push(...countUp(one, round + 100))
    await sim.run(50)
    await sim.boot(leader)
  }
  const results = await sim.runUntilSettled(Promise.all(calls))
  const revisions = results.map(({ revision }) => revision)
  expect(new Set(revisions).size).toBe(calls.length)
  expect(revisions).toEqual([...revisions].sort((a, b) => a - b))
  const { kvs } = await sim.runUntilSettled(one.kv.getAll('counter/'))
  expect(new Set(kvs.map(({ version }) => version))).toEqual(new Set([calls.length / KEYS]))
  expect((await sim.fingerprints()).size).toBe(1)
})

test('a client that is cut off from its member continues on another one without duplicates', async () => {
  sim = await ClusterSimulation.start(3)
  const one = client()
  await sim.runUntilSettled(Promise.all(countUp(one, 0)))
  for (const machine of sim.machines) {
    const calls = countUp(one, 1)
    sim.network.cut('client 0', machine.name)
    await sim.runUntilSettled(Promise.all(calls))
    sim.network.heal()
  }
  const { kvs } = await sim.runUntilSettled(one.kv.getAll('counter/'))
  expect(new Set(kvs.map(({ version }) => version))).toEqual(new Set([4]))
})

test('if responses are lost, another member resends them, and no call is executed twice', async () => {
  sim = await ClusterSimulation.start(3)
  const transport = new LossyTransport(sim.network.createView('lossy'))
  const one = client({ transport })
  const other = client({ pipeline: 'off' })
  await sim.runUntilSettled(Promise.all(countUp(one, 0)))
  const versions = async () => {
    const { kvs } = await sim.runUntilSettled(other.kv.getAll('counter/'))
    return new Set(kvs.map(({ version }) => version))
  }
  for (let round = 1; round <= 3; round++) {
    transport.isDroppingMessages = true
    const calls = countUp(one, round)
    await sim.run(500)
    expect(await versions()).toEqual(new Set([round + 1]))
    transport.isDroppingMessages = false
    const results = await sim.runUntilSettled(Promise.all(calls))
    expect(await versions()).toEqual(new Set([round + 1]))
    const revisions = results.map(({ revision }) => revision)
    expect(revisions).toEqual(revisions.map((_, i) => revisions[0]! + i))
  }
})

test('a session with a revoked lease is replaced', async () => {
  sim = await ClusterSimulation.start(1)
  const one = client()
  const other = client({ pipeline: 'off' })
  await sim.runUntilSettled(one.kv.put('a', '1'))
  const [id] = await sim.runUntilSettled(other.lease.list())
  await sim.runUntilSettled(other.lease.revoke(id!))
  await sim.run(60_000)
  await sim.runUntilSettled(one.kv.put('a', '2'))
  const ids = await sim.runUntilSettled(other.lease.list())
  expect(ids).toHaveLength(1)
  expect(ids).not.toContain(id)
  const kv = await sim.runUntilSettled(other.kv.get('a'))
  expect([kv?.text(), kv?.version]).toEqual(['2', 2])
})

test('a closed client leaves no session behind', async () => {
  sim = await ClusterSimulation.start(1)
  const one = client()
  const other = client({ pipeline: 'off' })
  await sim.runUntilSettled(one.kv.put('a', '1'))
  one.close()
  await sim.run(1_000)
  expect(await sim.runUntilSettled(other.lease.list())).toEqual([])
})

test('the pipeline supports transactions with nested reads', async () => {
  sim = await ClusterSimulation.start(1)
  const one = client()
  const nested = one
    .txn()
    .then(op.txn({ success: [op.get('a')] }))
    .commit()
  expect((await sim.runUntilSettled(nested)).succeeded).toBe(true)
})

test("a call that exceeds the member's size limit is rejected, and the next one succeeds", async () => {
  sim = await ClusterSimulation.start(1)
  const one = client()
  await sim.runUntilSettled(one.kv.put('a', '1'))
  const large = one.kv.put('b', new Uint8Array(3 << 20)).then(
    () => 'done',
    ({ code }) => code,
  )
  const small = one.kv.put('c', '1')
  expect(await sim.runUntilSettled(large)).toBe('request-too-large')
  await sim.runUntilSettled(small)
})
