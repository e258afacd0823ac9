/** The clock of coordinators in a test, which makes jobs and items due, and leases expire. */

import type { Client } from '../client/client.js'
import { describeValue } from '../client/describe-value.js'
import { ConclaveError, invalidArgument } from '../client/errors.js'
import { type Clock, nextTurn } from '../client/host/clock.js'
import {
  type Coordinator,
  Cron,
  type CronEvents,
  computeStartMs,
  createTicks,
  DEFAULTS,
  decodeName,
  encodeName,
  hasCode,
  type Name,
  type RunRecord,
} from '../recipes/internal.js'
import { SkippedTime } from './skipped-time.js'

/**
 * The time for the jobs, queue delays, backoff and rates of all replicas. It runs by itself. Moving
 * it affects no lease and no time limit, so locks stay held. It does not change `Date`.
 */
export interface TestClock {
  /** Returns the time, in milliseconds since 1970. */
  now(): number
  /**
   * Moves the clock to the next tick of a declared or dynamic job, and waits for its run, with all retries. Other jobs
   * that come due start too.
   *
   * @returns the finished run. If the handler has thrown, its `outcome` is `failure`.
   * @throws {ConclaveError} `not-found`: no replica has the job; `failed-precondition`: it is
   *   paused or has no next tick, or the tick is skipped; `closed`.
   */
  runNext(job: Name): Promise<RunRecord>
  /**
   * Moves the clock forward by `ms` milliseconds in one step. Before and after the step, the
   * replicas get time for their requests, but it does not wait for handlers. A job's `catchUp`
   * applies to the ticks in between, and the backoff of a retry that fails starts at the new time.
   *
   * @throws {ConclaveError} `invalid-argument`.
   */
  advance(ms: number): Promise<void>
  /**
   * Lets the leases of a replica expire now, as if its renewals had been lost for a whole TTL. Its
   * signals abort, and then the cluster frees its locks, leaderships, work and registration. The
   * signals of a paused replica abort when it resumes. It does not wait for the next holders.
   *
   * @throws {ConclaveError} `invalid-argument`: not a replica of this test; `unavailable`.
   */
  expireLease(replica: Coordinator): Promise<void>
}

interface DeclaredJob {
  readonly app: Coordinator
  readonly name: Name
  readonly cron: Promise<Cron | undefined>
}

interface Node {
  readonly app: Coordinator
  readonly cron: Cron
}

/** Interval at which a wait checks that a replica still has the job, in milliseconds. */
const CHECK_MS = 100
/**
 * Turns of the event loop in which the replicas finish what they have begun. A request to the test
 * cluster takes a few turns and no timer, so the speed of the machine does not matter.
 */
const SETTLE_TURNS = 500

/** Implements {@link TestClock}. */
export class JobClock implements TestClock {
  readonly skipped = new SkippedTime()
  readonly #clock: Clock
  readonly #jobs: DeclaredJob[] = []
  /** Connects as a replica does, but from a process that is not paused or isolated with it. */
  readonly #connectors = new Map<Coordinator, () => Client>()
  /** Wall clock minus monotonic clock, at the start. A later fake `Date` does not affect it. */
  readonly #offsetMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#offsetMs = clock.wall() - clock.now()
  }

  now(): number {
    return Math.floor(this.#clock.now() + this.#offsetMs) + this.skipped.totalMs
  }

  /** Call this when a replica has been created. */
  addReplica(app: Coordinator, connect: () => Client): void {
    this.#connectors.set(app, connect)
  }

  /** Call this when a replica declares a job. */
  addJob(app: Coordinator, name: Name, declared: Promise<Cron>): void {
    // A replica that starts after a step finds missed ticks too.
    const cron = declared.then(
      (one) => one.off('missed', ignore).on('missed', ignore),
      () => undefined,
    )
    this.#jobs.push({ app, name, cron })
  }

  async advance(ms: number): Promise<void> {
    if (!Number.isFinite(ms) || ms < 0)
      throw invalidArgument(`ms must be a number of at least 0, not ${describeValue(ms)}.`)
    // A delay starts when its dispatcher hears of it, which must be before the step.
    await this.#settle()
    await this.#skip(ms)
    await this.#settle()
  }

  async expireLease(app: Coordinator): Promise<void> {
    const connect = this.#connectors.get(app)
    if (connect === undefined)
      throw invalidArgument(`Pass app or a result of addReplica(), not ${describeValue(app)}.`)
    // The other replicas must be in line before this one can ask again.
    await this.#settle()
    const { renewals } = app.client.lease
    const ids = renewals.listLeases()
    app.client.clock.soon(() => renewals.expire(ids))
    await nextTurn(this.#clock)
    await using client = connect()
    for (const id of ids)
      await client.lease.revoke(id).catch((error) => {
        if (!hasCode(error, 'lease-not-found')) throw error
      })
    await this.#settle()
  }

  async runNext(job: Name): Promise<RunRecord> {
    const name = typeof job === 'string' ? job : decodeName(encodeName(job))
    const nodes = await this.#findNodes(name)
    const first = nodes[0]!.cron
    for (const { app } of nodes) await app.ready()
    await this.#settle()
    const info = (await first.jobs()).find((one) => one.job.name === name)
    if (info?.nextMs === undefined)
      throw new ConclaveError(
        'failed-precondition',
        `The job '${name}' ${info?.paused ? 'is paused. Resume it' : 'has no next tick. Change its schedule'}, or call trigger().`,
      )
    // A tick that has come due during the read may have run already.
    const ticks = createTicks(info.job)
    const tickMs = ticks.next(Math.max(info.nextMs - 1, this.now())) ?? info.nextMs
    return this.#run(name, tickMs, computeStartMs(info.job, ticks, tickMs), nodes)
  }

  /** Returns the nodes of the group that has a declared or a dynamic job. */
  async #findNodes(name: string): Promise<Node[]> {
    const declared = await this.#listJobs()
    const names = new Set(declared.map((one) => one.name))
    let nodes: Node[] = declared.filter((one) => one.name === name)
    if (nodes.length === 0)
      for (const node of this.#listNodes()) {
        const stored = (await node.cron.jobs()).filter((one) => one.nodes.includes(node.cron.node))
        for (const { job } of stored) names.add(job.name)
        if (stored.some(({ job }) => job.name === name)) nodes.push(node)
      }
    nodes = nodes.filter(({ cron }, _, [first]) => cron.group === first!.cron.group)
    if (nodes.length > 0) return nodes
    const known = [...names].map((one) => `'${one}'`).join(', ')
    throw new ConclaveError(
      'not-found',
      `No replica has a job '${name}'. Jobs: ${known || 'none. Call schedule(), or start the application'}.`,
    )
  }

  #listNodes(): Node[] {
    return [...this.#connectors.keys()].flatMap((app) =>
      app.closed ? [] : Cron.listStarted(app.client).map((cron) => ({ app, cron })),
    )
  }

  #run(name: string, tickMs: number, startMs: number, nodes: readonly Node[]): Promise<RunRecord> {
    const cleanups: (() => unknown)[] = []
    const isTick = (run: { job: string; scheduledMs: number }) =>
      run.job === name && run.scheduledMs === tickMs
    return new Promise<RunRecord>((resolve, reject) => {
      const listen = <K extends keyof CronEvents>(event: K, on: (value: CronEvents[K]) => void) => {
        for (const { cron } of nodes) {
          cron.on(event, on)
          cleanups.push(() => cron.off(event, on))
        }
      }
      listen('finished', (run) => isTick(run) && resolve(run))
      listen('retried', ({ record, retryAtMs }) => {
        if (isTick(record)) this.#skip(retryAtMs - this.now()).catch(reject)
      })
      listen('skipped', (run) => {
        const message = `The tick of '${name}' was skipped, because an earlier run is active. Let that run end first.`
        if (isTick(run)) reject(new ConclaveError('failed-precondition', message))
      })
      listen('missed', ({ job, upToMs }) => {
        const message = `The tick of '${name}' was missed, because another call moved the clock past it. Await each call.`
        const isPast = job === name && upToMs >= tickMs && this.now() > startMs + DEFAULTS.graceMs
        if (isPast) reject(new ConclaveError('failed-precondition', message))
      })
      const check = () => {
        if (nodes.every(({ app }) => app.client.closed))
          return reject(new ConclaveError('closed', `All replicas with '${name}' have closed.`))
        timer = this.#clock.after(CHECK_MS, check)
      }
      let timer = this.#clock.after(CHECK_MS, check)
      cleanups.push(() => timer.cancel())
      this.#skip(startMs - this.now()).catch(reject)
    }).finally(() => {
      for (const cleanup of cleanups) cleanup()
    })
  }

  async #settle(): Promise<void> {
    for (let turn = 0; turn < SETTLE_TURNS; turn++) await nextTurn(this.#clock)
  }

  async #skip(ms: number): Promise<void> {
    this.skipped.add(Math.max(0, Math.ceil(ms)))
    // Moving the clock misses ticks of other jobs. Without a listener, each would be logged.
    for (const { cron } of this.#listNodes()) cron.off('missed', ignore).on('missed', ignore)
    // This makes a running node read the clock, which it otherwise does once a second.
    for (const { cron } of this.#listNodes()) cron.start().catch(ignore)
  }

  async #listJobs(): Promise<{ app: Coordinator; name: string; cron: Cron }[]> {
    const open = []
    for (const { app, name, cron: declared } of this.#jobs) {
      const cron = await declared
      if (cron !== undefined && !app.closed)
        open.push({ app, name: decodeName(encodeName(name)), cron })
    }
    return open
  }
}

function ignore(): void {}
