/** A call that waits for a lock which its own callback holds says so. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Coordinator, Mutex, RWLock } from '../index.js'

type Use = (name: string, work: () => unknown) => Promise<unknown>

const OWN_CALLBACK = /This process holds the lock in the callback that made this call/
const WAIT = { waitMs: 500 }

const viaCoordinator =
  (waitMs: number) =>
  (client: Client): Use => {
    const app = new Coordinator({ client, service: 'shop' })
    return (name, work) => app.lock(name, work, { waitMs })
  }

let sim: RecipeSimulation
beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

describe.each<[string, (client: Client) => Use]>([
  ['Mutex.using', (client) => (name, work) => new Mutex(client, name).using(work, WAIT)],
  ['write.using', (client) => (name, work) => new RWLock(client, name).write.using(work, WAIT)],
  ['app.lock', viaCoordinator(2_000)],
  ['app.lock without a wait', viaCoordinator(0)],
])('%s', (_, create) => {
  test('names the callback, also through another lock', async () => {
    const use = create(sim.worker('a').client)
    const nested = use('a', () => use('b', () => use('a', () => {})))
    await expect(sim.settle(nested)).rejects.toMatchObject({
      message: expect.stringMatching(OWN_CALLBACK),
      timeoutReason: 'busy',
      heldBy: { fencingToken: expect.any(Number) },
    })
  })

  test('does not blame the caller for another callback of the process', async () => {
    const { client, clock } = sim.worker('a')
    const use = create(client)
    const other = use('a', () => sleep(clock, 3_000))
    await sim.run(100)
    await expect(sim.settle(use('b', () => use('a', () => {})))).rejects.toMatchObject({
      message: expect.not.stringMatching(OWN_CALLBACK),
      timeoutReason: 'busy',
    })
    await sim.settle(other)
  })
})
