/**
 * A simulated machine: disk, storage device, clock and addresses, and the member process that runs
 * on it. The machine outlives its processes.
 */

import { type MemberOptions, resolveConfig } from '../../server/config/config.js'
import type { Tuning } from '../../server/config/tuning.js'
import type { Application } from '../../server/host/application.js'
import { MemoryDatabases } from '../../server/host/database/memory.js'
import type { Member, MemberHooks } from '../../server/member/member.js'
import type { MemberObserver } from '../../server/member/observer.js'
import { RevisionMap } from '../../server/member/times/revision-map.js'
import { FaultDisk } from '../support/disk/fault-disk.js'
import type { SeededRandom } from '../support/random.js'
import { Device } from './device.js'
import { type CommitFaults, withCommitFaults } from './fault-databases.js'
import { MemberProcess } from './member-process.js'
import type { ProcessEnvironment } from './process-environment.js'
import { SimClock } from './sim-clock.js'

/** Options for all machines of a simulation. */
export interface MachineConfig {
  /** Number of machines, m1 to mN, with which the cluster starts. */
  readonly members: number
  readonly memberOptions: MemberOptions
  readonly tuning: Partial<Tuning>
  /** Gives the members `https://` peer URLs. Default: plain text. */
  readonly peerTls?: { readonly handshakeMsMean: number } | undefined
  /** Creates the observer for each new member process. */
  readonly observer?: (machine: Machine) => MemberObserver
}

interface MachineEnvironment extends ProcessEnvironment {
  readonly options: MachineConfig
  readonly machines: readonly Machine[]
}

/**
 * Maximum number of database batches that are durable even though the process ended before it
 * learned of their commit.
 */
const SURVIVORS_MAX = 3

/** A machine that can run a member. */
export class Machine {
  readonly name: string
  readonly clientUrl: string
  readonly peerUrl: string
  /** The storage device, which determines how long storage operations take. */
  readonly device: Device
  /** Decides which database commits fail. Default: none. */
  commitFaults: CommitFaults = () => undefined
  /** The state machine that the next process replicates. Default: it is a key-value server. */
  application: Application | undefined
  readonly #simulation: MachineEnvironment
  readonly #random: SeededRandom
  readonly #isFounder: boolean
  /** The times of revisions outlast a restart, as long as the disk does. */
  readonly #revisionMaps = new WeakMap<FaultDisk, RevisionMap>()
  #disk: FaultDisk
  #databases: MemoryDatabases
  #clock: SimClock
  #process: MemberProcess | undefined
  #processCount = 0
  #disks = 0
  #failure: Error | undefined

  /** @param number starts at 1, and determines the name and the addresses. */
  constructor(simulation: MachineEnvironment, number: number, isFounder: boolean) {
    this.#simulation = simulation
    this.name = `m${number}`
    this.clientUrl = `http://127.0.0.1:${1000 + number}`
    const peerScheme = simulation.options.peerTls ? 'https' : 'http'
    this.peerUrl = `${peerScheme}://127.0.0.1:${2000 + number}`
    this.#random = simulation.fork(this.name)
    this.#isFounder = isFounder
    this.#clock = new SimClock({
      trueClock: simulation.clock,
      random: simulation.fork(`${this.name} clock 0`),
      onCrash: (error) => this.#process?.fail(error),
    })
    this.device = new Device({
      clock: simulation.clock,
      random: simulation.fork(`${this.name} device`),
      getProcess: () => this.#clock,
    })
    this.#disk = this.#newDisk()
    this.#databases = this.#newDatabases()
    simulation.network.registerAddress(this.clientUrl, this.name)
    simulation.network.registerAddress(this.peerUrl, this.name)
  }

  /** The current disk, which {@link wipe} replaces. */
  get disk(): FaultDisk {
    return this.#disk
  }

  get databases(): MemoryDatabases {
    return this.#databases
  }

  /** Clock of the current or last process. The next process keeps its rate and offset. */
  get clock(): SimClock {
    return this.#clock
  }

  /** The member while it serves requests; it may be paused. */
  get member(): Member | undefined {
    return this.#process?.member
  }

  /** Whether a process is running, even if it does not serve requests yet. */
  get isUp(): boolean {
    return this.#process !== undefined
  }

  /** Why the last process failed or could not start; undefined if it did not fail. */
  get failure(): Error | undefined {
    return this.#failure
  }

  /**
   * Starts a member. Resolves once it serves requests, could not start (see `failure`), or has been
   * killed.
   *
   * @param options override those of the simulation. By default, a machine joins the existing
   *   cluster if it is not one of the initial members, or if its disk has been replaced.
   */
  async boot(options: Partial<MemberOptions> = {}): Promise<void> {
    if (this.#process !== undefined) throw new Error(`${this.name} is already running`)
    this.#failure = undefined
    this.#processCount++
    const memberProcess: MemberProcess = new MemberProcess({
      name: this.name,
      clock: this.#nextClock((error) => memberProcess.fail(error)),
      random: this.#simulation.fork(`${this.name} life ${this.#processCount}`),
      network: this.#simulation.network,
      disk: this.#disk,
      databases: withCommitFaults(this.#databases, () => this.commitFaults()),
      log: this.#simulation.log,
      hooks: this.#hooks(),
      application: this.application,
      onEnded: (reason) => {
        this.#databases.crash(this.#random.between(0, SURVIVORS_MAX))
        this.#failure = reason
        if (this.#process === memberProcess) this.#process = undefined
      },
    })
    this.#process = memberProcess
    this.#simulation.log.add(this.name, 'boots')
    const config = () => resolveConfig({ ...this.#options(), ...options })
    await Promise.race([memberProcess.start(config), memberProcess.ended])
  }

  /**
   * Kills the process, like SIGKILL. Written data is kept. Does nothing if no process is running.
   */
  async kill(): Promise<void> {
    if (this.#process === undefined) return
    this.#simulation.log.add(this.name, 'killed')
    this.#process.kill()
  }

  /** Cuts the power. Some of the unsynced data is lost, even if no process is running. */
  async powerLoss(): Promise<void> {
    this.#simulation.log.add(this.name, 'power loss')
    this.#process?.kill()
    this.#disk.crash()
  }

  /** Shuts the process down, like SIGTERM. A paused process is resumed first. */
  async stop(): Promise<void> {
    const memberProcess = this.#process
    if (memberProcess === undefined) return
    this.#simulation.log.add(this.name, 'shutting down')
    this.resume()
    await Promise.race([memberProcess.stop(), memberProcess.ended])
  }

  get isPaused(): boolean {
    return this.#clock.isPaused
  }

  /** Pauses the process, like SIGSTOP. */
  pause(): void {
    if (this.#process === undefined || this.isPaused) return
    this.#simulation.log.add(this.name, 'paused')
    this.#clock.pause()
  }

  resume(): void {
    if (!this.isPaused) return
    this.#simulation.log.add(this.name, 'resumed')
    this.#clock.resume()
  }

  /** Replaces the disk with an empty one. @throws {Error} if a process is running. */
  wipe(): void {
    if (this.#process !== undefined)
      throw new Error(`${this.name} is running: stop it before you replace its disk`)
    this.#simulation.log.add(this.name, 'empty disk')
    const { faults, onPoint, capacityBytes } = this.#disk
    this.#disks++
    this.#disk = this.#newDisk()
    Object.assign(this.#disk, { faults, onPoint, capacityBytes })
    this.#databases = this.#newDatabases()
    this.#simulation.network.recordRenewal(this.name)
  }

  #options(): MemberOptions {
    const { machines, options } = this.#simulation
    const founders = machines.slice(0, options.members)
    const others = this.#isFounder ? founders : [...founders, this]
    return {
      ...options.memberOptions,
      name: this.name,
      dataDir: '/data',
      listenClientUrls: [this.clientUrl],
      advertiseClientUrls: [this.clientUrl],
      listenPeerUrls: [this.peerUrl],
      initialAdvertisePeerUrls: [this.peerUrl],
      initialCluster: Object.fromEntries(others.map(({ name, peerUrl }) => [name, [peerUrl]])),
      initialClusterState: this.#isFounder && this.#disks === 0 ? 'new' : 'existing',
    }
  }

  #hooks(): MemberHooks {
    const { tuning, observer } = this.#simulation.options
    const callerObserver = observer?.(this) ?? {}
    const ready: MemberObserver['ready'] = (output, status) => {
      callerObserver.ready?.(output, status)
      const { leadership } = output
      if (leadership === undefined) return
      const { role, term, leader } = leadership
      this.#simulation.log.add(this.name, `${role} in term ${term}, leader ${leader.toString(16)}`)
    }
    const map = this.#revisionMaps.get(this.#disk) ?? new RevisionMap()
    this.#revisionMaps.set(this.#disk, map)
    return {
      tuning,
      // A file's disk calls would draw random numbers, and so change the runs of the stored plans.
      revisionMapStore: { map, save: async () => {}, close: async () => {} },
      observer: { ...callerObserver, ready },
    }
  }

  #nextClock(onCrash: (error: unknown) => void): SimClock {
    const random = this.#simulation.fork(`${this.name} clock ${this.#processCount}`)
    this.#clock = this.#clock.successor({ trueClock: this.#simulation.clock, random, onCrash })
    return this.#clock
  }

  #newDisk(): FaultDisk {
    const { seed } = this.#simulation.fork(`${this.name} disk ${this.#disks}`)
    return new FaultDisk({ seed, delay: (call) => this.device.delay(call) })
  }

  #newDatabases(): MemoryDatabases {
    return new MemoryDatabases({
      // Without a process, only backups use the databases. They take no simulated time.
      schedule: (commit) => (this.#process ? this.device.schedule(commit) : commit()),
    })
  }
}
