/** Cron groups, their runs, and the adapters for gojob and node-cron. */

import {
  Cron,
  type JobHandler,
  newGoJob,
  type RunContext,
  RunCoordinator,
} from '../../../recipes/index.js'
import { type Call, nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

/** A schedule that has no tick during a test. */
export const YEARLY = '0 0 1 6 *'
/** A schedule that has a tick at once. */
export const EVERY_SECOND = '* * * * * *'

const YEAR_MS = 366 * 86_400_000

const group = (s: Side) => new Cron(s.keyspace, s.name)
const toJob = (c: Call) => ({ name: c.id, schedule: YEARLY, data: c.value })

/** Stores a job for each call, and starts a node with their handler. Returns its group. */
async function startJobs(s: Scene, side: Side, handler: JobHandler = nothing) {
  if (!s.isStandalone) return (await s.each((id) => side.app.schedule(id, YEARLY, handler)))[0]!
  const cron = group(side)
  await s.each((name) => cron.handle(name, handler).put({ name, schedule: YEARLY }))
  await cron.start()
  return cron
}

/** Runs the jobs in the other process, and returns the group as both processes see it. */
async function shareJobs(s: Scene, handler?: JobHandler) {
  const theirs = await startJobs(s, s.other, handler)
  const cron = s.isStandalone ? group(s) : await s.app.schedule(`${s.name}-own`, YEARLY, nothing)
  return { cron, theirs }
}

async function putJobs(s: Scene) {
  await s.each((name) => group(s.other).put({ name, schedule: YEARLY }))
  return group(s)
}

async function pauseJobs(s: Scene) {
  const jobs = await shareJobs(s)
  await s.each((job) => jobs.theirs.pause({ job }))
  return jobs
}

/** Starts a run of each job, which lasts until its signal aborts. */
async function startRuns<T>(
  s: Scene,
  start: (handler: JobHandler) => Promise<T & { theirs: Cron }>,
) {
  const runs = new Map<string, RunContext>()
  const jobs = await start((run) => {
    runs.set(run.job, run)
    return new Promise((end) => run.signal.addEventListener('abort', end))
  })
  await s.each((id) => jobs.theirs.trigger(id))
  await s.until(() => runs.size === s.ids.length)
  return { ...jobs, runs }
}

const runElsewhere = (s: Scene) => startRuns(s, (handler) => shareJobs(s, handler))
const runHere = (s: Scene) =>
  startRuns(s, async (handler) => ({ theirs: await startJobs(s, s, handler) }))

async function finishRuns(s: Scene) {
  const jobs = await shareJobs(s)
  await s.each((id) => jobs.theirs.trigger(id))
  await s.each((id) => s.until(async () => (await jobs.theirs.history(id)).length > 0))
  return jobs
}

/** Returns a node for each call, whose group has a job that is due every second. */
const createNodes = (s: Scene) =>
  s.each(async (id) => {
    await new Cron(s.other.keyspace, id).put({ name: id, schedule: EVERY_SECOND, runsMax: 1 })
    return new Cron(s.keyspace, id)
  })

const startNode = (s: Scene) => startJobs({ ...s, isStandalone: true }, s)
const findJob = async (cron: Cron, name: string) =>
  (await cron.jobs()).find(({ job }) => job.name === name)
const readData = async (_: Cron, c: Call) => (await findJob(group(c.other), c.id))?.job.data

/** Like `shareJobs`, and collects the runs that the other process starts. */
async function recordRuns(s: Scene) {
  const runs = new Map<string, RunContext>()
  return { ...(await shareJobs(s, (run) => void runs.set(run.job, run))), runs }
}

function backfill(cron: Cron, c: Call) {
  const nowMs = c.client.clock.wall()
  return cron.backfill(c.id, nowMs - YEAR_MS, nowMs, { data: c.value, ...c.options })
}

const toTask = (name: string, run: JobHandler = nothing) => ({
  getName: () => name,
  run,
  stop: nothing,
})

const createGoJob = (isStarted: boolean) => async (s: Scene) => {
  const node = newGoJob(s.keyspace, s.name, 'own')
  await s.each((id) => node.addJob(YEARLY, toTask(id)))
  if (isStarted) await node.startAll()
  return node
}

const readRunData = async ({ runs }: { runs: Map<string, RunContext> }, c: Call) =>
  (await c.until(() => runs.get(c.id))).data
const readProgress = async ({ theirs }: { theirs: Cron }, c: Call) =>
  (await findJob(theirs, c.id))?.running[0]?.progress

export const CRON_ROWS = [
  ...rows('Cron', 'local', group, {
    handle: (cron, c) => cron.handle(c.id, nothing),
    handles: (cron, c) => cron.handles(c.id),
  }),
  ...rows('Cron', 'produces timeoutMs input', group, readData, {
    add: (cron, c) => cron.add(toJob(c), c.options),
    'put (new job)': (cron, c) => cron.put(toJob(c), c.options),
  }),
  ...rows('Cron', 'writes timeoutMs input', putJobs, readData, {
    put: (cron, c) => cron.put(toJob(c), c.options),
  }),
  ...rows('Cron', 'produces timeoutMs input', recordRuns, readRunData, {
    trigger: ({ cron }, c) => cron.trigger(c.id, { data: c.value, ...c.options }),
    backfill: ({ cron }, c) => backfill(cron, c),
  }),
  ...rows('Cron', 'writes timeoutMs', shareJobs, {
    remove: ({ cron }, c) => cron.remove(c.id, c.options),
    pause: ({ cron }, c) => cron.pause({ job: c.id, ...c.options }),
  }),
  ...rows('Cron', 'writes timeoutMs', group, {
    'pause (group)': (cron, c) => cron.pause(c.options),
  }),
  ...rows('Cron', 'writes timeoutMs', pauseJobs, {
    resume: ({ cron }, c) => cron.resume({ job: c.id, ...c.options }),
  }),
  ...rows('Cron', 'writes timeoutMs', runElsewhere, {
    cancel: ({ cron }, c) => cron.cancel(c.id, c.options),
  }),
  ...rows('Cron', 'reads timeoutMs', finishRuns, {
    jobs: ({ cron }, c) => cron.jobs(c.options),
    next: ({ cron }, c) => cron.next(c.id, 3, c.options),
    history: ({ cron }, c) => cron.history(c.id, c.options),
  }),
  ...rows('Cron', 'writes timeoutMsIfSet handler', createNodes, {
    start: (nodes, c) => nodes[c.i]!.handle(c.id, c.callback).start(c.options),
  }),
  ...rows('Cron', 'writes 6s', startNode, { close: (cron) => cron.close() }),

  ...rows('RunContext', 'local', runHere, {
    guard: ({ runs }, c) => runs.get(c.id)!.guard(),
    log: ({ runs }, c) => runs.get(c.id)!.log('a line'),
  }),
  ...rows('RunContext', 'writes result', runHere, readProgress, {
    progress: ({ runs }, c) => runs.get(c.id)!.progress(c.value),
  }),

  ...rows('', 'local', nothing, { newGoJob: (_, c) => newGoJob(c.keyspace, c.name, c.id) }),
  ...rows('GoJob', 'local', createGoJob(false), { isExist: (node, c) => node.isExist(c.id) }),
  ...rows('GoJob', 'produces', createGoJob(false), { startAll: (node) => node.startAll() }),
  ...rows('GoJob', 'produces client handler', createGoJob(true), {
    addJob: (node, c) => node.addJob(EVERY_SECOND, toTask(`${c.id}-new`, c.callback)),
  }),
  ...rows('GoJob', 'writes client', createGoJob(true), {
    deleteByName: (node, c) => node.deleteByName(c.id),
  }),
  ...rows('GoJob', 'writes', createGoJob(true), {
    stopAll: (node) => node.stopAll(),
    close: (node) => node.close(),
  }),
  ...rows('RunCoordinator', 'writes 5s', (s) => new RunCoordinator(s.keyspace), {
    shouldRun: (coordinator, c) => coordinator.shouldRun(c.id, 600_000),
  }),
]
