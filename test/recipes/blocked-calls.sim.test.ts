/** A blocked event loop fails no call to a healthy cluster, and time limits still end. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { Coordinator } from '../../recipes/index.js'
import { RecipeSimulation } from '../support/simulated-cluster/recipe-simulation.js'

let sim: RecipeSimulation
beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

describe.each(['auto', 'off'] as const)('with the pipeline %s', (pipeline) => {
  function start() {
    const worker = sim.worker('a', undefined, pipeline)
    worker.link.distanceMs = 10
    const { client } = worker
    return { worker, client, app: new Coordinator({ service: 'orders', client }) }
  }

  test.each([0, 15, 25, 35, 45, 65])('calls succeed if a block starts after %d ms', async (ms) => {
    const { worker, client, app } = start()
    const calls = Promise.allSettled([
      app.lock('a', () => {}, { waitMs: 0 }),
      app.queue('q').enqueue(1),
      app.limiter('l', { limit: 9, intervalMs: 1_000 }).take(),
      app.ready(),
      app.health().then(({ problems }) => expect(problems).toEqual([])),
      client.ready(),
      client.cache('c/').ready({ timeoutMs: 1_000 }),
      client.kv.put('k', '', { ttlSeconds: 60, timeoutMs: 1_000 }),
    ])
    await sim.run(ms)
    await sim.block(worker, 15_000)
    expect((await sim.settle(calls)).filter(({ status }) => status === 'rejected')).toEqual([])
    await sim.settle(app.close())
  })

  test("writes around a block that outlasts the pipeline's lease have known outcomes", async () => {
    const { worker, client } = start()
    await sim.settle(client.kv.put('a', ''))
    const before = client.kv.put('b', '')
    await sim.run(5)
    await sim.block(worker, 70_000)
    await sim.settle(Promise.all([before, client.kv.put('c', '')]))
    expect(await sim.keys()).toEqual(['a', 'b', 'c'])
  })

  test('a wait for a cluster that is down ends at most 5 s after the block', async () => {
    const { worker, app } = start()
    sim.cut(worker)
    const ready = app.ready({ timeoutMs: 20_000 })
    await sim.block(worker, 30_000)
    const sinceMs = sim.now
    expect(await sim.failure(ready)).toMatchObject({ code: 'unavailable' })
    expect(sim.now - sinceMs).toBeLessThan(5_100)
  })
})
