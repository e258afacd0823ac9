/** Fixture for cron tests: cron nodes on a simulated cluster, and a record of all handler calls. */

import type { Log } from '../../../client/index.js'
import type { CronEvents } from '../../../recipes/cron/worker/events.js'
import { Cron, type CronJob, type CronOptions, type RunContext } from '../../../recipes/index.js'
import { RecipeSimulation, type Worker } from './recipe-simulation.js'

/** A worker that runs a cron node. */
export interface CronNode {
  readonly worker: Worker
  readonly cron: Cron
  /** Events that the cron node has emitted, in order. */
  readonly reported: { readonly name: keyof CronEvents; readonly event: unknown }[]
}

/** A call to a job handler. `startMs` and `endMs` are times on the clock that all workers share. */
export interface HandlerCall {
  readonly job: string
  readonly node: string
  readonly lane: string
  readonly scheduledMs: number
  readonly attempt: number
  readonly fencingToken: number
  readonly startMs: number
  endMs: number | undefined
  /** The context of the run, valid until the handler has finished. */
  readonly context: RunContext
}

const EVENT_NAMES: readonly (keyof CronEvents)[] = [
  'started',
  'finished',
  'retried',
  'skipped',
  'missed',
  'recovered',
  'member',
  'clock-stepped',
  'clock-skew',
  'reconnected',
  'error',
]

/** A simulated cluster with cron nodes. */
export class CronSimulation extends RecipeSimulation {
  readonly calls: HandlerCall[] = []
  /** Warnings of the clients that {@link createUnheardCron} has created. */
  readonly logged: string[] = []

  /** Creates a `Cron` without listeners, whose client logs to {@link logged}. */
  createUnheardCron(name: string, options: CronOptions = {}): Cron {
    const warn = (message: string) => this.logged.push(message)
    const log: Log = { debug() {}, info() {}, warn, error: warn, child: () => log }
    return new Cron(this.worker(name, log).client, 'g', { node: name, ttlSeconds: 5, ...options })
  }

  /**
   * Creates a cron node.
   *
   * @param jobs duration of a run in milliseconds, for each job that the node handles.
   */
  createNode(
    name: string,
    jobs: Readonly<Record<string, number>> = {},
    options: CronOptions = {},
  ): CronNode {
    const worker = this.worker(name)
    const cron = new Cron(worker.client, 'g', { node: name, ttlSeconds: 5, ...options })
    const reported: CronNode['reported'] = []
    for (const kind of EVENT_NAMES) cron.on(kind, (event) => reported.push({ name: kind, event }))
    for (const [job, ms] of Object.entries(jobs))
      cron.handle(job, (context) =>
        this.record(worker, context, () => this.sleep(worker, ms, context.signal)),
      )
    return { worker, cron, reported }
  }

  /** Creates and starts a node. */
  async startNode(
    name: string,
    jobs: Readonly<Record<string, number>> = {},
    options: CronOptions = {},
  ): Promise<CronNode> {
    const node = this.createNode(name, jobs, options)
    await this.settle(node.cron.start())
    return node
  }

  /** Runs the work of a handler and records the call. */
  async record(worker: Worker, context: RunContext, work: () => unknown): Promise<void> {
    const { job, lane, scheduledMs, attempt, fencingToken } = context
    const startMs = this.now
    const call: HandlerCall = {
      ...{ job, lane, scheduledMs, attempt, fencingToken, startMs, context },
      node: worker.name,
      endMs: undefined,
    }
    this.calls.push(call)
    try {
      await work()
    } finally {
      call.endMs = this.now
    }
  }

  /** Resolves after `ms` on the worker's clock, or when the signal is aborted. */
  sleep(worker: Worker, ms: number, signal?: AbortSignal): Promise<void> {
    if (ms === 0) return Promise.resolve()
    return new Promise((resolve) => {
      const timer = worker.clock.after(ms, resolve)
      signal?.addEventListener('abort', () => {
        timer.cancel()
        resolve()
      })
    })
  }

  put(node: CronNode, job: CronJob): Promise<boolean> {
    return this.settle(node.cron.put(job))
  }

  /** Returns the scheduled time of each handler call for a job, in seconds since 1970. */
  ticks(job: string): number[] {
    return this.calls
      .filter((call) => call.job === job)
      .map(({ scheduledMs }) => scheduledMs / 1_000)
  }

  /** Returns the events with this name that a node has emitted. */
  eventsOf<K extends keyof CronEvents>({ reported }: CronNode, kind: K): CronEvents[K][] {
    return reported.filter(({ name }) => name === kind).map(({ event }) => event as CronEvents[K])
  }

  /** Current wall-clock time in milliseconds since 1970. */
  get wallMs(): number {
    return this.members.clock.wall()
  }
}
