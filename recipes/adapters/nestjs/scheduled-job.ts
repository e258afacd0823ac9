/** The job of one `@Cron()`: runs the method, and lets the application stop, start and read it. */

import type { LoggerService } from '@nestjs/common'
import { ConclaveError, type Timer } from '../../../client/index.js'
import { checkObject, messageOf } from '../../../client/internal.js'
import type { Coordinator } from '../../coordinator/coordinator.js'
import { CoordinatorKeys, encodeName } from '../../coordinator/keys.js'
import { chooseScope } from '../../coordinator/options.js'
import { hasCode } from '../../core/errors.js'
import { Cron } from '../../cron/cron.js'
import type { RunRecord } from '../../cron/store/records.js'
import { listUpcomingTicks } from '../../cron/store/ticks.js'
import type { RunContext } from '../../cron/worker/run-context.js'
import { type CronOptions, type CronTime, toSchedule, toTicks } from './cron-job.js'
import { callContext, type Declarations } from './decorators.js'
import type { FoundMethod } from './find-methods.js'
import { type Handle, runToEnd } from './lazy-results.js'

/** A `Date` that also has three conversions of Luxon's `DateTime`, which `@nestjs/schedule` returns. */
export type TickDate = Date & { toJSDate(): Date; toISO(): string; toMillis(): number }

/**
 * A job from `SchedulerRegistry`. As in `@nestjs/schedule`, `start`, `stop` and the state concern
 * this replica. `pause`, `resume`, `trigger` and `history` concern all, and have the errors of `Cron`.
 */
export class ScheduledJob {
  readonly name: string
  readonly #app: Coordinator
  readonly #method: FoundMethod<unknown>
  readonly #logger: LoggerService
  #time: CronTime
  #options: CronOptions
  #state: 'active' | 'delayed' | 'stopped'
  #isOpen = false
  #delay: Timer | undefined
  /** The node, while it has the job's handler. */
  #node: Cron | undefined
  #declaring: Promise<unknown> = Promise.resolve()
  /** The last time in which the job was stopped, in milliseconds since 1970. */
  #stopped = { fromMs: 0, toMs: 0 }
  #lastMs: number | undefined
  #runningCount = 0

  /** @internal */
  constructor(
    app: Coordinator,
    method: FoundMethod<Declarations['conclave:cron']>,
    logger: LoggerService,
  ) {
    this.name = String(method.name)
    this.#app = app
    this.#method = method
    this.#logger = logger
    this.#time = method.declaration.time
    this.#options = method.declaration.options
    this.#state = (this.#options.initialDelay ?? 0) > 0 ? 'delayed' : 'active'
    if (this.#options.disabled) this.stop()
  }

  /** Whether this replica takes part in the job. */
  get isActive(): boolean {
    return this.#state === 'active' && !this.#app.closed
  }

  /** Whether the method is running on this replica. */
  get isCallbackRunning(): boolean {
    return this.#runningCount > 0
  }

  /** The schedule from `@Cron()` or {@link setTime}. */
  get cronTime(): { readonly source: CronTime; readonly timeZone?: string | undefined } {
    return { source: this.#time, timeZone: this.#options.timeZone }
  }

  /**
   * Lets this replica take part from the next tick on. Logs a failure. Idempotent.
   *
   * Also enables a `disabled` job. Does not call the method for earlier ticks, unless the job has
   * `catchUp`.
   */
  start(): void {
    if (this.#state === 'active') return
    if (this.#state === 'stopped') this.#stopped.toMs = this.#app.client.clock.wall()
    this.#state = 'active'
    this.#declareInBackground()
  }

  /** Leaves the job to the other replicas. A run that has started continues. Idempotent. */
  stop(): void {
    if (this.#state === 'stopped') return
    this.#state = 'stopped'
    this.#stopped = { fromMs: this.#app.client.clock.wall(), toMs: 0 }
    this.#delay?.cancel()
    this.#removeHandler()
  }

  /**
   * Changes the schedule for all replicas while this one runs, as a deploy would.
   *
   * On a stopped job, the change takes effect at the next {@link start}.
   *
   * @param time such as a `CronTime` of the package `cron`. Default zone: the job's.
   * @throws {ConclaveError} `invalid-argument`.
   */
  setTime(time: ScheduledJob['cronTime']): void {
    checkObject(time, 'The argument of setTime()', "{ source: '0 6 * * *' }")
    const { source, timeZone } = time
    const { utcOffset: _, ...others } = this.#options
    const options = timeZone ? { ...others, timeZone } : this.#options
    toTicks(this.#storedName, source, options)
    this.#time = source
    this.#options = options
    this.#declareInBackground()
  }

  /** Returns the tick that this replica has started last, or null. */
  lastDate(): Date | null {
    return this.#lastMs === undefined ? null : new Date(this.#lastMs)
  }

  /** Returns the next tick of {@link cronTime}. @throws {ConclaveError} `not-found`. */
  nextDate(): TickDate {
    const [next] = this.nextDates(1)
    if (next !== undefined) return next
    const message = `The job '${this.name}' has no next tick. Call nextDates() if that is expected.`
    throw new ConclaveError('not-found', message)
  }

  /** Returns up to `count` next ticks of {@link cronTime}. Default: 1. */
  nextDates(count = 1): TickDate[] {
    const ticks = toTicks(this.#storedName, this.#time, this.#options)
    return listUpcomingTicks(ticks, this.#app.client.clock.wall(), count).map(toTickDate)
  }

  /** Calls the method here and now. Unlike {@link trigger}, it ignores other runs, and stores none. */
  fireOnTick(): Promise<void> {
    return this.#call(new AbortController())
  }

  /** Stops the ticks on all replicas until {@link resume}, even across restarts. */
  async pause(): Promise<void> {
    await this.#openGroup().pause({ job: this.#method.name })
  }

  /** Ends a {@link pause}. */
  async resume(): Promise<void> {
    await this.#openGroup().resume({ job: this.#method.name })
  }

  /** Starts a run on one replica, and returns its name in the history. */
  async trigger(): Promise<string> {
    return this.#openGroup().trigger(this.#method.name)
  }

  /** Returns the finished runs of all replicas, newest first. `limit` defaults to 20. */
  async history(options: { readonly limit?: number | undefined } = {}): Promise<RunRecord[]> {
    return this.#openGroup().history(this.#method.name, options)
  }

  /** @internal Lets the job run, once the application has started. */
  open(): Promise<void> {
    this.#isOpen = true
    if (this.#state === 'delayed')
      this.#delay = this.#app.client.clock.after(this.#options.initialDelay!, () => this.start())
    return this.#declare()
  }

  /** @internal The coordinator stops the job itself. */
  close(): void {
    this.#isOpen = false
    this.#node = undefined
    this.#delay?.cancel()
  }

  get #storedName(): string {
    return encodeName(this.#method.name)
  }

  /** Returns a `Cron` that only manages jobs, and needs no closing. */
  #openGroup(): Cron {
    const { client, service, prefix } = this.#app
    const group = chooseScope(service, this.#options)
    return new Cron(client, group, { prefix: new CoordinatorKeys(prefix).cron })
  }

  #declareInBackground(): void {
    this.#declare().catch((error) => {
      this.stop()
      if (!hasCode(error, 'closed')) this.#logger.error(messageOf(error))
    })
  }

  /** Declares the current schedule if the job is active, after all earlier calls. */
  async #declare(): Promise<void> {
    if (!this.#isOpen) return
    const declared = this.#declaring.then(async () => {
      if (this.#state !== 'active') return
      const [when, options] = toSchedule(this.#time, this.#options)
      this.#removeHandler()
      this.#node = await this.#app.schedule(this.#method.name, when, this.#run, options)
      if (this.#state !== 'active') this.#removeHandler()
    })
    this.#declaring = declared.catch(() => {})
    await declared.catch((cause) => {
      if (!(cause instanceof ConclaveError)) throw cause
      const message = `@Cron() of ${this.#method.label}: ${cause.message}`
      throw new ConclaveError(cause.code, message, { cause })
    })
  }

  #removeHandler(): void {
    this.#node?.removeHandler(this.#storedName)
    this.#node = undefined
  }

  readonly #run = async (run: RunContext): Promise<void> => {
    const { fromMs, toMs } = this.#stopped
    const wasStopped = fromMs < run.scheduledMs && run.scheduledMs < toMs
    if (wasStopped && run.attempt === 1 && this.#options.catchUp === undefined)
      return run.log('The method was not called: the job was stopped when this tick was due.')
    this.#lastMs = run.scheduledMs
    try {
      await callContext.run({ run }, () => this.#call(run))
    } catch (error) {
      this.#logger.error(error)
      throw error
    }
  }

  async #call(handle: Handle): Promise<void> {
    this.#runningCount++
    try {
      await runToEnd(this.#method.call(), handle)
    } finally {
      this.#runningCount--
    }
  }
}

function toTickDate(ms: number): TickDate {
  const date = new Date(ms)
  return Object.assign(date, {
    toJSDate: () => new Date(ms),
    toISO: () => date.toISOString(),
    toMillis: () => ms,
  })
}
