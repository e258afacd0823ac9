/** The limits of cron groups and their jobs. */

import { Cron, type CronJob, type JobHandler, parseSchedule } from '../../../recipes/index.js'
import { EVERY_SECOND, YEARLY } from '../calls/cron.js'
import { nothing } from '../row.js'
import type { Scene } from '../scene.js'
import {
  count,
  countRunning,
  DEMAND,
  holds,
  listPauses,
  ms,
  type Probes,
  repeat,
  runsFor,
  seconds,
  startWorker,
} from './probe.js'

type Job = Partial<CronJob>

const put = (s: Scene, job: Job) =>
  new Cron(s.keyspace, s.name).put({ name: 'j', ...job } as CronJob)

async function start(s: Scene, handler: JobHandler, options = {}, keyspace = s.keyspace) {
  const cron = new Cron(keyspace, s.name, options).handle('j', handler)
  await cron.start()
  return cron
}

/** Starts a node, and one run of its job. */
async function trigger(s: Scene, job: Job, handler: JobHandler) {
  await put(s, { schedule: YEARLY, ...job })
  const cron = await start(s, handler)
  await cron.trigger('j')
  return cron
}

/** Returns the times of the ticks that run late, if a node starts after a pause. */
async function catchUp(s: Scene, job: Job, pauseMs: number): Promise<number[]> {
  const lateMs: number[] = []
  await put(s, job)
  await s.bed.sleep(pauseMs)
  const startMs = s.client.clock.wall()
  await start(
    s,
    ({ scheduledMs }) => void (scheduledMs < startMs && lateMs.push(startMs - scheduledMs)),
  )
  await s.bed.sleep(5_000)
  return lateMs
}

/** Returns the lateness if a tick still runs that is nearly as late as allowed. */
async function runLate(s: Scene, job: Job, allowedMs: number): Promise<number> {
  const pauseMs = Math.min(allowedMs, 70_000) - 500
  const startMs = Math.ceil(s.client.clock.wall() / 1_000) * 1_000 + 1_000
  await s.bed.sleep(startMs - 100 - s.client.clock.wall())
  const once = { schedule: `@at ${new Date(startMs).toISOString()}` }
  return (await catchUp(s, { ...once, ...job }, pauseMs + 100)).length > 0 ? allowedMs : 0
}

async function runMany(s: Scene, job: Job) {
  await put(s, { schedule: YEARLY, ...job })
  const cron = await start(s, nothing)
  for (let i = 0; i < DEMAND; i++) await cron.trigger('j').then(() => s.bed.sleep(200))
  return cron
}

const listRetryPauses = (s: Scene, length: number, job: Job) =>
  listPauses(s, length, (fail) => trigger(s, { attemptsMax: 1_000, ...job }, fail))

export const CRON_PROBES: Probes = {
  'CronJob.attemptsMax': count(
    async (s, attemptsMax) =>
      (await listRetryPauses(s, DEMAND, { attemptsMax, backoffMinMs: 1, backoffMaxMs: 1 })).length,
  ),
  'CronJob.backoffMinMs': ms(
    async (s, backoffMinMs) => (await listRetryPauses(s, 1, { backoffMinMs }))[0]!,
    { share: 0.5 },
  ),
  'CronJob.backoffMaxMs': ms(
    async (s, backoffMaxMs) => Math.max(...(await listRetryPauses(s, 9, { backoffMaxMs }))),
    { share: 0.5 },
  ),
  'CronJob.handlerTimeoutMs': ms((s, handlerTimeoutMs) =>
    runsFor(s, (run) => trigger(s, { handlerTimeoutMs }, ({ signal }) => run(signal))),
  ),
  'CronJob.catchUpMax': count(
    async (s, catchUpMax) =>
      (
        await catchUp(
          s,
          { schedule: EVERY_SECOND, catchUp: 'all', catchUpMax },
          1_000 * (DEMAND + 2) + 200,
        )
      ).length,
  ),
  'CronJob.graceMs': ms((s, graceMs) => runLate(s, { catchUp: 'skip', graceMs }, graceMs), {
    min: 1_000,
  }),
  'CronJob.windowMs': ms((s, windowMs) => runLate(s, { catchUp: 'one', windowMs }, windowMs), {
    min: 1_000,
  }),
  'CronJob.runsMax': count(async (s, runsMax, earlier) => {
    let runs = 0
    await put(s, { schedule: EVERY_SECOND, runsMax: earlier })
    await start(s, () => void runs++)
    await s.bed.sleep(1_000 * Math.min(earlier + 2, DEMAND))
    await put(s, { schedule: EVERY_SECOND, runsMax })
    await s.bed.sleep(1_000 * (DEMAND + 2))
    return runs
  }),
  'CronJob.runInMs': ms(async (s, runInMs) => {
    let runs = 0
    await start(s, () => void runs++)
    await put(s, { runInMs })
    return holds(s, () => runs === 0)
  }),
  'CronJob.jitterMs': ms(
    async (s, jitterMs) => {
      const delays: number[] = []
      const startMs = Math.ceil(s.client.clock.wall() / 60_000) * 60_000 + 60_000
      const cron = new Cron(s.keyspace, s.name)
      const note: JobHandler = () => void delays.push(s.client.clock.wall() - startMs)
      await repeat(DEMAND, (i) =>
        cron
          .handle(`j${i}`, note)
          .put({ name: `j${i}`, schedule: '* * * * *', startMs, runsMax: 1, jitterMs }),
      )
      await cron.start()
      await s.bed.sleep(startMs + 60_000 - s.client.clock.wall())
      return Math.max(...delays)
    },
    { share: 0.4, demand: 60_000 },
  ),
  'CronJob.nodes': count(
    async (s, nodes) => {
      await put(s, { runInMs: 1_000, nodes })
      return countRunning(s, (run) => repeat(4, () => start(s, run, {}, startWorker(s).client)))
    },
    { demand: 4 },
  ),
  'CronJob.historyMax': count(
    async (s, historyMax) =>
      (await (await runMany(s, { historyMax })).history('j', { limit: 1_000 })).length,
  ),
  'Cron.history.limit': count(
    async (s, limit) => (await (await runMany(s, {})).history('j', { limit })).length,
  ),
  'CronJob.historyAgeMs': ms(
    async (s, historyAgeMs) => {
      const cron = await trigger(s, { historyAgeMs }, nothing)
      const isKept = async () => (await cron.history('j')).length > 0
      await s.until(isKept)
      return holds(s, isKept)
    },
    { min: 1_000 },
  ),
  'Cron.next(count)': count(
    async (s, length) => {
      await put(s, { schedule: EVERY_SECOND })
      return (await new Cron(s.keyspace, s.name).next('j', length)).length
    },
    { demand: 1_000 },
  ),
  'Schedule.upcoming(count)': count(
    async (_, length) => parseSchedule(EVERY_SECOND).upcoming(0, length).length,
    { demand: 1_000 },
  ),
  'CronOptions.concurrency': count((s, concurrency) =>
    countRunning(s, async (run) => {
      const cron = new Cron(s.keyspace, s.name, { concurrency })
      await repeat(DEMAND, (i) => cron.handle(`j${i}`, run).put({ name: `j${i}`, runInMs: 0 }))
      await cron.start()
    }),
  ),
  'CronOptions.ttlSeconds': seconds(async (s, ttlSeconds) => {
    const worker = startWorker(s)
    await put(s, { schedule: YEARLY })
    await start(s, nothing, { ttlSeconds }, worker.client)
    const { lease } = (await worker.client.kv.getAll({ all: true })).kvs.find((kv) => kv.lease)!
    s.bed.sim.kill(worker)
    return holds(s, () => s.bed.snapshot().has(`lease ${lease}`))
  }),
  'CronOptions.standInMs': ms(async (s, standInMs) => {
    // One of the jobs belongs to the dead node, unless all have run here.
    const [dead, runs] = [startWorker(s), new Set<string>()]
    const nodes = [s.keyspace, dead.client].map(
      (one) => new Cron(one, s.name, { standInMs, ttlSeconds: 100 }),
    )
    for (const cron of nodes)
      await repeat(DEMAND, (i) => cron.handle(`j${i}`, ({ job }) => void runs.add(job))).then(() =>
        cron.start(),
      )
    await s.bed.sleep(3_000)
    dead.clock.pause()
    await repeat(DEMAND, (i) => nodes[0]!.put({ name: `j${i}`, runInMs: 100 }))
    return holds(s, () => runs.size < DEMAND)
  }),
  'CronCloseOptions.drainMs': ms((s, drainMs) => {
    let starting: Promise<Cron>
    const begin = (run: (signal: AbortSignal) => Promise<void>) => {
      starting = trigger(s, {}, ({ signal }) => run(signal))
    }
    return runsFor(s, begin, async () => (await starting).close({ drainMs }))
  }),
}
