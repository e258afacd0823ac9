/** A cluster inside a test, whose members and clients can be killed, paused and disconnected. */

import { describeValue } from '../client/describe-value.js'
import { ConclaveError, invalidArgument } from '../client/errors.js'
import { type Clock, sleep } from '../client/host/clock.js'
import type { Transport } from '../client/host/transport.js'
import { MemberClock } from './member-clock.js'
import type { MemberNetwork } from './member-network.js'
import type { Place, RestartableMember, TestMember } from './test-member.js'

/** A simulated process on the cluster's network, such as a client of the program under test. */
export interface TestProcess extends Place {
  /** Transport for `connect`. */
  readonly transport: Transport
  /** Clock for `connect`. Needed only if the process will be paused. */
  readonly clock: Clock
  /** Pauses the process, as SIGSTOP or a long garbage collection does. */
  pause(): void
  /** Resumes the process. Timers that expired in the meantime fire immediately. */
  resume(): void
}

const LEADER_POLL_INTERVAL_MS = 5

const LEADER_TIMEOUT_MS = 10_000

/** Name of the process behind {@link TestCluster.transport}. */
const DEFAULT_PROCESS = 'client'

/**
 * A running cluster, started by `startTestCluster`.
 *
 * Members run production code on the real clock. Their disks and databases are in memory, and keep
 * their data when a member is killed or stopped.
 */
export class TestCluster implements AsyncDisposable {
  readonly members: readonly TestMember[]
  /** Client URLs of the members, for `connect`. */
  readonly endpoints: readonly string[]
  /** Transport for `connect`. It belongs to the process named `client`. */
  readonly transport: Transport
  readonly #restartableMembers: readonly RestartableMember[]
  readonly #network: MemberNetwork
  readonly #clock: Clock
  readonly #processes = new Map<string, TestProcess & { readonly clock: MemberClock }>()
  #isStopped = false

  /** @internal Use `startTestCluster`. */
  constructor(machines: readonly RestartableMember[], network: MemberNetwork, clock: Clock) {
    this.#restartableMembers = machines
    this.#network = network
    this.#clock = clock
    this.members = machines
    this.endpoints = machines.map(({ endpoint }) => endpoint)
    this.transport = this.process(DEFAULT_PROCESS).transport
  }

  /**
   * Returns the process with this name, and creates it on first use. Processes can be isolated and
   * paused separately.
   *
   * @throws {ConclaveError} `invalid-argument` if a member has this name.
   */
  process(name: string): TestProcess {
    if (this.members.some((member) => member.name === name))
      throw new ConclaveError(
        'invalid-argument',
        `${name} is a member: choose another name for the process`,
      )
    const known = this.#processes.get(name)
    if (known !== undefined) return known
    const clock = new MemberClock(this.#clock)
    const created = {
      name,
      clock,
      transport: this.#network.createView(name, clock),
      pause: () => clock.pause(),
      resume: () => clock.resume(),
    }
    this.#processes.set(name, created)
    return created
  }

  /**
   * Waits for a leader that a majority follows and can reach, and returns it.
   *
   * @param timeoutMs default 10,000.
   * @throws {ConclaveError} `no-leader` if the timeout expires, `closed` if the cluster is stopped.
   */
  async leader(timeoutMs = LEADER_TIMEOUT_MS): Promise<TestMember> {
    const untilMs = this.#clock.now() + timeoutMs
    for (;;) {
      if (this.#isStopped) throw new ConclaveError('closed', 'the test cluster has been stopped')
      const leader = this.#restartableMembers.find((machine) => this.#isActiveLeader(machine))
      if (leader !== undefined) return leader
      if (this.#clock.now() >= untilMs)
        throw new ConclaveError(
          'no-leader',
          `no leader within ${timeoutMs} ms: a majority of the members must be running and connected`,
        )
      await sleep(this.#clock, LEADER_POLL_INTERVAL_MS)
    }
  }

  /**
   * Disconnects a member or process from others in both directions. Open calls and new ones fail.
   *
   * @param from members and processes to disconnect it from. Default: all other members, so that
   *   client processes can still reach it.
   */
  isolate(place: Place, from: readonly Place[] = this.members): void {
    if (!Array.isArray(from))
      throw invalidArgument(`\`from\` must be a list, not ${describeValue(from)}`)
    const name = getName(place)
    const others = from.map(getName).filter((other) => other !== name)
    this.#network.isolate(name, others)
  }

  /** Disconnects one direction: calls and Raft messages from `from` to `to` fail. */
  cut(from: Place, to: Place): void {
    this.#network.cut(getName(from), getName(to))
  }

  /** Restores all connections. Does not resume or restart members. */
  heal(): void {
    this.#network.heal()
  }

  /** Kills all members and resumes paused processes. Leaves no timers running. Idempotent. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const machine of this.#restartableMembers) await machine.kill()
    for (const { name, clock } of this.#processes.values()) {
      clock.resume()
      this.#network.breakConnections(name)
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #isActiveLeader(machine: RestartableMember): boolean {
    const { member } = machine
    if (member === undefined || machine.isPaused) return false
    if (!member.isLeader || !member.machine.lessor.leading) return false
    const isFollower = (other: RestartableMember): boolean => {
      const raft = other.member?.raft
      if (raft === undefined || other.isPaused) return false
      if (raft.leader !== member.id || raft.term !== member.raft.term) return false
      return this.#areConnected(machine.name, other.name)
    }
    return this.#restartableMembers.filter(isFollower).length > this.#restartableMembers.length / 2
  }

  #areConnected(one: string, other: string): boolean {
    return !this.#network.isCut(one, other) && !this.#network.isCut(other, one)
  }
}

function getName(place: Place): string {
  if (typeof place?.name === 'string') return place.name
  throw invalidArgument(`Expected a member or process of the cluster, not ${describeValue(place)}`)
}
