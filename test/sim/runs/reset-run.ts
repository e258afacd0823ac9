/**
 * A run in which the store is replaced: all members restart empty, like servers that keep their
 * data in memory, or from an older backup.
 *
 *     start the cluster and its clients -> replace the store -> every client must see the new store
 *           and run its jobs, and emit store-reset if it saw lost writes -> repeat -> compare the members
 *
 * Each store is checked as a separate history. The checkers for Raft and for the log skip stores
 * that were restored from a backup, because they have not seen how those stores began.
 */

import type { ConclaveError } from '../../../client/errors.js'
import { compareMembers } from '../../checkers/agreement.js'
import { type CronCall, checkCron } from '../../checkers/cron-rules.js'
import { measureOverlap } from '../../checkers/lock-rules.js'
import { replayLog } from '../../checkers/log-replay.js'
import { type Backup, backUp, restore } from '../../simulator/backup.js'
import { takeFirstBannedCall } from '../../simulator/banned.js'
import { Simulation } from '../../simulator/simulation.js'
import type { SeededRandom } from '../../support/random.js'
import { setLatencies } from '../faults/set-latencies.js'
import type { Plan, ResetPlan } from '../plans/plan.js'
import { FirstViolation } from './first-violation.js'
import { LiveCheckers } from './live-checkers.js'
import { APP_PREFIX, LongLivedClient } from './long-lived-client.js'
import type { SimulationOptions, SimulationResult } from './run-types.js'

const LONG_LIVED_CLIENTS = 3
/** Time in which all clients must recover with the new store, in milliseconds. */
const RECOVERY_MS = 60_000
const WORK_MS_MAX = 15_000
const SHUTDOWN_TIMEOUT_MS = 120_000
/** Mean time between two writes by a client, in milliseconds. */
const WRITE_MS = 200
const MARKER = `${APP_PREFIX}marker`

/** Runs a plan that replaces the store. */
export class ResetRun {
  readonly #plan: Plan
  readonly #reset: ResetPlan
  readonly #simulation: Simulation
  readonly #random: SeededRandom
  readonly #firstViolation: FirstViolation
  readonly #clients: LongLivedClient[] = []
  readonly #valuesSinceBackup = new Set<string>()
  /** Checkers for the current store; undefined if it was restored from a backup. */
  #checkers: LiveCheckers | undefined
  #isWriting = true
  #writes = 0
  #resets = 0
  #commands = 0

  constructor(plan: Plan, reset: ResetPlan, options: SimulationOptions) {
    this.#plan = plan
    this.#reset = reset
    this.#checkers = this.#createCheckers()
    this.#simulation = new Simulation({
      seed: plan.seed,
      members: plan.members,
      memberOptions: plan.member,
      tuning: plan.tuning,
      observer: (machine) => this.#checkers?.createObserver(machine) ?? {},
    })
    this.#simulation.log.onLine = options.onLine
    this.#simulation.clock.onStep = options.onStep
    this.#random = this.#simulation.fork('resets')
    this.#firstViolation = new FirstViolation(this.#simulation.log)
  }

  async run(): Promise<SimulationResult> {
    try {
      await this.#runPhases()
    } catch (error) {
      this.#firstViolation.reportCrash(error)
    }
    await this.#simulation.stop().catch((error: unknown) => this.#firstViolation.reportCrash(error))
    const bannedCall = takeFirstBannedCall()
    if (bannedCall !== undefined)
      this.#firstViolation.report({ rule: 'banned global', message: bannedCall.message })
    return this.#createResult()
  }

  async #runPhases(): Promise<void> {
    await this.#boot(true)
    for (let i = 1; i <= LONG_LIVED_CLIENTS; i++) await this.#addClient(`r${i}`)
    setLatencies(this.#simulation, this.#plan.links)
    for (let i = 0; i < this.#reset.times && !this.#hasViolation(); i++) await this.#replaceStore()
    this.#isWriting = false
    await this.#checkStore()
    await this.#simulation.runUntilSettled(
      Promise.all(this.#clients.map((one) => one.stop())),
      SHUTDOWN_TIMEOUT_MS,
    )
    this.#checkCronCalls()
    for (const { client } of this.#clients) client.close()
  }

  async #addClient(name: string): Promise<void> {
    const process = this.#simulation.process(name)
    const pipeline = this.#random.chance(0.5) ? 'auto' : 'off'
    const client = process.connect(undefined, { pipeline })
    const longLived = new LongLivedClient(name, client, () => this.#simulation.clock.now())
    this.#clients.push(longLived)
    await this.#simulation.runUntilSettled(longLived.start(), SHUTDOWN_TIMEOUT_MS)
    void this.#write(longLived)
  }

  /** Writes at intervals and ignores errors. */
  async #write({ name, client }: LongLivedClient): Promise<void> {
    const random = this.#simulation.fork(`writes of ${name}`)
    while (this.#isWriting && !client.closed) {
      const key = `${APP_PREFIX}${random.between(1, 9)}`
      const value = `${name} ${++this.#writes}`
      this.#valuesSinceBackup.add(value)
      await client.kv.put(key, value, { timeoutMs: 1_000 }).catch(() => {})
      await new Promise<void>((resolve) =>
        client.clock.after(random.between(0, 2 * WRITE_MS), resolve),
      )
    }
  }

  async #replaceStore(): Promise<void> {
    const work = () => this.#simulation.run(this.#random.between(1_000, WORK_MS_MAX))
    await work()
    let backups: Backup[] | undefined
    if (this.#reset.kind === 'restored') {
      await this.#stopMembers()
      backups = []
      for (const machine of this.#simulation.machines)
        backups.push(await this.#simulation.runUntilSettled(backUp(machine)))
      this.#valuesSinceBackup.clear()
      await this.#boot()
      await work()
    }
    await this.#checkStore()
    await this.#stopMembers()
    this.#checkCronCalls()
    // A client that has seen nothing since the backup cannot tell the stores apart.
    const affected = this.#clients
      .filter((one) => backups === undefined || one.hasWatched(this.#valuesSinceBackup))
      .map((one) => ({ one, resetsBefore: one.resets }))
    this.#checkers = backups === undefined ? this.#createCheckers() : undefined
    for (const [i, machine] of this.#simulation.machines.entries()) {
      if (backups === undefined) machine.wipe()
      else await this.#simulation.runUntilSettled(restore(machine, backups[i]!))
    }
    this.#resets++
    this.#simulation.log.add('simulation', `the store was ${this.#reset.kind}`)
    await this.#boot(backups === undefined)
    await this.#recover(affected)
  }

  async #stopMembers(): Promise<void> {
    const isGraceful = this.#random.chance(0.5)
    const { machines } = this.#simulation
    await this.#simulation.runUntilSettled(
      Promise.all(machines.map((machine) => (isGraceful ? machine.stop() : machine.kill()))),
    )
    // Responses in transit can still start a cron run, which belongs to the history of this store.
    const transitMs = 20 * this.#plan.links.far.meanMs
    await this.#simulation.run(Math.max(transitMs, this.#random.between(0, 3_000)))
  }

  async #boot(isNew = false): Promise<void> {
    const options = isNew ? { initialClusterState: 'new' as const } : {}
    const boots = this.#simulation.machines.map((machine) => machine.boot(options))
    await this.#simulation.runUntilSettled(Promise.all(boots), SHUTDOWN_TIMEOUT_MS)
    for (const { name, failure } of this.#simulation.machines)
      if (failure !== undefined) throw new Error(`${name} did not start: ${failure.message}`)
    await this.#simulation.until(
      'a leader',
      () => this.#simulation.leader !== undefined,
      SHUTDOWN_TIMEOUT_MS,
    )
  }

  /** Checks that every client sees a new write and runs its job, and that these emit `store-reset`. */
  async #recover(affected: { one: LongLivedClient; resetsBefore: number }[]): Promise<void> {
    const operator = this.#simulation.process(`operator-${this.#resets}`).connect()
    const value = `after reset ${this.#resets}`
    // The first attempt may time out if it goes to a follower that is not connected to the leader
    // yet.
    const put = async (): Promise<void> => {
      while (!(await isDone(operator.kv.put(MARKER, value)))) {}
    }
    await this.#simulation.runUntilSettled(put(), SHUTDOWN_TIMEOUT_MS)
    operator.close()
    const missing = () => [
      ...this.#clients.flatMap((one) => one.findMissing(MARKER, value)),
      ...affected
        .filter(({ one, resetsBefore }) => one.resets === resetsBefore)
        .map(({ one }) => `the event store-reset of ${one.name}`),
    ]
    const endMs = this.#simulation.clock.now() + RECOVERY_MS
    while (missing().length > 0 && this.#simulation.clock.now() < endMs)
      await this.#simulation.run(100)
    if (missing().length === 0) return
    const message = `${RECOVERY_MS} ms after the store was ${this.#reset.kind}: ${missing().join(', ')}`
    this.#firstViolation.report({ rule: 'reset: recovery', message })
  }

  /** Checks the history of the current store, which is about to be replaced or stopped. */
  async #checkStore(): Promise<void> {
    const members = this.#simulation.machines.flatMap(({ name, member }) =>
      member === undefined ? [] : [{ name, machine: member.machine }],
    )
    const [different] = await this.#simulation.runUntilSettled(
      compareMembers(members),
      SHUTDOWN_TIMEOUT_MS,
    )
    this.#firstViolation.report(different)
    const { violation, committed = [] } = this.#checkers ?? {}
    this.#commands += committed.length
    this.#firstViolation.report(violation ?? replayLog(committed).violations[0])
  }

  /**
   * Checks all cron calls on the current store. Their fencing tokens are revisions of that store.
   */
  #checkCronCalls(): void {
    const calls: CronCall[] = this.#clients.flatMap((one) => one.calls.splice(0))
    this.#firstViolation.report(checkCron(calls, { overlaps: true })[0])
  }

  #hasViolation(): boolean {
    return this.#firstViolation.violation !== undefined
  }

  #createCheckers(): LiveCheckers {
    return new LiveCheckers(() => this.#simulation.clock.now())
  }

  #createResult(): SimulationResult {
    const { log, clock } = this.#simulation
    const { violation } = this.#firstViolation
    return {
      seed: this.#plan.seed,
      ...(violation && { violation: violation }),
      ...{ lastEvents: log.lines, logHash: log.hash, logLines: log.count },
      simulatedMs: clock.now(),
      operations: this.#writes,
      faults: { [this.#reset.kind]: this.#resets },
      material: {},
      lockOverlap: measureOverlap([]),
      ...{ leasesExpired: 0, leaderChanges: 0, membershipChanges: 0, longestUnavailableMs: 0 },
      commands: this.#commands,
    }
  }
}

/** Whether a write succeeded. @throws errors that are not transient. */
function isDone(write: Promise<unknown>): Promise<boolean> {
  return write.then(
    () => true,
    (error) => {
      if (!(error as ConclaveError).transient) throw error
      return false
    },
  )
}
