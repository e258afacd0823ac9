/**
 * A run with producers that never stop, beside a service whose locks and jobs must go on.
 *
 *     fill a queue until it refuses items -> restart a member -> the service must still work
 *           -> start a consumer -> it must handle the backlog, and the queue must accept items again
 *
 * No operator frees space, and no member may raise the alarm NOSPACE.
 */

import { sleep } from '../../../client/host/clock.js'
import { type Client, ConclaveError } from '../../../client/index.js'
import { AlarmType } from '../../../client/wire/generated/rpc.js'
import { Cron, Mutex, Queue } from '../../../recipes/index.js'
import { measureOverlap } from '../../checkers/lock-rules.js'
import { replayLog } from '../../checkers/log-replay.js'
import { takeFirstBannedCall } from '../../simulator/banned.js'
import { Simulation } from '../../simulator/simulation.js'
import type { SeededRandom } from '../../support/random.js'
import { setLatencies } from '../faults/set-latencies.js'
import type { Plan, RunawayPlan } from '../plans/plan.js'
import { FirstViolation } from './first-violation.js'
import { LiveCheckers } from './live-checkers.js'
import { isReadable } from './membership-view.js'
import type { SimulationOptions, SimulationResult } from './run-types.js'

/** Time in which each phase must reach its goal, in milliseconds. */
const PHASE_MS_MAX = 600_000
const PAUSE_MS_MAX = 500

/** Runs a plan with runaway producers. */
export class RunawayRun {
  readonly #plan: Plan
  readonly #runaway: RunawayPlan
  readonly #simulation: Simulation
  readonly #random: SeededRandom
  readonly #firstViolation: FirstViolation
  readonly #checkers = new LiveCheckers(() => this.#simulation.clock.now())
  readonly #clients: Client[] = []
  readonly #accepted: string[] = []
  readonly #counts = { refusals: 0, locks: 0, ticks: 0 }

  constructor(plan: Plan, runaway: RunawayPlan, options: SimulationOptions) {
    this.#plan = plan
    this.#runaway = runaway
    const { quotaBackendBytes } = runaway
    this.#simulation = new Simulation({
      seed: plan.seed,
      members: plan.members,
      // With a retention, only an operator could free the space of the handled items.
      memberOptions: { ...plan.member, quotaBackendBytes, autoCompactionRetention: '0' },
      tuning: {},
      observer: (machine) => this.#checkers.createObserver(machine),
    })
    this.#simulation.log.onLine = options.onLine
    this.#simulation.clock.onStep = options.onStep
    this.#random = this.#simulation.fork('runaway')
    this.#firstViolation = new FirstViolation(this.#simulation.log)
  }

  async run(): Promise<SimulationResult> {
    const first = this.#firstViolation
    await this.#runPhases().catch((error: unknown) => first.reportCrash(error))
    for (const client of this.#clients) client.close()
    await this.#simulation.stop().catch((error: unknown) => first.reportCrash(error))
    const { committed } = this.#checkers
    first.report(this.#checkers.violation ?? replayLog(committed).violations[0])
    const bannedCall = takeFirstBannedCall()
    first.report(bannedCall && { rule: 'banned global', message: bannedCall.message })
    const { log, clock } = this.#simulation
    return {
      seed: this.#plan.seed,
      ...(first.violation && { violation: first.violation }),
      operations: this.#accepted.length,
      commands: committed.length,
      faults: { refusedItems: this.#counts.refusals },
      ...{ lastEvents: log.lines, logHash: log.hash, logLines: log.count },
      ...{ simulatedMs: clock.now(), material: {}, lockOverlap: measureOverlap([]) },
      ...{ leasesExpired: 0, leaderChanges: 0, membershipChanges: 0, longestUnavailableMs: 0 },
    }
  }

  async #runPhases(): Promise<void> {
    const simulation = this.#simulation
    const boots = simulation.machines.map((one) => one.boot({ initialClusterState: 'new' }))
    await simulation.runUntilSettled(Promise.all(boots))
    await this.#expect('a leader', () => simulation.leader !== undefined)
    await simulation.runUntilSettled(this.#startService())
    const queue = new Queue<string>(this.#connect('consumer'), 'events')
    for (let i = 1; i <= this.#runaway.producers; i++) this.#startProducer(`producer-${i}`)
    setLatencies(simulation, this.#plan.links)
    await this.#expect('a refused item', () => this.#counts.refusals > 0)

    const machine = this.#random.pick(simulation.machines)
    await simulation.runUntilSettled(machine.kill())
    await simulation.runUntilSettled(machine.boot({}))
    await this.#expectService()

    const backlog = new Set(this.#accepted)
    const { size } = backlog
    queue.consume(({ id }) => void backlog.delete(id), { concurrency: 20 })
    await this.#expect('the end of the backlog', () => backlog.size === 0)
    await this.#expect('as many items again', () => this.#accepted.length > 2 * size)
    await this.#expectService()
  }

  #connect(name: string): Client {
    const pipeline = this.#random.chance(0.7) ? 'auto' : 'off'
    this.#clients.push(this.#simulation.process(name).connect(undefined, { pipeline }))
    return this.#clients.at(-1)!
  }

  async #startService(): Promise<void> {
    const client = this.#connect('service')
    const cron = new Cron(client, 'billing', { node: 'service' })
    cron.handle('invoices', () => void this.#counts.ticks++)
    await cron.put({ name: 'invoices', schedule: '* * * * * *' })
    await cron.start()
    const mutex = new Mutex(client, 'invoice')
    void this.#repeat(client, () => mutex.using(() => this.#counts.locks++))
  }

  #startProducer(name: string): void {
    const client = this.#connect(name)
    const queue = new Queue<string>(client, 'events')
    const value = 'x'.repeat(this.#runaway.valueBytes)
    for (let i = 0; i < this.#runaway.burst; i++)
      void this.#repeat(client, async () => this.#accepted.push(await queue.enqueue(value)))
  }

  async #repeat(client: Client, call: () => Promise<unknown>): Promise<void> {
    while (!client.closed) {
      await call().catch((error: unknown) => {
        if (!(error instanceof ConclaveError)) this.#firstViolation.reportCrash(error)
        else if (error.code === 'no-space') this.#counts.refusals++
      })
      await sleep(client.clock, this.#random.between(1, PAUSE_MS_MAX))
    }
  }

  #expectService(): Promise<void> {
    const counts = this.#counts
    const { locks, ticks } = counts
    return this.#expect(
      'locks and ticks',
      () => counts.locks > locks + 2 && counts.ticks > ticks + 2,
    )
  }

  /** Runs until a condition holds, or a rule is violated. */
  async #expect(goal: string, condition: () => boolean): Promise<void> {
    const { clock, machines } = this.#simulation
    const first = this.#firstViolation
    const endMs = clock.now() + PHASE_MS_MAX
    while (!condition() && first.violation === undefined) {
      await this.#simulation.run(100)
      for (const { name, member } of machines)
        if (member && isReadable(member) && member.machine.alarms.isActive(AlarmType.NOSPACE))
          first.report({ rule: 'runaway: alarm', message: `${name} has NOSPACE before ${goal}` })
      if (clock.now() > endMs)
        first.report({ rule: 'runaway: progress', message: `waited in vain for ${goal}` })
    }
  }
}
