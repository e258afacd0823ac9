/** What the manual promises about one job. Shares only the parser with the product. */

import { parseSchedule } from '../../../recipes/index.js'
import { type Declaration, HOUR_MS, type Options, toText } from './plans.js'

interface Run {
  readonly cause: 'tick' | 'trigger' | 'backfill' | 'chain'
  readonly scheduledMs: number
  readonly overlap: Options['overlap']
  /** Whether it starts even if its part has no node. */
  readonly isOwed: boolean
  attempt: number
  losses: number
  /** Waiting runs start in this order. */
  dueMs: number
  /** The latest attempt: its options, and its position in `calls`. */
  started?: { readonly job: Declaration; readonly atMs: number; readonly call: number }
  /** The number of calls when it began to wait. */
  afterCalls: number
  isCancelled?: boolean
  /** Set if a pause has begun, or the schedule has changed, since the request. */
  isHeld?: boolean
  isOutdated?: boolean
  /** The longest time for which one pause has held it. */
  pausedMs?: number
}

/** A run that has ended with an outcome, or a tick or run that was dropped for a cause. */
export type Row = Partial<Run> & { scheduledMs: number; outcome: string; isDropped?: boolean }

const FOREVER = Number.POSITIVE_INFINITY

/** An instance that is registered or cut off. */
export interface InstanceModel {
  isUp: boolean
  declared?: Declaration
  byReschedule?: boolean
  /** Set if another instance has rescheduled the job since this one's last call. */
  lags?: boolean
}

/** The declaration in effect, and the pause. Call {@link settle} after each change. */
export class JobModel {
  readonly parts: PartModel[]
  pause: 'call' | 'failure' | undefined
  stored: Declaration = { when: '@manually', data: -1 }
  /** The single times that were stored after they had passed, and so came due again. */
  readonly revived = new Set<number>()
  pausedAtMs = 0
  /** Whether the bounds have excluded the single time after it had passed, which is final. */
  isSpent = false
  readonly #seen = new Set<Declaration>()

  constructor(
    public nowMs: number,
    nodes: number,
    readonly instances: readonly InstanceModel[],
    /** Returns the jitter of a tick, which the rules leave open. */
    readonly delayMs: (job: Declaration, tickMs: number) => number,
  ) {
    this.parts = Array.from({ length: nodes }, () => new PartModel(this))
  }

  advance(nowMs: number): void {
    for (const part of this.parts) part.advance(nowMs)
    this.nowMs = nowMs
  }

  /** A new declaration takes effect at once, and an earlier one only if the caller leaves the stored. */
  declare(instance: InstanceModel, declared: Declaration, byReschedule: boolean): void {
    const before = instance.declared
    Object.assign(instance, { declared, byReschedule, lags: false })
    if (declared === before) return
    if (!this.#seen.has(declared) || before === this.stored || !this.#isDeclared)
      this.store(declared, instance)
  }

  /** Lists the instances of which one must store its declaration now. */
  listRestorers(): InstanceModel[] {
    return this.instances.filter(({ isUp, declared, lags }) => {
      const hasPassed = typeof declared?.when === 'number' && declared.when <= this.nowMs
      return isUp && declared && !lags && !hasPassed && !this.#isDeclared
    })
  }

  store(next: Declaration, by?: InstanceModel): void {
    const before = this.stored
    if (next === before) return
    this.#seen.add(next)
    this.stored = next
    if (typeof next.when === 'number' && next.when <= this.nowMs) this.revived.add(next.when)
    for (const one of this.instances) one.lags = by?.byReschedule === true && one !== by
    const isSame = next.when === before.when
    if (isSame && hasSingleTick(next) === hasSingleTick(before)) return
    this.isSpent = isSame && (this.isSpent || hasSingleTick(before, this.nowMs))
    for (const part of this.parts) part.change(before)
  }

  setPause(cause: 'call' | 'failure'): void {
    if (cause === 'failure' && this.pause) return
    if (!this.pause) [this.pause, this.pausedAtMs] = [cause, this.nowMs]
    for (const run of this.parts.flatMap((part) => part.open)) run.isHeld = true
  }

  settle(): void {
    const count = this.instances.filter(({ isUp }) => isUp).length
    for (const [i, part] of this.parts.entries()) {
      part.hasNode = i < count
      if (count > 0) part.settle()
    }
  }

  get #isDeclared(): boolean {
    return this.instances.some(({ isUp, declared }) => isUp && declared === this.stored)
  }
}

/** The ticks and runs of one of the job's `nodes`. */
class PartModel {
  hasNode = false
  /** Each call of the handler. */
  readonly calls: string[] = []
  active: Run[] = []
  /** The whole history, in the order in which it was written. */
  readonly #rows: Row[] = []
  #waiting: Run[] = []
  /** The runs whose instance was killed. */
  #orphans: Run[] = []
  /** The ticks that no instance has handled, and those of them that an earlier schedule has made due. */
  #due: number[] = []
  #earlier: number[] = []
  #skipped: number[] = []
  #ticksRun = 0
  /** When a single time came due, if that was in a pause. */
  #dueInPauseMs = FOREVER

  constructor(readonly job: JobModel) {}

  get open(): Run[] {
    return [...this.active, ...this.#waiting, ...this.#orphans]
  }

  advance(nowMs: number): void {
    const { stored, pause, pausedAtMs } = this.job
    for (const run of pause ? this.#waiting : [])
      run.pausedMs = Math.max(run.pausedMs ?? 0, nowMs - Math.max(pausedAtMs, run.dueMs))
    const ticks = listTicks(stored, this.job.nowMs, nowMs)
    if (!pause || isSingle(stored)) this.#due.push(...ticks)
    else this.#drop('paused', ticks)
    if (pause && isSingle(stored)) this.#dueInPauseMs = ticks[0] ?? this.#dueInPauseMs
  }

  change(before: Declaration): void {
    const { stored, nowMs, pause, isSpent } = this.job
    for (const run of this.#waiting) run.isOutdated = true
    if (!this.#isOver(before)) this.#earlier.push(...this.#due)
    this.#skipped.push(...this.#earlier.filter((ms) => !isTick(stored, ms)))
    this.#earlier = this.#earlier.filter((ms) => isTick(stored, ms) && !isSingle(stored))
    this.#due = hasSingleTick(stored, nowMs) && !isSpent ? [Number(stored.when)] : []
    this.#dueInPauseMs = pause && this.#due.length > 0 ? nowMs : FOREVER
  }

  add(cause: Run['cause'], scheduledMs: number, isEarlier = false): Run {
    const { overlap } = this.job.stored
    if (cause === 'tick') this.#ticksRun++
    const waits = cause === 'backfill' || (isEarlier && overlap === 'skip')
    const run = { cause, scheduledMs, attempt: 1, losses: 0, isOwed: this.hasNode || isEarlier }
    return this.#wait({ ...run, overlap: waits ? undefined : overlap })
  }

  /** Repairs the times of a row, and returns those that run. */
  rerun(times: readonly number[]): number[] {
    const open = this.open.filter((run) => !this.#listLost().includes(run))
    const runs = [...open, ...this.#rows.filter(isSuccess)]
    const taken = runs.filter(({ cause }) => cause === 'backfill').map((run) => run.scheduledMs)
    const left = times.filter((ms) => !taken.includes(ms))
    for (const ms of left) this.add('backfill', ms)
    return left
  }

  /** Returns the number of cancelled runs. */
  cancel(): number {
    if (this.#countUnrecorded() > 0) this.#buffer(this.#due.splice(0, this.#listDue().length))
    const all = this.open
    for (const run of this.#waiting) if (run.attempt === 1) this.#record(run, 'cancelled', true)
    for (const run of all) run.isCancelled = true
    return all.length
  }

  /** Ends a call of the handler. @param retryAtMs when its next attempt is due, if it has one. */
  end(call: number, outcome: 'success' | 'failure' | 'aborted' | 'lost', retryAtMs: number): void {
    const run = this.#take(this.active.find(({ started }) => started!.call === call)!)
    const { attemptsMax = 1, recover, pauseOnFailure } = run.started!.job
    if (outcome === 'lost') this.#orphans.push(run)
    else if (outcome === 'aborted' && (recover === 'rerun' || attemptsMax > 1)) this.#wait(run)
    else if (outcome === 'failure' && run.attempt - run.losses < attemptsMax)
      this.#wait({ ...run, attempt: run.attempt + 1 }, retryAtMs)
    else {
      this.#record(run, outcome)
      if (outcome === 'failure' && pauseOnFailure) this.job.setPause('failure')
    }
  }

  /** Returns what a user sees, which includes the runs of a killed instance. */
  describe() {
    const lost = this.#listLost()
    const rows: Row[] = [...this.#rows, ...lost.map((run) => ({ ...run, outcome: toLoss(run) }))]
    const counts = this.hasNode || !this.job.instances.some(({ isUp }) => isUp)
    const due = counts ? this.#countUnrecorded() : 0
    const waiting = this.open.length - this.active.length - lost.length + due
    // A row stands until a run succeeds whose scheduled time is the same or later.
    const stands = ({ scheduledMs }: Row, i: number) =>
      !rows.slice(i).some((later) => isSuccess(later) && later.scheduledMs >= scheduledMs)
    return { rows, waiting, standing: rows.filter(stands) }
  }

  /** Does all that the instances can do now. */
  settle(): void {
    this.#buffer([])
    for (const run of this.#listLost()) this.#record(run, toLoss(run))
    for (const run of this.#orphans.splice(0))
      this.#wait({ ...run, attempt: run.attempt + 1, losses: run.losses + 1 })
    while (this.#cancelRun() || this.#startWaitingRun() || this.#handleTick());
  }

  /** Turns the ticks of earlier schedules, and the given ones, into waiting runs or rows. */
  #buffer(due: readonly number[]): void {
    this.#drop('rescheduled', this.#skipped.splice(0))
    for (const ms of this.#catchUp([...this.#earlier.splice(0), ...due], this.#listDue()))
      if (!this.#isOver()) this.add('tick', ms, true)
  }

  #listDue(): number[] {
    return this.#due.filter((ms) => ms + this.job.delayMs(this.job.stored, ms) <= this.job.nowMs)
  }

  #isTriggered(): boolean {
    const runs = [...this.open, ...this.#rows.filter(({ started }) => started)]
    return runs.some((run) => run.cause === 'trigger' && run.scheduledMs >= this.#dueInPauseMs)
  }

  #countUnrecorded(): number {
    const due = this.#isTriggered() ? [] : this.#listDue()
    const left = Math.max(0, (this.job.stored.runsMax ?? FOREVER) - this.#ticksRun)
    return Math.min(left, this.#selectTicks([...this.#earlier, ...due]).length)
  }

  #listLost(): Run[] {
    const { attemptsMax = 1, recover = attemptsMax > 1 ? 'rerun' : 'mark-lost' } = this.job.stored
    return this.#orphans.filter((run) => recover !== 'rerun' || run.losses >= 10 || run.isCancelled)
  }

  #isOver({ runsMax = FOREVER } = this.job.stored): boolean {
    return this.#ticksRun >= runsMax
  }

  #cancelRun(): boolean {
    const later = this.#waiting.filter(
      (run) => run.overlap === 'cancel-other' && run.dueMs <= this.job.nowMs,
    )
    const isReplaced = (run: Run) => later.some(({ afterCalls }) => afterCalls > run.started!.call)
    const run = this.open.find(({ isCancelled }) => isCancelled) ?? this.active.find(isReplaced)
    if (run) this.#record(run, 'cancelled')
    return run !== undefined
  }

  #startWaitingRun(): boolean {
    const { stored, pause, nowMs } = this.job
    const rank = (run: Run) => Number(!!stored.overlap || !isWaitingTick(run))
    const order = (a: Run, b: Run) =>
      rank(a) - rank(b) || a.dueMs - b.dueMs || a.scheduledMs - b.scheduledMs
    for (const run of this.#waiting.toSorted(order)) {
      const isRequested = run.cause === 'trigger' || run.cause === 'backfill'
      if (pause && (!isRequested || (run.attempt > 1 && run.isHeld))) continue
      if (run.dueMs > nowMs || !(this.hasNode || run.isOwed || run.started)) continue
      const isGone = run.isOutdated && (isSingle(stored) || !isTick(stored, run.scheduledMs))
      const isNew = run.cause === 'tick' && !run.started
      const hasEnded = nowMs >= stored.endMs! && this.#selectTicks([run.scheduledMs]).length === 0
      if (isNew && isGone) this.#record(run, 'rescheduled', true)
      else if (isNew && !stored.overlap && run.pausedMs! > findLimitMs(stored))
        this.#record(run, 'paused', true)
      else if (isNew && hasEnded && this.#isFree(run.overlap)) this.#record(run, 'late', true)
      else if (this.#isFree(run.overlap)) this.#start(run)
      else if (run.overlap === 'skip' && !run.started) this.#record(run, 'overlap', true)
      else continue
      return true
    }
    return false
  }

  #handleTick(): boolean {
    const { stored, pause } = this.job
    const due = this.#listDue()
    if (pause || !this.hasNode || this.#isOver() || this.#due.length === 0) return false
    if (this.#isTriggered()) return this.#drop('paused', this.#due.splice(0))
    if (due.length === 0) return false
    const { overlap, catchUp } = stored
    const [ms] = this.#selectTicks(due)
    // By default, only earlier ticks are in the way. A late tick waits for those that began after it was due.
    const beginsMs = [
      ...this.active
        .filter(({ cause }) => overlap || cause === 'tick')
        .map((run) => run.started!.atMs),
      ...this.#waiting.filter((run) => !overlap && isWaitingTick(run)).map((run) => run.dueMs),
    ]
    const policy = overlap ?? (isSingle(stored) || beginsMs.length === 0 ? 'buffer-all' : 'skip')
    const isFree = this.#isFree(policy)
    const runsSeveral = catchUp === 'all' || (!catchUp && !isSingle(stored))
    if (!isFree && policy === 'skip' && runsSeveral && ms! <= Math.max(...beginsMs)) return false
    this.#due = [...this.#catchUp(due).slice(1), ...this.#due.slice(due.length)]
    if (ms === undefined) return true
    if (!isFree && (policy === 'skip' || (policy === 'buffer-one' && this.#waiting.length > 0)))
      return this.#drop('overlap', [ms])
    if (!isFree && policy === 'cancel-other')
      for (const run of this.#waiting) if (run.cause === 'tick') this.#record(run, 'replaced', true)
    const run = this.add('tick', ms)
    if (isFree) this.#start(run)
    return true
  }

  #isFree(policy: Options['overlap']): boolean {
    return this.active.length === 0 || policy === 'allow' || policy === 'terminate-other'
  }

  /** Returns the due ticks that still run. Ticks are an hour apart. */
  #selectTicks(due: readonly number[]): number[] {
    const { stored, nowMs } = this.job
    const { catchUp, catchUpMax = 100, endMs = FOREVER } = stored
    const limitMs = nowMs >= endMs ? 60_000 : findLimitMs(stored)
    const inTime = due.filter((ms) => nowMs - ms - this.job.delayMs(stored, ms) <= limitMs)
    return inTime.slice(catchUp === 'all' ? -catchUpMax : -1)
  }

  /** The same, and records the other ticks as missed. */
  #catchUp(due: readonly number[], later: readonly number[] = []): number[] {
    const selected = this.#selectTicks([...due, ...later]).filter((ms) => due.includes(ms))
    this.#drop('late', due.slice(0, due.length - selected.length))
    return selected
  }

  #wait(run: Omit<Run, 'dueMs' | 'afterCalls'>, dueMs = this.job.nowMs): Run {
    this.#waiting.push({ ...run, dueMs, afterCalls: this.calls.length })
    return this.#waiting.at(-1)!
  }

  #start(run: Run): void {
    if (run.overlap === 'terminate-other')
      for (const other of this.active) this.#record(other, 'terminated')
    const { stored, nowMs } = this.job
    this.#take(run).started = { job: stored, atMs: nowMs, call: this.calls.length }
    this.active.push(run)
    this.calls.push(toText({ ...run, cause: '' }, `version ${stored.data}`))
  }

  #take(run: Run): Run {
    this.active = this.active.filter((one) => one !== run)
    this.#waiting = this.#waiting.filter((one) => one !== run)
    this.#orphans = this.#orphans.filter((one) => one !== run)
    return run
  }

  #record(run: Run, outcome: string, isDropped = false): void {
    this.#rows.push({ ...this.#take(run), outcome, isDropped })
  }

  #drop(outcome: string, ticks: readonly number[]): true {
    for (const scheduledMs of ticks) this.#rows.push({ scheduledMs, outcome, isDropped: true })
    return true
  }
}

/** Lists the ticks after `fromMs` and up to `toMs`. */
export function listTicks(job: Declaration, fromMs: number, toMs: number): number[] {
  const { when, startMs = 0, endMs = FOREVER } = job
  const schedule = typeof when === 'string' ? parseSchedule(when) : undefined
  const ticks = []
  for (let ms = fromMs - (fromMs % HOUR_MS) + HOUR_MS; ms <= toMs; ms += HOUR_MS)
    if (ms >= startMs && ms < endMs && (schedule ? schedule.next(ms - 1) : when) === ms)
      ticks.push(ms)
  return ticks
}

/** Returns how late a tick may be. `graceMs` is ten minutes. */
function findLimitMs({ catchUp, windowMs, ...job }: Declaration): number {
  if (catchUp === 'skip') return HOUR_MS / 6
  if (!catchUp) return isSingle(job) ? FOREVER : 24 * HOUR_MS
  return windowMs ?? (catchUp === 'all' ? FOREVER : 24 * HOUR_MS)
}

const isTick = (job: Declaration, ms: number) => listTicks(job, ms - 1, ms).length > 0
const hasSingleTick = (job: Declaration, toMs = FOREVER) =>
  typeof job.when === 'number' && job.when <= toMs && isTick(job, job.when)
const isSingle = ({ when }: Declaration) => typeof when === 'number'
const isSuccess = ({ outcome }: Row) => outcome === 'success'
const toLoss = (run: Run) => (run.isCancelled ? 'cancelled' : 'lost')
const isWaitingTick = ({ cause, attempt }: Run) => cause === 'tick' && attempt === 1
