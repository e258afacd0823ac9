/**
 * Decides what happens next in a lane, from its records and the time, without side effects. A job
 * has one lane, or several if each tick runs on several nodes.
 *
 * 1. After a change of the schedule, its due ticks wait or are skipped (earlier-ticks.ts).
 * 2. An active run has a marker, a key with the lease of its node. If the marker is gone, the node
 *    was lost, and the run is recorded as lost or started again.
 * 3. Waiting runs that are due start, oldest first: buffered ticks, retries, triggers and chained
 *    runs. Their overlap policy applies. Without the option `overlap`, ticks go first.
 * 4. Due ticks (catch-up.ts) run, wait or are skipped (overlap.ts).
 * 5. A job that asks for a first run starts, if it has never run.
 *
 * The result is a step, which is committed as one transaction. The next decision is based on the
 * records that this transaction wrote.
 */

import { compareStrings } from '../../core/sorted-list.js'
import { type DroppedTicks, splitTicks } from '../store/dropped-ticks.js'
import { DEFAULTS, isSingle } from '../store/job.js'
import { computeCountedUpToMs } from '../store/job-times.js'
import { runName } from '../store/keys.js'
import { isRepeatedAfterLoss } from '../store/lost-runs.js'
import { createPauseRecord, listDroppingPeriods, listPeriods } from '../store/pause-record.js'
import { listBreaks } from '../store/paused-ticks.js'
import { hasPart, isOwed } from '../store/placement.js'
import {
  isRequested,
  type OpenRunRecord,
  type PausePeriod,
  type RunOutcome,
  type StoredLaneState,
  type StoredRecord,
} from '../store/records.js'
import { computeStartMs, excludePeriods, hasTick, type Ticks } from '../store/ticks.js'
import {
  checkMissedTicks,
  findOldestAfterEnd,
  latenessMaxMs,
  type MissedTicks,
} from './catch-up.js'
import { findEarlierTicks } from './earlier-ticks.js'
import {
  chooseActionWhileFull,
  chooseOverlapAction,
  isWaitingTick,
  WAITING_MAX,
} from './overlap.js'
import type { Decision, EndedRun, LaneView, Step } from './step.js'

type OpenRun = StoredRecord<OpenRunRecord>

const FOREVER = Number.POSITIVE_INFINITY

/** Returns the next step, or when to decide again if nothing changes. */
export function decide(view: LaneView, wallMs: number): Decision {
  const first = findChangeStep(view, wallMs) ?? findOrphanStep(view, wallMs)
  if (first !== undefined) return first
  if (view.isAbandoned) return findAbandonedLaneStep(view, wallMs)
  const waiting = findWaitingStep(view, wallMs)
  if (typeof waiting !== 'number') return waiting
  const tick = findTickStep(view, wallMs)
  if (typeof tick !== 'number') return tick
  return findFirstRunStep(view, wallMs) ?? Math.min(waiting, tick)
}

/**
 * Replaces a step that would start a run on a node that has no room for it. A due tick is stored as
 * a waiting run, so that it is not missed however long it has to wait.
 */
export function decideWhileFull(view: LaneView, wallMs: number): Decision {
  return view.isAbandoned ? FOREVER : findTickStep(view, wallMs, true)
}

/** Returns when the earliest run that has not started was or will be due; `Infinity` without one. */
export function findNextDueMs(view: LaneView): number {
  const { job, openRuns } = view
  const paused = isPaused(view)
  const waitingMs = openRuns
    .filter((open) => open.value.phase === 'waiting' && !isHeldByPause(view, open))
    .reduce((earliest, { value }) => Math.min(earliest, value.dueMs), FOREVER)
  const counter = createCounter(view)
  if (paused || counter.ticks >= (job.value.runsMax ?? FOREVER)) return waitingMs
  const tickMs = createDueTicks(view).next(counter.lastMs)
  return Math.min(
    waitingMs,
    tickMs === undefined ? FOREVER : computeStartMs(job.value, job.ticks, tickMs),
  )
}

/**
 * Returns the step that handles all due ticks at once, as if the pauses ended now. Its `buffered` has
 * the ticks that would run. Undefined if there is none.
 */
export function findDueStep(lane: LaneView, wallMs: number): Step | undefined {
  const resume = { paused: false, note: '', by: '', atMs: wallMs }
  const pauses = lane.pauses.map((one) =>
    one?.value.paused ? { ...one, value: createPauseRecord(resume, one.value) } : one,
  )
  const view = { ...lane, pauses }
  const step = findChangeStep(view, wallMs) ?? createStep(view, 'buffer')
  const { job } = view
  const { runsMax = FOREVER } = job.value
  const isOver = view.isAbandoned || step.state.ticks >= runsMax
  const due = isOver ? FOREVER : findDueTicks(view, step.state.lastMs, wallMs)
  if (typeof due === 'number' || due.tickMs === undefined)
    return step.buffered?.length ? step : undefined
  const ticks = createDueTicks(view)
  const times = [due.tickMs]
  for (let ms = ticks.next(due.tickMs); ms !== undefined; ms = ticks.next(ms)) {
    if (step.state.ticks + times.length >= runsMax) break
    if (computeStartMs(job.value, ticks, ms) > wallMs) break
    times.push(ms)
  }
  const counts = { ticks: step.state.ticks + times.length, missed: step.state.missed + due.missed }
  return createStep(view, 'buffer', {
    state: { ...step.state, ...counts, lastMs: times.at(-1)! },
    buffered: [...(step.buffered ?? []), ...times.map((ms) => createTickRun(view, ms, wallMs))],
    missed: step.missed + due.missed,
    drops: [...step.drops, ...splitTicks(ticks, due.dropped, listBreaks(view))],
  })
}

/** Handles the ticks that were due when the schedule changed. */
export function findChangeStep(view: LaneView, wallMs: number): Step | undefined {
  const earlier = findEarlierTicks(view, wallMs)
  if (earlier === undefined || needsWindow(view, wallMs)) return undefined
  const { runsMax = FOREVER, overlap = 'skip' } = view.job.value
  const counter = createCounter(view)
  const buffered = earlier.toRun.slice(0, Math.max(0, runsMax - counter.ticks)).map((ms) => ({
    ...createTickRun(view, ms, wallMs),
    ...(overlap === 'skip' && { overlap: 'buffer-all' as const }),
  }))
  const missed = earlier.missed.reduce((sum, { count }) => sum + count, 0)
  const counts = { ticks: counter.ticks + buffered.length, missed: counter.missed + missed }
  const state = { ...counter, ...counts, ...(view.state === undefined && { hasStarted: false }) }
  const drops = [...earlier.missed, ...earlier.skipped]
  return createStep(view, 'buffer', { state, buffered, missed, drops })
}

function findOrphanStep(view: LaneView, wallMs: number): Step | undefined {
  const { windowMs = DEFAULTS.windowMs } = view.job.value
  for (const open of view.openRuns) {
    const { phase, run, attempt, losses, scheduledMs, node: _node, ...rest } = open.value
    if (view.markers.has(run)) continue
    if (open.value.isCancelled) return createEndStep(view, open, 'cancelled')
    if (phase !== 'running') continue
    if (!isRepeatedAfterLoss(view.job.value, open.value)) return createEndStep(view, open, 'lost')
    if (mayStart(view, open)) {
      const retryFields = { attempt: attempt + 1, losses: losses + 1, dueMs: wallMs } as const
      const next = { ...rest, run, scheduledMs, phase: 'waiting', ...retryFields } as const
      return createStep(view, 'requeue', { open: next, replaces: open })
    }
    // A node that can run the job may come back within `windowMs`.
    if (wallMs - scheduledMs > windowMs) return createEndStep(view, open, 'lost')
  }
  return undefined
}

function createEndStep(view: LaneView, open: OpenRun, outcome: RunOutcome): Step {
  return createStep(view, 'end', { ends: [{ open, outcome }] })
}

/** Ends a waiting run. */
function createDropStep(view: LaneView, open: OpenRun, cause: DroppedTicks['cause']): Step {
  const drops = [toDrop(open.value.scheduledMs, cause)]
  return createStep(view, 'end', { ends: [{ open }], drops })
}

/** Ends a waiting tick that may no longer start. */
function createMissStep(view: LaneView, open: OpenRun, cause: DroppedTicks['cause']): Step {
  const { state, ...step } = createDropStep(view, open, cause)
  return { ...step, state: { ...state, missed: state.missed + 1 }, missed: 1 }
}

function toDrop(scheduledMs: number, cause: DroppedTicks['cause']): DroppedTicks {
  return { cause, fromMs: scheduledMs, toMs: scheduledMs, count: 1 }
}

function mayStart({ isAbandoned, isShared = false }: LaneView, open: OpenRun): boolean {
  return !isAbandoned || (isShared && isOwed(open))
}

/** Finishes the runs of a lane without nodes, such as that of a removed node, and cleans it up. */
function findAbandonedLaneStep(view: LaneView, wallMs: number): Decision {
  const waiting = findWaitingStep(view, wallMs)
  if (typeof waiting !== 'number') return waiting
  const cleanUp = findCleanUpStep(view, wallMs)
  return typeof cleanUp === 'number' ? Math.min(waiting, cleanUp) : cleanUp
}

function findCleanUpStep(view: LaneView, wallMs: number): Decision {
  const { windowMs = DEFAULTS.windowMs } = view.job.value
  const [oldest] = view.openRuns
    .filter((open) => open.value.phase === 'waiting' && !mayStart(view, open))
    .sort((a, b) => a.value.dueMs - b.value.dueMs)
  if (oldest !== undefined) {
    const dropAtMs = oldest.value.dueMs + windowMs + 1
    return wallMs < dropAtMs ? dropAtMs : createDropStep(view, oldest, 'late')
  }
  if (view.state === undefined || view.openRuns.length + view.markers.size > 0) return FOREVER
  // A part catches up from its counter when it gets a node again.
  if (hasPart(view.job.value, view.id.lane)) return FOREVER
  const forgetAtMs = view.state.value.lastMs + windowMs + 1
  return wallMs < forgetAtMs ? forgetAtMs : createStep(view, 'forget')
}

function findWaitingStep(view: LaneView, wallMs: number): Decision {
  const isFree = view.markers.size === 0
  const rank = ({ value }: OpenRun) =>
    Number(view.job.value.overlap !== undefined || !isWaitingTick(value))
  const waiting = view.openRuns
    .filter((open) => open.value.phase === 'waiting' && !isHeldByPause(view, open))
    .filter((open) => mayStart(view, open))
    .sort(
      (a, b) =>
        rank(a) - rank(b) ||
        a.value.dueMs - b.value.dueMs ||
        compareStrings(a.value.run, b.value.run),
    )
  let chained = 0
  for (const open of waiting) {
    const { dueMs, overlap, attempt, cause, scheduleSetMs } = open.value
    const isOutdated = scheduleSetMs !== undefined && scheduleSetMs !== view.job.value.times?.atMs
    // A single time that is due again gets a run of its own.
    const isKept =
      isOutdated &&
      view.job.value.runAtMs === undefined &&
      hasTick(view.job.ticks, open.value.scheduledMs)
    if (isOutdated && attempt === 1 && !isKept) return createDropStep(view, open, 'rescheduled')
    const isUnstarted = attempt === 1 && scheduleSetMs !== undefined
    if (isUnstarted && wasPausedTooLong(view, open)) return createMissStep(view, open, 'paused')
    // First attempts are due at once, regardless of the clock of the client that requested them.
    if (attempt > 1 && dueMs > wallMs) return dueMs
    if (isFree || overlap === 'allow' || overlap === 'terminate-other') {
      if (isUnstarted && isLateForEnd(view, open, wallMs)) return createMissStep(view, open, 'late')
      const ends = !isFree && overlap === 'terminate-other' ? toTerminatedRuns(view) : []
      return createStartStep(view, open.value, { replaces: open, ends })
    }
    const isRequired = attempt > 1 || cause === 'backfill'
    const isLimited = cause === 'chain' && view.job.value.overlap === undefined
    const isSkipped = overlap === 'skip' || (isLimited && ++chained > WAITING_MAX)
    if (isSkipped && !isRequired) return createDropStep(view, open, 'overlap')
  }
  return FOREVER
}

/** Whether a pause has held a tick for longer than `catchUp` allows. `overlap` asks for any wait. */
function wasPausedTooLong({ job, pauses }: LaneView, { value }: OpenRun): boolean {
  if (job.value.overlap !== undefined || outlastsPauses(job)) return false
  return listEndedPauses(pauses).some(
    ([fromMs, toMs]) => toMs - Math.max(fromMs, value.dueMs) > latenessMaxMs(job),
  )
}

function isLateForEnd({ job }: LaneView, { value }: OpenRun, wallMs: number): boolean {
  return computeStartMs(job.value, job.ticks, value.scheduledMs) < findOldestAfterEnd(job, wallMs)
}

function findTickStep(view: LaneView, wallMs: number, isFull = false): Decision {
  const { runsMax = FOREVER } = view.job.value
  const before = createCounter(view)
  if (isPaused(view) || before.ticks >= runsMax) return FOREVER
  const due = findDueTicks(view, before.lastMs, wallMs)
  if (typeof due === 'number') return due
  const state = { ...before, lastMs: due.upToMs, missed: before.missed + due.missed }
  const { tickMs, missed } = due
  const drops = due.dropped ? splitTicks(createDueTicks(view), due.dropped, listBreaks(view)) : []
  if (tickMs === undefined) return createStep(view, 'miss', { state, missed, drops })
  const change = { state: { ...state, ticks: state.ticks + 1 }, missed, drops }
  const open = createTickRun(view, tickMs, wallMs)
  const action = view.markers.size === 0 ? 'start' : chooseOverlapAction(view, tickMs)
  const isStart = action === 'start' || action === 'terminate'
  switch (isFull && isStart ? chooseActionWhileFull(view) : action) {
    case 'start':
      return createStartStep(view, open, change)
    case 'terminate':
      return createStartStep(view, open, { ...change, ends: toTerminatedRuns(view) })
    case 'buffer':
      return createStep(view, 'buffer', { open, ...change })
    case 'replace': {
      const isWaiting = ({ value }: OpenRun) => value.phase === 'waiting'
      const ends = view.openRuns.filter((one) => isWaiting(one) && one.value.cause === 'tick')
      drops.push(...ends.map(({ value }) => toDrop(value.scheduledMs, 'replaced')))
      return createStep(view, 'buffer', {
        open,
        ends: ends.map((one) => ({ open: one })),
        ...change,
      })
    }
    case 'skip': {
      const skipped = { ...state, skipped: state.skipped + 1 }
      drops.push(toDrop(tickMs, 'overlap'))
      return createStep(view, 'skip', { state: skipped, missed, drops })
    }
    case 'later':
      return FOREVER
  }
}

/** Returns the ticks that no ended pause has dropped. */
function createDueTicks({ job, pauses }: LaneView): Ticks {
  return excludePeriods(job.ticks, listDroppingPeriods(job.value, pauses))
}

/** Same as {@link checkMissedTicks}, but applies the pauses that have ended. */
function findDueTicks(view: LaneView, fromMs: number, wallMs: number): MissedTicks | number {
  const { pauses } = view
  const job = limitWindow(view)
  if (!pauses.some(Boolean)) return checkMissedTicks(job, fromMs, wallMs)
  const periods = listDroppingPeriods(job.value, pauses)
  const ticks = job.value.runAtMs === undefined ? createDueTicks(view) : job.ticks
  const singleMs = isSingle(job.value) ? ticks.next(fromMs) : undefined
  if (singleMs === undefined) return checkMissedTicks({ ...job, ticks }, fromMs, wallMs)
  if (!isDroppedByPause(view, singleMs, periods))
    return checkMissedTicks({ ...extendWindow(job, pauses, singleMs), ticks }, fromMs, wallMs)
  // No later tick makes up for this one, so it is reported.
  return { tickMs: undefined, upToMs: singleMs, missed: 1, dropped: toDrop(singleMs, 'paused') }
}

/**
 * A part that has lost its counter may have run the ticks before the last day. 0.7 deletes the counter
 * of a part without a node, but not if the job has had no window since it got its schedule.
 */
function limitWindow({ job, id, state }: LaneView): LaneView['job'] {
  const { catchUp, windowMs = DEFAULTS.windowMs, times } = job.value
  const isUnchanged = times !== undefined && times.revision === undefined
  const mayHaveLostCounter = state === undefined && id.lane !== '' && !isUnchanged
  return mayHaveLostCounter && catchUp === 'all'
    ? { ...job, value: { ...job.value, windowMs } }
    : job
}

/** Whether {@link limitWindow} holds back ticks, which a new counter would let run again. */
function needsWindow(view: LaneView, wallMs: number): boolean {
  const windowMs = latenessMaxMs(limitWindow(view))
  return windowMs < latenessMaxMs(view.job) && view.job.value.sinceMs < wallMs - windowMs
}

/**
 * Whether only downtime makes a tick late, and no pause. NestJS's `@Cron()` stores a `Date` in this
 * form, which every release misses after a minute of downtime.
 */
function outlastsPauses({ value }: LaneView['job']): boolean {
  return value.catchUp === 'all' && value.runAtMs === undefined && isSingle(value)
}

/** Lets the window of such a tick begin when the pauses that held it have ended. */
function extendWindow(job: LaneView['job'], pauses: LaneView['pauses'], singleMs: number) {
  const { windowMs } = job.value
  if (windowMs === undefined || !outlastsPauses(job)) return job
  const resumedMs = listEndedPauses(pauses)
    .sort(([a], [b]) => a - b)
    .reduce((ms, [fromMs, toMs]) => (fromMs < ms + windowMs ? Math.max(ms, toMs) : ms), singleMs)
  return { ...job, value: { ...job.value, windowMs: windowMs + resumedMs - singleMs } }
}

function listEndedPauses(pauses: LaneView['pauses']): PausePeriod[] {
  return pauses.flatMap((pause) => (pause ? listPeriods(pause.value) : []))
}

/** A single time that came due in a pause runs after it, unless it has been triggered since. */
function isDroppedByPause(view: LaneView, singleMs: number, dropping: PausePeriod[]): boolean {
  // A job that was put with a time in the past came due when it was put.
  const putMs = view.job.value.times?.atMs ?? 0
  const dueMs = Math.max(singleMs, putMs)
  const covers = ([fromMs, toMs]: PausePeriod) => putMs < toMs && fromMs < dueMs && dueMs <= toMs
  const pause = view.pauses.find((one) => one && listPeriods(one.value).some(covers))
  if (pause === undefined) return false
  if (dropping.some(covers)) return true
  if (view.openRuns.some(({ value }) => isRequested(value) && value.scheduledMs >= dueMs))
    return true
  const { hasStarted, requestedMs } = view.state?.value ?? {}
  if (requestedMs !== undefined) return requestedMs >= dueMs
  // A node of 0.7 has not stored the time of the trigger.
  return hasStarted === true && view.state!.modRevision > pause.createRevision
}

/** The counter shows that a run has started, and the step changes it, so only one node starts this. */
function findFirstRunStep(view: LaneView, wallMs: number): Step | undefined {
  if (!view.wantsFirstRun || view.openRuns.length + view.markers.size > 0 || isPaused(view))
    return undefined
  const { startMs = 0, endMs = FOREVER } = view.job.value
  // A stored counter whose counts are all 0 also shows that a requested run has started.
  const { ticks = 0, missed = 1, hasStarted = missed === 0 } = view.state?.value ?? {}
  if (ticks > 0 || hasStarted || wallMs < startMs || wallMs >= endMs) return undefined
  const tick = createTickRun(view, Math.floor(wallMs), wallMs)
  const first = { run: `${tick.run}-first`, cause: 'trigger', scheduleSetMs: undefined } as const
  return createStartStep(view, { ...tick, ...first }, {})
}

function createTickRun(view: LaneView, tickMs: number, wallMs: number): OpenRunRecord {
  const { id, job, state, markers, openRuns } = view
  const name = runName(tickMs)
  // After a schedule change, a time that has already been handled can become a tick again. Its run
  // needs another name.
  const { runAtMs, times } = job.value
  const isRevived = times?.earlier !== undefined && runAtMs! < times.atMs
  const isAgain = state !== undefined && (isRevived || state.value.lastMs >= tickMs)
  const isTaken = isAgain || markers.has(name) || openRuns.some(({ value }) => value.run === name)
  return {
    job: id.job,
    lane: id.lane,
    run: isTaken ? `${name}-${job.modRevision.toString(16)}` : name,
    scheduledMs: tickMs,
    cause: 'tick',
    overlap: job.value.overlap ?? 'buffer-all',
    phase: 'waiting',
    dueMs: wallMs,
    attempt: 1,
    losses: 0,
    scheduleSetMs: job.value.times?.atMs,
  }
}

function createStartStep(view: LaneView, open: OpenRunRecord, change: Partial<Step>): Step {
  return createStep(view, 'start', { open: { ...open, phase: 'running' }, ...change })
}

function toTerminatedRuns(view: LaneView): EndedRun[] {
  return view.openRuns
    .filter(({ value }) => value.phase === 'running')
    .map((open) => ({ open, outcome: 'terminated' }))
}

/** The spread comes last, because it is slow if other properties follow it. */
function createStep(view: LaneView, kind: Step['kind'], change: Partial<Step> = {}): Step {
  return {
    kind,
    state: change.state ?? createCounter(view),
    ends: [],
    missed: 0,
    drops: [],
    ...change,
  }
}

function createCounter(view: LaneView): Omit<StoredLaneState, 'by'> {
  const lastMs = computeCountedUpToMs(view)
  if (view.state === undefined) return { lastMs, ticks: 0, skipped: 0, missed: 0 }
  const { by: _by, ...counter } = view.state.value
  // If the schedule has changed, `lastMs` may differ from the stored value.
  return { ...counter, lastMs }
}

function isPaused({ pauses }: LaneView): boolean {
  return pauses.some((pause) => pause?.value.paused === true)
}

/** A requested run starts in a pause, but a pause after the request holds its retries. */
function isHeldByPause({ pauses }: LaneView, open: OpenRun): boolean {
  const { attempt } = open.value
  return pauses.some(
    (pause) =>
      pause?.value.paused &&
      (!isRequested(open.value) || (attempt > 1 && pause.modRevision > open.createRevision)),
  )
}
