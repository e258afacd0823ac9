/** Says why the work of a job has not happened. */

import { formatDate } from '../client/internal.js'
import { DROP_CAUSES } from '../recipes/cron/store/dropped-ticks.js'
import type { RunOutcome } from '../recipes/cron/store/records.js'
import { toRowId } from '../recipes/cron/store/rows.js'
import type { JobSummary } from '../recipes/inspect/summaries.js'
import { countOf, describeDropped, formatSpan } from '../recipes/inspect/wording.js'
import type { Verdict } from './report.js'

/** A run that holds up ticks seems to hang after ten times the last one's duration, and this. */
const HUNG_MS = { min: 60_000, withoutSuccess: 300_000 }
const RETRYING_FAILURES_MIN = 2
const TRIGGER = "Run it now with 'conclave cron trigger <job>'."
const READ_HISTORY =
  "Read 'conclave cron history <job>', and fix the cause, or remove the job if it is obsolete."
const ORPHAN = 'No running instance declares it.'
const ORPHAN_REMEDY = "Start its service, or remove the job with 'conclave cron rm <job>'."

const REMEDIES: Partial<Record<RunOutcome, string>> = {
  failure: READ_HISTORY,
  timeout: `${READ_HISTORY} If it needs more time, raise handlerTimeoutMs.`,
  lost: "To have such a run repeated, set recover: 'rerun'.",
  aborted:
    "To have such a run repeated, set recover: 'rerun'. To let it finish, raise closeTimeoutMs.",
}

/** Returns the problems of a job. A later success ends those of a past tick. */
export function findJobProblems(job: JobSummary, nowMs: number): (Verdict | false)[] {
  return [
    checkDue,
    checkLastRun,
    checkMissed,
    checkPause,
    checkHanging,
    checkRetries,
    checkStranded,
    checkAhead,
  ].map((check) => check(job, nowMs))
}

/** Whether a late tick waits for a run, as when a job catches up with one tick at a time. */
function isBehindRun({ overdueMs, running }: JobSummary): boolean {
  return running.some(({ startedMs }) => startedMs >= overdueMs!)
}

function checkDue(job: JobSummary, nowMs: number): Verdict | false {
  const { overdueMs, nodes, nextMs, waiting } = job
  const isOrphan = nodes.length === 0
  if (overdueMs !== undefined && !isBehindRun(job))
    return {
      severity: 'error',
      problem: `late by ${formatSpan(nowMs - overdueMs)}`,
      detail: isOrphan ? ORPHAN : `It should run on ${nodes[0]}.`,
      remedy: isOrphan
        ? ORPHAN_REMEDY
        : 'Check that the instances reach the cluster, and their clocks.',
    }
  const isWanted = isOrphan && (nextMs !== undefined || waiting > 0)
  return (
    isWanted && {
      severity: 'warning',
      problem: 'will not run',
      detail: ORPHAN,
      remedy: ORPHAN_REMEDY,
    }
  )
}

function checkLastRun({ last }: JobSummary): Verdict | false {
  const remedy = last && REMEDIES[last.outcome]
  if (last === undefined || typeof remedy !== 'string') return false
  const { outcome, error, node } = last
  const isAborted = outcome === 'aborted'
  return {
    severity: isAborted ? 'warning' : 'error',
    problem: outcome === 'failure' ? 'failing' : `last run: ${outcome}`,
    detail: isAborted
      ? `It was still running when ${node} shut down, as in a deploy.`
      : (error ?? `It ran on ${node}.`),
    remedy: `${remedy} ${adviseRerun(last)}`,
  }
}

function checkMissed({ missed }: JobSummary): Verdict | false {
  return (
    missed !== undefined && {
      severity: 'warning',
      problem: `missed ${countOf(missed.count, 'tick')}`,
      detail: describeDropped(missed, formatDate),
      remedy: `${DROP_CAUSES.late.remedy} ${adviseRerun(missed)}`,
    }
  )
}

function adviseRerun(row: Parameters<typeof toRowId>[0]): string {
  return `Make up for it with 'conclave cron rerun <job> ${toRowId(row)}', or trigger the job.`
}

function checkPause({ isPausedByFailure, paused }: JobSummary): Verdict | false {
  return (
    isPausedByFailure === true && {
      severity: 'error',
      problem: 'paused after a failure',
      detail: `Its option pauseOnFailure has stopped its ticks. ${paused?.note}`,
      remedy: "Fix the cause, and run 'conclave cron resume <job>'.",
    }
  )
}

function checkHanging(job: JobSummary, nowMs: number): Verdict | false {
  const {
    dropped,
    running: [run],
    last,
  } = job
  const usualMs = last?.outcome === 'success' ? last.endedMs - last.startedMs : undefined
  const expectedMs = usualMs === undefined ? HUNG_MS.withoutSuccess : 10 * usualMs
  const limitMs = Math.max(HUNG_MS.min, run?.isCancelled ? 0 : expectedMs)
  const effect = isBehindRun(job)
    ? 'keeps late ticks waiting'
    : dropped?.cause === 'overlap' && `has made it skip ${countOf(dropped.count, 'tick')}`
  if (!effect || run === undefined || nowMs - run.startedMs <= limitMs) return false
  const usual = usualMs === undefined ? '' : ` The run before it took ${formatSpan(usualMs)}.`
  return {
    severity: 'warning',
    problem: `running for ${formatSpan(nowMs - run.startedMs)}`,
    detail: `Its run on ${run.node} ${effect}.${usual}`,
    remedy: run.isCancelled
      ? 'It has been cancelled, and has not stopped. Restart that instance, and make the handler return when its signal aborts.'
      : "If it hangs, stop all its runs with 'conclave cron cancel <job>', or restart that instance. Give the job a handlerTimeoutMs.",
  }
}

function checkRetries({ retrying }: JobSummary): Verdict | false {
  if (retrying === undefined || retrying.failures < RETRYING_FAILURES_MIN) return false
  return {
    severity: 'error',
    problem: 'retrying',
    detail: `A run has failed ${retrying.failures} times: ${retrying.error}`,
    remedy:
      "Fix the cause. 'conclave cron cancel <job>' ends all its runs, and attemptsMax limits them.",
  }
}

function checkStranded({ stranded, last, job, nodes }: JobSummary): Verdict | false {
  if (stranded === undefined) return false
  const { lane, scheduledMs } = stranded
  if (last?.outcome === 'success' && last.scheduledMs > scheduledMs) return false
  const isShort = typeof job.nodes === 'number' && job.nodes > nodes.length
  return {
    // An ordinary deploy or a smaller service causes this.
    severity: 'note',
    problem: 'a part has no node',
    detail: `The part '${lane}' of its run of ${formatDate(scheduledMs)} cannot run. The job has nodes: ${job.nodes ?? 1}, and ${countOf(nodes.length, 'instance')} can run it.`,
    remedy: isShort
      ? 'Start more instances, or lower the option nodes.'
      : `No other instance takes that part. ${TRIGGER}`,
  }
}

function checkAhead({ aheadUntilMs }: JobSummary, nowMs: number): Verdict | false {
  return (
    aheadUntilMs !== undefined && {
      severity: 'error',
      problem: `will not run for ${formatSpan(aheadUntilMs - nowMs)}`,
      detail: 'The clock of an instance was ahead, so the ticks of that time count as handled.',
      remedy:
        "Correct the clock, then run 'conclave cron rm <job>'. An instance that declares the job stores it again.",
    }
  )
}
