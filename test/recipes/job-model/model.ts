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
  changes = 0
  /** The single times that were stored after they had passed, and so came due again. */
  readonly revived = new Set<number>()
  pausedAtMs = 0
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
    this.changes++
    if (typeof next.when === 'number' && next.when <= this.nowMs) this.revived.add(next.when)
    for (const one of this.instances) one.lags = by?.byReschedule === true && one !== by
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

/** The ticks and runs of one of the job's `nodes`. Times of 0 stand for none. */
class PartModel {
  hasNode = false
  /** Each call of the handler. */
  readonly calls: string[] = []
  active: Run[] = []
  /** The finished runs, and the cause of each tick that was dropped. */
  readonly #rows: string[] = []
  readonly dropped: string[] = []
  /** The scheduled times of the failure and the missed tick that stand, and of the latest success. */
  successMs = 0
  #failureMs = 0
  missedMs = 0
  #waiting: Run[] = []
  /** The runs whose instance was killed. */
  #orphans: Run[] = []
  /** The ticks that no instance has handled, and those of them that an earlier schedule has made due. */
  #due: number[] = []
  #earlier: number[] = []
  #skipped = 0
  #ticksRun = 0
  /** When a single time came due, if that was in a pause, and the latest trigger that has started. */
  #dueInPauseMs = FOREVER
  #triggerMs = 0
  /** The times that a backfill or repair has made up for. */
  readonly #succeeded = new Set<number>()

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
    else this.#drop('paused', ticks.length)
    if (pause && isSingle(stored)) this.#dueInPauseMs = ticks[0] ?? this.#dueInPauseMs
  }

  change(before: Declaration): void {
    const { stored, nowMs, pause } = this.job
    const { when } = stored
    if (when === before.when) return
    for (const run of this.#waiting) run.isOutdated = true
    if (!this.#isOver(before)) this.#earlier.push(...this.#due)
    this.#skipped += this.#earlier.filter((ms) => !this.#isTick(ms)).length
    this.#earlier = this.#earlier.filter((ms) => this.#isTick(ms) && ms !== when)
    this.#due = typeof when === 'number' && when <= nowMs && this.#isTick(when) ? [when] : []
    this.#dueInPauseMs = pause && this.#due.length > 0 ? nowMs : FOREVER
  }

  request(cause: Run['cause'], times: readonly number[]): void {
    for (const ms of times) this.#add(cause, ms)
  }

  /** Repairs the times of a row, and returns those that run. */
  rerun(times: readonly number[]): number[] {
    const lost = this.#listLost()
    const open = this.open.filter((run) => run.cause === 'backfill' && !lost.includes(run))
    const left = times.filter(
      (ms) => !this.#succeeded.has(ms) && !open.some((run) => run.scheduledMs === ms),
    )
    this.request('backfill', left)
    return left
  }

  /** Returns the number of cancelled runs. */
  cancel(): number {
    if (this.#countUnrecorded() > 0) {
      this.#settleEarlierTicks()
      const due = this.#isOver() ? [] : this.#due.splice(0, this.#listDue().length)
      for (const ms of this.#catchUp(due)) if (!this.#isOver()) this.#add('tick', ms)
    }
    const all = this.open
    for (const run of this.#waiting) if (run.attempt === 1) this.#dropRun(run, 'cancelled')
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
    const times = lost.map((run) => (run.isCancelled ? 0 : run.scheduledMs))
    const rows = lost.map((run) => toText(run, run.isCancelled ? 'cancelled' : 'lost'))
    const counts = this.hasNode || !this.job.instances.some(({ isUp }) => isUp)
    const due = counts ? this.#countUnrecorded() : 0
    const waiting = this.open.length - this.active.length - lost.length + due
    return {
      rows: [...this.#rows, ...rows],
      waiting,
      failureMs: Math.max(this.#failureMs, ...times),
    }
  }

  /** Does all that the instances can do now. */
  settle(): void {
    this.#settleEarlierTicks()
    for (const run of this.#listLost())
      this.#record(this.#take(run), run.isCancelled ? 'cancelled' : 'lost')
    for (const run of this.#orphans.splice(0))
      this.#wait({ ...run, attempt: run.attempt + 1, losses: run.losses + 1 })
    while (this.#cancelRun() || this.#startWaitingRun() || this.#handleTick());
  }

  #settleEarlierTicks(): void {
    this.#drop('rescheduled', this.#skipped)
    this.#skipped = 0
    for (const ms of this.#catchUp(this.#earlier.splice(0), this.#listDue()))
      if (!this.#isOver()) this.#add('tick', ms, true)
  }

  #listDue(): number[] {
    return this.#due.filter((ms) => ms + this.job.delayMs(this.job.stored, ms) <= this.job.nowMs)
  }

  #isTriggered(): boolean {
    const triggersMs = this.open.map((run) => (run.cause === 'trigger' ? run.scheduledMs : 0))
    return Math.max(this.#triggerMs, ...triggersMs) >= this.#dueInPauseMs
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

  #isTick(ms: number): boolean {
    return listTicks(this.job.stored, ms - 1, ms).length > 0
  }

  #cancelRun(): boolean {
    const later = this.#waiting.filter(
      (run) => run.overlap === 'cancel-other' && run.dueMs <= this.job.nowMs,
    )
    const isReplaced = (run: Run) => later.some(({ afterCalls }) => afterCalls > run.started!.call)
    const run = this.open.find(({ isCancelled }) => isCancelled) ?? this.active.find(isReplaced)
    if (run) this.#record(this.#take(run), 'cancelled')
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
      const isGone = run.isOutdated && (isSingle(stored) || !this.#isTick(run.scheduledMs))
      const isNew = run.cause === 'tick' && !run.started
      const hasEnded = nowMs >= stored.endMs! && this.#selectTicks([run.scheduledMs]).length === 0
      if (isNew && isGone) this.#dropRun(run, 'rescheduled')
      else if (isNew && !stored.overlap && run.pausedMs! > findLimitMs(stored))
        this.#dropRun(run, 'paused')
      else if (isNew && hasEnded && this.#isFree(run.overlap))
        this.#catchUp([this.#take(run).scheduledMs])
      else if (this.#isFree(run.overlap)) this.#start(run)
      else if (run.overlap === 'skip' && !run.started) this.#dropRun(run, 'overlap')
      else continue
      return true
    }
    return false
  }

  #handleTick(): boolean {
    const { stored, pause } = this.job
    const due = this.#listDue()
    if (pause || !this.hasNode || this.#isOver() || this.#due.length === 0) return false
    if (this.#isTriggered()) return this.#drop('paused', this.#due.splice(0).length)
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
      return this.#drop('overlap', 1)
    if (!isFree && policy === 'cancel-other')
      for (const run of this.#waiting) if (run.cause === 'tick') this.#dropRun(run, 'replaced')
    const run = this.#add('tick', ms)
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
    const missed = due.slice(0, due.length - selected.length)
    this.#drop('late', missed.length)
    this.missedMs = Math.max(this.missedMs, ...missed)
    return selected
  }

  #add(cause: Run['cause'], scheduledMs: number, isEarlier = false): Run {
    const { overlap } = this.job.stored
    if (cause === 'tick') this.#ticksRun++
    const waits = cause === 'backfill' || (isEarlier && overlap === 'skip')
    const run = { cause, scheduledMs, attempt: 1, losses: 0, isOwed: this.hasNode }
    return this.#wait({ ...run, overlap: waits ? undefined : overlap })
  }

  #wait(run: Omit<Run, 'dueMs' | 'afterCalls'>, dueMs = this.job.nowMs): Run {
    this.#waiting.push({ ...run, dueMs, afterCalls: this.calls.length })
    return this.#waiting.at(-1)!
  }

  #start(run: Run): void {
    if (run.overlap === 'terminate-other')
      for (const other of this.active.splice(0)) this.#record(other, 'terminated')
    this.#take(run).started = {
      job: this.job.stored,
      atMs: this.job.nowMs,
      call: this.calls.length,
    }
    this.active.push(run)
    if (run.cause === 'trigger') this.#triggerMs = Math.max(this.#triggerMs, run.scheduledMs)
    this.calls.push(toText({ ...run, cause: '' }, `version ${this.job.stored.data}`))
  }

  #take(run: Run): Run {
    const lists = [this.active, this.#waiting, this.#orphans].map((list) =>
      list.filter((one) => one !== run),
    )
    ;[this.active, this.#waiting, this.#orphans] = lists as [Run[], Run[], Run[]]
    return run
  }

  #dropRun(run: Run, cause: string): void {
    this.#take(run)
    this.#drop(cause, 1)
  }

  #drop(cause: string, count: number): true {
    this.dropped.push(...Array(count).fill(cause))
    return true
  }

  #record(run: Run, outcome: string): void {
    const ms = run.scheduledMs
    this.#rows.push(toText(run, outcome))
    if (/failure|aborted|lost/.test(outcome)) this.#failureMs = Math.max(ms, this.#failureMs)
    if (outcome !== 'success') return
    this.successMs = Math.max(ms, this.successMs)
    if (run.cause === 'backfill') this.#succeeded.add(ms)
    if (ms >= this.#failureMs) this.#failureMs = 0
    if (ms >= this.missedMs) this.missedMs = 0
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

const isSingle = ({ when }: Declaration) => typeof when === 'number'
const isWaitingTick = ({ cause, attempt }: Run) => cause === 'tick' && attempt === 1
