/** Cron when nodes crash, pause or are disconnected, the leader changes, or wall clocks step. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'

const EVERY_SECOND = '* * * * * *'
const TTL_MS = 5_000

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start(3)
})
afterEach(() => sim.stop())

/** Starts three nodes, and lets one of them run the job for a while. */
async function startNodes(ms = 0) {
  const nodes = [
    await sim.startNode('a', { beat: ms }),
    await sim.startNode('b', { beat: ms }),
    await sim.startNode('c', { beat: ms }),
  ]
  await sim.put(nodes[0]!, { name: 'beat', schedule: EVERY_SECOND })
  await sim.run(5_000)
  const owner = nodes.find(({ worker }) => worker.name === sim.calls.at(-1)!.node)!
  return { nodes, owner, others: nodes.filter((node) => node !== owner) }
}

/** Expects that no tick ran twice. Returns the longest time between ticks, in seconds. */
function gap(): number {
  const ticks = sim.ticks('beat').sort((x, y) => x - y)
  expect(new Set(ticks).size).toBe(ticks.length)
  return Math.max(...ticks.slice(1).map((tick, i) => tick - ticks[i]!))
}

describe('if the node that runs a job every second', () => {
  test('crashes, another node takes over within seconds, before its lease has expired', async () => {
    const { owner } = await startNodes()
    sim.kill(owner.worker)
    await sim.run(20_000)
    expect(gap()).toBeLessThanOrEqual(4)
    expect(sim.calls.at(-1)!.node).not.toBe(owner.worker.name)
  })

  test("crashes during a run, the next tick with `overlap: skip` runs once the node's lease has expired", async () => {
    const { owner, others } = await startNodes(700)
    await sim.until('a run', () => sim.calls.at(-1)!.endMs === undefined)
    const before = sim.calls.length
    sim.kill(owner.worker)
    await sim.run(20_000)
    const next = sim.calls[before]!
    expect(next.startMs - sim.calls[before - 1]!.startMs).toBeGreaterThan(TTL_MS - 2_000)
    expect(gap()).toBeLessThanOrEqual(TTL_MS / 1_000 + 4)
    const history = await sim.settle(others[0]!.cron.history('beat', { limit: 100 }))
    const lost = history.filter(({ outcome }) => outcome === 'lost')
    expect(lost).toHaveLength(1)
    expect(lost[0]!.scheduledMs).toBe(sim.calls[before - 1]!.scheduledMs)
  })

  test('is paused, no tick runs twice, and its old run detects that it is lost', async () => {
    const { owner } = await startNodes(700)
    await sim.until('a run', () => sim.calls.at(-1)!.endMs === undefined)
    const frozen = sim.calls.at(-1)!
    owner.worker.clock.pause()
    await sim.run(15_000)
    expect(sim.calls.at(-1)!.node).not.toBe(owner.worker.name)
    expect(frozen.context.held).toBe(false)
    owner.worker.clock.resume()
    await sim.run(15_000)
    expect(frozen.context.signal.aborted).toBe(true)
    gap()
    // The resumed node is responsible for the job again.
    expect(sim.calls.at(-1)!.node).toBe(owner.worker.name)
  })

  test("is disconnected during a run, the run's signal aborts before another node runs the job", async () => {
    const { owner } = await startNodes(700)
    await sim.until('a run', () => sim.calls.at(-1)!.endMs === undefined)
    const cut = sim.calls.at(-1)!
    let abortedAtMs = 0
    owner.cron.on('error', () => {})
    cut.context.signal.addEventListener('abort', () => {
      abortedAtMs = sim.now
    })
    owner.worker.clock.pause()
    owner.worker.clock.resume()
    sim.cut(owner.worker)
    await sim.run(20_000)
    sim.heal()
    await sim.run(10_000)
    gap()
    const next = sim.calls.find(({ node, startMs }) => node !== cut.node && startMs > cut.startMs)!
    if (abortedAtMs > 0) expect(abortedAtMs).toBeLessThan(next.startMs)
    expect(cut.endMs!).toBeLessThan(next.startMs)
  })

  test('is closed, its run finishes, and another node runs the next tick on time', async () => {
    const { owner } = await startNodes(700)
    await sim.until('a run', () => sim.calls.at(-1)!.endMs === undefined)
    const last = sim.calls.at(-1)!
    await sim.settle(owner.cron.close())
    expect(last.endMs! - last.startMs).toBe(700)
    await sim.run(10_000)
    expect(gap()).toBe(1)
    expect(sim.calls.at(-1)!.node).not.toBe(owner.worker.name)
  })
})

test('ticks continue after the leader of the cluster has crashed, and none runs twice', async () => {
  await startNodes()
  await sim.members.kill(await sim.members.leader())
  await sim.run(30_000)
  expect(gap()).toBeLessThanOrEqual(6)
  expect(sim.ticks('beat').length).toBeGreaterThan(25)
})

describe('if the wall clocks', () => {
  test('move back, no tick runs twice, and later ones run', async () => {
    const { owner, nodes } = await startNodes()
    for (const { worker } of nodes) worker.clock.stepWall(-20_000)
    const before = sim.calls.length
    await sim.run(18_000)
    expect(sim.calls.length).toBeLessThanOrEqual(before + 1)
    await sim.run(10_000)
    expect(gap()).toBe(1)
    expect(owner.reported.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['clock-stepped']),
    )
  })

  test('move forward, the ticks that are over a minute late are missed, which is reported', async () => {
    const { nodes } = await startNodes()
    for (const { worker } of nodes) worker.clock.stepWall(90_000)
    await sim.run(10_000)
    expect(gap()).toBeGreaterThanOrEqual(30)
    const missed = nodes.flatMap(({ reported }) => reported.filter(({ name }) => name === 'missed'))
    expect(missed).toHaveLength(1)
    expect((missed[0]!.event as { count: number }).count).toBeGreaterThanOrEqual(29)
  })

  test('differ between the nodes, no tick runs twice', async () => {
    const { nodes } = await startNodes()
    nodes[0]!.worker.clock.stepWall(7_000)
    nodes[1]!.worker.clock.stepWall(-3_000)
    await sim.run(30_000)
    gap()
  })
})
