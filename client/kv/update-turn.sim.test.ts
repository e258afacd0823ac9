/** No call of `kv.update` fails or hangs because of another one of its client. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { SessionSimulation } from '../../test/support/simulated-cluster/session-simulation.js'
import { sleep } from '../host/clock.js'
import type { Client, KeyValue } from '../index.js'

let sim: SessionSimulation
let client: Client

beforeEach(async () => {
  sim = await SessionSimulation.start()
  client = (await sim.createHolder('a')).worker.client
})
afterEach(() => sim.stop())

const increment = (kv: KeyValue | null) => String(Number(kv?.text() ?? 0) + 1)

test('slow callbacks all succeed, with one attempt each', async () => {
  const slowly = (kv: KeyValue | null) => sleep(client.clock, 1_500).then(() => increment(kv))
  const update = () => client.kv.update('n', slowly, { attemptsMax: 1 })
  await sim.settle(Promise.all(Array.from({ length: 5 }, update)))
  expect((await sim.settle(client.kv.get('n')))?.text()).toBe('5')
})

test('a callback that hangs holds up no other call, and a waiting call can be cancelled', async () => {
  void client.kv.update('n', () => new Promise(() => {}))
  const controller = new AbortController()
  const cancelled = client.kv.update('n', increment, { signal: controller.signal })
  const last = client.kv.update('n', increment)
  controller.abort()
  expect((await sim.failure(cancelled)).code).toBe('cancelled')
  expect(await sim.settle(last)).toMatchObject({ changed: true, prev: null })
})

test('a callback that updates its own key ends with a conflict', async () => {
  const nested = () => client.kv.update('n', increment).then(() => 'outer')
  const error = await sim.failure(client.kv.update('n', nested, { attemptsMax: 3 }))
  expect(error.code).toBe('conflict')
})
