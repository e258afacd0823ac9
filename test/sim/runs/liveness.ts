/**
 * Checks that a cluster recovers once there are no more faults. Within a deadline, there must be
 *
 *     a leader that all members follow
 *     a new write, applied by every member
 *     a linearizable read from every voter
 *     all events delivered to every watcher
 *     no expired lease (checked in the log, see lease-rules.ts)
 *
 * This applies to the core: the members that still have their data. If the core does not include a
 * majority of the voters, nothing has to recover.
 *
 * Reduced limits can keep a member behind for as long as the load lasts. Such a member is exempt
 * from the deadlines while it keeps applying entries: the load stops, and the deadline starts once
 * the member has caught up or is stuck. A leader that is behind cannot serve renewals, and stops
 * the time of leases. Their deadline therefore starts once it has caught up.
 */

import { PutRequest, RangeRequest } from '../../../client/wire/generated/rpc.js'
import { LEASE_EXPIRY_INTERVAL_MS, LEASE_GRACE_MS_MAX } from '../../../server/config/limits.js'
import { DEFAULT_TUNING } from '../../../server/config/tuning.js'
import type { CalmPeriod } from '../../checkers/lease-rules.js'
import type { Answer } from '../../checkers/operation.js'
import { UNREAD_MESSAGES_MAX } from '../../simulator/stream-end.js'
import type { Call } from '../../support/model/call.js'
import type { Workloads } from '../../support/workloads/workloads.js'
import { clockRates } from '../faults/clocks.js'
import { listClientEndpoints } from '../plans/client-endpoints.js'
import type { Plan } from '../plans/plan.js'
import { ApplyProgress } from './apply-progress.js'
import type { Fleet } from './fleet.js'
import type { ManagedMachine } from './managed-machine.js'
import { isReadable, type MembershipView, readMembership } from './membership-view.js'

/** Time in which the core must recover, in election timeouts, on top of {@link SETTLING_MS}. */
const ELECTIONS_MAX = 10
/** Time for restarts, reconnects, pending requests and snapshots, in milliseconds. */
const SETTLING_MS = 20_000
/** Time in which watchers must catch up, in milliseconds. */
const WATCHERS_MS = 5_000
/** Time in which expired leases must be revoked, in milliseconds. Time for elections is added. */
const LEASE_BOUND_MS = 3_000
/** Steps in which time advances, in milliseconds. */
const STEP_MS = 50
/** Timeout for one attempt at an operator's request, in milliseconds. */
const REQUEST_MS = 5_000
/** Key that is written and read to test the recovery. */
const MARKER = 'operator/calm'

/** Thrown if a part of the recovery times out. The message describes the members. */
export class LivenessError extends Error {}

/** Runs the check. */
export class LivenessCheck {
  readonly #fleet: Fleet
  readonly #plan: Plan
  readonly #workloads: Workloads
  readonly #hasViolation: () => boolean
  readonly #progress = new ApplyProgress()
  #writes = 0
  #wasExempt = false
  /** When reduced limits last kept the leader behind, in milliseconds. */
  #slowLeaderMs = 0

  /** @param hasViolation whether another rule is violated, which ends the check early. */
  constructor(fleet: Fleet, plan: Plan, workloads: Workloads, hasViolation: () => boolean) {
    this.#fleet = fleet
    this.#plan = plan
    this.#workloads = workloads
    this.#hasViolation = hasViolation
  }

  /**
   * Runs the check. Resolves with the period without faults, or undefined if nothing has to
   * recover.
   *
   * @throws {LivenessError}
   */
  async run(): Promise<CalmPeriod | undefined> {
    try {
      return await this.#checkRecovery()
    } catch (error) {
      // The core can also lose its majority during the check, if an earlier removal commits late.
      if (!(error instanceof LivenessError) || this.#hasCoreQuorum()) throw error
      const { log } = this.#fleet.simulation
      log.add('simulation', 'too many voters lost their data: nothing has to recover')
      return undefined
    }
  }

  /** Whether a slow member missed a deadline and got more time. */
  get wasExempt(): boolean {
    return this.#wasExempt
  }

  async #checkRecovery(): Promise<CalmPeriod> {
    const { simulation } = this.#fleet
    const settlingMs = ELECTIONS_MAX * this.#plan.member.electionTimeoutMs + SETTLING_MS
    const untilMs = simulation.clock.now() + settlingMs
    if (!(await this.#runUntil(() => this.#coreIsUp(), untilMs)))
      throw this.#createError('all members to start')
    const fromMs = simulation.clock.now()
    const leases = this.#leaseCount
    const endMs = fromMs + settlingMs
    await this.#requireCondition('a leader that all members follow', () => this.#isLed(), endMs)
    const revision = await this.#write(endMs)
    const readsEndMs = await this.#waitForWrite(revision, endMs, settlingMs)
    const slow: ManagedMachine[] = []
    for (const managed of this.#voters())
      await this.#read(managed, readsEndMs).catch((error: unknown) => {
        const isSlow = this.#isSlow(managed) || this.#isLoginSlow
        if (!(error instanceof LivenessError && isSlow)) throw error
        slow.push(managed)
      })
    this.#workloads.stop()
    for (const managed of slow) {
      this.#wasExempt = true
      await this.#waitForCatchUp()
      await this.#read(managed, simulation.clock.now() + settlingMs)
    }
    await this.#waitFor(
      'the workloads to end',
      this.#workloads.settled,
      simulation.clock.now() + settlingMs,
    )
    await this.#waitForWatchers()
    const boundMs = this.#leaseBoundMs(Math.max(leases, this.#leaseCount))
    // The services of a workload still renew their leases.
    if (!this.#plan.queue && !this.#plan.stalls && !this.#plan.discovery && !this.#plan.shards)
      await this.#waitForLeaseEnd(boundMs)
    return {
      fromMs: Math.max(fromMs, this.#slowLeaderMs),
      toMs: simulation.clock.now(),
      boundMs,
      graceMs: LEASE_GRACE_MS_MAX,
    }
  }

  /** Members that still have their data. */
  get #core(): ManagedMachine[] {
    return this.#fleet.memberMachines.filter((managed) => !managed.isLost)
  }

  #voters(): ManagedMachine[] {
    const { voters } = this.#fleet.membership
    return this.#core.filter(({ memberId }) => memberId !== undefined && voters.includes(memberId))
  }

  /**
   * Whether the core includes a majority of the voters.
   *
   * This must also hold for the voters according to the core itself: a membership change does not
   * help the core to elect a leader if only lost members know that the change is committed.
   */
  #hasCoreQuorum(): boolean {
    const core = new Set(this.#core.map(({ memberId }) => memberId))
    return [this.#fleet.membership, ...this.#knownToCore()].every(({ voters }) => {
      // Without a known voter, the cluster has never run. That is a failure, not a loss of data.
      return voters.length === 0 || voters.filter((id) => core.has(id)).length * 2 > voters.length
    })
  }

  /** The membership according to the core's most advanced member; empty if none can be read. */
  #knownToCore(): MembershipView[] {
    return this.#core
      .flatMap(({ machine: { member } }) =>
        member !== undefined && isReadable(member) ? [readMembership(member)] : [],
      )
      .sort((a, b) => b.index - a.index)
      .slice(0, 1)
  }

  #coreIsUp(): boolean {
    return this.#hasCoreQuorum() && this.#core.every(({ isUp }) => isUp)
  }

  #isLed(): boolean {
    const leaders = new Set(this.#core.map(({ machine }) => machine.member?.raft.leader ?? 0n))
    const [leader] = leaders
    const leads = this.#core.some(({ memberId, machine }) => {
      return memberId === leader && machine.member?.isLeader
    })
    return leaders.size === 1 && leads
  }

  /** Waits until every member has applied `revision`. @returns the deadline of the next step. */
  async #waitForWrite(revision: number, endMs: number, settlingMs: number): Promise<number> {
    const findLacking = () =>
      this.#core.filter(({ machine: { member } }) => {
        return !member || !isReadable(member) || member.machine.store.revision < revision
      })
    const isEverywhere = () => findLacking().length === 0
    if (await this.#runUntil(isEverywhere, endMs)) return endMs
    if (findLacking().every((managed) => this.#isSlow(managed))) {
      this.#wasExempt = true
      this.#workloads.stop()
      await this.#waitForCatchUp()
      endMs = this.#fleet.simulation.clock.now() + settlingMs
    }
    await this.#requireCondition('the write on every member', isEverywhere, endMs)
    return endMs
  }

  /** Whether reduced limits keep a member behind. */
  #isSlow({ name }: ManagedMachine): boolean {
    return this.#hasReducedLimits && this.#progress.isSlow(name)
  }

  /** Whether reduced limits delay the login before a read, which is a write to the log. */
  get #isLoginSlow(): boolean {
    return this.#plan.auth !== undefined && this.#hasReducedLimits && this.#progress.isCommitLate
  }

  /** Retries a write until it is acknowledged. @returns its revision. */
  async #write(endMs: number): Promise<number> {
    for (;;) {
      const value = utf8(`calm ${++this.#writes}`)
      const request = PutRequest.create({ key: utf8(MARKER), value })
      const answer = await this.#sendRequest({ kind: 'put', request }, endMs)
      if (answer?.kind === 'ok') return answer.response.header!.revision
      if (this.#shouldStop(endMs)) throw this.#createError('a new write')
      await this.#advance(STEP_MS)
    }
  }

  /** With the default limits, every member must keep up with the load. */
  get #hasReducedLimits(): boolean {
    return Object.keys(this.#plan.tuning).length > 0
  }

  /** Waits until each voter has applied the entries that are committed now, or is stuck. */
  async #waitForCatchUp(): Promise<void> {
    const index = this.#progress.commitIndex
    const isApproaching = ({ name }: ManagedMachine) => this.#progress.isApproaching(name, index)
    await this.#runUntil(() => !this.#voters().some(isApproaching), Infinity)
  }

  /**
   * Retries a read from a voter until it succeeds. Stops if the member is no longer a voter,
   * because its removal may complete late.
   */
  async #read(managed: ManagedMachine, endMs: number): Promise<void> {
    while (this.#voters().includes(managed)) {
      const request = RangeRequest.create({ key: utf8(MARKER) })
      const answer = await this.#sendRequest({ kind: 'range', request }, endMs, [
        managed.machine.clientUrl,
      ])
      if (answer?.kind === 'ok') return
      if (this.#shouldStop(endMs))
        throw this.#createError(`a linearizable read from ${managed.name}`)
      await this.#advance(STEP_MS)
    }
  }

  async #sendRequest(
    call: Call,
    endMs: number,
    endpoints?: readonly string[],
  ): Promise<Answer | undefined> {
    const client = this.#fleet.operatorClient(endpoints)
    const { recorder } = this.#workloads
    const operator = { process: 'operator', client }
    const response = recorder.perform(operator, call, { timeoutMs: REQUEST_MS })
    const { answer } = await this.#waitFor('a response', response, endMs + 2 * REQUEST_MS)
    client.close()
    return answer
  }

  async #waitForWatchers(): Promise<void> {
    const { simulation } = this.#fleet
    const revision = Math.max(
      ...this.#core.map(({ machine }) => machine.member!.machine.store.revision),
    )
    let behind: string[] = []
    const level = () => {
      behind = this.#workloads.findLaggingWatchers(revision)
      return behind.length === 0
    }
    // With a tiny budget for uncommitted entries, the leader drops most forwarded writes, as under
    // overload. A client's backlog then drains slowly, and the reads of its caches wait behind it.
    const backlogMs = this.#plan.tuning.uncommittedBytesMax === undefined ? 0 : SETTLING_MS
    const timeoutMs = WATCHERS_MS + backlogMs + estimateWatchDrainMs(this.#plan)
    const dueMs = simulation.clock.now() + timeoutMs
    if (level()) return
    // A watcher cannot be ahead of its member.
    if (this.#hasReducedLimits) await this.#waitForCatchUp()
    if (await this.#runUntil(level, simulation.clock.now() + timeoutMs)) {
      this.#wasExempt ||= simulation.clock.now() > dueMs + STEP_MS
      return
    }
    const endpoints = listClientEndpoints(this.#plan)
    if (!this.#voters().some(({ machine }) => endpoints.includes(machine.clientUrl)))
      return simulation.log.add('simulation', 'the clients know no voter: no watch has to recover')
    throw this.#createError(`watchers to reach revision ${revision}: ${behind.join()}`)
  }

  /**
   * Waits for the last leases to expire. The lease checker decides whether they expired in time.
   */
  async #waitForLeaseEnd(boundMs: number): Promise<void> {
    const { electionTimeoutMs } = this.#plan.member
    const least = Math.ceil((1.5 * electionTimeoutMs) / 1000)
    const ttlMs = 1000 * Math.max(least, this.#plan.work.leaseTtlSecondsMax)
    const { rateMin } = clockRates(this.#plan)
    const untilMs =
      this.#fleet.simulation.clock.now() + Math.max(ttlMs, LEASE_GRACE_MS_MAX) / rateMin + boundMs
    await this.#runUntil(() => this.#leaseCount === 0, untilMs)
  }

  /** Largest number of leases on a member of the core; at least 1 while a member cannot be read. */
  get #leaseCount(): number {
    const counts = this.#core.map(({ machine: { member } }) =>
      member === undefined || !isReadable(member) ? 1 : member.machine.lessor.size,
    )
    return Math.max(0, ...counts)
  }

  /**
   * Returns the maximum time between the expiry of a lease and its revocation, in milliseconds. It
   * depends on the number of leases: all may expire at once, and a leader revokes only a limited
   * number per check.
   */
  #leaseBoundMs(leases: number): number {
    const { member, tuning } = this.#plan
    const { leaseRevokesMax } = { ...DEFAULT_TUNING, ...tuning }
    const checks = Math.ceil(leases / leaseRevokesMax)
    return LEASE_BOUND_MS + 2 * member.electionTimeoutMs + checks * LEASE_EXPIRY_INTERVAL_MS
  }

  async #requireCondition(goal: string, condition: () => boolean, untilMs: number): Promise<void> {
    if (!(await this.#runUntil(condition, untilMs)) && !this.#hasViolation())
      throw this.#createError(goal)
  }

  async #waitFor<T>(goal: string, promise: Promise<T>, untilMs: number): Promise<T> {
    let isOver = false
    const end = () => {
      isOver = true
    }
    promise.then(end, end)
    if (!(await this.#runUntil(() => isOver, untilMs))) throw this.#createError(goal)
    return promise
  }

  /** Advances time until the condition holds. @returns false if it does not hold in time. */
  async #runUntil(condition: () => boolean, untilMs: number): Promise<boolean> {
    await this.#advance(0)
    while (!condition()) {
      if (this.#shouldStop(untilMs)) return false
      await this.#advance(STEP_MS)
    }
    return true
  }

  async #advance(ms: number): Promise<void> {
    const { simulation } = this.#fleet
    await simulation.run(ms)
    const positions = this.#core.flatMap(({ name, machine: { member } }) =>
      member ? [{ name, commit: member.raft.commit, applied: member.raft.applied }] : [],
    )
    const leader = this.#core.find(({ machine }) => machine.member?.isLeader)
    const lastIndex = leader?.machine.member?.raft.lastIndex ?? 0
    this.#progress.observe(simulation.clock.now(), positions, lastIndex)
    if (leader !== undefined && this.#isSlow(leader)) this.#slowLeaderMs = simulation.clock.now()
  }

  #shouldStop(untilMs: number): boolean {
    return this.#hasViolation() || this.#fleet.simulation.clock.now() >= untilMs
  }

  #createError(goal: string): LivenessError {
    const { members, voters } = this.#fleet.membership
    const managedMachines = members.map(({ ID }) => describeMember(ID, this.#fleet.findMachine(ID)))
    return new LivenessError(
      `timed out waiting for ${goal}; voters ${voters.map(hex).join()}; ${managedMachines.join('; ')}`,
    )
  }
}

function describeMember(id: bigint, managed: ManagedMachine | undefined): string {
  if (managed === undefined) return `${hex(id)} has no machine`
  const { member } = managed.machine
  if (member === undefined) return `${managed.name} ${hex(id)} ${managed.isLost ? 'lost' : 'down'}`
  const { role, term, leader, commit, applied, lastIndex } = member.raft
  return `${managed.name} ${hex(id)} ${role} term ${term} leader ${hex(leader)} commit ${commit} applied ${applied} last ${lastIndex}`
}

function hex(id: bigint): string {
  return id.toString(16)
}

function utf8(text: string): Uint8Array {
  return Buffer.from(text)
}

/** Returns the time in which a distant client reads a full queue of watch responses. */
function estimateWatchDrainMs({ links, tuning }: Plan): number {
  if (links.farShare === 0) return 0
  const { watchQueueResponses } = { ...DEFAULT_TUNING, ...tuning }
  return (watchQueueResponses / UNREAD_MESSAGES_MAX) * 2 * links.far.meanMs
}
