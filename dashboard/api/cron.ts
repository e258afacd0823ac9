/** Queries and actions for cron jobs and their groups. */

import { ConclaveError } from '../../client/index.js'
import { invalidArgument } from '../../client/internal.js'
import { describeSchedule } from '../../recipes/cron/schedule/describe-schedule.js'
import { DROP_CAUSES } from '../../recipes/cron/store/dropped-ticks.js'
import type { PauseRecord } from '../../recipes/cron/store/records.js'
import { toRowId } from '../../recipes/cron/store/rows.js'
import { createTicks, listUpcomingTicks } from '../../recipes/cron/store/ticks.js'
import { JobReader } from '../../recipes/inspect/jobs.js'
import { Reader } from '../../recipes/inspect/reader.js'
import type { HistoryPage, JobSummary } from '../../recipes/inspect/summaries.js'
import { countOf, describeRerun, warnIfSkipped } from '../../recipes/inspect/wording.js'
import { type Context, checkPast, toPage } from './context.js'
import type { Params } from './params.js'

const UPCOMING_RUNS = 5
const RUNS_PER_PAGE = 20
/** Upper bound on the nodes and on the active runs that are named for a job. */
const NAMED_MAX = 20
const NOTE_CHARS_MAX = 500

export const queries = {
  async jobs(context: Context, params: Params) {
    const group = params.findText('group')
    const page = await context.inspector.jobs({ ...toPage(context, params), group })
    return { ...page, items: page.items.map(toJob) }
  },

  async cronGroups(context: Context, params: Params) {
    const page = await context.inspector.cronGroups(toPage(context, params))
    const items = page.items.map(({ nodes, paused, ...group }) => ({
      ...group,
      nodeCount: nodes.length,
      paused: paused && cutNote(paused),
    }))
    return { ...page, items }
  },

  async job(context: Context, params: Params) {
    const summary = await context.inspector.job(params.text('name'), context.read)
    const { groupPause, ...pauses } = await readJobs(context).readPauses(params.text('name'))
    const rows = await readJobs(context).listDropped(params.text('name'))
    const count = (outcome: string) =>
      rows.reduce(
        (sum, row) =>
          sum + (DROP_CAUSES[row.cause].outcome === outcome && !row.isRepaired ? row.count : 0),
        0,
      )
    return {
      ...toJob(summary),
      nodes: summary.nodes,
      ...pauses,
      groupPause: groupPause && cutNote(groupPause),
      upcomingMs: listUpcoming(summary),
      backfilling: summary.backfilling,
      skipped: count('skipped'),
      missed: count('missed'),
    }
  },

  /** The finished runs of a job, newest first, without stacks and logs. */
  async runs(context: Context, params: Params) {
    const options = { ...toPage(context, params), limit: RUNS_PER_PAGE }
    const page = await context.inspector.runs(params.text('name'), options)
    return { ...page, items: page.items.map(toRun) }
  },

  /** A run with its failure and its log, or with those of its last attempt. */
  async run(context: Context, params: Params) {
    const [name, id, jobs] = [params.text('name'), params.text('run'), readJobs(context)]
    const part = { run: id, lane: params.findText('lane') ?? '' }
    const run = (await jobs.findRun(name, toRowId(part))) ?? (await jobs.findOpenRun(name, part))
    const isRunning = run !== undefined && 'isRunning' in run && run.isRunning
    if (run !== undefined) return { ...toRun(run), failure: run.failure, log: run.log, isRunning }
    throw new ConclaveError(
      'not-found',
      `The history of '${name}' has no run '${id}'. It has not started, or is no longer kept.`,
    )
  },
}

export const actions = {
  async triggerJob(context: Context, params: Params) {
    const data = parseData(params.findText('data') ?? '')
    const { cron, job, name } = await openJob(context, params)
    const notes = warnIfSkipped(await context.inspector.job(params.text('name'), context.request))
    await cron.trigger(job, { ...context.request, data })
    return [`Triggered '${name}'.`, ...notes].join(' ')
  },

  /** The name of the run keeps one that started during the question from being cancelled. */
  async cancelRun(context: Context, params: Params) {
    const { cron, job, name } = await openJob(context, params)
    const count = await cron.cancel(job, { ...context.request, run: params.text('run') })
    if (count > 0) return `Cancelled ${countOf(count, 'run')} of '${name}'.`
    throw new ConclaveError('conflict', `Nothing was cancelled: the run of '${name}' has ended.`)
  },

  cancelRetries: (context: Context, params: Params) => cancelKind(context, params, 'retries'),

  stopBackfills: (context: Context, params: Params) => cancelKind(context, params, 'backfills'),

  async backfillJob(context: Context, params: Params) {
    const [fromMs, toMs] = [params.integer('fromMs'), params.integer('toMs')]
    if (fromMs >= toMs) throw invalidArgument('The start of the period must be before its end.')
    checkPast(context.client, toMs, 'The end of the period')
    const { cron, job, name } = await openJob(context, params)
    const runs = await cron.backfill(job, fromMs, toMs, context.request)
    return `Requested ${countOf(runs, 'run')} of '${name}'.`
  },

  async rerunJob({ inspector, request }: Context, params: Params) {
    return describeRerun(await inspector.rerun(params.text('name'), params.text('id'), request))
  },

  async pauseJob(context: Context, params: Params) {
    const { cron, job, name } = await openJob(context, params)
    await cron.pause({ ...toPauseOptions(context, params), job })
    return `Paused '${name}'.`
  },

  async resumeJob(context: Context, params: Params) {
    const { cron, job, name } = await openJob(context, params)
    await cron.resume({ ...toPauseOptions(context, params), job })
    const { groupPause } = await readJobs(context).readPauses(params.text('name'))
    return `Resumed '${name}'.${groupPause ? ' Its group is still paused.' : ''}`
  },

  async removeJob(context: Context, params: Params) {
    const { cron, job, name } = await openJob(context, params)
    await cron.remove(job, context.request)
    return `Removed '${name}' and its history.`
  },

  async pauseCronGroup(context: Context, params: Params) {
    const cron = await context.inspector.openCronGroup(params.text('name'), context.request)
    await cron.pause(toPauseOptions(context, params))
    return `Paused the group '${cron.group}'.`
  },

  async resumeCronGroup(context: Context, params: Params) {
    const cron = await context.inspector.openCronGroup(params.text('name'), context.request)
    await cron.resume(toPauseOptions(context, params))
    return `Resumed the group '${cron.group}'.`
  },
}

async function cancelKind(context: Context, params: Params, kind: 'retries' | 'backfills') {
  const { cron, job, name } = await openJob(context, params)
  const count = await cron.cancelKind(job, kind, context.request)
  if (count > 0) return `Cancelled ${countOf(count, 'run')} of '${name}'.`
  throw new ConclaveError('conflict', `Nothing was cancelled: the ${kind} of '${name}' have ended.`)
}

function readJobs({ client, prefix, read }: Context): JobReader {
  return new JobReader(new Reader(client, prefix, read))
}

function openJob({ inspector, request }: Context, params: Params) {
  return inspector.openJob(params.text('name'), request)
}

function toPauseOptions({ request, isLoggedIn, client }: Context, params: Params) {
  const by = (isLoggedIn && client.username) || 'dashboard'
  return { ...request, by, note: params.findText('note') ?? '' }
}

/** Leaves out the parts of a job whose size has no bound. */
function toJob(summary: JobSummary) {
  const { name, job, nextMs, overdueMs, waiting, paused, nodes, running, last } = summary
  const { schedule, timeZone = 'UTC', runAtMs } = job
  return {
    ...{ name, schedule, timeZone, runAtMs, nextMs, overdueMs, waiting },
    words: schedule === undefined ? undefined : describeSchedule(schedule, job.name),
    dropped: summary.missed ?? summary.dropped,
    ...{ aheadUntilMs: summary.aheadUntilMs, retrying: summary.retrying },
    after: job.after,
    paused: paused && cutNote(paused),
    nodes: nodes.slice(0, NAMED_MAX),
    nodeCount: nodes.length,
    running: running.slice(0, NAMED_MAX).map(({ progress: _progress, ...run }) => run),
    last: last && toRun(last),
  }
}

function toRun({
  failure: _failure,
  log: _log,
  progress: _progress,
  data: _data,
  ...run
}: HistoryPage['items'][number]) {
  return run
}

function cutNote(pause: PauseRecord): PauseRecord {
  return { ...pause, note: pause.note.slice(0, NOTE_CHARS_MAX) }
}

function listUpcoming({ job, nextMs, counters }: JobSummary): number[] {
  if (nextMs === undefined) return []
  const ticks = Math.max(0, ...Object.values(counters).map((lane) => lane.ticks))
  const count = Math.min(UPCOMING_RUNS, (job.runsMax ?? Number.POSITIVE_INFINITY) - ticks)
  return [nextMs, ...listUpcomingTicks(createTicks(job), nextMs, count - 1)]
}

function parseData(text: string): unknown {
  try {
    return text.trim() === '' ? undefined : JSON.parse(text)
  } catch (error) {
    throw invalidArgument(`The data must be JSON or empty: ${(error as Error).message}`)
  }
}
