/** A simulated member process in a test cluster, from its start until it stops or is killed. */

import type { Clock } from '../client/host/clock.js'
import type { Log } from '../client/host/log.js'
import type { Random } from '../client/host/random.js'
import type { MemberConfig } from '../server/config/config.js'
import type { MemoryDatabases } from '../server/host/database/memory.js'
import type { Disk } from '../server/host/disk/disk.js'
import type { Host } from '../server/host/host.js'
import { assembleMember } from '../server/http/assemble-member.js'
import type { Member } from '../server/member/member.js'
import { fastPasswords } from './fast-passwords.js'
import { MemberClock } from './member-clock.js'
import { MemberDisk } from './member-disk.js'
import type { MemberNetwork } from './member-network.js'

/** Dependencies of {@link TestMemberProcess}, shared by all processes of a member. */
export interface TestMemberProcessDependencies {
  readonly clock: Clock
  readonly random: Random
  readonly network: MemberNetwork
  readonly disk: Disk
  readonly databases: MemoryDatabases
  readonly log: Log
}

/**
 * Runs a member with its own clock, disk and network access. These stop working when the process
 * ends, so a killed member has no further effects.
 */
export class TestMemberProcess {
  readonly clock: MemberClock
  /** Resolves when the process ends, with the error if the member has failed. */
  readonly ended: Promise<Error | undefined>
  readonly #deps: TestMemberProcessDependencies
  readonly #config: MemberConfig
  readonly #disk: MemberDisk
  readonly #connected = new AbortController()
  #member: Member | undefined
  #resolveEnded!: (reason: Error | undefined) => void

  constructor(deps: TestMemberProcessDependencies, config: MemberConfig) {
    this.#deps = deps
    this.#config = config
    this.clock = new MemberClock(deps.clock)
    this.#disk = new MemberDisk(deps.disk)
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve
    })
  }

  /** The member. Undefined until it has opened its data. */
  get member(): Member | undefined {
    return this.#member
  }

  /** Starts the member. Resolves when it accepts calls, and never if it is killed before that. */
  async start(): Promise<void> {
    const { random, databases, log } = this.#deps
    const network = this.#deps.network.createView(this.#config.name, this.clock)
    const host: Host = {
      clock: this.clock,
      random,
      disk: this.#disk,
      databases,
      transport: network,
      listener: network,
      log,
      passwords: fastPasswords,
      exit: (reason) => {
        log.error('fatal error, shutting down', { name: this.#config.name, reason: reason.message })
        this.kill(reason)
      },
    }
    const { signal } = this.#connected
    // Members in one process connect at once, and a test starts them one after the other.
    const options = { signal, recoveryConnectMs: 50 }
    this.#member = (await assembleMember(host, this.#config, options)).member
    await this.#member.recovered
  }

  /** Ends the process, as SIGKILL does. */
  kill(reason?: Error): void {
    // Disconnect first: callers must not receive errors that the member sends as it shuts down.
    this.#disconnect()
    this.#disk.end()
    this.#member?.abandon()
    this.#deps.databases.crash()
    this.#resolveEnded(reason)
  }

  /** Stops the member gracefully, as SIGTERM does. */
  async stop(): Promise<void> {
    if (this.#member === undefined) return this.kill()
    try {
      await this.#member.stop()
    } finally {
      this.#disconnect()
      this.#resolveEnded(undefined)
    }
  }

  #disconnect(): void {
    this.clock.end()
    this.#deps.network.breakConnections(this.#config.name)
    this.#connected.abort()
  }
}
