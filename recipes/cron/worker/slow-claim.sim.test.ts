/** Ticks that come due while the cluster has not answered the claim of an earlier tick. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'

const JOB = { name: 'work', schedule: '* * * * * *', catchUp: 'all' } as const

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** Starts nodes whose runs take 300 ms, and returns between two runs. */
async function startNodes(count: number): Promise<CronNode[]> {
  const nodes: CronNode[] = []
  while (nodes.length < count)
    nodes.push(await sim.startNode(`n${nodes.length}`, { work: 300 }, { standInMs: 500 }))
  await sim.put(nodes[0]!, JOB)
  await sim.until('the end of a run', () => sim.calls[0]?.endMs !== undefined)
  await sim.run(100)
  return nodes
}

const countSkipped = (nodes: readonly CronNode[]) =>
  nodes.flatMap((node) => sim.eventsOf(node, 'skipped')).length

describe("with `catchUp: 'all'`", () => {
  test.each([
    [1, 1_900],
    [1, 3_900],
    [3, 1_900],
    [3, 3_900],
  ])('%i nodes run every tick, one at a time, after a stall of %i ms', async (count, stallMs) => {
    const nodes = await startNodes(count)
    const held = Promise.all(nodes.map(({ worker }) => worker.injectFault('Txn', 'held')))
    await sim.run(stallMs)
    expect(sim.calls).toHaveLength(1)
    await sim.settle(Promise.all((await sim.settle(held)).map((send) => send())))
    await sim.run(5_000)

    const ticks = sim.ticks('work')
    expect(ticks).toEqual(ticks.map((_, i) => ticks[0]! + i))
    expect(ticks.at(-1)).toBe(Math.floor(sim.wallMs / 1_000))
    expect(countSkipped(nodes)).toBe(0)
    for (const [i, { startMs }] of sim.calls.slice(1).entries())
      expect(startMs).toBeGreaterThanOrEqual(sim.calls[i]!.endMs!)
  })

  test('ticks that come due during a run are still skipped', async () => {
    const node = await sim.startNode('a', { work: 2_500 })
    await sim.put(node, JOB)
    await sim.until('three runs', () => sim.calls.length === 3)
    const ticks = sim.ticks('work')
    expect(ticks.map((tick) => tick - ticks[0]!)).toEqual([0, 3, 6])
    expect(countSkipped([node])).toBe(4)
  })
})
