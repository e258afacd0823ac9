/** What the manual promises about one job with one instance. Shares only the parser with the product. */

import { parseSchedule } from '../../../recipes/index.js'
import { HOUR_MS, type Settings } from './plans.js'

export interface Run {
  readonly cause: 'tick' | 'trigger' | 'backfill' | 'chain'
  readonly scheduledMs: number
  attempt: number
  losses: number
  /** Waiting runs start in this order. */
  dueMs: number
  startedMs?: number
  isCancelled?: boolean
  /** Set if a pause has begun since the request. */
  isHeld?: boolean
}

const FAILURES = ['failure', 'aborted', 'lost']

/** The state of the job. Call {@link settle} after each change. */
export class Model {
  nowMs: number
  isUp = false
  isPaused = false
  /** Each call of the handler. */
  readonly calls: string[] = []
  active: Run[] = []
  waiting: Run[] = []
  /** The finished runs, and the number of ticks that were dropped for each cause. */
  rows: string[] = []
  dropped: Record<string, number> = {}
  /** The scheduled times of the failure and of the missed tick that stand. */
  failureMs: number | undefined
  missedMs: number | undefined
  readonly #options: Settings['options']
  readonly #endMs: number
  /** A schedule, or a single time. */
  #when: string | number = '@manually'
  /** The ticks that no instance has handled, and those of them that an earlier schedule has made due. */
  #due: number[] = []
  #earlier: number[] = []
  #skipped = 0
  /** The runs whose instance was killed. */
  #orphans: Run[] = []
  #ticksRun = 0
  #isDueInPause = false
  #isTriggered = false
  /** The times that have succeeded since they last failed or were dropped. */
  readonly #succeeded = new Set<number>()

  constructor({ options }: Settings, nowMs: number, endMs = Number.POSITIVE_INFINITY) {
    this.#options = options
    this.#endMs = endMs
    this.nowMs = nowMs
  }

  /** Lists the ticks after `fromMs` and up to `toMs`. */
  listTicks(fromMs: number, toMs: number): number[] {
    const when = this.#when
    const schedule = typeof when === 'string' ? parseSchedule(when) : undefined
    const ticks = []
    for (let ms = fromMs - (fromMs % HOUR_MS) + HOUR_MS; ms <= toMs; ms += HOUR_MS)
      if (ms < this.#endMs && (schedule ? schedule.next(ms - 1) : when) === ms) ticks.push(ms)
    return ticks
  }

  advance(nowMs: number): void {
    const ticks = this.listTicks(this.nowMs, nowMs)
    const isSingle = typeof this.#when === 'number'
    if (!this.isPaused || isSingle) this.#due.push(...ticks)
    else this.#drop('paused', ticks.length)
    if (ticks.length > 0)
      [this.#isDueInPause, this.#isTriggered] = [isSingle && this.isPaused, false]
    this.nowMs = nowMs
  }

  change(when: string | number): void {
    if (when === this.#when) return
    this.#when = when
    if (!this.#isOver) this.#earlier.push(...this.#due)
    this.#skipped += this.#earlier.filter((ms) => !this.#isTick(ms)).length
    this.#earlier = this.#earlier.filter((ms) => this.#isTick(ms) && ms !== when)
    this.#due = typeof when === 'number' && when <= this.nowMs && this.#isTick(when) ? [when] : []
    this.#isDueInPause = this.isPaused
    this.#isTriggered = false
  }

  request(cause: Run['cause'], times: readonly number[]): void {
    for (const ms of times) this.waiting.push(this.#createRun(cause, ms))
    const isOfSingle = (ms: number) => ms >= (this.#due[0] ?? Number.POSITIVE_INFINITY)
    if (cause !== 'chain' && times.some(isOfSingle)) this.#isTriggered = true
  }

  /** Repairs the times of a row, and returns how many of them run. */
  rerun(times: readonly number[]): number {
    const open = [...this.active, ...this.waiting, ...this.#orphans.filter(this.#isRepeated)]
    const isOpen = (ms: number) =>
      open.some((run) => run.scheduledMs === ms && run.cause === 'backfill')
    const left = times.filter((ms) => !this.#succeeded.has(ms) && !isOpen(ms))
    this.request('backfill', left)
    return left.length
  }

  pause(): void {
    this.isPaused = true
    for (const run of [...this.active, ...this.waiting, ...this.#orphans]) run.isHeld = true
  }

  /** Returns the number of cancelled runs. */
  cancel(): number {
    const all = [...this.active, ...this.waiting, ...this.#orphans]
    const unstarted = this.waiting.filter(({ attempt }) => attempt === 1)
    this.#drop('cancelled', unstarted.length)
    this.waiting = this.waiting.filter((run) => !unstarted.includes(run))
    for (const run of all) run.isCancelled = true
    return all.length
  }

  /** Ends the oldest active run. @param retryAtMs when its next attempt is due, if it has one. */
  finish(outcome: 'success' | 'failure', retryAtMs: number): void {
    const run = this.active.shift()!
    if (outcome === 'success' || run.attempt - run.losses >= (this.#options.attemptsMax ?? 1))
      this.#record(run, outcome)
    else this.waiting.push({ ...run, attempt: run.attempt + 1, dueMs: retryAtMs })
  }

  stop(): void {
    this.isUp = false
    const { recover, attemptsMax = 1 } = this.#options
    for (const run of this.active.splice(0))
      if (recover === 'rerun' || attemptsMax > 1) this.waiting.push({ ...run, dueMs: this.nowMs })
      else this.#record(run, 'aborted')
  }

  crash(): void {
    this.isUp = false
    this.#orphans.push(...this.active.splice(0))
  }

  /** Returns what a user sees, which includes the runs of a killed instance. */
  describe() {
    const lost = this.#orphans.filter((run) => !this.#isRepeated(run))
    const times = [
      this.failureMs ?? [],
      ...lost.map((run) => (run.isCancelled ? [] : run.scheduledMs)),
    ].flat()
    return {
      rows: [
        ...this.rows,
        ...lost.map((run) => `${toText(run)} ${run.isCancelled ? 'cancelled' : 'lost'}`),
      ],
      waiting: this.waiting.length + this.#orphans.filter(this.#isRepeated).length,
      failureMs: times.length > 0 ? Math.max(...times) : undefined,
    }
  }

  /** Does all that the instance can do now. */
  settle(): void {
    if (!this.isUp) return
    this.#settleEarlierTicks()
    for (const run of this.#orphans.splice(0))
      if (run.isCancelled) this.#record(run, 'cancelled')
      else if (!this.#isRepeated(run)) this.#record(run, 'lost')
      else {
        const again = { attempt: run.attempt + 1, losses: run.losses + 1, dueMs: this.nowMs }
        this.waiting.push({ ...run, ...again })
      }
    for (const run of [...this.active, ...this.waiting])
      if (run.isCancelled) this.#record(this.#take(run), 'cancelled')
    while (this.#startWaitingRun() || this.#handleTick());
  }

  get #isOver(): boolean {
    return this.#ticksRun >= (this.#options.runsMax ?? Number.POSITIVE_INFINITY)
  }

  readonly #isRepeated = ({ losses, isCancelled }: Run): boolean => {
    const { attemptsMax = 1, recover = attemptsMax > 1 ? 'rerun' : 'mark-lost' } = this.#options
    return recover === 'rerun' && losses < 10 && !isCancelled
  }

  #isTick(ms: number): boolean {
    return this.listTicks(ms - 1, ms).length > 0
  }

  #settleEarlierTicks(): void {
    const shared = this.#earlier.splice(0)
    this.#drop('rescheduled', this.#skipped)
    this.#skipped = 0
    for (const ms of this.#catchUp(shared)) if (!this.#isOver) this.#buffer(ms)
  }

  #startWaitingRun(): boolean {
    const { overlap } = this.#options
    const isFirst = (run: Run) => !overlap && run.cause === 'tick' && run.attempt === 1
    const order = (a: Run, b: Run) =>
      Number(isFirst(b)) - Number(isFirst(a)) || a.dueMs - b.dueMs || a.scheduledMs - b.scheduledMs
    for (const run of this.waiting.toSorted(order)) {
      const isRequested = run.cause === 'trigger' || run.cause === 'backfill'
      if (this.isPaused && (!isRequested || (run.attempt > 1 && run.isHeld))) continue
      if (run.dueMs > this.nowMs) continue
      const policy = run.cause === 'backfill' ? undefined : overlap
      if (run.cause === 'tick' && !run.startedMs && !this.#isTick(run.scheduledMs))
        this.#drop('rescheduled', 1)
      else if (this.active.length === 0 || policy === 'allow' || policy === 'terminate-other')
        this.#start(run)
      else if (policy === 'skip' && !run.startedMs && run.cause !== 'tick') this.#drop('overlap', 1)
      else continue
      this.waiting = this.waiting.filter((one) => one !== run)
      return true
    }
    return false
  }

  #handleTick(): boolean {
    if (this.isPaused || this.#isOver || this.#due.length === 0) return false
    if (this.#isDueInPause && this.#isTriggered) {
      this.#drop('paused', this.#due.splice(0).length)
      return true
    }
    const { overlap, catchUp } = this.#options
    const isSingle = typeof this.#when === 'number'
    const [ms] = this.#selectTicks(this.#due)
    const waitingTick = this.waiting.find((run) => run.cause === 'tick' && run.attempt === 1)
    const isBehindTick = waitingTick || this.active.some(({ cause }) => cause === 'tick')
    const policy = overlap ?? (isSingle || !isBehindTick ? 'buffer-all' : 'skip')
    const isFree = this.active.length === 0 || policy === 'allow' || policy === 'terminate-other'
    // A late tick waits for a run that has begun after it was due.
    const obstacles = this.active.filter(({ cause }) => overlap || cause === 'tick')
    const sinceMs = Math.max(
      ...obstacles.map((run) => run.startedMs!),
      (!overlap && waitingTick?.dueMs) || 0,
    )
    const runsSeveral = catchUp === 'all' || (!catchUp && !isSingle)
    if (!isFree && policy === 'skip' && runsSeveral && ms !== undefined && ms <= sinceMs)
      return false
    this.#due = this.#catchUp(this.#due).slice(1)
    if (ms === undefined) return true
    if (isFree) this.#start(this.#take(this.#buffer(ms)))
    else if (policy === 'skip' || (policy === 'buffer-one' && this.waiting.length > 0))
      this.#drop('overlap', 1)
    else this.#buffer(ms)
    return true
  }

  /** Returns the due ticks that still run. Ticks are an hour apart, and `graceMs` is ten minutes. */
  #selectTicks(due: readonly number[]): number[] {
    const { catchUp, catchUpMax = 100 } = this.#options
    const isUnlimited = catchUp === 'all' || (!catchUp && typeof this.#when === 'number')
    let limitMs = isUnlimited ? Number.POSITIVE_INFINITY : 24 * HOUR_MS
    if (catchUp === 'skip') limitMs = HOUR_MS / 6
    if (this.nowMs >= this.#endMs) limitMs = 60_000
    return due
      .filter((ms) => this.nowMs - ms <= limitMs)
      .slice(catchUp === 'all' ? -catchUpMax : -1)
  }

  /** The same, and records the other ticks as missed. */
  #catchUp(due: readonly number[]): number[] {
    const selected = this.#selectTicks(due)
    const missed = due.slice(0, due.length - selected.length)
    this.#drop('late', missed.length)
    if (missed.length > 0) this.missedMs = missed.at(-1)
    return selected
  }

  #buffer(ms: number): Run {
    this.#ticksRun++
    this.waiting.push(this.#createRun('tick', ms))
    return this.waiting.at(-1)!
  }

  #createRun(cause: Run['cause'], scheduledMs: number): Run {
    return { cause, scheduledMs, attempt: 1, losses: 0, dueMs: this.nowMs }
  }

  #start(run: Run): void {
    if (this.#options.overlap === 'terminate-other' && run.cause !== 'backfill')
      for (const other of this.active.splice(0)) this.#record(other, 'terminated')
    run.startedMs = this.nowMs
    this.active.push(run)
    this.calls.push(`${run.scheduledMs} #${run.attempt}`)
  }

  #take(run: Run): Run {
    this.active = this.active.filter((one) => one !== run)
    this.waiting = this.waiting.filter((one) => one !== run)
    return run
  }

  #drop(cause: string, count: number): void {
    if (count > 0) this.dropped[cause] = (this.dropped[cause] ?? 0) + count
  }

  #record(run: Run, outcome: string): void {
    const ms = run.scheduledMs
    this.rows.push(`${toText(run)} ${outcome}`)
    if (FAILURES.includes(outcome)) this.failureMs = Math.max(ms, this.failureMs ?? 0)
    if (outcome !== 'success') return
    if (run.cause === 'backfill') this.#succeeded.add(ms)
    if (ms >= (this.failureMs ?? 0)) this.failureMs = undefined
    if (ms >= (this.missedMs ?? 0)) this.missedMs = undefined
  }
}

/** Identifies an attempt in the history. */
export function toText(run: Pick<Run, 'scheduledMs' | 'cause' | 'attempt'>): string {
  return `${run.scheduledMs} ${run.cause} #${run.attempt}`
}
