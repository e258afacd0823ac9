/** Jobs that several versions of a service declare at the same time. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'

const OLD = '*/2 * * * * *'
const NEW = '* * * * * *'
const KEY = 'conclave/cron/orders/jobs/j'

let sim: CoordinatorSimulation
/** Scheduled time of each run, in seconds. */
let ticks: number[]

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  ticks = []
})
afterEach(() => sim.stop())

async function start(schedule: string | Date) {
  const instance = sim.createInstance(`i${sim.workers.length}`)
  const handler = ({ scheduledMs }: { scheduledMs: number }) => ticks.push(scheduledMs / 1_000)
  return { ...instance, cron: await sim.settle(instance.app.schedule('j', schedule, handler)) }
}

/** Returns the stored schedule, and how often the job has been written. */
async function readJob() {
  await sim.run(300)
  const kv = await sim.settle(sim.workers[0]!.client.kv.get(KEY))
  return [kv?.json<{ schedule: string }>().schedule, kv?.version]
}

test('a new version takes effect at once, an old one that restarts does not, a rollback does', async () => {
  const first = await start(OLD)
  const next = await start(NEW)
  expect(await readJob()).toEqual([NEW, 2])
  await sim.settle(first.app.close())
  await start(OLD)
  await sim.run(10_000)
  expect(await readJob()).toEqual([NEW, 2])
  await sim.settle(next.app.close())
  expect(await readJob()).toEqual([OLD, 3])
})

test('a tick that is due when the schedule changes still runs, once', async () => {
  const old = await start(OLD)
  await sim.run(2_100)
  await sim.settle(old.app.close())
  await sim.run(4_000)
  await start(NEW)
  await sim.run(3_000)
  const gaps = ticks.slice(1).map((tick, i) => tick - ticks[i]!)
  expect(gaps.join('')).toMatch(/^2{2,}1+$/)
})

test('a change stores its due ticks at once, where a node of 0.7 finds them', async () => {
  const old = await start(NEW)
  await sim.settle(old.app.close())
  await sim.run(4_000)
  const { kv } = (await start(OLD)).worker.client
  const { modRevision: revision } = (await sim.settle(kv.get(KEY)))!
  const read = (folder: string) =>
    sim.settle(kv.getAll({ prefix: KEY.replace('jobs/j', folder) }, { revision }))
  expect((await read('open/')).count).toBeGreaterThanOrEqual(2)
  expect((await read('history/j@dropped/')).kvs.at(-1)?.json()).toMatchObject({
    cause: 'rescheduled',
  })
})

test.each([
  [1, 2],
  [2, 1],
])('the first tick of a job runs after a deploy from %d to %d nodes', async (before, after) => {
  const when = `@at ${new Date(sim.members.clock.wall() + 2_000).toISOString()}`
  for (const nodes of [before, after]) {
    const { app } = sim.createInstance(`i${nodes}`)
    await sim.settle(app.schedule('j', when, () => ticks.push(nodes), { nodes }))
    if (nodes === before) await sim.settle(app.close())
    await sim.run(3_000)
  }
  expect(ticks).toEqual(Array(before).fill(after))
})

test('a rolling deploy with a kill doubles and loses no tick', async () => {
  const fleet = [await start(OLD), await start(OLD), await start(OLD)]
  for (const [i, { app, worker }] of fleet.entries()) {
    await sim.run(3_000 + 337 * i)
    await start(NEW)
    await sim.run(1_250)
    if (i === 1) sim.kill(worker)
    else await sim.settle(app.close())
  }
  await sim.run(15_000)
  const gaps = ticks.slice(1).map((tick, i) => tick - ticks[i]!)
  expect(gaps.join('')).toMatch(/^2*1{20,}$/)
})

test('a job comes back while an instance declares it, and can be removed afterwards', async () => {
  const { app, cron } = await start('@daily')
  await sim.settle(cron.remove('j'))
  expect(await readJob()).toEqual(['@daily', 1])
  await sim.settle(app.close())
  expect(await sim.settle(cron.jobs())).toMatchObject([{ nodes: [] }])
  await sim.settle(cron.remove('j'))
  expect(await readJob()).toEqual([undefined, undefined])
})

test('a single run does not repeat when the instance that replaced it leaves', async () => {
  const inMs = (ms: number) => new Date(sim.members.clock.wall() + ms)
  await start(inMs(1_000))
  await sim.run(2_000)
  const later = await start(inMs(1_000))
  await sim.run(2_000)
  await sim.settle(later.app.close())
  await sim.run(5_000)
  expect(ticks).toHaveLength(2)
})
