/** A tick that does not run is in the history, and `doctor` says what helps. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { readFindingLines } from '../../test/support/simulated-cluster/findings.js'
import { Inspector, type JobOptions, type RunContext } from '../index.js'

let sim: CoordinatorSimulation
let operator: Client

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  operator = sim.worker('operator').client
})
afterEach(() => sim.stop())

const doctor = () => sim.settle(readFindingLines(operator))
const readHistory = (options = {}) => sim.settle(new Inspector(operator).runs('job', options))
const HALF_MINUTE = '*/30 * * * * *'

/** Starts an instance. Returns it with the ticks that it runs. */
async function start(name: string, when: string, options: JobOptions = {}, ms = 0) {
  const instance = sim.createInstance(name, { closeTimeoutMs: 2_000 })
  const ticks: number[] = []
  const work = async ({ scheduledMs, signal }: RunContext) => {
    ticks.push(scheduledMs)
    if (ms > 0) await instance.sleep(ms, signal)
  }
  const cron = await sim.settle(instance.app.schedule('job', when, work, options))
  return { ...instance, cron, ticks }
}

/** Runs the job once, and has the service down until 10 s after the second of its next ticks. */
async function stayDown(options: JobOptions): Promise<number> {
  const { app, ticks } = await start('old', HALF_MINUTE, options)
  await sim.until('a tick', () => ticks.length > 0, 31_000)
  await sim.settle(app.close())
  await sim.run(70_000)
  return ticks[0]!
}

test('ticks that were missed are one entry, and a finding until a run succeeds', async () => {
  const lastMs = await stayDown({ graceMs: 1_000 })
  const { cron } = await start('new', HALF_MINUTE, { graceMs: 1_000 })
  await sim.run(1_000)
  const series = { cause: 'late', fromMs: lastMs + 30_000, toMs: lastMs + 60_000, count: 2 }
  expect((await readHistory()).dropped).toEqual([series])
  expect(await doctor()).toEqual([expect.stringMatching(/^orders.job: missed 2 ticks.*catchUp/)])
  expect(sim.logged).toEqual([expect.stringContaining(new Date(series.toMs).toJSON().slice(0, 19))])
  await sim.settle(cron.trigger('job'))
  await sim.run(1_000)
  expect([await doctor(), (await readHistory()).dropped]).toEqual([[], [series]])
  expect((await sim.settle(cron.history('job'))).map(({ outcome }) => outcome)).toEqual([
    'success',
    'success',
  ])
})

test.each([
  ['the same schedule', HALF_MINUTE],
  ['another schedule that has it too', '0,30 * * * * *'],
])('a tick that is due at startup uses the new options, with %s', async (_, when) => {
  const lastMs = await stayDown({ graceMs: 1_000 })
  const both = await Promise.all([0, 1].map(async (i) => sim.createInstance(`new${i}`)))
  const runs: unknown[] = []
  const work = ({ scheduledMs, data }: RunContext) => void runs.push([scheduledMs, data])
  const options = { catchUp: 'one', data: 'new' } as const
  const [cron] = await sim.settle(
    Promise.all(both.map(({ app }) => app.schedule('job', when, work, options))),
  )
  await sim.run(8_000)
  expect(runs).toEqual([[lastMs + 60_000, 'new']])
  expect((await sim.settle(cron!.jobs()))[0]!.job.schedule).toBe(when)
})

test('a job runs with its stored options if the new ones are refused', async () => {
  const { app } = await start('old', '* * * * * *')
  await sim.settle(app.close())
  const next = sim.createInstance('new')
  let count = 0
  const refuse = (): unknown =>
    next.worker
      .injectFault('Txn', 'refused', (request) =>
        JSON.stringify(request, toText).includes('digest'),
      )
      .then(refuse)
  refuse()
  await sim.failure(next.app.schedule('job', '* * * * * *', () => void count++, { data: 1 }))
  await sim.run(5_000)
  expect(count).toBeGreaterThan(3)
})

function toText(_: string, value: { type?: string; data?: number[] } | bigint): unknown {
  if (typeof value === 'bigint') return ''
  return value?.type === 'Buffer' ? Buffer.from(value.data!).toString() : value
}

test('late ticks that wait for a run are a finding only once that run hangs', async () => {
  await stayDown({ catchUp: 'all' })
  await start('new', HALF_MINUTE, { catchUp: 'all' }, 3_600_000)
  await sim.run(30_000)
  expect(await doctor()).toEqual([])
  await sim.run(35_000)
  expect(await doctor()).toEqual([expect.stringMatching(/running for 1m.*late ticks.*cron cancel/)])
})

test('a run that hangs has one entry for all ticks that it skips, and can be cancelled', async () => {
  const { cron, ticks } = await start('a', '*/10 * * * * *', { attemptsMax: 5 }, 3_600_000)
  await sim.run(200_000)
  expect(await doctor()).toEqual([])
  await sim.run(125_000)
  expect(await doctor()).toEqual([expect.stringMatching(/running for 5m.*cron cancel/)])
  const [series, ...others] = (await readHistory()).dropped
  expect([series!.cause, series!.fromMs, others]).toEqual(['overlap', ticks[0]! + 10_000, []])
  expect(series!.count).toBe(1 + (series!.toMs - series!.fromMs) / 10_000)
  await sim.settle(cron.cancel('job'))
  await sim.run(11_000)
  expect([await doctor(), ticks.length]).toEqual([[], 2])
})

test('a run that ignores its cancellation shows after a minute', async () => {
  const { app } = sim.createInstance('a')
  const cron = await sim.settle(app.schedule('job', '*/10 * * * * *', () => new Promise(() => {})))
  await sim.run(15_000)
  await sim.settle(cron.cancel('job'))
  await sim.run(60_000)
  expect(await doctor()).toEqual([expect.stringMatching(/has not stopped. Restart/)])
})

test('series are pruned with the runs, paged with them, and removed with the job', async () => {
  const { app, ticks } = await start('a', '* * * * * *', { historyMax: 4 }, 1_500)
  await sim.run(60_000)
  const all = await readHistory()
  expect(ticks.length).toBeGreaterThan(25)
  expect(all.dropped.length).toBeLessThanOrEqual(all.items.length + 2)
  const revision = all.revision
  const first = await readHistory({ limit: 2, revision })
  const rest = await readHistory({ after: first.next, revision })
  expect([...first.dropped, ...rest.dropped]).toEqual(all.dropped)
  await sim.settle(app.unschedule('job'))
  expect((await sim.keys()).filter((key) => key.includes('/history/'))).toEqual([])
})

test('ticks in a pause are in the history, and no finding', async () => {
  const { cron } = await start('a', '* * * * * *')
  await sim.settle(cron.pause({ job: 'job' }))
  await sim.run(10_000)
  await sim.settle(cron.resume({ job: 'job' }))
  await sim.run(2_000)
  expect((await readHistory()).dropped).toMatchObject([{ cause: 'paused', count: 10 }])
  expect(await doctor()).toEqual([])
})

test('a run that a deploy has aborted is a finding until a run succeeds', async () => {
  const old = await start('old', '0 0 1 1 *', {}, 600_000)
  await sim.settle(old.cron.trigger('job'))
  await sim.run(1_000)
  const { cron } = await start('new', '0 0 1 1 *')
  await sim.settle(old.app.close())
  expect(await doctor()).toEqual([expect.stringMatching(/last run: aborted.*recover: 'rerun'/)])
  await sim.settle(cron.trigger('job'))
  await sim.run(1_000)
  expect(await doctor()).toEqual([])
})

test('a clock that was ahead is a finding, and its remedy works', async () => {
  const { worker, cron, ticks } = await start('a', '*/10 * * * * *')
  worker.clock.stepWall(3_600_000)
  await sim.run(3_000)
  worker.clock.stepWall(-3_600_000)
  await sim.run(3_000)
  expect(await doctor()).toEqual([expect.stringMatching(/will not run for 59m.*cron rm/)])
  await sim.settle(cron.remove('job'))
  ticks.length = 0
  await sim.run(12_000)
  expect([await doctor(), ticks.length > 0]).toEqual([[], true])
})

test('retries get a finding, and can be cancelled', async () => {
  const { app } = sim.createInstance('a')
  let count = 0
  const fail = () => Promise.reject(new Error(`The bank is down (${++count})`))
  const cron = await sim.settle(app.schedule('job', '0 0 1 1 *', fail, { backoffMinMs: 1_000 }))
  await sim.settle(cron.trigger('job'))
  await sim.until('three attempts', () => count === 3)
  await sim.run(100)
  expect(await doctor()).toEqual([expect.stringMatching(/retrying.*3 times.*The bank is down/)])
  expect(await sim.settle(cron.cancel('job'))).toBe(1)
  await sim.run(60_000)
  expect([count, await doctor()]).toEqual([3, []])
  expect((await readHistory()).items).toMatchObject([{ outcome: 'cancelled' }])
})
