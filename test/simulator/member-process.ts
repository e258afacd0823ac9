/**
 * A member process on a simulated machine, from its start until it is killed, stopped, or fails.
 *
 * Once the process has ended, its clock, disk and listeners do nothing, so code that still runs has
 * no effect.
 */

import type { MemberConfig } from '../../server/config/config.js'
import type { Databases } from '../../server/host/database/database.js'
import type { Host } from '../../server/host/host.js'
import { assembleMember, type MemberListeners } from '../../server/http/assemble-member.js'
import type { Member, MemberHooks } from '../../server/member/member.js'
import { fastPasswords } from '../../testing/fast-passwords.js'
import type { FaultDisk } from '../support/disk/fault-disk.js'
import type { SeededRandom } from '../support/random.js'
import type { EventLog } from './event-log.js'
import type { SimNetwork } from './network.js'
import { createProcessLog } from './process-log.js'
import type { SimClock } from './sim-clock.js'

/** Maximum time for requests in flight during a graceful shutdown, in milliseconds. */
const STOP_GRACE_MS = 5_000

/** Dependencies of a {@link MemberProcess}. */
export interface MemberProcessDependencies {
  readonly name: string
  readonly clock: SimClock
  readonly random: SeededRandom
  readonly network: SimNetwork
  readonly disk: FaultDisk
  readonly databases: Databases
  readonly log: EventLog
  readonly hooks: MemberHooks
  readonly application: Host['application']
  /** Called once when the process has ended. `reason` is set if it failed or could not start. */
  readonly onEnded: (reason: Error | undefined) => void
}

/** A running member with its listeners. */
export class MemberProcess {
  /** Resolves when the process has ended. */
  readonly ended: Promise<void>
  readonly #deps: MemberProcessDependencies
  #member: Member | undefined
  #isUp = false
  #isOver = false
  #listeners: MemberListeners | undefined
  #end!: () => void

  constructor(deps: MemberProcessDependencies) {
    this.#deps = deps
    this.ended = new Promise((resolve) => {
      this.#end = resolve
    })
  }

  /** The member, while it serves requests. */
  get member(): Member | undefined {
    return this.#isUp ? this.#member : undefined
  }

  /** Resolves once the member serves requests or has failed to start. */
  async start(options: () => MemberConfig): Promise<void> {
    try {
      await this.#open(options())
    } catch (error) {
      this.fail(error)
    }
  }

  /** Ends the process with a fatal error. */
  fail(error: unknown): void {
    if (this.#isOver) return
    const reason = error instanceof Error ? error : new Error(String(error))
    this.#deps.log.add(this.#deps.name, `exits: ${reason.message}`)
    this.kill(reason)
  }

  /** Ends the process at once. */
  kill(reason?: Error): void {
    if (this.#isOver) return
    this.#isOver = true
    const { clock, network, disk } = this.#deps
    clock.end()
    network.disconnect(clock)
    disk.kill()
    this.#deps.onEnded(reason)
    this.#member?.abandon()
    this.#end()
  }

  /** Shuts the member down, like SIGTERM. */
  async stop(): Promise<void> {
    const member = this.#member
    if (!this.#isUp || member === undefined) return this.kill()
    const closing = this.#listeners?.clients[0]?.close(STOP_GRACE_MS)
    await member.drain(STOP_GRACE_MS)
    try {
      await member.stop()
    } catch (error) {
      this.fail(error)
      return
    }
    await closing
    await this.#listeners?.peers[0]?.close(0)
    this.kill()
  }

  async #open(config: MemberConfig): Promise<void> {
    const { name, clock, random, network, disk, databases, log } = this.#deps
    const node = network.attach(name, clock)
    const host: Host = {
      clock,
      random,
      disk: disk.mount(),
      databases,
      transport: node,
      listener: node,
      log: createProcessLog(log, name, clock),
      passwords: fastPasswords,
      application: this.#deps.application,
      exit: (reason) => this.fail(reason),
    }
    const { member, listeners } = await assembleMember(host, config, this.#deps.hooks)
    this.#member = member
    if (this.#isOver) {
      member.abandon()
      return
    }
    this.#listeners = listeners
    this.#isUp = true
    log.add(name, 'up')
  }
}
