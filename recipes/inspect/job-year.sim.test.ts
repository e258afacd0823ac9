/** `doctor`, the list of jobs and the metrics are right on each day of a year, or of its first ten weeks. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { recipeTelemetry } from '../../client/internal.js'
import { byDepth } from '../../test/support/depth.js'
import { CronSimulation } from '../../test/support/simulated-cluster/cron-simulation.js'
import { readFindings } from '../../test/support/simulated-cluster/findings.js'
import { waitForAbort } from '../core/retry/abort.js'
import { Inspector } from '../index.js'

type StateSource = Parameters<NonNullable<typeof recipeTelemetry.observer>['track']>[0]

const DAYS = byDepth(72, 372)
const DAY_MS = 86_400_000
const START_MS = Date.UTC(2031, 0, 1)

/** Each job is due at midnight of some days of the year, which count from 1, and fails on some. */
const JOBS = [
  {
    name: 'daily',
    schedule: '0 0 * * *',
    isDue: () => true,
    fails: (day: number) => day % 50 > 35,
  },
  {
    name: 'monthly',
    schedule: '0 0 2 * *',
    isDue: (date: Date) => date.getUTCDate() === 2,
    fails: (day: number) => day < 10 || (day > 55 && day < 140),
  },
  {
    name: 'yearly',
    schedule: '0 0 5 1 *',
    isDue: (date: Date) => date.getUTCMonth() === 0 && date.getUTCDate() === 5,
    fails: (day: number) => day < 365,
  },
]

let sim: CronSimulation
let successes: StateSource & { type: 'successes' }

beforeEach(async () => {
  sim = await CronSimulation.start()
  const track = (source: StateSource) => {
    if (source.type === 'successes') successes = source
  }
  recipeTelemetry.observer = { track, start() {}, countDropped() {} } as never
})
afterEach(() => {
  recipeTelemetry.observer = undefined
  return sim.stop()
})

test('a failure shows until the next success, and the history stays short', async () => {
  let day = 0
  let node: Awaited<ReturnType<typeof deploy>>
  const setTime = (ms: number) => node.worker.clock.stepWall(ms - node.worker.clock.wall())
  async function deploy(atMs: number) {
    const next = sim.createNode(`day${day}`)
    next.worker.clock.stepWall(atMs - next.worker.clock.wall())
    for (const { name, schedule, fails } of JOBS) {
      next.cron.handle(name, ({ signal, data = fails(day) ? 'failure' : 'success' }) => {
        if (data === 'failure') throw new Error('no paper')
        return data === 'cancelled' ? waitForAbort(signal) : undefined
      })
      await sim.put(next, { name, schedule })
    }
    await sim.settle(next.cron.start())
    return next
  }
  node = await deploy(START_MS - DAY_MS / 2)
  const model = JOBS.map(() => ({
    failureMs: 0,
    successMs: 0,
    successDay: undefined as number | undefined,
  }))
  const apply = (i: number, outcome: string, scheduledMs: number) => {
    const job = model[i]!
    if (outcome === 'failure') job.failureMs = Math.max(job.failureMs, scheduledMs)
    if (outcome !== 'success') return
    if (scheduledMs >= job.failureMs) job.failureMs = 0
    if (scheduledMs >= job.successMs)
      Object.assign(job, { successMs: scheduledMs, successDay: day })
  }
  const ticks = JOBS.map((): number[] => [])
  const toDay = (ms?: number) => ms && 1 + Math.floor((ms - START_MS) / DAY_MS)

  for (day = 1; day <= DAYS; day++) {
    const midnight = new Date(START_MS + (day - 1) * DAY_MS)
    // Only the wall clock skips the hours in which nothing is due.
    setTime(midnight.getTime())
    await sim.run(1_500)
    if (day % 45 === 0) {
      await sim.settle(node.cron.close())
      node = await deploy(midnight.getTime() + 60_000)
    }
    setTime(midnight.getTime() + DAY_MS / 2)
    await sim.run(1_500)
    for (const [i, { isDue, fails }] of JOBS.entries()) {
      if (!isDue(midnight)) continue
      ticks[i]!.push(midnight.getTime())
      apply(i, fails(day) ? 'failure' : 'success', midnight.getTime())
    }

    // The periods share no factor, so each job meets each request with each outcome.
    const [i, data] = [
      day % 3,
      ['failure', 'cancelled', 'success', 'cancelled', 'success'][day % 5]!,
    ]
    const { name } = JOBS[i]!
    const tickMs = ticks[i]!.at(day % 7 < 4 ? -1 : -3)
    if (day % 4 === 0 || tickMs === undefined) {
      apply(i, data, node.worker.clock.wall())
      await sim.settle(node.cron.trigger(name, { data }))
    } else {
      apply(i, data, tickMs)
      await sim.settle(node.cron.backfill(name, tickMs - 1, tickMs, { data }))
    }
    await sim.run(200)
    if (data === 'cancelled') await sim.settle(node.cron.cancel(name))
    await sim.run(200)

    const { client } = node.worker
    const [findings, { items }, metrics] = await sim.settle(
      Promise.all([readFindings(client), new Inspector(client).jobs(), successes.read()]),
    )
    const shown = items.map(({ job, last }) => [
      last?.outcome === 'failure' ? toDay(last.scheduledMs) : 0,
      toDay(metrics.find(({ handler }) => handler === job.name)!.atMs),
    ])
    expect([day, findings.map(({ subject, problem }) => `${subject}: ${problem}`), shown]).toEqual([
      day,
      JOBS.filter((_, i) => model[i]!.failureMs > 0).map(({ name }) => `cron/g/${name}: failing`),
      model.map(({ failureMs, successDay }) => [toDay(failureMs), successDay]),
    ])
    // The ticks and requests of about a week, and the standing of each job.
    const history = await sim.settle(client.kv.count('cron/g/history/'))
    expect(history).toBeLessThanOrEqual(2 * 8 + 2 + 2 * JOBS.length)
  }
})
