/** Nodes whose wall clocks differ by more than a second. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'

const EVERY_SECOND = '* * * * * *'
const AHEAD_MS = 40_000

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

const skews = ({ reported }: CronNode) =>
  reported.filter(({ name }) => name === 'clock-skew').map(({ event }) => event)

/** Returns the longest time between calls since `sinceMs`, in seconds. */
function longestGap(sinceMs: number): number {
  const starts = sim.calls.map(({ startMs }) => startMs).filter((ms) => ms > sinceMs)
  const times = [sinceMs, ...starts, sim.now]
  return Math.max(...times.slice(1).map((ms, i) => ms - times[i]!)) / 1_000
}

function expectNoneTwice(): void {
  const ticks = sim.ticks('beat')
  expect(new Set(ticks).size).toBe(ticks.length)
}

describe('a node whose clock is 40 s ahead', () => {
  test.each([
    ['joins first of two', ['ahead', 'b']],
    ['joins last of two', ['b', 'ahead']],
    ['joins last of four', ['b', 'c', 'd', 'ahead']],
  ])('%s, and its jobs continue within seconds after it has crashed', async (_what, names) => {
    const nodes: CronNode[] = []
    for (const name of names) {
      const node = sim.createNode(name, { beat: 0 })
      if (name === 'ahead') node.worker.clock.stepWall(AHEAD_MS)
      await sim.settle(node.cron.start())
      nodes.push(node)
    }
    const ahead = nodes[names.indexOf('ahead')]!
    await sim.put(ahead, { name: 'beat', schedule: EVERY_SECOND })
    await sim.run(10_000)
    expect(longestGap(sim.now - 7_000)).toBeLessThanOrEqual(3.1)
    const killedMs = sim.now
    sim.kill(ahead.worker)
    await sim.run(15_000)
    expect(longestGap(killedMs)).toBeLessThanOrEqual(4)
    expectNoneTwice()
    expect(skews(ahead)).toHaveLength(1)
    const [skew] = skews(ahead) as { byMs: number }[]
    expect(Math.abs(skew!.byMs - AHEAD_MS)).toBeLessThan(100)
  })

  test('reports when its clock goes wrong and when it is right again', async () => {
    const names = ['a', 'b', 'c']
    const nodes: CronNode[] = []
    for (const name of names) nodes.push(await sim.startNode(name, { beat: 0 }))
    await sim.put(nodes[0]!, { name: 'beat', schedule: EVERY_SECOND })
    await sim.run(5_000)
    const owner = nodes[names.indexOf(sim.calls.at(-1)!.node)]!
    owner.worker.clock.stepWall(AHEAD_MS)
    const steppedMs = sim.now
    await sim.run(10_000)
    expect(longestGap(steppedMs)).toBeLessThanOrEqual(3.1)
    owner.worker.clock.stepWall(-AHEAD_MS)
    await sim.run(10_000)
    expect(longestGap(steppedMs)).toBeLessThanOrEqual(3.1)
    expectNoneTwice()
    expect(skews(owner)).toMatchObject([{ node: owner.cron.node }, { byMs: 0 }])
    for (const node of nodes) if (node !== owner) expect(skews(node)).toEqual([])
  })
})

test('ticks that ran early because of a fast clock do not run again, and this is reported once', async () => {
  const ahead = sim.createNode('ahead', { beat: 0 })
  ahead.worker.clock.stepWall(AHEAD_MS)
  await sim.settle(ahead.cron.start())
  await sim.put(ahead, { name: 'beat', schedule: EVERY_SECOND })
  await sim.run(5_000)
  const b = await sim.startNode('b', { beat: 0 })
  await sim.run(60_000)
  expectNoneTwice()
  const errors = [...ahead.reported, ...b.reported].filter(({ name }) => name === 'error')
  expect(errors.map(({ event }) => String(event))).toEqual([
    expect.stringMatching(/'beat' will not run for \d\d s/),
  ])
  expect(longestGap(sim.now - 10_000)).toBeLessThanOrEqual(3.1)
})

test('a node whose clock is behind most others reports it', async () => {
  const nodes = [await sim.startNode('b', { beat: 0 }), await sim.startNode('c', { beat: 0 })]
  const late = sim.createNode('late', { beat: 0 })
  late.worker.clock.stepWall(-AHEAD_MS)
  await sim.settle(late.cron.start())
  await sim.put(late, { name: 'beat', schedule: EVERY_SECOND })
  await sim.run(10_000)
  expect(longestGap(sim.now - 7_000)).toBeLessThanOrEqual(3.1)
  expect(skews(late)).toHaveLength(1)
  const [skew] = skews(late) as { byMs: number }[]
  expect(Math.abs(skew!.byMs + AHEAD_MS)).toBeLessThan(100)
  for (const node of nodes) expect(skews(node)).toEqual([])
})

test('a client whose clock is ahead delays neither triggered runs nor ticks', async () => {
  await sim.startNode('a', { beat: 0, work: 0 })
  const admin = sim.createNode('admin')
  admin.worker.clock.stepWall(AHEAD_MS)
  await sim.put(admin, { name: 'beat', schedule: EVERY_SECOND })
  await sim.put(admin, { name: 'work' })
  await sim.settle(admin.cron.trigger('work'))
  await sim.run(3_000)
  expect(sim.calls.some(({ job }) => job === 'work')).toBe(true)
  expect(sim.ticks('beat').length).toBeGreaterThanOrEqual(2)
  await sim.settle(admin.cron.pause())
  await sim.settle(admin.cron.resume())
  const from = sim.calls.length
  await sim.run(3_000)
  expect(sim.calls.length - from).toBeGreaterThanOrEqual(2)
})
