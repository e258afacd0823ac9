/** A pause that ends by itself, and the warning about an id that a dead letter has. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../../test/support/simulated-cluster/coordinator-simulation.js'
import { readFindingLines } from '../../../test/support/simulated-cluster/findings.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

test('a ban costs one call for each running handler, and no attempt', async () => {
  const apps = ['a', 'b'].map((name) => sim.createInstance(name).app)
  const queues = apps.map((app) => app.queue<number>('calls', { attemptsMax: 1 }))
  await sim.settle(queues[0]!.enqueueMany(Array.from({ length: 200 }, (_, value) => ({ value }))))
  const endMs = sim.now + 8_000
  const [refused, done] = [[] as number[], new Map<number, number>()]
  for (const queue of queues)
    queue.consume(
      async (item) => {
        if (sim.now >= endMs) return void done.set(item.value, item.attempt)
        refused.push(item.value)
        await queue.pause({ durationMs: endMs - sim.now })
        await item.release()
      },
      { concurrency: 3 },
    )
  await sim.run(4_000)
  expect(await sim.settle(readFindingLines(apps[0]!.client))).toEqual([])
  await sim.until('all items', () => done.size === 200, 7_000)
  expect(refused.length).toBeLessThanOrEqual(6)
  expect([new Set(done.values()), sim.logged]).toEqual([new Set([1]), []])
})

test.each<[string, (number | undefined)[], number]>([
  ['ends although its process has died', [5_000], 5_000],
  ['is extended by a longer one', [5_000, 20_000], 20_000],
  ['is not shortened', [20_000, 5_000], 20_000],
  ['does not end one without a duration', [undefined, 5_000], Number.POSITIVE_INFINITY],
  ['is replaced by one without a duration', [5_000, undefined], Number.POSITIVE_INFINITY],
])('a pause %s', async (_, durations, endMs) => {
  const { app, worker } = sim.createInstance('a')
  await sim.settle(
    Promise.all(
      durations.map(async (durationMs, i) => {
        await sim.createInstance(`pause${i}`).sleep(100 * i)
        await app.queue('q').pause({ durationMs })
      }),
    ),
  )
  sim.kill(worker)
  const queue = sim.createInstance('b').app.queue('q')
  await sim.run(Math.min(endMs, 30_000) - 200)
  expect(await sim.settle(queue.isPaused())).toBe(true)
  await sim.run(1_500)
  expect(await sim.settle(queue.isPaused())).toBe(endMs > 30_000)
})

test.each([Number.NaN, '5', Number.POSITIVE_INFINITY])('%p is no duration', async (durationMs) => {
  const call = sim
    .createInstance('a')
    .app.queue('q')
    .pause({ durationMs } as never)
  expect(await sim.failure(call)).toMatchObject({ code: 'invalid-argument' })
})
