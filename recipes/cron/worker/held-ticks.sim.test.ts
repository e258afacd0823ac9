/** What becomes of due ticks that a run, a pause or downtime has held up. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import { type CronJob, Inspector } from '../../index.js'
import { toRowId } from '../store/rows.js'

let sim: CronSimulation
let admin: CronNode
let inspector: Inspector
let startMs: number

beforeEach(async () => {
  sim = await CronSimulation.start()
  admin = sim.createNode('admin')
  inspector = new Inspector(admin.worker.client)
  startMs = sim.wallMs - (sim.wallMs % 10_000) + 10_000
  await runTo(0.5)
})
afterEach(() => sim.stop())

/** Times are in seconds since the start of the test. */
const runTo = (seconds: number) => sim.run(startMs + seconds * 1_000 - sim.wallMs)
const toSeconds = (ms: number) => Math.floor((ms - startMs) / 1_000)
const put = (job: Partial<CronJob>) =>
  sim.put(admin, { name: 'work', schedule: '*/10 * * * * *', ...job })
const pause = () => sim.settle(admin.cron.pause({ job: 'work' }))
const resume = () => sim.settle(admin.cron.resume({ job: 'work' }))
const listCalls = () => sim.calls.map(({ scheduledMs }) => toSeconds(scheduledMs))
const readRows = async () => (await sim.settle(inspector.runs('work'))).dropped.toReversed()
const listRows = async () =>
  (await readRows()).map((row) => `${row.cause} ${toSeconds(row.fromMs)} x${row.count}`)

test.each([
  [30_000, [0, 10], []],
  [80_000, [0], ['late 10 x1']],
])(
  'after endMs, a tick behind a trigger of %d ms may be a minute late',
  async (ms, calls, rows) => {
    await sim.startNode('a', { work: ms })
    await put({ endMs: startMs + 15_000 })
    await sim.settle(admin.cron.trigger('work'))
    await runTo(85)
    expect([listCalls(), await listRows()]).toEqual([calls, rows])
  },
)

test.each<[Partial<CronJob>, number[], string[]]>([
  [{ graceMs: 2_000 }, [0], ['paused 10 x1']],
  [{ graceMs: 6_000 }, [0, 10], []],
  [{ graceMs: 2_000, overlap: 'buffer-all' }, [0, 10], []],
])('with %j, a pause of 5 s of a waiting tick leaves the runs %j', async (job, calls, rows) => {
  await sim.startNode('a', { work: 14_000 })
  await put(job)
  await sim.settle(admin.cron.trigger('work'))
  await runTo(13)
  await pause()
  await runTo(18)
  await resume()
  await runTo(19)
  expect([listCalls(), await listRows()]).toEqual([calls, rows])
})

test.each([
  ['late', 'pause'],
  ['overlap', 'pause'],
  ['overlap', 'change'],
])('the %s ticks around a %s can be repaired', async (cause, event) => {
  await put({ graceMs: 1_000 })
  const node = sim.createNode('a', { work: 100_000 })
  if (cause === 'overlap') await sim.settle(node.cron.start())
  await runTo(35)
  await (event === 'pause' ? pause() : put({ graceMs: 1_000, schedule: '*/20 * * * * *' }))
  await runTo(45)
  await resume()
  await runTo(85)
  await sim.settle(node.cron.start())
  await runTo(86)
  const rows = (await readRows()).filter((row) => row.cause === cause)
  expect(rows).toHaveLength(2)
  for (const row of rows)
    expect((await sim.settle(inspector.rerun('work', toRowId(row)))).runs).toBe(row.count)
})

test.each([
  ['a pause', 0, [5]],
  ['a pause and downtime', 3, []],
  ['downtime', 0, []],
])("after %s, a Date of NestJS's @Cron() is late since the resume", async (event, down, calls) => {
  const schedule = `@at ${new Date(startMs + 5_000).toISOString()}`
  await put({ schedule, catchUp: 'all', windowMs: 2_000 })
  if (event !== 'downtime') await pause()
  await runTo(10)
  await resume()
  await runTo(10.5 + down)
  await sim.startNode('a', { work: 0 })
  await runTo(15)
  expect(listCalls()).toEqual(calls)
})

const cancel = async () => [
  (await sim.settle(admin.cron.jobs()))[0]!.waiting,
  await sim.settle(admin.cron.cancel('work')),
]

test('cancel stops a single time that has come due in a pause', async () => {
  await sim.startNode('a', { work: 0 })
  await sim.put(admin, { name: 'work', runAtMs: startMs + 2_000 })
  await pause()
  expect(await cancel()).toEqual([0, 0])
  await runTo(3)
  expect([await cancel(), await cancel()].flat()).toEqual([1, 1, 0, 0])
  await resume()
  await runTo(5)
  expect([listCalls(), await listRows()]).toEqual([[], ['cancelled 2 x1']])
})

test('cancel stops the late ticks that wait for a run, and later ticks run', async () => {
  await put({ catchUp: 'all' })
  await runTo(45)
  await sim.startNode('a', { work: 3_000 })
  await runTo(46)
  expect(await cancel()).toEqual([3, 4])
  await runTo(51)
  expect([listCalls(), await listRows()]).toEqual([[10, 50], ['cancelled 20 x3']])
})

test.each([1, 2])('cancel leaves the other due ticks of %d parts their rows', async (nodes) => {
  await put({ catchUp: 'one', nodes })
  await runTo(25)
  await pause()
  await runTo(35)
  expect(await cancel()).toEqual([nodes, nodes])
  await resume()
  await sim.startNode('a', { work: 0 })
  await runTo(39)
  const rows = [...Array(nodes).fill('late 10 x1'), `cancelled 20 x${nodes}`, 'paused 30 x1']
  expect([listCalls(), await listRows()]).toEqual([[], rows])
})

test('cancel stops a late tick that starts during the call', async () => {
  await put({ catchUp: 'all' })
  await runTo(35)
  const isWrite = (txn: object) => 'compare' in txn && `${txn.compare}` !== ''
  const held = admin.worker.injectFault('Txn', 'held', isWrite)
  const cancelled = admin.cron.cancel('work')
  const send = await sim.settle(held)
  await sim.startNode('a', { work: 3_000 })
  await runTo(36)
  await sim.settle(send())
  expect(await sim.settle(cancelled)).toBe(3)
  await runTo(39)
  expect([listCalls(), await listRows()]).toEqual([[10], ['cancelled 20 x2']])
})

test.each<[Partial<CronJob>, number[]]>([
  [{ catchUp: 'one' }, [40]],
  [{ catchUp: 'all', catchUpMax: 2 }, [35, 40]],
  [{ catchUp: 'all', catchUpMax: 4 }, [20, 30, 35, 40]],
])('%j applies once to the ticks of two schedules', async (job, calls) => {
  await put(job)
  await runTo(26)
  await put({ ...job, schedule: '*/5 * * * * *' })
  await runTo(41)
  await sim.startNode('a', { work: 0 })
  await runTo(44)
  const missed = (await readRows()).reduce((sum, { count }) => sum + count, 0)
  expect([listCalls(), missed]).toEqual([calls, 5 - calls.length])
})

test.each(['startMs', 'endMs'] as const)('a due time that %s excludes gets a row', async (key) => {
  const job = { name: 'work', runAtMs: startMs + 2_000 }
  await sim.put(admin, job)
  await runTo(5)
  await sim.put(admin, { ...job, [key]: startMs + (key === 'endMs' ? 1_000 : 3_000) })
  await sim.startNode('a', { work: 0 })
  await runTo(8)
  expect([listCalls(), await listRows()]).toEqual([[], ['rescheduled 2 x1']])
})

test('a time runs once, however often the bounds exclude and include it', async () => {
  const job = { name: 'work', runAtMs: startMs + 2_000 }
  await sim.startNode('a', { work: 0 })
  for (const seconds of [4, 8, 12]) {
    await sim.put(admin, { ...job, endMs: startMs + 1_000 })
    await runTo(seconds)
    await sim.put(admin, job)
    await runTo(seconds + 2)
  }
  expect([listCalls(), await listRows()]).toEqual([[2], []])
})
