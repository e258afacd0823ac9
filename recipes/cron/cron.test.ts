/** The basic case: each tick of a job runs once, on one of several nodes. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CronSimulation } from '../../test/support/simulated-cluster/cron-simulation.js'

const EVERY_SECOND = '* * * * * *'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** Whether the ticks are consecutive whole seconds. */
function consecutive(ticks: readonly number[]): boolean {
  return ticks.every((tick, i) => tick === ticks[0]! + i)
}

describe('a job every second', () => {
  test('runs once a second, on only one of three nodes', async () => {
    const a = await sim.startNode('a', { beat: 0 })
    await sim.startNode('b', { beat: 0 })
    await sim.startNode('c', { beat: 0 })
    await sim.put(a, { name: 'beat', schedule: EVERY_SECOND })
    await sim.run(10_000)
    const ticks = sim.ticks('beat')
    expect(ticks).toHaveLength(10)
    expect(consecutive(ticks)).toBe(true)
    for (const { scheduledMs, startMs } of sim.calls)
      expect(startMs - (scheduledMs - (sim.wallMs - sim.now))).toBeLessThan(50)
    expect(new Set(sim.calls.map(({ node }) => node)).size).toBe(1)
  })
})
