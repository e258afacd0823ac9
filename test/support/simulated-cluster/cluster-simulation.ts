/**
 * Test fixture: a cluster in one process, with virtual time, simulated disks, in-memory databases
 * and a network whose links can be cut.
 */

import { silentLog } from '../../../client/host/log.js'
import type { Channel } from '../../../client/host/transport.js'
import type { Init } from '../../../client/wire/codec.js'
import type {
  PutResponse,
  RangeRequest,
  RangeResponse,
} from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import { type MemberOptions, resolveConfig } from '../../../server/config/config.js'
import { MemoryDatabases } from '../../../server/host/database/memory.js'
import type { Host } from '../../../server/host/host.js'
import { assembleMember } from '../../../server/http/assemble-member.js'
import type { Member } from '../../../server/member/member.js'
import { fastPasswords } from '../../../testing/fast-passwords.js'
import { MemberClock } from '../../../testing/member-clock.js'
import { MemberNetwork } from '../../../testing/member-network.js'
import { VirtualClock } from '../clock/virtual-clock.js'
import { FaultDisk } from '../disk/fault-disk.js'
import { SeededRandom } from '../random.js'

/** A machine and the member that runs on it. The machine outlives the member. */
export interface MemberMachine {
  readonly name: string
  readonly disk: FaultDisk
  readonly databases: MemoryDatabases
  readonly clientUrl: string
  /** Peer URL, which may change. */
  peerUrl: string
  /** Options for this member only. Options for the whole cluster take precedence. */
  readonly options: MemberOptions
  /** Size of the heap at the next boot. Default: unlimited. */
  heapBytes?: number
  member: Member | undefined
  clock: MemberClock | undefined
  /** The fatal error that stopped the last member, if any. */
  failure: Error | undefined
  close: () => Promise<void>
}

/** A cluster of members with virtual time. */
export class ClusterSimulation {
  readonly clock = new VirtualClock()
  readonly network = new MemberNetwork(this.clock)
  readonly machines: MemberMachine[]
  readonly #traffic = new MemberTraffic(this.clock)
  readonly #random: SeededRandom
  readonly #seed: number
  readonly #options: MemberOptions

  constructor(size: number, options: MemberOptions = {}, seed = 1) {
    this.#options = options
    this.#random = new SeededRandom(seed)
    this.#seed = seed
    const initialCluster: Record<string, string[]> = {}
    this.machines = Array.from({ length: size }, (_, i) => this.#machine(i, { initialCluster }))
    for (const { name, peerUrl } of this.machines) initialCluster[name] = [peerUrl]
  }

  /** Adds an empty machine. Make it a member of the cluster before you boot it. */
  addMachine(): MemberMachine {
    const initialCluster: Record<string, string[]> = {}
    const options = { initialCluster, initialClusterState: 'existing' } as const
    this.machines.push(this.#machine(this.machines.length, options))
    for (const { name, peerUrl } of this.machines) initialCluster[name] = [peerUrl]
    return this.machines.at(-1)!
  }

  #machine(i: number, options: MemberOptions): MemberMachine {
    return {
      name: `m${i + 1}`,
      disk: new FaultDisk({ seed: this.#seed * 10 + i }),
      databases: new MemoryDatabases(),
      clientUrl: `http://127.0.0.1:${1000 + i}`,
      peerUrl: `http://127.0.0.1:${2000 + i}`,
      options: { initialAdvertisePeerUrls: [`http://127.0.0.1:${2000 + i}`], ...options },
      member: undefined,
      clock: undefined,
      failure: undefined,
      close: async () => {},
    }
  }

  /** Starts all members and waits for a leader. */
  static async start(
    size: number,
    options: MemberOptions = {},
    seed = 1,
  ): Promise<ClusterSimulation> {
    const sim = new ClusterSimulation(size, options, seed)
    for (const machine of sim.machines) await sim.boot(machine)
    await sim.leader()
    return sim
  }

  /** Starts or restarts the member on a machine, and waits until it serves clients. */
  async boot(machine: MemberMachine): Promise<void> {
    await this.open(machine)
    await this.#settle(machine.member!.recovered)
  }

  /** Like {@link boot}, but does not wait for the replay of the log. */
  async open(machine: MemberMachine): Promise<void> {
    const clock = new MemberClock(this.clock)
    const network = this.network.createView(machine.name, this.#traffic)
    machine.failure = undefined
    const host: Host = {
      clock,
      random: this.#random,
      disk: machine.disk.mount(),
      databases: machine.databases,
      heap: { bytesMax: machine.heapBytes ?? Number.POSITIVE_INFINITY, data: new Set() },
      transport: network,
      listener: network,
      log: silentLog,
      passwords: fastPasswords,
      exit: (reason) => {
        machine.failure ??= reason
        machine.member?.abandon()
        clock.end()
      },
    }
    const config = resolveConfig({
      name: machine.name,
      dataDir: '/data',
      listenClientUrls: [machine.clientUrl],
      advertiseClientUrls: [machine.clientUrl],
      listenPeerUrls: [machine.peerUrl],
      ...machine.options,
      ...this.#options,
    })
    const connected = new AbortController()
    machine.close = async () => connected.abort()
    const opening = assembleMember(host, config, { signal: connected.signal })
    const { member } = await this.#settle(opening).catch((error: unknown) => {
      // A start on a disk that has lost power never ends, and would keep its ports.
      connected.abort()
      throw error
    })
    machine.member = member
    machine.clock = clock
  }

  /** Kills a member, like SIGKILL. With `powerLoss`, unsynced data is lost as well. */
  async kill(machine: MemberMachine, powerLoss = false): Promise<void> {
    machine.clock?.end()
    if (powerLoss) machine.disk.crash()
    else machine.disk.kill()
    machine.databases.crash()
    machine.member?.abandon()
    machine.member = undefined
    await machine.close()
    this.network.breakConnections(machine.name)
  }

  /** Stops all members, like SIGSTOP. Returns a function that lets them continue. */
  freeze(): () => void {
    const parts = [...this.machines.map(({ clock }) => clock), this.#traffic]
    for (const part of parts) part?.pause()
    return () => {
      for (const part of parts) part?.resume()
    }
  }

  /** Delays each message to a member by this many milliseconds. Returns a function that ends that. */
  slowDown(delayMs: number): () => void {
    this.#traffic.delayMs = delayMs
    return () => {
      this.#traffic.delayMs = 0
    }
  }

  /** Advances the time. */
  async run(ms: number): Promise<void> {
    await this.clock.run(ms)
  }

  /**
   * Advances the time until the condition holds. @throws if it does not hold within `maxMs` of
   * virtual time.
   */
  async until(goal: string, condition: () => boolean, maxMs = 60_000): Promise<void> {
    const end = this.clock.now() + maxMs
    while (!condition()) {
      if (this.clock.now() >= end)
        throw new Error(`Timed out after ${maxMs} ms of virtual time waiting for ${goal}`)
      await this.clock.run(10)
    }
  }

  /** Waits for a leader among these machines. */
  async leader(among: readonly MemberMachine[] = this.machines): Promise<MemberMachine> {
    const found = () =>
      among.find(({ member }) => member?.isLeader && member.machine.lessor.leading)
    await this.until('a leader', () => found() !== undefined)
    return found()!
  }

  /** Returns a channel to a member. Cut links do not affect it. */
  client(machine: MemberMachine): Channel {
    return this.network.createView('client').connect(machine.clientUrl)
  }

  /** Advances the time until the call settles. */
  async runUntilSettled<T>(call: Promise<T>): Promise<T> {
    return this.#settle(call)
  }

  put(machine: MemberMachine, key: string, value: string, lease = 0n): Promise<PutResponse> {
    const request = { key: Buffer.from(key), value: Buffer.from(value), lease }
    return this.#settle(this.client(machine).call(KV.put, request))
  }

  async get(
    machine: MemberMachine,
    key: string,
    options: Init<RangeRequest> = {},
  ): Promise<string | undefined> {
    const response = await this.range(machine, { key: Buffer.from(key), ...options })
    const value = response.kvs[0]?.value
    return value === undefined ? undefined : Buffer.from(value).toString()
  }

  range(machine: MemberMachine, request: Init<RangeRequest>): Promise<RangeResponse> {
    return this.#settle(this.client(machine).call(KV.range, request))
  }

  /**
   * Waits until all running members have applied the same index, then returns the distinct
   * fingerprints of their states.
   */
  async fingerprints(): Promise<Set<string>> {
    const up = this.machines.flatMap(({ member }) => (member === undefined ? [] : [member]))
    const level = () => new Set(up.map((member) => member.machine.appliedIndex)).size === 1
    await this.until('equal applied indexes', level)
    return new Set(
      await this.#settle(Promise.all(up.map((member) => member.machine.fingerprint()))),
    )
  }

  async stop(): Promise<void> {
    for (const machine of this.machines) if (machine.member !== undefined) await this.kill(machine)
    this.clock.stop()
  }

  async #settle<T>(promise: Promise<T>): Promise<T> {
    let settled = false
    const done = promise.finally(() => {
      settled = true
    })
    done.catch(() => {})
    for (let i = 0; !settled; i++) {
      if (i > 20_000)
        throw new Error('Timed out after 200 s of virtual time waiting for a response')
      await this.clock.run(i < 20 ? 0 : 10)
    }
    return done
  }
}

/** Holds back the messages to the members while they are frozen or slow. */
class MemberTraffic extends MemberClock {
  delayMs = 0
  readonly #shared: VirtualClock

  constructor(shared: VirtualClock) {
    super(shared)
    this.#shared = shared
  }

  override get isPaused(): boolean {
    return super.isPaused || this.delayMs > 0
  }

  override run(work: () => void): void {
    if (this.delayMs > 0) this.#shared.after(this.delayMs, work)
    else super.run(work)
  }
}
