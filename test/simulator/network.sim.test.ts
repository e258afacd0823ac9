/** Tests how network faults affect members and clients. */

import { afterEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { Simulation } from './simulation.js'

let simulation: Simulation

afterEach(() => simulation.stop())

const UNKNOWN = { code: 'outcome-unknown', unknown: true }

const names = (): string[] => simulation.machines.map(({ name }) => name)

/** Connects a client to one machine and completes one request. */
async function clientOf(machine: string): Promise<Client> {
  const { clientUrl } = simulation.machines.find(({ name }) => name === machine)!
  const client = simulation.process(`client of ${machine}`).connect([clientUrl])
  await simulation.runUntilSettled(client.kv.put('warm', 'up'))
  return client
}

/** Returns the error that the promise rejects with. */
async function failure(promise: Promise<unknown>): Promise<{ code: string; unknown: boolean }> {
  const failed = promise.then(
    () => ({ code: 'none', unknown: false }),
    (error) => ({ code: error.code, unknown: error.outcomeUnknown }),
  )
  return simulation.runUntilSettled(failed)
}

describe('faults between members', () => {
  test('a leader whose messages are lost steps down, even though it still receives messages', async () => {
    simulation = await Simulation.start()
    const old = simulation.leader!
    for (const name of names()) if (name !== old.name) simulation.network.cutOneWay(old.name, name)
    await simulation.until(
      'another leader',
      () => simulation.leader !== old && simulation.leader !== undefined,
    )
    await simulation.until('the old one to step down', () => old.member?.isLeader === false)
    simulation.network.healAll()
    const client = await clientOf(old.name)
    expect(await failure(client.kv.put('a', '1'))).toMatchObject({ code: 'none' })
  })

  test('an isolated minority rejoins after the partition', async () => {
    simulation = await Simulation.start({ members: 5 })
    simulation.network.partition([
      ['m1', 'm2'],
      ['m3', 'm4', 'm5'],
    ])
    await simulation.run(5_000)
    expect(['m3', 'm4', 'm5']).toContain(simulation.leader!.name)
    const outside = await clientOf(simulation.leader!.name)
    const inside = simulation.process('inside').connect([simulation.machines[0]!.clientUrl])
    await simulation.runUntilSettled(outside.kv.put('a', '1'))
    expect((await failure(inside.kv.get('a'))).code).not.toBe('none')
    simulation.network.healAll()
    await simulation.run(3_000)
    expect((await simulation.runUntilSettled(inside.kv.get('a')))?.text()).toBe('1')
  })

  test('lost, duplicated, delayed and replayed batches do not affect acknowledged writes', async () => {
    simulation = await Simulation.start({ seed: 5 })
    for (const link of simulation.network.links)
      Object.assign(link, { loss: 0.1, duplicate: 0.2, reorder: 0.2, replay: 0.1 })
    const client = simulation.process('c').connect()
    const acknowledged: string[] = []
    for (let i = 0; i < 100; i++) {
      const key = `k${i}`
      if ((await failure(client.kv.put(key, key))).code === 'none') acknowledged.push(key)
    }
    simulation.network.healAll()
    await simulation.run(15_000)
    for (const key of acknowledged)
      expect((await simulation.runUntilSettled(client.kv.get(key)))?.text()).toBe(key)
    const kinds = ['Lost', 'Duplicated', 'Reordered', 'Replayed']
    for (const kind of kinds)
      expect(simulation.network.counts.get(`messages${kind}`)).toBeGreaterThan(0)
    expect(acknowledged.length).toBeGreaterThan(50)
  })

  test('a clogged link holds back messages until the set time', async () => {
    simulation = await Simulation.start()
    const leader = simulation.leader!
    const client = await clientOf(leader.name)
    const untilMs = simulation.clock.now() + 700
    for (const name of names()) simulation.network.link(name, leader.name).clogUntilMs = untilMs
    await simulation.runUntilSettled(client.kv.put('a', '1'))
    expect(simulation.clock.now()).toBeGreaterThanOrEqual(untilMs)
    expect(leader.member?.isLeader).toBe(true)
  })

  test('messages held back by a clogged link arrive early if the link is healed', async () => {
    simulation = await Simulation.start()
    const leader = simulation.leader!
    const client = await clientOf(leader.name)
    const untilMs = simulation.clock.now() + 60_000
    simulation.network.link(`client of ${leader.name}`, leader.name).clogUntilMs = untilMs
    const put = client.kv.put('a', '1')
    await simulation.run(100)
    simulation.network.healAll()
    await simulation.runUntilSettled(put)
    expect(simulation.clock.now()).toBeLessThan(untilMs)
  })
})

describe('faults between clients and members', () => {
  test('a machine that clients cannot reach still leads its peers', async () => {
    simulation = await Simulation.start()
    const leader = simulation.leader!
    const client = await clientOf(leader.name)
    simulation.network.cutClients(leader.name)
    expect(await failure(client.kv.put('a', '1'))).toEqual(UNKNOWN)
    const late = simulation.process('late').connect([leader.clientUrl])
    expect(await failure(late.kv.put('b', '1'))).toMatchObject({ unknown: false })
    expect(simulation.leader).toBe(leader)
    simulation.network.healAll()
    await simulation.run(1_000)
    expect(await failure(late.kv.put('b', '1'))).toMatchObject({ code: 'none' })
  })

  test('a put whose response is lost has been applied, but its outcome is unknown', async () => {
    simulation = await Simulation.start()
    const { name } = simulation.leader!
    const client = await clientOf(name)
    simulation.network.cutOneWay(name, `client of ${name}`)
    simulation.clock.after(100, () =>
      simulation.network.breakConnections(`client of ${name}`, name),
    )
    expect(await failure(client.kv.put('a', '1'))).toEqual(UNKNOWN)
    expect(simulation.network.counts.get('answersLost')).toBe(1)
    simulation.network.healAll()
    expect((await simulation.runUntilSettled(client.kv.get('a')))?.text()).toBe('1')
  })

  test('a put that is lost in flight has not been applied, but its outcome is unknown', async () => {
    simulation = await Simulation.start()
    const { name } = simulation.leader!
    const client = await clientOf(name)
    const startMs = simulation.clock.now()
    const put = client.kv.put('a', '1')
    simulation.network.breakConnections(`client of ${name}`, name)
    expect(await failure(put)).toEqual(UNKNOWN)
    expect(simulation.clock.now() - startMs).toBeLessThan(100)
    expect(simulation.network.counts.get('requestsLost')).toBe(1)
    expect(await simulation.runUntilSettled(client.kv.get('a'))).toBeNull()
  })

  test('a refused connection reports that nothing was sent', async () => {
    simulation = await Simulation.start()
    const { name } = simulation.leader!
    const process = simulation.process('refused')
    simulation.network.link('refused', name).refuse = true
    const client = process.connect([simulation.leader!.clientUrl])
    expect(await failure(client.kv.put('a', '1'))).toMatchObject({ unknown: false })
    expect(simulation.network.counts.get('connectionsRefused')).toBeGreaterThan(0)
  })

  test('messages held back by a cut arrive once it is healed', async () => {
    simulation = await Simulation.start()
    simulation.network.breakMsMean = Number.MAX_SAFE_INTEGER
    const { name } = simulation.leader!
    const client = await clientOf(name)
    simulation.network.isolate(`client of ${name}`)
    const put = simulation.runUntilSettled(client.kv.put('a', '1', { timeoutMs: 4_000 }), 4_500)
    simulation.clock.after(2_000, () => simulation.network.healAll())
    expect((await put).revision).toBeGreaterThan(1)
  })
})

test('the random latencies of a link do not depend on other clients', () => {
  simulation = new Simulation({ seed: 9, members: 2, memberOptions: {}, tuning: {} })
  const draws = (one: Simulation) => one.network.link('m1', 'm2').drawLatencyMs()
  const other = new Simulation({ seed: 9, members: 2, memberOptions: {}, tuning: {} })
  other.process('c').connect()
  other.network.link('c', 'm1').drawLatencyMs()
  expect(draws(other)).toBe(draws(simulation))
})
