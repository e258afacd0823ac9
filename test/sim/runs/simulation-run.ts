/**
 * Runs a simulation with the settings in its plan, in these phases:
 *
 *     start the cluster -> workloads and faults -> end of all faults, recovery
 *           -> end of the workloads -> compare the members -> run all checkers
 *
 * The first violation ends the run. After faults beyond the guarantees, only the rules that still
 * apply are checked.
 */

import type { ConnectOptions } from '../../../client/index.js'
import { compareMembers } from '../../checkers/agreement.js'
import { isHangUpRevocation } from '../../checkers/check-loss-notifications.js'
import type { CalmPeriod } from '../../checkers/lease-rules.js'
import { measureOverlap } from '../../checkers/lock-rules.js'
import type { Violation } from '../../checkers/operation.js'
import { checkSafeHalt } from '../../checkers/safe-halt.js'
import { takeFirstBannedCall } from '../../simulator/banned.js'
import { Simulation } from '../../simulator/simulation.js'
import { startWorkloads, type Workloads } from '../../support/workloads/workloads.js'
import { DiscoveryServices } from '../discovery/discovery-services.js'
import { ClockSetup } from '../faults/clocks.js'
import { startFaults } from '../faults/driver.js'
import type { Episodes } from '../faults/episodes.js'
import { runHangUps } from '../faults/hang-ups.js'
import { Defragmenter, toCheckOptions } from '../faults/maintenance.js'
import { countNetworkFaults } from '../faults/network-faults.js'
import { setLatencies } from '../faults/set-latencies.js'
import { listClientEndpoints } from '../plans/client-endpoints.js'
import type { Plan } from '../plans/plan.js'
import { QueueServices } from '../queues/queue-services.js'
import { ShardServices } from '../shards/shard-services.js'
import { StallServices } from '../stalls/stall-services.js'
import { ROOT_CREDENTIALS } from '../users/auth-plan.js'
import { enableAuth, runUsers } from '../users/users.js'
import { FirstViolation } from './first-violation.js'
import { Fleet } from './fleet.js'
import { LiveCheckers } from './live-checkers.js'
import { LivenessCheck, LivenessError } from './liveness.js'
import { countMaterial, countSessionMaterial } from './material-counts.js'
import { type CheckResult, runCheckers } from './run-checkers.js'
import type { SimulationOptions, SimulationResult } from './run-types.js'
import type { Services } from './services.js'
import { SpaceReclaimer } from './space-reclaimer.js'
import { countExpiredLeases, countMembershipChanges, findLongestOutage } from './tally.js'

/** Interval between checks for violations, in simulated milliseconds. */
const CHECK_INTERVAL_MS = 100
/** Timeout for stopping faults and clients, and for comparing members, in milliseconds. */
const SHUTDOWN_TIMEOUT_MS = 120_000

/** Duration of the workloads after faults beyond the guarantees, in milliseconds. */
const AFTERMATH_MS = 10_000
/** Timeout for draining a queue that keeps making progress, in milliseconds. */
const DRAIN_TIMEOUT_MS = 900_000

/** Runs a plan that does not replace the store. */
export class SimulationRun {
  readonly #plan: Plan
  readonly #checkers: LiveCheckers
  readonly #simulation: Simulation
  readonly #firstViolation: FirstViolation
  readonly #fleet: Fleet
  readonly #defragmenter: Defragmenter
  readonly #clocks: ClockSetup
  /** Also stops the holders with lifelines, and the calls of the queue's services. */
  readonly #stoppingUsers = new AbortController()
  /** Resolves once the users have stopped; undefined without authentication. */
  #users: Promise<void> | undefined
  #workloads: Workloads | undefined
  #episodes: Episodes | undefined
  #liveness: LivenessCheck | undefined
  #longestUnavailableMs = 0
  #checked: CheckResult | undefined
  #services: Services | undefined

  constructor(plan: Plan, options: SimulationOptions) {
    this.#plan = plan
    this.#checkers = new LiveCheckers(
      () => this.#simulation.clock.now(),
      () => this.#simulation.machines,
    )
    this.#simulation = new Simulation({
      seed: plan.seed,
      members: plan.members,
      memberOptions: { ...plan.member, ...(plan.maintenance && toCheckOptions(plan.maintenance)) },
      tuning: plan.tuning,
      peerTls: plan.peerTls,
      credentials: plan.auth && ROOT_CREDENTIALS,
      observer: (machine) => this.#checkers.createObserver(machine),
    })
    this.#simulation.log.onLine = options.onLine
    this.#simulation.clock.onStep = options.onStep
    this.#firstViolation = new FirstViolation(this.#simulation.log)
    this.#clocks = new ClockSetup(this.#simulation, plan)
    this.#fleet = new Fleet(this.#simulation, {
      onMachineAdded: () => this.#configureNewNodes(),
      onUp: ({ machine }) => this.#checkers.recordStateReplacement('started', machine),
      onEnd: (managed, reason, isExcused) => this.#onMemberEnded(managed.name, reason, isExcused),
      onCrash: (error) => this.#firstViolation.reportCrash(error),
    })
    this.#defragmenter = new Defragmenter(this.#fleet, (error) =>
      this.#firstViolation.reportCrash(error),
    )
  }

  async run(): Promise<SimulationResult> {
    try {
      await this.#runPhases()
    } catch (error) {
      this.#reportBannedCall()
      if (error instanceof LivenessError)
        this.#firstViolation.report({ rule: 'liveness', message: error.message })
      else this.#firstViolation.reportCrash(error)
    }
    await this.#simulation.stop().catch((error: unknown) => this.#firstViolation.reportCrash(error))
    this.#reportBannedCall()
    return this.#createResult()
  }

  async #runPhases(): Promise<void> {
    this.#configureNewNodes()
    await this.#simulation.runUntilSettled(this.#fleet.startFounders())
    if (this.#plan.auth) await this.#enableAuth()
    const workloads = this.#startWork()
    const space = new SpaceReclaimer(this.#fleet, workloads.recorder, (error) =>
      this.#firstViolation.reportCrash(error),
    )
    space.begin()
    const { maintenance } = this.#plan
    if (maintenance) this.#defragmenter.begin(maintenance, this.#simulation.fork('defragmenter'))
    this.#configureNewNodes()
    const fromMs = this.#simulation.clock.now()
    this.#episodes = startFaults(this.#fleet, this.#plan, (error) =>
      this.#firstViolation.reportCrash(error),
    )
    this.#services?.beginFaults(this.#episodes)
    await this.#runFor(this.#plan.safetyMs)
    this.#defragmenter.stop()
    this.#longestUnavailableMs = findLongestOutage(
      workloads.operations,
      fromMs,
      this.#simulation.clock.now(),
    )
    if (this.#hasViolation()) return
    this.#simulation.log.add('simulation', 'end of the fault phase')
    await this.#simulation.runUntilSettled(this.#episodes.end(), SHUTDOWN_TIMEOUT_MS)
    this.#simulation.network.healAll()
    this.#fleet.cancelRestartDelays()
    this.#stoppingUsers.abort()
    if (this.#users) await this.#simulation.runUntilSettled(this.#users, SHUTDOWN_TIMEOUT_MS)
    const calm = isWithinPromise(this.#plan)
      ? await this.#checkLiveness(workloads)
      : await this.#aftermath()
    const stall =
      calm &&
      this.#services &&
      (await this.#simulation.runUntilSettled(this.#services.checkProgress(), DRAIN_TIMEOUT_MS))
    this.#services?.stop()
    space.stop()
    workloads.stop()
    await this.#simulation.runUntilSettled(workloads.close(), SHUTDOWN_TIMEOUT_MS)
    this.#fleet.stop()
    if (!this.#hasViolation()) await this.#runCheckers(workloads, calm)
    // Last, because a broken rule says more than the stall that it causes.
    this.#firstViolation.report(stall)
  }

  async #enableAuth(): Promise<void> {
    await this.#simulation.runUntilSettled(enableAuth(this.#fleet.operatorClient()))
    await this.#simulation.until('all members to enable authentication', () =>
      this.#simulation.machines.every(({ member }) => member?.authentication.isEnabled),
    )
  }

  async #checkLiveness(workloads: Workloads): Promise<CalmPeriod | undefined> {
    this.#liveness = new LivenessCheck(this.#fleet, this.#plan, workloads, () =>
      this.#hasViolation(),
    )
    return this.#liveness.run()
  }

  /**
   * Continues the workloads after faults beyond the guarantees, so that clients read what is left.
   * The cluster does not have to recover.
   */
  async #aftermath(): Promise<undefined> {
    await this.#runFor(AFTERMATH_MS)
  }

  #startWork(): Workloads {
    const simulation = this.#simulation
    const reach = listClientEndpoints(this.#plan)
    const createProcess = (name: string) => {
      const process = simulation.process(name)
      this.#configureNewNodes()
      return process
    }
    const workloadEnvironment = {
      clock: simulation.clock,
      log: simulation.log,
      fork: (name: string) => simulation.fork(name),
      process: (name: string) => {
        const process = createProcess(name)
        return {
          connect: (options: Partial<ConnectOptions>) => process.connect(reach, options),
          kill: () => process.kill(),
        }
      },
    }
    this.#workloads = startWorkloads(workloadEnvironment, this.#plan.work)
    const { auth, discovery, hangUps, queue, shards, stalls, work } = this.#plan
    const shared = {
      simulation,
      work,
      material: this.#workloads.material,
      endpoints: reach,
      createProcess,
      signal: this.#stoppingUsers.signal,
    }
    if (queue) this.#services = new QueueServices(this.#fleet, { ...shared, plan: queue })
    else if (stalls) this.#services = new StallServices(this.#fleet, { ...shared, plan: stalls })
    else if (shards) this.#services = new ShardServices(this.#fleet, { ...shared, plan: shards })
    else if (discovery)
      this.#services = new DiscoveryServices(this.#fleet, { ...shared, plan: discovery })
    if (hangUps)
      runHangUps(hangUps, {
        simulation,
        workloads: this.#workloads,
        ttlSeconds: work.leaseTtlSecondsMax,
        endpoints: reach,
        createProcess,
        signal: this.#stoppingUsers.signal,
      }).catch((error: unknown) => this.#firstViolation.reportCrash(error))
    if (auth)
      this.#users = runUsers(
        auth,
        workloadEnvironment,
        this.#workloads,
        this.#stoppingUsers.signal,
      ).catch((error: unknown) => this.#firstViolation.reportCrash(error))
    return this.#workloads
  }

  /** Sets the latencies, clocks and disks of new nodes. */
  #configureNewNodes(): void {
    setLatencies(this.#simulation, this.#plan.links)
    this.#clocks.setAll()
    for (const { device } of this.#simulation.machines) {
      device.callMsMean = this.#plan.disks.callMsMean
      device.syncMsMean = this.#plan.disks.syncMsMean
    }
  }

  /** Advances time by `ms`. Stops early if a rule is violated. */
  async #runFor(ms: number): Promise<void> {
    const endMs = this.#simulation.clock.now() + ms
    while (!this.#hasViolation() && this.#simulation.clock.now() < endMs)
      await this.#simulation.run(CHECK_INTERVAL_MS)
  }

  #hasViolation(): boolean {
    this.#reportBannedCall()
    if (isWithinPromise(this.#plan)) this.#firstViolation.report(this.#checkers.violation)
    return this.#firstViolation.violation !== undefined
  }

  /** Reports a banned call, even if its error was caught. */
  #reportBannedCall(): void {
    const bannedCall = takeFirstBannedCall()
    if (bannedCall !== undefined)
      this.#firstViolation.report({ rule: 'banned global', message: bannedCall.message })
  }

  #onMemberEnded(member: string, reason: Error, isExcused: boolean): void {
    this.#reportBannedCall()
    this.#checkers.ends.push({ member, reason })
    if (!isExcused && isWithinPromise(this.#plan))
      this.#firstViolation.report({
        rule: 'member failed',
        message: `${member}: ${reason.message}`,
      })
  }

  async #runCheckers(
    { operations, material, pipelined }: Workloads,
    calm: CalmPeriod | undefined,
  ): Promise<void> {
    const { committed, turns, ends } = this.#checkers
    if (isWithinPromise(this.#plan)) {
      this.#firstViolation.report(await this.#compareMembers())
      const pauses = (name: string, ms: number) =>
        this.#simulation.processes.some((one) => one.name === name && one.wasPausedAt(ms))
      const history = { committed, operations, material, pipelined, ends, calm, pauses }
      const evidence = { plan: this.#plan, ...history }
      this.#checked = runCheckers(evidence)
      this.#firstViolation.report(this.#checked.violation)
    } else this.#firstViolation.report(checkSafeHalt({ operations, turns, ends })[0])
  }

  /** Checks that all running members have the same state, and agree on when it was written. */
  async #compareMembers(): Promise<Violation | undefined> {
    const members = this.#fleet.memberMachines.flatMap(({ name, machine: { member } }) =>
      member === undefined
        ? []
        : [{ name, machine: member.machine, map: member.revisionSampler.map }],
    )
    const [different] = await this.#simulation.runUntilSettled(
      compareMembers(members),
      SHUTDOWN_TIMEOUT_MS,
    )
    const { faults, member } = this.#plan
    // A step of a wall clock makes one time stand for two moments.
    if (different !== undefined || faults.wallStep !== null) return different
    return this.#checkers.times.check(members, member.electionTimeoutMs)
  }

  #createResult(): SimulationResult {
    const { log, clock } = this.#simulation
    const { committed, leaders } = this.#checkers
    const { violation } = this.#firstViolation
    const work = this.#workloads
    return {
      seed: this.#plan.seed,
      ...(violation && { violation: violation }),
      ...(this.#liveness?.wasExempt && { wasExempt: true }),
      lastEvents: log.lines,
      logHash: log.hash,
      logLines: log.count,
      simulatedMs: clock.now(),
      operations: work?.operations.length ?? 0,
      faults: {
        ...this.#episodes?.counts,
        ...this.#services?.counts,
        ...countNetworkFaults(this.#simulation),
      },
      material: {
        ...(work && countMaterial(work.operations, work.material)),
        'TLS handshakes': this.#simulation.network.counts.get('handshakes'),
        'hang-up revocations': committed.filter(isHangUpRevocation).length,
        defragmentations: this.#defragmenter.completed,
        ...countSessionMaterial(this.#checkers, this.#checked?.pipeline),
        'dispatcher terms': this.#checked?.dispatcherTerms ?? 0,
      },
      lockOverlap: measureOverlap(work?.material.locks.grants ?? []),
      leasesExpired: countExpiredLeases(committed),
      leaderChanges: Math.max(0, leaders - 1),
      membershipChanges: countMembershipChanges(committed),
      longestUnavailableMs: this.#longestUnavailableMs,
      commands: committed.filter(({ command }) => command !== undefined).length,
    }
  }
}

/** Whether a cluster is guaranteed to survive the faults in the plan. */
function isWithinPromise({ beyondPromise }: Plan): boolean {
  return beyondPromise === null
}
