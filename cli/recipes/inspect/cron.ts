/** The subcommands of `conclave cron`. */

import { formatDate } from '../../../client/host/text/format-date.js'
import { ConclaveError } from '../../../client/index.js'
import {
  type CronGroupSummary,
  countOf,
  DROP_CAUSES,
  type DroppedTicks,
  describeRerun,
  formatSpan,
  formatWhen,
  isRepair,
  isRepairable,
  type JobSummary,
  mergeHistory,
  type RunRecord,
  toRowId,
  warnIfSkipped,
} from '../../../recipes/internal.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { parseTime } from '../../core/flags/at-flag.js'
import type { Columns, Inspection } from './inspection.js'
import { indent, indentStack, shorten } from './text.js'

const UNDECLARED = 'declared by no running instance'

const GROUPS: Columns<CronGroupSummary> = {
  GROUP: ({ name }) => name,
  JOBS: ({ jobs }) => jobs,
  NODES: ({ nodes }) => shorten(nodes.join(', ')),
  STATE: ({ paused }, nowMs) => (paused ? describePause(paused, nowMs) : 'active'),
}

const JOBS: Columns<JobSummary> = {
  JOB: ({ name }) => name,
  SCHEDULE: describeSchedule,
  NEXT: ({ nextMs }, nowMs) => (nextMs === undefined ? undefined : formatWhen(nextMs, nowMs)),
  LAST: ({ last, missed }, nowMs) =>
    missed && missed.toMs > (last?.scheduledMs ?? 0)
      ? `missed ${formatWhen(missed.toMs, nowMs)}`
      : last && `${last.outcome} ${formatWhen(last.endedMs, nowMs)}`,
  STATE: describeState,
}

const RUNS: Columns<RunRecord> = {
  SCHEDULED: ({ scheduledMs }) => formatDate(scheduledMs),
  STARTED: ({ startedMs }, nowMs) => formatWhen(startedMs, nowMs),
  // Another node records the end of a run without a token, and does not know when that was.
  TOOK: ({ startedMs, endedMs, fencingToken }) =>
    fencingToken === 0 ? undefined : formatSpan(endedMs - startedMs),
  OUTCOME: ({ outcome }) => outcome,
  CAUSE: (run) => (isRepair(run) ? 'repair' : run.cause),
  ATTEMPT: ({ attempt }) => attempt,
  NODE: ({ node }) => node,
  ERROR: ({ error = '' }) => shorten(error),
}

const DROPPED: Columns<DroppedTicks> = {
  SCHEDULED: ({ fromMs }) => formatDate(fromMs),
  OUTCOME: ({ cause }) => DROP_CAUSES[cause].outcome,
  ERROR: ({ cause, count, toMs }) =>
    `${count > 1 ? `${count} ticks up to ${formatDate(toMs)}: ` : ''}${DROP_CAUSES[cause].reason}`,
}

const HISTORY: Columns<(RunRecord | DroppedTicks) & { readonly isRepaired?: true }> = {
  ...Object.fromEntries(
    Object.entries(RUNS).map(([head, cell]) => [
      head,
      (row: RunRecord | DroppedTicks, nowMs: number) =>
        'fromMs' in row ? DROPPED[head]?.(row, nowMs) : cell(row, nowMs),
    ]),
  ),
  RERUN: (row) => (row.isRepaired ? 'repaired' : isRepairable(row) ? toRowId(row) : undefined),
}

/** Lists the jobs or the groups. A name is that of a group, or else of a job. */
export async function list(inspection: Inspection): Promise<void> {
  const { inspector, flags } = inspection
  const group = inspection.findName()
  if (flags.groups && group !== undefined) throw badArguments('--groups takes no name')
  return inspection.show(async (page) => {
    if (flags.groups) return inspection.toView(await inspector.cronGroups(page), 'groups', GROUPS)
    try {
      return inspection.toView(await inspector.jobs({ ...page, group }), 'jobs', JOBS)
    } catch (error) {
      if (!(error instanceof ConclaveError && error.code === 'not-found')) throw error
      const job = await inspector.job(group!, { revision: page.revision })
      return { data: job, lines: inspection.tabulate([job], JOBS) }
    }
  })
}

/** Lists the runs and dropped ticks of a job, followed by the details of the last one that failed. */
export async function history(inspection: Inspection): Promise<void> {
  const name = inspection.getName('job')
  return inspection.show(async (page) => {
    const runs = await inspection.inspector.runs(name, page)
    const items = mergeHistory(runs.items, runs.dropped)
    const view = { ...inspection.toView({ ...runs, items }, 'finished runs', HISTORY), data: runs }
    const detailed = inspection.flags.logs
      ? runs.items.filter(({ error, log }) => error || log)
      : runs.items.filter(({ outcome }) => outcome !== 'success').slice(0, 1)
    return { ...view, lines: [...view.lines, ...detailed.flatMap(describeRun)] }
  })
}

/** Requests a run. */
export async function trigger(inspection: Inspection): Promise<void> {
  const { inspector, flags } = inspection
  const data = flags.data === undefined ? undefined : parseData(flags.data)
  const { cron, job, name } = await inspector.openJob(inspection.getName('job'))
  const notes = warnIfSkipped(await inspector.job(inspection.getName('job')))
  const run = await cron.trigger(job, { data })
  inspection.report(
    { name, run },
    `Triggered '${name}'.`,
    ...notes,
    ...(await warnIfIdle(inspection)),
  )
}

/** Repairs a row of a job's history. */
export async function rerun(inspection: Inspection): Promise<void> {
  const [given, id, ...more] = inspection.args
  if (given === undefined || id === undefined || more.length > 0)
    throw badArguments("expected a job, and an id from the column RERUN of 'conclave cron history'")
  const { name, runs } = await inspection.inspector.rerun(given, id)
  const notes = runs > 0 ? await warnIfIdle(inspection, given) : []
  inspection.report({ name, runs }, describeRerun({ name, runs }), ...notes)
}

/** Cancels every run of a job. */
export async function cancel(inspection: Inspection): Promise<void> {
  const { cron, job, name } = await inspection.inspector.openJob(inspection.getName('job'))
  await inspection.confirm(`Cancel all active and waiting runs of '${name}'?`)
  const runs = await cron.cancel(job)
  if (runs === 0) throw new CliError(ExitCode.ERROR, `the job '${name}' has no run to cancel`)
  const text = `Cancelled ${countOf(runs, 'run')} of '${name}'. A run ends when its handler has returned.`
  inspection.report({ name, runs }, text)
}

/** Pauses a job or a group. */
export async function pause(inspection: Inspection): Promise<void> {
  const { cron, name, options } = await openJobOrGroup(inspection)
  const { env } = inspection.context.terminal
  const by = inspection.context.client.username ?? env['USER'] ?? env['USERNAME'] ?? ''
  await cron.pause({ ...options, by, note: inspection.flags.note ?? '' })
  inspection.report({ name, paused: true }, `Paused '${name}'.`)
}

/** Resumes a job or a group. */
export async function resume(inspection: Inspection): Promise<void> {
  const { cron, name, options } = await openJobOrGroup(inspection)
  await cron.resume(options)
  const job = options.job && (await inspection.inspector.job(inspection.getName('job')))
  const paused = !!job && job.paused !== undefined
  const note = paused ? ['Its group is still paused: resume that with --group.'] : []
  inspection.report({ name, paused }, `Resumed '${name}'.`, ...note)
}

/** Requests a run for each tick of a period. */
export async function backfill(inspection: Inspection): Promise<void> {
  const { from, to } = inspection.flags
  if (from === undefined) throw badArguments("--from is missing, such as --from '2h ago'")
  const nowMs = Date.now()
  const fromMs = parseTime(from, nowMs, '--from')
  const toMs = to === undefined ? nowMs : parseTime(to, nowMs, '--to')
  if (fromMs >= toMs) throw badArguments('--from must be earlier than --to')
  const { cron, job, name } = await inspection.inspector.openJob(inspection.getName('job'))
  const runs = await cron.backfill(job, fromMs, toMs)
  const text = `Requested ${countOf(runs, 'run')} of '${name}'.`
  inspection.report({ name, runs }, text, ...(await warnIfIdle(inspection)))
}

/** Deletes a job. */
export async function remove(inspection: Inspection): Promise<void> {
  const { inspector } = inspection
  const { cron, job, name } = await inspector.openJob(inspection.getName('job'))
  const { nodes } = await inspector.job(inspection.getName('job'))
  await inspection.confirm(`Delete the job '${name}' and its history?`)
  const removed = await cron.remove(job)
  const note = 'A running instance has its handler, and may declare it again. To stop it, pause it.'
  inspection.report({ name, removed }, `Removed '${name}'.`, ...(nodes.length > 0 ? [note] : []))
}

async function openJobOrGroup(inspection: Inspection) {
  const { inspector, flags } = inspection
  const given = inspection.getName(flags.group ? 'group' : 'job')
  if (flags.group) return { cron: await inspector.openCronGroup(given), name: given, options: {} }
  const { cron, job, name } = await inspector.openJob(given)
  return { cron, name, options: { job } }
}

async function warnIfIdle(
  inspection: Inspection,
  name = inspection.getName('job'),
): Promise<string[]> {
  const { nodes } = await inspection.inspector.job(name)
  return nodes.length === 0 ? [`The job is ${UNDECLARED}, so it waits for one.`] : []
}

function describeSchedule({ job: { schedule, timeZone, runAtMs, after } }: JobSummary): string {
  if (schedule !== undefined) return timeZone === undefined ? schedule : `${schedule} (${timeZone})`
  if (runAtMs !== undefined) return `at ${formatDate(runAtMs)}`
  return after === undefined ? 'manual' : `after ${after.job}`
}

function describeState(
  { paused, nodes, running, waiting, overdueMs, aheadUntilMs, retrying, ...job }: JobSummary,
  nowMs: number,
): string {
  const dropped = job.missed ?? job.dropped
  const [first] = running
  const states = [
    paused && describePause(paused, nowMs),
    nodes.length === 0 && UNDECLARED,
    overdueMs !== undefined && `late by ${formatSpan(nowMs - overdueMs)}`,
    first && `running on ${first.node} since ${formatWhen(first.startedMs, nowMs)}`,
    first?.isCancelled && 'being cancelled',
    running.length > 1 && `${running.length - 1} more running`,
    waiting > 0 && `${waiting} waiting`,
    retrying &&
      `retrying after ${countOf(retrying.failures, 'failure')}: ${shorten(retrying.error)}`,
    aheadUntilMs !== undefined && `a clock was ahead by ${formatSpan(aheadUntilMs - nowMs)}`,
    dropped &&
      `${countOf(dropped.count, 'tick')} ${DROP_CAUSES[dropped.cause].outcome}: ${DROP_CAUSES[dropped.cause].reason}`,
  ]
  return states.filter(Boolean).join(', ') || 'idle'
}

function describePause(
  { by, note, atMs }: NonNullable<JobSummary['paused']>,
  nowMs: number,
): string {
  return `paused ${formatWhen(atMs, nowMs)}${by ? ` by ${by}` : ''}${note ? `: ${shorten(note)}` : ''}`
}

function describeRun({ scheduledMs, outcome, node, error, failure, log }: RunRecord): string[] {
  return [
    '',
    `Run of ${formatDate(scheduledMs)} on ${node}: ${outcome}`,
    ...(error ? [`  ${error}`, ...indentStack(failure?.stack)] : []),
    ...(log ? ['  Log:', ...indent(log)] : []),
  ]
}

function parseData(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw badArguments(`--data must be JSON: ${(error as Error).message}`)
  }
}
