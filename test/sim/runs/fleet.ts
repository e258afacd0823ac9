/**
 * The machines of a run and their supervisor, which keeps track of the cluster's members, restarts
 * machines, and limits the damage that faults may do.
 *
 * The supervisor checks all machines periodically, as systemd and an operator would: it restarts
 * failed members, starts machines that have been added to the cluster, and retires those that have
 * been removed.
 */

import type { Client } from '../../../client/index.js'
import type { MemberOptions } from '../../../server/config/config.js'
import { MemberRemoved } from '../../../server/member/membership/removals.js'
import type { ClientProcess } from '../../simulator/client-process.js'
import type { Machine, Simulation } from '../../simulator/simulation.js'
import type { SeededRandom } from '../../support/random.js'
import { LinkCuts } from '../faults/link-cuts.js'
import { ManagedMachine } from './managed-machine.js'
import { isReadable, type MembershipView, readMembership } from './membership-view.js'

/** Interval of the supervisor's checks in milliseconds. */
const CHECK_INTERVAL_MS = 200
/** Maximum delay before a failed member is restarted, in milliseconds. */
const RESTART_MS_MAX = 2_000
/** Number of members at which operators stop adding voters and learners. */
export const MEMBERS_MAX = 7

/** Receives events from a {@link Fleet}. */
export interface FleetListener {
  /** Called after a machine has been added. */
  readonly onMachineAdded: () => void
  /** Called once a member serves requests. */
  readonly onUp: (managed: ManagedMachine) => void
  /**
   * Called after a member has failed or could not start.
   *
   * @param isExcused whether a fault explains the failure.
   */
  readonly onEnd: (managed: ManagedMachine, failure: Error, isExcused: boolean) => void
  /** Called after an error in the simulator itself. */
  readonly onCrash: (error: unknown) => void
}

/** All machines of a run. */
export class Fleet {
  readonly simulation: Simulation
  readonly machines: ManagedMachine[]
  readonly cuts: LinkCuts
  readonly #random: SeededRandom
  readonly #listener: FleetListener
  readonly #operator: ClientProcess
  #membership: MembershipView
  /** Number of membership changes whose outcome is not known yet. */
  #pendingChanges = 0
  #stopped = false

  constructor(simulation: Simulation, listener: FleetListener) {
    this.simulation = simulation
    this.cuts = new LinkCuts(simulation)
    this.#listener = listener
    this.#random = simulation.fork('supervisor')
    this.#operator = simulation.process('operator')
    this.machines = simulation.machines.map((machine) => new ManagedMachine(machine))
    this.#membership = { index: 0, members: [], voters: [] }
  }

  /** Starts the initial members. */
  async startFounders(): Promise<void> {
    await Promise.all(this.machines.map((managed) => this.boot(managed)))
    this.#scheduleCheck()
  }

  /** Creates a client for an operator, by default for all members. The caller must close it. */
  operatorClient(
    endpoints: readonly string[] = this.memberMachines.map(({ machine }) => machine.clientUrl),
  ): Client {
    return this.#operator.connect(
      endpoints.length > 0 ? endpoints : [this.machines[0]!.machine.clientUrl],
    )
  }

  /** Makes the next check restart all failed members, even if their delay is not over. */
  cancelRestartDelays(): void {
    for (const managed of this.machines)
      managed.restartAtMs = Math.min(managed.restartAtMs, this.simulation.clock.now())
  }

  /** Starts a machine that is down, if it may run, without waiting for the next check. */
  startNow(managed: ManagedMachine): void {
    managed.restartAtMs = 0
    if (!this.#stopped) this.#checkMachine(managed)
  }

  /** Stops restarting machines. */
  stop(): void {
    this.#stopped = true
  }

  /** Returns a machine that is not a member, or adds one. */
  getOrAddSpareMachine(): ManagedMachine {
    const unused = this.machines.find(
      (managed) =>
        managed.memberId === undefined &&
        !managed.isReserved &&
        !this.hasMemberAt(managed.machine.peerUrl),
    )
    if (unused !== undefined) return unused
    const managed = new ManagedMachine(this.simulation.addMachine())
    this.machines.push(managed)
    this.#listener.onMachineAdded()
    return managed
  }

  /** The membership according to the member that has applied the most entries so far. */
  get membership(): MembershipView {
    const seen = this.#mostAdvanced()
    if (seen !== undefined && seen.index >= this.#membership.index) this.#membership = seen
    return this.#membership
  }

  /** Finds the machine of a member. */
  findMachine(memberId: bigint): ManagedMachine | undefined {
    const member = this.#membership.members.find(({ ID }) => ID === memberId)
    return this.machines.find(
      (managed) =>
        managed.memberId === memberId || member?.peerUrls.includes(managed.machine.peerUrl),
    )
  }

  /** Whether a member has this peer URL. */
  hasMemberAt(peerUrl: string): boolean {
    return this.membership.members.some(({ peerUrls }) => peerUrls.includes(peerUrl))
  }

  /** Machines whose member belongs to the cluster. */
  get memberMachines(): ManagedMachine[] {
    const { members } = this.membership
    return members.flatMap(({ ID }) => this.findMachine(ID) ?? [])
  }

  /** Client processes that faults may affect: all except the operator. */
  get clients(): ClientProcess[] {
    return this.simulation.processes.filter(
      (process) => process !== this.#operator && !process.clock.hasEnded,
    )
  }

  /** Machines that faults may affect: those that have run and are not retired. */
  get faultTargets(): ManagedMachine[] {
    return this.machines.filter((managed) => !managed.isRetired && managed.memberId !== undefined)
  }

  /** The machine of the current leader. */
  get leader(): ManagedMachine | undefined {
    return this.machines.find(({ machine, isUp }) => isUp && machine.member!.isLeader)
  }

  /** Whether a majority of the voters would still have their data if this member lost its own. */
  mayDamage(managed: ManagedMachine): boolean {
    const { voters } = this.membership
    if (this.#pendingChanges > 0 || managed.memberId === undefined) return false
    const damaged = voters.filter((id) => id === managed.memberId || !this.#isIntact(id))
    return damaged.length * 2 < voters.length
  }

  /** Whether the cluster would have a quorum of undamaged voters after removing this member. */
  canLoseMember(memberId: bigint): boolean {
    const { voters } = this.membership
    const rest = voters.filter((id) => id !== memberId)
    const intact = rest.filter((id) => this.#isIntact(id))
    return rest.length > 0 && intact.length * 2 > rest.length
  }

  /** Runs a membership change. Until it is complete, no fault may destroy a member's data. */
  async runMembershipChange<T>(change: () => Promise<T>): Promise<T> {
    this.#pendingChanges++
    try {
      return await change()
    } finally {
      this.#pendingChanges--
    }
  }

  /** Starts the member on a machine. The supervisor retries failed starts. */
  async boot(managed: ManagedMachine): Promise<void> {
    const { machine } = managed
    managed.isBooting = true
    await machine.boot(managed.bootOptions)
    managed.isBooting = false
    if (machine.member !== undefined) {
      managed.memberId = machine.member.id
      managed.clearHarm()
      this.#listener.onUp(managed)
    } else this.#onBootFailed(managed)
  }

  #onBootFailed(managed: ManagedMachine): void {
    const { failure } = managed.machine
    managed.restartAtMs = this.simulation.clock.now() + this.#random.between(100, RESTART_MS_MAX)
    if (failure === undefined) return
    managed.knownFailure = failure
    this.#listener.onEnd(
      managed,
      failure,
      managed.isExcused || wasRemoved(managed) || isTooEarly(managed),
    )
    if (!managed.isSuspect || managed.isHarmed) return
    managed.isLost = true
    this.simulation.log.add(managed.name, 'data is lost; waiting for a replacement')
  }

  #mostAdvanced(): MembershipView | undefined {
    const members = this.machines.flatMap(({ machine }) => {
      const { member } = machine
      return member !== undefined && isReadable(member) ? [member] : []
    })
    const index = Math.max(...members.map(({ machine }) => machine.appliedIndex))
    const first = members.find(({ machine }) => machine.appliedIndex === index)
    return first && readMembership(first)
  }

  #isIntact(memberId: bigint): boolean {
    const managed = this.findMachine(memberId)
    return managed !== undefined && !managed.isLost && !managed.isSuspect
  }

  #scheduleCheck(): void {
    this.simulation.clock.after(CHECK_INTERVAL_MS, () => {
      if (this.#stopped) return
      this.#checkMachines()
      this.#scheduleCheck()
    })
  }

  #checkMachines(): void {
    for (const managed of this.machines) this.#checkMachine(managed)
  }

  #checkMachine(managed: ManagedMachine): void {
    if (managed.isReserved || managed.isBooting || managed.isLost || managed.isRetired) return
    if (managed.machine.isUp) return
    if (managed.memberId !== undefined && wasRemoved(managed)) this.#retire(managed)
    else if (managed.memberId === undefined && !this.hasMemberAt(managed.machine.peerUrl)) return
    else if (this.simulation.clock.now() >= managed.restartAtMs) this.#restart(managed)
  }

  /**
   * Retires a machine whose member has been removed. If the machine has already been added back to
   * the cluster, it gets an empty disk and starts as a new member instead.
   */
  #retire(managed: ManagedMachine): void {
    // If only members that are down have applied the removal, the list still has the old member.
    const { members } = this.membership
    if (members.some(({ ID }) => ID === managed.memberId)) return
    if (!this.hasMemberAt(managed.machine.peerUrl)) {
      managed.isRetired = true
      return
    }
    managed.knownFailure = managed.machine.failure
    managed.machine.wipe()
    managed.resetMember({})
  }

  #restart(managed: ManagedMachine): void {
    const { machine } = managed
    if (machine.failure !== undefined && machine.failure !== managed.knownFailure) {
      // The member has failed since the last check.
      managed.knownFailure = machine.failure
      this.#listener.onEnd(managed, machine.failure, managed.isExcused)
      managed.restartAtMs = this.simulation.clock.now() + this.#random.between(0, RESTART_MS_MAX)
      return
    }
    if (managed.memberId === undefined) managed.bootOptions = this.#createJoinOptions(machine)
    this.boot(managed).catch(this.#listener.onCrash)
  }

  /** Creates the options with which a machine joins the cluster. */
  #createJoinOptions(machine: Machine): Partial<MemberOptions> {
    const others = this.memberMachines.filter((managed) => managed.machine !== machine)
    const known = others.map((managed) => [managed.name, [managed.machine.peerUrl]] as const)
    return {
      initialClusterState: 'existing',
      initialCluster: Object.fromEntries([...known, [machine.name, [machine.peerUrl]]]),
    }
  }
}

/** Whether a member shut down because it learned of its removal. It is not restarted. */
function wasRemoved({ machine }: ManagedMachine): boolean {
  return machine.failure instanceof MemberRemoved
}

/** Whether a joining member failed only because the members it reached did not know of it yet. */
function isTooEarly({ memberId, bootOptions, machine }: ManagedMachine): boolean {
  const joins = memberId === undefined && bootOptions.initialClusterState === 'existing'
  return joins && /could be reached|has no member with/.test(machine.failure?.message ?? '')
}
