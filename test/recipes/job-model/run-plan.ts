/**
 * Runs a plan on a simulated cluster and on the model, and compares them after each step. Handlers run
 * until the plan ends them, and wall clocks jump over the time between ticks.
 */

import { expect } from '@jest/globals'
import { toRowId } from '../../../recipes/cron/store/rows.js'
import { type Coordinator, Cron, Inspector, type RunContext } from '../../../recipes/index.js'
import { findJobProblems } from '../../../recipes/inspect/checks/job-checks.js'
import { CoordinatorSimulation } from '../../support/simulated-cluster/coordinator-simulation.js'
import type { Worker } from '../../support/simulated-cluster/recipe-simulation.js'
import { Model, toText } from './model.js'
import { HOUR_MS, type Plan, type Settings, type Step, type When } from './plans.js'

/** Retries come due between two ticks, and no run expires. */
const COMMON = { backoffMinMs: HOUR_MS / 6, backoffMaxMs: HOUR_MS / 6, historyAgeMs: 1e11 }

/** @throws if the product and the model differ. */
export async function runPlan({ settings, steps }: Plan): Promise<void> {
  const sim = await CoordinatorSimulation.start()
  try {
    const world = new World(sim, settings)
    await world.begin()
    for (const step of steps) await world.take(step)
  } finally {
    await sim.stop()
  }
}

class World {
  readonly #sim: CoordinatorSimulation
  readonly #settings: Settings
  readonly #operator: Worker
  readonly #inspector: Inspector
  readonly #cron: Cron
  readonly #options: object
  readonly #createModel: () => Model
  #model: Model
  #when: string | number
  #instance: { worker: Worker; app: Coordinator; cron: Cron } | undefined
  #skippedMs = 0
  #retryAtMs = 0
  #backfills = 0
  #pauses = 0
  #changes = 0
  #unhandledChanges = 0
  readonly #calls: string[] = []
  /** End the active runs, oldest first. */
  readonly #active = new Set<(error?: Error) => void>()

  constructor(sim: CoordinatorSimulation, settings: Settings) {
    this.#sim = sim
    this.#settings = settings
    this.#operator = sim.worker('operator')
    this.#inspector = new Inspector(this.#operator.client)
    this.#cron = new Cron(this.#operator.client, 'orders', { prefix: 'conclave/cron' })
    this.#skipTo(this.#hourMs + 1.5 * HOUR_MS)
    const { endHours = 1_000, options } = settings
    const endMs = this.#hourMs + (endHours + 0.25) * HOUR_MS
    const grace = options.catchUp === 'skip' && { graceMs: HOUR_MS / 6 }
    const hasRetries = options.attemptsMax !== undefined
    this.#options = {
      ...options,
      ...grace,
      ...(hasRetries ? COMMON : { historyAgeMs: 1e11 }),
      endMs,
    }
    this.#when = this.#toWhen(settings.when)
    this.#createModel = () => new Model(settings, this.#nowMs, endMs)
    this.#model = this.#createModel()
  }

  async begin(): Promise<void> {
    await this.#start()
    if (this.#settings.form === 'declared') return
    await this.#store()
    await this.#sim.settle(this.#cron.put({ name: 'source' }))
  }

  async take(step: Step): Promise<void> {
    await this.#apply(step)
    await this.#settle(100)
    await this.#compare()
  }

  get #nowMs(): number {
    return this.#operator.clock.wall()
  }

  get #hourMs(): number {
    return this.#nowMs - (this.#nowMs % HOUR_MS)
  }

  async #apply({ kind, when, count }: Step): Promise<unknown> {
    const [sim, model, cron, instance] = [this.#sim, this.#model, this.#cron, this.#instance]
    model.advance(this.#nowMs)
    switch (kind) {
      case 'succeed':
      case 'fail': {
        const [end] = this.#active
        if (end === undefined) return
        end(kind === 'fail' ? new Error('no ink') : undefined)
        await sim.run(50)
        return model.finish(kind === 'fail' ? 'failure' : 'success', this.#retryAtMs)
      }
      case 'nextHour':
        this.#skipTo(Math.max(this.#nowMs, this.#hourMs + HOUR_MS / 2) + HOUR_MS / 5)
        await this.#settle(1_100)
        this.#skipTo(this.#hourMs + HOUR_MS)
        return this.#settle(1_100)
      case 'trigger': {
        const run = await sim.settle(cron.trigger('job'))
        return model.request('trigger', [Number.parseInt(run, 10)])
      }
      case 'follow': {
        if (instance === undefined || this.#settings.form !== 'put') return
        const run = await sim.settle(cron.trigger('source'))
        return model.request('chain', [Number.parseInt(run, 10)])
      }
      case 'backfill': {
        // Long ago, so that a time belongs to one backfill and its repairs.
        const toMs = this.#hourMs - 1_000 * HOUR_MS * ++this.#backfills
        model.request('backfill', model.listTicks(toMs - count * HOUR_MS, toMs))
        return sim.settle(cron.backfill('job', toMs - count * HOUR_MS, toMs))
      }
      case 'pause':
        model.pause()
        this.#pauses++
        return sim.settle(cron.pause({ job: 'job' }))
      case 'resume':
        model.isPaused = false
        return sim.settle(cron.resume({ job: 'job' }))
      case 'cancel':
        return expect(await sim.settle(cron.cancel('job'))).toBe(model.cancel())
      case 'rerun':
        return this.#rerun(count)
      case 'change':
        // A record keeps four earlier schedules.
        if (instance === undefined && ++this.#unhandledChanges > 4) return
        this.#changes++
        this.#when = this.#toWhen(when)
        return this.#store()
      case 'remove':
        if (instance === undefined || model.active.length > 0 || model.isPaused) return
        if (this.#settings.form === 'put') await sim.settle(cron.remove('job'))
        else await sim.settle(instance.app.unschedule('job'))
        this.#calls.length = 0
        this.#when = this.#toWhen(when)
        this.#model = this.#createModel()
        this.#model.isUp = true
        return this.#store()
      case 'start':
        return instance ?? this.#start()
      case 'downtime':
        await this.#stop('stop')
        return this.#skipTo(this.#hourMs + (count === 1 ? 30.5 : count + 0.5) * HOUR_MS)
      default:
        return this.#stop(kind)
    }
  }

  /** Two people repair a row at once. */
  async #rerun(position: number): Promise<void> {
    const { items, dropped } = await this.#readRows()
    const failed = items.filter(({ outcome }) => /failure|aborted|lost/.test(outcome))
    const list = (from: number, to: number) => this.#model.listTicks(from - 1, to)
    const rows = [
      ...failed.map((row) => ({ row, times: [row.scheduledMs] })),
      ...dropped
        .map((row) => ({ row, times: list(row.fromMs, row.toMs) }))
        .filter(({ row, times }) => row.cause !== 'cancelled' && row.count === times.length)
        .filter(({ row, times }) => row.fromMs === times[0] && row.toMs === times.at(-1)),
    ]
    const { row, times = [] } = rows[position % rows.length] ?? {}
    if (row === undefined) return
    const calls = [1, 2].map(() => new Inspector(this.#operator.client).rerun('job', toRowId(row)))
    const [first, second] = await this.#sim.settle(Promise.all(calls))
    expect(first!.runs + second!.runs).toBe(this.#model.rerun(times))
  }

  /** A declared job changes only when an instance declares it. */
  async #store(): Promise<void> {
    const [when, options] = [this.#when, this.#options]
    const isSingle = typeof when === 'number'
    if (this.#settings.form === 'put') {
      const time = isSingle ? { runAtMs: when } : { schedule: when }
      const after = { job: 'source' }
      await this.#sim.settle(this.#cron.put({ name: 'job', ...time, after, ...options }))
    } else if (this.#instance === undefined) return
    else {
      const time = isSingle ? new Date(when) : when
      await this.#sim.settle(this.#instance.app.reschedule('job', time, this.#handler, options))
    }
    this.#model.change(when)
  }

  async #start(): Promise<void> {
    const { app, worker } = this.#sim.createInstance(`i${this.#sim.workers.length}`, {
      closeTimeoutMs: 2_000,
    })
    worker.clock.stepWall(this.#skippedMs)
    const isDeclared = this.#settings.form === 'declared'
    const time = typeof this.#when === 'number' ? new Date(this.#when) : this.#when
    const cron = await this.#sim.settle(
      isDeclared
        ? app.schedule('job', time, this.#handler, this.#options)
        : app.schedule('idle', '@manually', () => {}),
    )
    if (isDeclared) this.#model.change(this.#when)
    else cron.handle('job', this.#handler).handle('source', () => {})
    cron.on('retried', ({ retryAtMs }) => {
      this.#retryAtMs = retryAtMs
    })
    this.#instance = { app, worker, cron }
    this.#unhandledChanges = 0
    this.#model.isUp = true
    await this.#settle(500)
  }

  async #stop(how: 'stop' | 'crash'): Promise<void> {
    const { app, worker } = this.#instance ?? {}
    if (app === undefined) return
    this.#instance = undefined
    if (how === 'stop') await this.#sim.settle(app.close())
    else this.#sim.kill(worker!)
    await this.#sim.run(how === 'stop' ? 10 : 11_000)
    this.#active.clear()
    this.#model.advance(this.#nowMs)
    this.#model[how]()
  }

  readonly #handler = ({ scheduledMs, attempt, signal }: RunContext) =>
    new Promise<void>((resolve, reject) => {
      const end = (error?: Error) => {
        this.#active.delete(end)
        if (error) reject(error)
        else resolve()
      }
      this.#calls.push(`${scheduledMs} #${attempt}`)
      this.#active.add(end)
      signal.addEventListener('abort', () => end(signal.reason))
    })

  #toWhen(when: When): string | number {
    return typeof when === 'string' ? when : this.#hourMs + when * HOUR_MS
  }

  #skipTo(ms: number): void {
    const byMs = ms - this.#nowMs
    this.#skippedMs += byMs
    for (const { clock } of this.#sim.workers) clock.stepWall(byMs)
  }

  async #settle(ms: number): Promise<void> {
    this.#model.advance(this.#nowMs)
    this.#model.settle()
    await this.#sim.run(ms)
  }

  #readRows() {
    return this.#sim.settle(this.#inspector.runs('orders/job', { limit: 1_000 }))
  }

  async #compare(): Promise<void> {
    const model = this.#model
    expect(this.#calls).toEqual(model.calls)
    const { rows, waiting, failureMs } = model.describe()
    const job = await this.#sim.settle(this.#inspector.job('orders/job'))
    const problems = findJobProblems(job, this.#nowMs).filter((one) => one !== false)
    const isFailing = problems.some(({ problem }) => /^(failing|last run)/.test(problem))
    expect({
      ...{ running: job.running.length, waiting: job.waiting, missedMs: job.missed?.toMs },
      failureMs: isFailing ? job.last?.scheduledMs : undefined,
    }).toEqual({ running: model.active.length, waiting, failureMs, missedMs: model.missedMs })
    if (this.#settings.options.historyMax! < 1_000) return
    const { items, dropped } = await this.#readRows()
    expect(items.map((run) => `${toText(run)} ${run.outcome}`).sort()).toEqual(rows.sort())
    const counts: Record<string, number> = {}
    for (const { cause, count } of dropped) counts[cause] = (counts[cause] ?? 0) + count
    // The rows of pauses last for seven pauses and four changes.
    const forgotten = (this.#pauses > 7 || this.#changes > 4) && { paused: 0 }
    expect({ ...counts, ...forgotten }).toEqual({ ...model.dropped, ...forgotten })
    expect((await this.#sim.settle(this.#cron.history('job', { limit: 1_000 }))).length).toBe(
      rows.length,
    )
  }
}
