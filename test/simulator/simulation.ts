/**
 * A deterministic simulation in one process: machines with members, client processes, and the
 * clocks, disks and network that they use.
 *
 * Members and clients run their real code; only the interfaces to the operating system are
 * replaced. The same seed and the same calls produce the same event log. Only one caller at a time
 * may advance the time.
 */

import type { Credentials } from '../../client/connection/tokens.js'
import { VirtualClock } from '../support/clock/virtual-clock.js'
import { forkRandom } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'
import { ClientProcess } from './client-process.js'
import { EventLog } from './event-log.js'
import { Machine, type MachineConfig } from './machine.js'
import { SimNetwork } from './network.js'

export type { ClientProcess } from './client-process.js'
export type { Machine } from './machine.js'

/** Options for a {@link Simulation}. */
export interface SimulationConfig extends MachineConfig {
  readonly seed: number
  /** The user of clients that do not name their own. Default: none. */
  readonly credentials?: Credentials | undefined
}

/** Step by which time advances while waiting for a condition, in milliseconds. */
const STEP_MS = 10

/** A simulated cluster with its clients. */
export class Simulation {
  readonly options: SimulationConfig
  /** True time. Each process has its own clock. */
  readonly clock = new VirtualClock({ turns: 'manual' })
  readonly log = new EventLog(() => this.clock.now())
  readonly random: SeededRandom
  readonly network: SimNetwork
  readonly machines: Machine[] = []
  readonly processes: ClientProcess[] = []
  #running = false
  #crash: { readonly error: unknown } | undefined

  constructor(options: SimulationConfig) {
    this.options = options
    this.random = this.fork('world')
    this.network = new SimNetwork({
      clock: this.clock,
      fork: (name) => this.fork(name),
      log: (subject, event) => this.log.add(subject, event),
      crashed: (error) => this.reportCrash(error),
    })
    this.network.tls.handshakeMsMean = options.peerTls?.handshakeMsMean ?? 0
    for (let i = 0; i < options.members; i++) this.#add(true)
  }

  /** Starts a simulation and waits for a leader. */
  static async start(options: Partial<SimulationConfig> = {}): Promise<Simulation> {
    const standard = { seed: 1, members: 3, memberOptions: {}, tuning: {} }
    const simulation = new Simulation({ ...standard, ...options })
    await simulation.runUntilSettled(
      Promise.all(simulation.machines.map((machine) => machine.boot())),
    )
    await simulation.until('a leader', () => simulation.leader !== undefined)
    return simulation
  }

  /** Creates the random source `name`. The same name always gives the same draws. */
  fork(name: string): SeededRandom {
    return forkRandom(this.options.seed, name)
  }

  /** Adds a machine without starting it. */
  addMachine(): Machine {
    return this.#add(false)
  }

  /** Creates a client process. @throws {Error} if the name is taken. */
  process(name: string): ClientProcess {
    const taken = [...this.machines, ...this.processes].some((one) => one.name === name)
    if (taken) throw new Error(`The name ${name} is already taken`)
    const process = new ClientProcess(this, name)
    this.processes.push(process)
    return process
  }

  /** Advances true time. @throws the first error that {@link reportCrash} has recorded. */
  async run(ms: number): Promise<void> {
    if (this.#running) throw new Error('Another caller is advancing the time')
    this.#running = true
    try {
      await this.clock.run(ms)
    } finally {
      this.#running = false
    }
    if (this.#crash !== undefined) throw this.#crash.error
  }

  /**
   * Advances time until the condition holds. @throws {Error} if it does not hold within `maxMs` of
   * true time.
   */
  async until(goal: string, condition: () => boolean, maxMs = 60_000): Promise<void> {
    const endMs = this.clock.now() + maxMs
    await this.run(0)
    while (!condition()) {
      if (this.clock.now() >= endMs)
        throw new Error(`Timed out after ${maxMs} ms of simulated time waiting for ${goal}`)
      await this.run(STEP_MS)
    }
  }

  /**
   * Advances time until the promise settles. @throws {Error} if it does not settle within `maxMs`
   * of true time.
   */
  async runUntilSettled<T>(promise: Promise<T>, maxMs = 200_000): Promise<T> {
    let settled = false
    const settle = (): void => {
      settled = true
    }
    promise.then(settle, settle)
    await this.until('a promise to settle', () => settled, maxMs)
    return promise
  }

  /** The machine whose member is the leader in the latest term. */
  get leader(): Machine | undefined {
    let leader: Machine | undefined
    for (const machine of this.machines)
      if (machine.member?.isLeader && !(termOf(machine) <= termOf(leader))) leader = machine
    return leader
  }

  /** Records an uncaught error in a test, client or handler, which makes {@link run} fail. */
  reportCrash(error: unknown): void {
    this.#crash ??= { error }
  }

  /** Ends all processes. */
  async stop(): Promise<void> {
    for (const process of this.processes) process.kill()
    for (const machine of this.machines) await machine.kill()
    this.clock.stop()
  }

  #add(isFounder: boolean): Machine {
    const machine = new Machine(this, this.machines.length + 1, isFounder)
    this.machines.push(machine)
    return machine
  }
}

function termOf(machine: Machine | undefined): number {
  return machine?.member?.raft.term ?? Number.NaN
}
