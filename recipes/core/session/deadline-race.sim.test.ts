/** A session's deadline can pass between any two readings of the clock, even in one statement. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { Election, Mutex, Semaphore, Session, SessionSource } from '../../index.js'
import { rethrowUnlessLost } from '../errors.js'

const TTL_SECONDS = 10
/** More readings of the clock than any of the calls makes before its first request. */
const READINGS = 8

const CALLS: Record<string, (source: SessionSource, name: string) => Promise<unknown>> = {
  'SessionSource.get()': async (source) => expect(await source.get()).toBeInstanceOf(Session),
  'Mutex.using()': (source, name) => new Mutex(source, name).using(() => {}),
  'Semaphore.using()': (source, name) => new Semaphore(source, name, { limit: 1 }).using(() => {}),
  'Election.campaign()': (source, name) => new Election(source, name).campaign('value'),
}

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

test.each(Object.entries(CALLS))('%s succeeds or reports the loss', async (_, call) => {
  for (let early = 0; early < READINGS; early++) {
    const { client } = sim.worker(`w${early}`)
    const source = new SessionSource(client, { ttlSeconds: TTL_SECONDS })
    const first = await sim.settle(source.get())
    const now = client.clock.now.bind(client.clock)
    let readings = 0
    client.clock.now = () => now() + (readings++ < early ? 0 : TTL_SECONDS * 1_000)
    await sim.settle(call(source, `name${early}`).catch(rethrowUnlessLost))
    readings = READINGS
    expect(first.alive).toBe(false)
  }
})
