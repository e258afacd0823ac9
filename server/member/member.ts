/**
 * One member of a cluster: Raft, log, replicated state and peers behind one interface.
 *
 *     write: propose     -> Raft -> log and peers -> apply -> result
 *     read:  readBarrier -> one quorum round      -> wait for apply -> read the state
 */

import { nextTurn, sleep } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { Command } from '../../client/wire/generated/command.js'
import type { ResponseHeader } from '../../client/wire/generated/rpc.js'
import type { PeerTarget } from '../cluster/peer-service.js'
import type { MemberConfig } from '../config/config.js'
import * as limits from '../config/limits.js'
import { DEFAULT_TUNING, type Tuning } from '../config/tuning.js'
import type { DatabaseSnapshot } from '../host/database/database.js'
import type { Host } from '../host/host.js'
import type { ServerWatchHub } from '../mvcc/server-watch-hub.js'
import type { RaftStatus } from '../raft/raft.js'
import type { Caller } from '../state/auth/authorize.js'
import type { StateMachine } from '../state/machine.js'
import type { Authentication } from './auth/authentication.js'
import { loadTokenSettings } from './auth/token-settings.js'
import { type BootResult, boot } from './boot.js'
import { MemberComponents, type MemberDependencies } from './components.js'
import { runInitialCheck } from './corruption/initial-check.js'
import type { InFlightCalls } from './in-flight-calls.js'
import type { ClientMemory } from './isolation/client-memory.js'
import type { UserIsolation } from './isolation/user-isolation.js'
import type { LeaseCalls } from './leader/lease-calls.js'
import { Lifecycle } from './lifecycle.js'
import type { Lifelines } from './lifelines.js'
import type { MemberState } from './member-state.js'
import type { MembershipService } from './membership/membership-service.js'
import type { Monitor } from './monitoring/monitor.js'
import type { MemberObserver } from './observer.js'
import { createPeerTarget } from './peer-requests.js'
import type { Pipelines } from './pipeline/pipelines.js'
import type { ApplyResponse } from './proposals.js'
import { MemberRaftEvents } from './raft-events.js'
import type { Admission } from './space/admission.js'
import type { HistoryUse } from './space/history-use.js'
import type { SpaceAlarm } from './space/space-alarm.js'
import { RevisionMapFile, type RevisionMapStore } from './times/revision-map-file.js'
import type { RevisionSampler } from './times/revision-sampler.js'

/** Hooks for the program that runs the member, and for the simulation. */
export interface MemberHooks {
  /** Overrides internal limits, so that rare branches run often. */
  readonly tuning?: Partial<Tuning>
  /** Time in milliseconds that a restarted member waits for a majority. Default 2,000. */
  readonly recoveryConnectMs?: number
  readonly observer?: MemberObserver
  /** Keeps the times of revisions. Default: a file in the data directory. */
  readonly revisionMapStore?: RevisionMapStore
  /** Runs before the member writes data. If it rejects, so does {@link Member.open}. */
  readonly onDirectoryLocked?: () => Promise<void>
}

/**
 * A running member. Started by {@link Member.open}, and stopped by {@link Member.stop} or the
 * host's `exit`.
 */
export class Member {
  readonly config: MemberConfig
  readonly clusterId: bigint
  readonly id: bigint
  readonly log: Log
  readonly watchHub: ServerWatchHub
  /** Lease keep-alives and time-to-live requests, which the leader handles. */
  readonly leaseCalls: LeaseCalls
  /** The NOSPACE alarm. */
  readonly space: SpaceAlarm
  /** Checks that the store has room for a write. */
  readonly admission: Admission
  /** Refuses the writes by which one user could stop the others. */
  readonly isolation: UserIsolation
  /** Refuses the client that holds the most when the heap is nearly full. */
  readonly clientMemory: ClientMemory
  /** Tracks which revisions watchers and readers still need. */
  readonly historyUse: HistoryUse
  readonly pipelines: Pipelines
  /** Revokes the leases of clients that hang up. */
  readonly lifelines: Lifelines
  /** Logins and tokens. */
  readonly authentication: Authentication
  /** Client calls in progress. */
  readonly calls: InFlightCalls
  /** Metrics and warnings about slow work. */
  readonly monitor: Monitor
  /** Records when revisions were written. */
  readonly revisionSampler: RevisionSampler
  readonly #components: MemberComponents
  readonly #lifecycle: Lifecycle

  /**
   * Opens the data directory and starts the member. Resolves when it is running, possibly before a
   * leader is known.
   *
   * @throws {ConclaveError} if the data directory or the keys for tokens cannot be used.
   */
  static async open(host: Host, config: MemberConfig, hooks: MemberHooks = {}): Promise<Member> {
    const tuning = { ...DEFAULT_TUNING, ...hooks.tuning }
    const tokenSettings = await loadTokenSettings(host, config.authToken)
    const auditFile = config.auditLog ? await host.openAuditFile?.(config.auditLog) : undefined
    let booted: BootResult
    try {
      booted = await boot(host, config, tuning, hooks.onDirectoryLocked)
    } catch (error) {
      await auditFile?.close()
      throw error
    }
    if (config.initialCorruptCheck) await runInitialCheck(host, booted)
    const revisionMapFile =
      hooks.revisionMapStore ??
      (host.isVolatile ? undefined : await RevisionMapFile.open(host.disk, host.log, booted))
    const member = new Member({
      host,
      config,
      booted,
      tuning,
      recoveryConnectMs: hooks.recoveryConnectMs ?? 2_000,
      tokenSettings,
      auditFile,
      revisionMapFile,
      observer: hooks.observer,
    })
    member.#lifecycle.start()
    return member
  }

  private constructor(deps: Omit<MemberDependencies, 'isRunning' | 'createRaftEvents'>) {
    const components = new MemberComponents({
      ...deps,
      createRaftEvents: (all) => new MemberRaftEvents(all),
      isRunning: () => this.isRunning,
    })
    this.#components = components
    this.#lifecycle = new Lifecycle(components)
    this.config = deps.config
    this.clusterId = components.clusterId
    this.id = components.id
    this.log = components.log
    this.watchHub = components.watchHub
    this.leaseCalls = components.leaseCalls
    this.space = components.space
    this.admission = components.admission
    this.isolation = components.isolation
    this.clientMemory = components.clientMemory
    this.historyUse = components.historyUse
    this.pipelines = components.pipelines
    this.lifelines = components.lifelines
    this.authentication = components.authentication
    this.calls = components.calls
    this.monitor = components.monitor
    this.revisionSampler = components.revisionSampler
  }

  /** The replicated state. Do not keep a reference, because a snapshot replaces the object. */
  get machine(): StateMachine {
    return this.#components.machine
  }

  /** The inner components from which a scrape reads metrics. */
  get monitored(): Pick<MemberComponents, 'peers' | 'proposals' | 'raft' | 'reads'> {
    return this.#components
  }

  /** Role, term, leader and log positions. */
  get raft(): RaftStatus {
    return this.#components.raft.status
  }

  get isLeader(): boolean {
    return this.#components.isLeader
  }

  /** Membership changes and leadership transfers. */
  get membership(): MembershipService {
    return this.#components.reconfiguration.membership
  }

  /** Whether this member is a learner: it replicates the log but has no vote. */
  get isLearner(): boolean {
    return this.machine.members.get(this.id)?.isLearner ?? false
  }

  /** Maintenance of this member's database. */
  get database(): Pick<MemberState, 'defragment' | 'hash'> {
    return this.#components.deps.booted.state
  }

  /** Size of the database in bytes. */
  get sizes(): { totalBytes: number; usedBytes: number } {
    return this.#components.deps.booted.state.sizes
  }

  /**
   * When this member lost its last leader, in monotonic milliseconds. Undefined while there is a
   * leader.
   */
  get leaderlessSinceMs(): number | undefined {
    return this.#components.leaderTracker.leaderlessSinceMs
  }

  /**
   * Shortest TTL of a lease in seconds: one and a half election timeouts (etcd: 2 s by default).
   */
  get minTtlSeconds(): number {
    return Math.ceil((1.5 * this.config.electionTimeoutMs) / 1000)
  }

  /** Creates a response header, by default with the current revision. */
  header(revision?: number): ResponseHeader {
    return {
      clusterId: this.clusterId,
      memberId: this.id,
      revision: revision ?? this.machine.store.revision,
      raftTerm: this.#components.raft.status.term,
    }
  }

  /** Replicates and applies a command for a caller. Rejects with etcd's errors. */
  propose(command: Init<Command>, caller: Caller): Promise<ApplyResponse> {
    if (this.#components.raft.applyLag > limits.APPLY_LAG_ENTRIES_MAX)
      return Promise.reject(etcdErrors.requestTooManyRequests.error())
    return this.#components.proposals.submit(command, caller)
  }

  /** Resolves when local reads see all writes that were acknowledged before this call. */
  readBarrier(): Promise<void> {
    return this.#components.reads.barrier()
  }

  /** Resolves in the next turn of the event loop. */
  nextTurn(): Promise<void> {
    const { clock } = this.#components.deps.host
    return nextTurn(clock)
  }

  /** Throws if this member has stopped. */
  assertRunning(): void {
    const { stopError } = this.#lifecycle
    if (stopError !== undefined) throw stopError
  }

  /**
   * Throws while the state cannot be read: after a stop, and before the first snapshot is
   * installed.
   */
  assertReadable(): void {
    this.assertRunning()
    if (!this.#hasState()) throw etcdErrors.timeout.error()
  }

  #hasState(): boolean {
    return this.machine.appliedIndex > 0 && !this.#components.raft.isInstalling
  }

  /** Resolves when a leader is known and this member has a state, or after a stop. */
  async ready(): Promise<void> {
    const { clock } = this.#components.deps.host
    await this.#components.leaderTracker.waitForLeader()
    while (this.isRunning && !this.#hasState()) await sleep(clock, limits.STATE_POLL_INTERVAL_MS)
  }

  /**
   * Resolves when the state is no older than before the restart, when no majority has confirmed that
   * in time, or after a stop. Clients must not be served before.
   */
  get recovered(): Promise<void> {
    return this.#components.recovery.finished
  }

  /** Resolves when the member list has this member's name and client URLs; never after a stop. */
  get published(): Promise<void> {
    return this.#components.publisher.published
  }

  /**
   * Waits for the election that follows the loss of a leader, for at most an election timeout after
   * the loss.
   *
   * @throws noLeader if this member then has no leader.
   */
  async waitForElection(): Promise<void> {
    await this.#components.leaderTracker.waitForElection()
    this.assertReadable()
    if (this.raft.leader === 0n) throw etcdErrors.noLeader.error()
  }

  /** Resolves when everything applied before the call is durable in the database. */
  async commit(): Promise<void> {
    try {
      await this.#components.deps.booted.state.commit()
    } catch (error) {
      throw this.#lifecycle.stopError ?? error
    }
  }

  /** Opens an unchanging view with everything applied before the call. The caller must close it. */
  async openDatabaseView(): Promise<DatabaseSnapshot> {
    return (await this.#components.deps.booted.state.freeze()).snapshot
  }

  get isRunning(): boolean {
    return this.#lifecycle.stopError === undefined
  }

  /** Calls `run` when this member stops. Returns a function that removes the callback. */
  onStop(run: () => void): () => void {
    return this.#lifecycle.onStop(run)
  }

  /**
   * Calls `run` once this member has been removed and runs only for its vote, or at once if it does.
   * Returns a function that removes the callback.
   */
  onOutOfService(run: () => void): () => void {
    return this.#components.reconfiguration.removals.onOutOfService(run)
  }

  /** Handlers for requests from other members. */
  get peerTarget(): PeerTarget {
    return createPeerTarget(this.#components, () => this.assertReadable())
  }

  /**
   * Hands over leadership, makes all data durable and closes the data directory. Idempotent. After
   * {@link abandon}, it only waits until the directory is closed.
   */
  stop(): Promise<void> {
    return this.#lifecycle.stop()
  }

  /**
   * Accepts no more pipeline calls, and waits for the calls in progress.
   *
   * @param graceMs maximum wait in milliseconds.
   */
  drain(graceMs: number): Promise<void> {
    this.pipelines.drain()
    return this.calls.waitForDrain(this.#components.deps.host.clock, graceMs)
  }

  /**
   * Stops immediately and writes nothing more, for a member that cannot trust its state.
   * {@link stop} resolves when the data directory is closed.
   */
  abandon(): void {
    this.#lifecycle.abandon()
  }
}
