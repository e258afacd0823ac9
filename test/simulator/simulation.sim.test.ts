/** Tests that a simulated cluster starts, serves requests, and is deterministic. */

import { afterEach, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { type Machine, Simulation } from './simulation.js'

let simulation: Simulation

afterEach(() => simulation.stop())

async function start(seed: number, members = 3): Promise<Client> {
  simulation = await Simulation.start({ seed, members })
  return simulation.process('c1').connect()
}

/** Runs a cluster with all kinds of faults. @returns the hash and the number of log lines. */
async function runWithFaults(seed: number): Promise<[number, number]> {
  const client = await start(seed)
  const [one, two, three] = simulation.machines as [Machine, Machine, Machine]
  for (const link of simulation.network.links)
    Object.assign(link, { loss: 0.05, duplicate: 0.1, reorder: 0.1, replay: 0.1, breaks: 0.002 })
  one.clock.rate = 1.02
  two.clock.stutter = { chance: 0.1, aheadMsMax: 10 }
  const puts = Array.from({ length: 30 }, (_, i) =>
    client.kv.put(`k${i}`, `v${i}`).then(
      ({ revision }) => simulation.log.add('c1', `put at ${revision}`),
      ({ code }) => simulation.log.add('c1', `failed: ${code}`),
    ),
  )
  await simulation.run(500)
  await one.powerLoss()
  three.pause()
  await simulation.run(3_000)
  three.resume()
  simulation.network.isolate(two.name)
  await simulation.runUntilSettled(one.boot())
  await simulation.run(3_000)
  simulation.network.healAll()
  await simulation.runUntilSettled(Promise.all(puts))
  await simulation.run(5_000)
  await simulation.stop()
  return [simulation.log.hash, simulation.log.count]
}

test('a put is visible on every member', async () => {
  const client = await start(1)
  await simulation.runUntilSettled(client.kv.put('a', '1'))
  for (const { clientUrl } of simulation.machines) {
    const one = simulation.process(`at ${clientUrl}`).connect([clientUrl])
    expect((await simulation.runUntilSettled(one.kv.get('a')))?.text()).toBe('1')
  }
})

test('a seed always gives the same event log, and different seeds give different ones', async () => {
  const first = await runWithFaults(7)
  expect(await runWithFaults(7)).toEqual(first)
  expect(await runWithFaults(8)).not.toEqual(first)
})
