/**
 * Runs a plan on a simulated cluster and on the model, and compares them after each step. Handlers run
 * until the plan ends them, and wall clocks jump over the time between ticks.
 *
 * The rules leave open which instance takes a run or restores the job, and how long a backoff or a
 * jitter lasts. The model takes these from the product.
 */

import { expect } from '@jest/globals'
import { findJobProblems } from '../../../doctor/job-checks.js'
import type { JobRecord } from '../../../recipes/cron/store/job.js'
import { toRowId } from '../../../recipes/cron/store/rows.js'
import { computeStartMs } from '../../../recipes/cron/store/ticks.js'
import { type Coordinator, Cron, Inspector, type RunContext } from '../../../recipes/index.js'
import { CoordinatorSimulation } from '../../support/simulated-cluster/coordinator-simulation.js'
import type { Worker } from '../../support/simulated-cluster/recipe-simulation.js'
import { type InstanceModel, JobModel, listTicks, type Row } from './model.js'
import { type Declaration, HOUR_MS, type Plan, type Settings, type Step, toText } from './plans.js'

interface Instance extends InstanceModel {
  readonly app: Coordinator
  readonly worker: Worker
}

/** A call of the handler that has not ended. */
interface Call {
  readonly instance: Instance
  readonly part: number
  readonly position: number
  end(error?: Error): void
}

/** Retries come due after the jitter, and before the next tick. */
const BACKOFF = { backoffMinMs: HOUR_MS / 3, backoffMaxMs: HOUR_MS / 3 }
const INSTANCES_MAX = 3
/** A job remembers 16 earlier declarations. */
const VERSIONS_MAX = 16
/** No step takes longer, apart from its jumps. */
const STEP_MS_MAX = 30_000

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
  readonly #versions: Declaration[] = []
  readonly #instances: Instance[] = []
  readonly #beginMs: number
  #model: JobModel
  #calls: string[][] = [[], []]
  readonly #active = new Set<Call>()
  /** The instance that misses the current step. */
  #lagging: Instance | undefined
  #hasLackedNodes = false
  #skippedMs = 0
  #retryAtMs = 0
  #backfills = 0
  #pauses = 0
  #unhandledChanges = 0

  constructor(sim: CoordinatorSimulation, settings: Settings) {
    this.#sim = sim
    this.#settings = settings
    this.#operator = sim.worker('operator')
    this.#inspector = new Inspector(this.#operator.client)
    this.#cron = new Cron(this.#operator.client, 'orders', { prefix: 'conclave/cron' })
    this.#skipTo(this.#hourMs + 1.5 * HOUR_MS)
    this.#beginMs = this.#nowMs
    this.#model = this.#createModel()
  }

  async begin(): Promise<void> {
    const first = this.#pickVersion(this.#settings.version)
    for (let i = 0; i < this.#settings.nodes; i++) await this.#start(first)
    if (this.#settings.form === 'declared') return
    await this.#change(first)
    await this.#sim.settle(this.#cron.put({ name: 'source' }))
  }

  async take(step: Step): Promise<void> {
    // A part without a node is forgotten after a day, which the model does not know.
    if (this.#settings.nodes > 1 && this.#nowMs > this.#beginMs + 17 * HOUR_MS) return
    // The model dates a waiting run at the end of its step, and those of this step must come after it.
    await this.#sim.run(1)
    await this.#endJitter(STEP_MS_MAX)
    this.#model.advance(this.#nowMs)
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

  get #running(): Instance[] {
    return this.#instances.filter(({ isUp }) => isUp)
  }

  async #apply(step: Step): Promise<unknown> {
    const { kind, version, count } = step
    const [sim, model, cron] = [this.#sim, this.#model, this.#cron]
    const instance = this.#running[count % this.#running.length]
    const request = (cause: 'trigger' | 'chain' | 'backfill', times: number[]) => {
      for (const part of model.parts) for (const ms of times) part.add(cause, ms)
    }
    switch (kind) {
      case 'succeed':
      case 'fail': {
        const call = [...this.#active][count % this.#active.size]
        call?.end(kind === 'fail' ? new Error('no ink') : undefined)
        await sim.run(50)
        return call && this.#end(call, kind === 'fail' ? 'failure' : 'success')
      }
      case 'nextHour':
        await this.#endJitter(HOUR_MS)
        await this.#jumpTo(this.#hourMs + 0.9 * HOUR_MS)
        return this.#lag(step, () => this.#jumpTo(this.#hourMs + HOUR_MS))
      case 'endJitter':
        return this.#endJitter(HOUR_MS)
      case 'downtime': {
        for (const one of this.#running) await this.#stop(one, 'stop')
        const hours = count > 5 && this.#settings.nodes === 1 ? 30 : count
        return this.#skipTo(this.#hourMs + (hours + 0.5) * HOUR_MS)
      }
      case 'trigger':
        return this.#lag(step, async () =>
          request('trigger', [Number.parseInt(await sim.settle(cron.trigger('job')), 10)]),
        )
      case 'follow':
        if (instance === undefined || this.#settings.form !== 'put') return
        return request('chain', [Number.parseInt(await sim.settle(cron.trigger('source')), 10)])
      case 'backfill': {
        // Long ago, so that a time belongs to one backfill and its repairs.
        const toMs = this.#hourMs - 1_000 * HOUR_MS * ++this.#backfills
        request('backfill', listTicks(model.stored, toMs - count * HOUR_MS, toMs))
        return sim.settle(cron.backfill('job', toMs - count * HOUR_MS, toMs))
      }
      case 'rerun':
        return this.#rerun(count)
      case 'pause':
        model.setPause('call')
        this.#pauses++
        return sim.settle(cron.pause({ job: 'job' }))
      case 'resume':
        model.pause = undefined
        return this.#lag(step, () => sim.settle(cron.resume({ job: 'job' })))
      case 'cancel': {
        const runs = model.parts.reduce((sum, part) => sum + part.cancel(), 0)
        return expect(await sim.settle(cron.cancel('job'))).toBe(runs)
      }
      case 'start':
        return this.#start(model.stored)
      case 'deploy':
        // The old instance could start the second part before or after the change.
        if (this.#running.length === this.#settings.nodes - 1 && instance)
          return this.#start(model.stored)
        return this.#lag(step, () => this.#start(this.#pickVersion(version)))
      case 'change':
        // A record keeps four earlier schedules.
        if (instance === undefined && ++this.#unhandledChanges > 3) return
        return this.#lag(step, () => this.#change(this.#pickVersion(version), instance), instance)
      case 'remove':
        return this.#recreate(this.#pickVersion(version))
      case 'heal':
        return this.#heal()
      default:
        return instance && this.#stop(instance, kind)
    }
  }

  /** Two people repair a row at once. */
  async #rerun(position: number): Promise<void> {
    const { items, dropped } = await this.#readRows()
    const failed = items.filter(({ outcome }) => /failure|aborted|lost/.test(outcome))
    const rows = [
      ...failed.map((row) => ({ row, times: [row.scheduledMs] })),
      ...dropped
        .map((row) => ({ row, times: listTicks(this.#model.stored, row.fromMs - 1, row.toMs) }))
        .filter(({ row, times }) => row.cause !== 'cancelled' && row.count === times.length)
        .filter(({ row, times }) => row.fromMs === times[0] && row.toMs === times.at(-1)),
    ].filter(({ times }) => !times.some((ms) => this.#model.revived.has(ms)))
    const { row, times = [] } = rows[position % rows.length] ?? {}
    if (row === undefined) return
    const calls = [1, 2].map(() => new Inspector(this.#operator.client).rerun('job', toRowId(row)))
    const [first, second] = await this.#sim.settle(Promise.all(calls))
    const parts = this.#model.parts.filter((_, i) => !row.lane || Number(row.lane) === i)
    const left = new Set(parts.flatMap((part) => part.rerun(times)))
    expect(first!.runs + second!.runs).toBe(left.size)
  }

  #pickVersion(version: Step['version'] = 0): Declaration {
    const versions = this.#versions
    if (typeof version === 'number') return versions.at(-1 - version) ?? versions[0]!
    if (versions.length === VERSIONS_MAX) return versions.at(-1)!
    const toMs = (hours?: number) => hours && this.#hourMs + hours * HOUR_MS
    const { when = versions.at(-1)!.when, bounds, options } = version
    const next = {
      ...versions.at(-1),
      ...options,
      ...(bounds && {
        startMs: toMs(bounds[0]),
        endMs: toMs((bounds[0] ?? 0) + bounds[1]! + 0.25) || undefined,
      }),
      when: typeof version.when === 'number' ? toMs(version.when) : when,
      data: versions.length,
    }
    if (next.catchUp !== 'one' && next.catchUp !== 'all') delete next.windowMs
    // Several late ticks would race with the end of the run that they cancel.
    if (next.overlap === 'cancel-other') next.catchUpMax = 1
    const hasParts = this.#settings.nodes > 1
    if (hasParts) delete next.windowMs
    // The model knows neither a change of the limits of a repeating schedule alone, nor one of runsMax.
    const same = versions.find((one) => one.when === next.when)
    const bounded = typeof next.when === 'number' ? [] : (['startMs', 'endMs'] as const)
    for (const key of ['runsMax', ...bounded] as const)
      if (same) Object.assign(next, { [key]: same[key] })
    versions.push(next as Declaration)
    return versions.at(-1)!
  }

  #toOptions({ when: _when, ...options }: Declaration) {
    const { nodes, historyMax } = this.#settings
    return {
      ...{ ...options, nodes, historyMax, historyAgeMs: 1e11 },
      ...(options.catchUp === 'skip' && { graceMs: HOUR_MS / 6 }),
      ...(options.attemptsMax !== undefined && BACKOFF),
    }
  }

  async #change(job: Declaration, instance?: Instance): Promise<void> {
    if (this.#settings.form === 'declared')
      return instance && void (await this.#declare(instance, job, 'reschedule'))
    const time = typeof job.when === 'number' ? { runAtMs: job.when } : { schedule: job.when }
    const after = { job: 'source' }
    await this.#sim.settle(this.#cron.put({ name: 'job', ...time, after, ...this.#toOptions(job) }))
    this.#model.store(job)
  }

  async #declare(instance: Instance, job: Declaration, call: 'schedule' | 'reschedule') {
    const time = typeof job.when === 'number' ? new Date(job.when) : job.when
    const handler = this.#createHandler(instance)
    const cron = await this.#sim.settle(
      instance.app[call]('job', time, handler, this.#toOptions(job)),
    )
    this.#model.declare(instance, job, call === 'reschedule')
    return cron
  }

  async #recreate(job: Declaration): Promise<void> {
    const [instances, sim] = [this.#instances, this.#sim]
    if (!instances.every(({ isUp }) => isUp) || instances.length === 0) return
    if (this.#model.pause || this.#model.parts.some(({ open }) => open.length > 0)) return
    if (this.#settings.form === 'put') await sim.settle(this.#cron.remove('job'))
    else await sim.settle(Promise.all(instances.map(({ app }) => app.unschedule('job'))))
    this.#calls = [[], []]
    this.#model = this.#createModel()
    for (const instance of instances) delete instance.declared
    for (const instance of instances) await this.#change(job, instance)
  }

  async #start(job: Declaration): Promise<void> {
    if (this.#instances.length === INSTANCES_MAX) return
    const name = `i${this.#sim.workers.length}`
    const instance = { ...this.#sim.createInstance(name, { closeTimeoutMs: 500 }), isUp: true }
    instance.worker.clock.stepWall(this.#skippedMs)
    this.#instances.push(instance)
    const isDeclared = this.#settings.form === 'declared'
    const cron = isDeclared
      ? await this.#declare(instance, job, 'schedule')
      : await this.#sim.settle(instance.app.schedule('idle', '@manually', () => {}))
    if (!isDeclared) cron.handle('job', this.#createHandler(instance)).handle('source', () => {})
    cron.on('retried', ({ retryAtMs }) => {
      this.#retryAtMs = retryAtMs
    })
    this.#unhandledChanges = 0
    if (this.#lagging === undefined) await this.#settle(500)
  }

  async #stop(instance: Instance, how: 'stop' | 'crash' | 'cut'): Promise<void> {
    const calls = [...this.#active].filter((call) => call.instance === instance)
    // Runs that are handed over one by one start again in any order.
    if (how === 'stop' && calls.length > 1 && this.#running.length > 1)
      return this.#stop(instance, 'crash')
    instance.isUp = false
    this.#hasLackedNodes ||= this.#running.length < this.#settings.nodes
    if (how !== 'cut') this.#instances.splice(this.#instances.indexOf(instance), 1)
    if (how === 'stop') await this.#sim.settle(instance.app.close())
    else this.#sim[how === 'cut' ? 'cut' : 'kill'](instance.worker)
    await this.#sim.run(how === 'stop' ? 10 : 11_000)
    this.#model.advance(this.#nowMs)
    for (const call of calls) this.#end(call, how === 'stop' ? 'aborted' : 'lost')
    await this.#settle(200)
  }

  /** Lets one instance that was cut off register again. */
  async #heal(): Promise<void> {
    const instance = this.#instances.find(({ isUp }) => !isUp)
    if (instance === undefined) return
    instance.isUp = true
    await this.#reconnect()
    this.#unhandledChanges = 0
  }

  async #reconnect(): Promise<void> {
    this.#sim.heal()
    for (const { isUp, worker } of this.#instances) if (!isUp) this.#sim.cut(worker)
    await this.#sim.run(6_000)
  }

  /** Makes an instance other than `caller` miss an action, for long enough that another stands in. */
  async #lag({ lag, count }: Step, act: () => Promise<unknown>, caller?: Instance) {
    const others = this.#running.filter((one) => one !== caller)
    const instance = others[count % others.length]
    if (lag === undefined || instance === undefined) return act()
    this.#lagging = instance
    if (lag === 'cut') this.#sim.cut(instance.worker)
    else instance.worker.clock.block()
    await act()
    await this.#sim.run(2_100)
    this.#lagging = undefined
    if (lag === 'cut') return this.#reconnect()
    instance.worker.clock.unblock()
    return this.#sim.run(1_100)
  }

  #createHandler(instance: Instance) {
    return ({ scheduledMs, attempt, lane, data, signal }: RunContext) =>
      new Promise<void>((resolve, reject) => {
        const part = Number(lane)
        const text = toText({ scheduledMs, attempt, cause: '' }, `version ${data}`)
        const end = (error?: Error) => {
          this.#active.delete(call)
          if (error) reject(error)
          else resolve()
        }
        const call = { instance, part, position: this.#calls[part]!.push(text) - 1, end }
        this.#active.add(call)
        signal.addEventListener('abort', () => end(signal.reason))
      })
  }

  #end(call: Call, outcome: 'success' | 'failure' | 'aborted' | 'lost'): void {
    this.#active.delete(call)
    const wasPaused = this.#model.pause
    this.#model.parts[call.part]!.end(call.position, outcome, this.#retryAtMs)
    if (this.#model.pause !== wasPaused) this.#pauses++
  }

  #createModel(): JobModel {
    return new JobModel(this.#nowMs, this.#settings.nodes, this.#instances, computeDelayMs)
  }

  /** Jumps to the start of this hour's tick, if that is at most `withinMs` away. */
  async #endJitter(withinMs: number): Promise<void> {
    // The delay is the same for all versions with jitter.
    const startMs = this.#hourMs + computeDelayMs({ jitterMs: HOUR_MS / 12 }, this.#hourMs)
    const hasJitter = this.#versions.some(({ jitterMs }) => jitterMs)
    if (hasJitter && startMs > this.#nowMs && startMs < this.#nowMs + withinMs)
      await this.#jumpTo(startMs)
  }

  async #jumpTo(ms: number): Promise<void> {
    this.#skipTo(ms)
    await this.#settle(1_100)
  }

  #skipTo(ms: number): void {
    const byMs = ms - this.#nowMs
    this.#skippedMs += byMs
    for (const { clock } of this.#sim.workers) clock.stepWall(byMs)
  }

  /** Gives the instances time to do all that they can, and has the model do the same. */
  async #settle(ms: number): Promise<void> {
    const model = this.#model
    await this.#sim.run(ms)
    model.advance(this.#nowMs)
    const restorers = model.listRestorers()
    if (restorers.length > 0) {
      const kv = await this.#sim.settle(
        this.#operator.client.kv.get('conclave/cron/orders/jobs/job'),
      )
      const { data, declaration } = kv!.json<JobRecord>()
      const isWriter = ({ declared, byReschedule }: InstanceModel) =>
        declared!.data === data && byReschedule === (declaration!.atMs !== undefined)
      const writer = restorers.find(isWriter) ?? restorers[0]!
      model.store(writer.declared!, writer)
    }
    model.settle()
  }

  #readRows() {
    return this.#sim.settle(this.#inspector.runs('orders/job', { limit: 1_000 }))
  }

  async #compare(): Promise<void> {
    const { parts, stored, pause } = this.#model
    const job = await this.#sim.settle(this.#inspector.job('orders/job'))
    const problems = findJobProblems(job, this.#nowMs).flatMap((one) => (one ? one.problem : []))
    const has = (pattern: RegExp) => problems.some((problem) => pattern.test(problem))
    const views = parts.map((part) => part.describe())
    // A later success of another part makes up for a part that has had no node.
    const all = views.flatMap((view) => view.rows)
    const successMs = this.#hasLackedNodes ? findLatestMs(all, /success/) : 0
    const standing = (actualMs = 0, times: number[]) =>
      parts.length > 1 && [0, ...times].includes(actualMs)
        ? Math.max(actualMs, ...times.filter((ms) => ms < successMs))
        : actualMs
    // A lost run shows even then, until an instance records it.
    const failuresMs = views.flatMap((view) =>
      [/failure|aborted/, /lost/].map((outcome) => findLatestMs(view.standing, outcome)),
    )
    const missedMs = views.map((view) => findLatestMs(view.standing, /late/))
    expect({
      version: job.job.data,
      calls: this.#calls.slice(0, parts.length),
      running: job.running.length,
      waiting: job.waiting,
      failureMs: standing(has(/^(failing|last run)/) ? job.last?.scheduledMs : 0, failuresMs),
      missedMs: standing(has(/^missed/) ? job.missed?.toMs : 0, missedMs),
      pause: has(/^paused after a failure/) ? 'failure' : job.paused && 'call',
      isRetrying: has(/^retrying/),
      isStuck: parts.every(({ hasNode }) => hasNode) && has(/^(late by|will not run|a part)/),
    }).toEqual({
      version: stored.data,
      calls: parts.map(({ calls }) => calls),
      running: parts.flatMap(({ active }) => active).length,
      waiting: views.reduce((sum, { waiting }) => sum + waiting, 0),
      failureMs: Math.max(...failuresMs),
      missedMs: Math.max(...missedMs),
      pause,
      isRetrying: parts.some(({ open }) => open.some((run) => run.attempt - run.losses > 2)),
      isStuck: false,
    })
    if (this.#settings.historyMax < 1_000) return
    const { items, dropped } = await this.#readRows()
    const rows = all.flatMap((row) =>
      row.isDropped ? [] : toText(row as Required<Row>, row.outcome),
    )
    expect(items.map((run) => toText(run, run.outcome)).sort()).toEqual(rows.sort())
    // The rows of pauses last for seven pauses.
    const isKept = (cause: string) => cause !== 'paused' || this.#pauses <= 7
    const causes = dropped.flatMap(({ cause, count, lane }) =>
      Array<string>(count * (cause === 'paused' && !lane ? parts.length : 1)).fill(cause),
    )
    const expected = all.flatMap((row) => (row.isDropped ? row.outcome : []))
    expect(causes.filter(isKept).sort()).toEqual(expected.filter(isKept).sort())
    const history = await this.#sim.settle(this.#cron.history('job', { limit: 1_000 }))
    expect(history.length).toBe(rows.length)
  }
}

function findLatestMs(rows: readonly Row[], outcome: RegExp): number {
  return Math.max(0, ...rows.map((row) => (outcome.test(row.outcome) ? row.scheduledMs : 0)))
}

function computeDelayMs({ jitterMs }: Pick<Declaration, 'jitterMs'>, tickMs: number): number {
  const ticks = { next: () => undefined, previous: () => undefined }
  const delayMs = computeStartMs({ name: 'job', jitterMs }, ticks, tickMs) - tickMs
  if (!(delayMs >= 0 && delayMs <= (jitterMs ?? 0))) throw new Error(`The jitter is ${delayMs} ms.`)
  return delayMs
}
