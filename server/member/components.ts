/**
 * Creates the components of a member and connects them.
 *
 * The constructor creates them in order. A component that needs a later one gets a function that
 * looks it up when called. The same applies to the state machine, because a snapshot replaces that
 * object.
 */

import type { Log } from '../../client/host/log.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { ClusterMismatchWarnings } from '../cluster/cluster-mismatch.js'
import { Peers } from '../cluster/peers.js'
import type { MemberConfig } from '../config/config.js'
import * as limits from '../config/limits.js'
import type { Tuning } from '../config/tuning.js'
import type { Host } from '../host/host.js'
import type { AuditFile } from '../host/log/audit-file.js'
import { ServerWatchHub } from '../mvcc/server-watch-hub.js'
import { mayUseSession } from '../state/auth/authorize.js'
import type { StateMachine } from '../state/machine.js'
import { Authentication } from './auth/authentication.js'
import { JwtTokens } from './auth/jwt-tokens.js'
import { SimpleTokens } from './auth/simple-tokens.js'
import { NO_TOKENS, type TokenProvider } from './auth/token-provider.js'
import type { TokenSettings } from './auth/token-settings.js'
import type { BootResult } from './boot.js'
import { EventLog } from './event-log.js'
import { InFlightCalls } from './in-flight-calls.js'
import { ClientMemory } from './isolation/client-memory.js'
import { UserIsolation } from './isolation/user-isolation.js'
import { LeaderAbsenceWarning } from './leader/leader-absence-warning.js'
import { LeaderFailover } from './leader/leader-failover.js'
import { LeaderTracker } from './leader/leader-tracker.js'
import { LeaseCalls } from './leader/lease-calls.js'
import { LeaseDuty } from './leader/lease-duty.js'
import { Lifelines } from './lifelines.js'
import { LinearizableReads } from './linearizable-reads.js'
import { LogRecovery } from './log-recovery.js'
import { AttributePublisher } from './membership/attribute-publisher.js'
import { Reconfiguration } from './membership/reconfiguration.js'
import { Monitor } from './monitoring/monitor.js'
import type { MemberObserver } from './observer.js'
import { Pipelines } from './pipeline/pipelines.js'
import { Proposals } from './proposals.js'
import { RaftDriver, type RaftEvents } from './raft-driver.js'
import { SnapshotTransfers } from './snapshot-transfers.js'
import { Admission } from './space/admission.js'
import { AutoCompaction } from './space/auto-compaction.js'
import { BacklogLimit } from './space/backlog-limit.js'
import { CompactionWait } from './space/compaction-wait.js'
import { HistoryUse } from './space/history-use.js'
import { LogCompactor } from './space/log-compactor.js'
import { SpaceAlarm } from './space/space-alarm.js'
import { SpaceManager } from './space/space-manager.js'
import type { RevisionMapStore } from './times/revision-map-file.js'
import { RevisionSampler } from './times/revision-sampler.js'

/** The dependencies from which a member's components are created. */
export interface MemberDependencies {
  readonly host: Host
  readonly config: MemberConfig
  readonly booted: BootResult
  readonly tuning: Tuning
  readonly recoveryConnectMs: number
  readonly tokenSettings: TokenSettings
  readonly auditFile: AuditFile | undefined
  readonly revisionMapFile: RevisionMapStore | undefined
  readonly observer: MemberObserver | undefined
  /** Creates the receiver of Raft's output, which uses the components once all of them exist. */
  readonly createRaftEvents: (components: MemberComponents) => RaftEvents
  /** Whether the member is running. Not called before all components exist. */
  readonly isRunning: () => boolean
}

/** The components of one member. */
export class MemberComponents {
  readonly deps: MemberDependencies
  readonly log: Log
  /** Client calls in progress. */
  readonly calls = new InFlightCalls()
  readonly monitor: Monitor
  readonly raft: RaftDriver
  /** Connections to the other members. */
  readonly peers: Peers
  readonly mismatchWarnings: ClusterMismatchWarnings
  readonly leaderAbsenceWarning: LeaderAbsenceWarning
  readonly eventLog: EventLog
  /** Replaces a leader whose process has ended. */
  readonly leaderFailover: LeaderFailover
  /** Tracks the leader, and revokes expired leases while this member is the leader. */
  readonly leaderTracker: LeaderTracker
  /** Commands that wait to be applied. */
  readonly proposals: Proposals
  /** Linearizable reads that wait until the log is applied up to their read index. */
  readonly reads: LinearizableReads
  /** Announces this member's name and client URLs to the cluster. */
  readonly publisher: AttributePublisher
  /** The NOSPACE alarm. */
  readonly space: SpaceAlarm
  /** Checks that the store has room for a write. */
  readonly admission: Admission
  /** Holds back writes while history fills a quota. */
  readonly compactionWait: CompactionWait
  /** Refuses the writes by which one user could stop the others. */
  readonly isolation: UserIsolation
  /** Refuses the client that holds the most when the heap is nearly full. */
  readonly clientMemory: ClientMemory
  /** Tracks which revisions watchers and readers still need. */
  readonly historyUse: HistoryUse
  readonly autoCompaction: AutoCompaction
  /** Compacts history before the quota is reached, and clears alarms. */
  readonly spaceManager: SpaceManager
  /** Lease keep-alives and time-to-live requests. */
  readonly leaseCalls: LeaseCalls
  readonly pipelines: Pipelines
  /** Revokes the leases of clients that hang up. */
  readonly lifelines: Lifelines
  /** Logins and tokens. */
  readonly authentication: Authentication
  /** Membership changes and leadership transfers. */
  readonly reconfiguration: Reconfiguration
  /** Snapshots that are being sent or received. */
  readonly snapshots: SnapshotTransfers
  readonly logCompactor: LogCompactor
  readonly watchHub: ServerWatchHub
  readonly revisionSampler: RevisionSampler
  /** Delays serving clients after a restart. */
  readonly recovery: LogRecovery

  constructor(deps: MemberDependencies) {
    const { host, config, booted, tuning } = deps
    const { clock, disk } = host
    const selfId = booted.memberId
    // etcd's request timeout: 5 s plus two election timeouts.
    const timeoutMs = limits.REQUEST_TIMEOUT_BASE_MS + 2 * config.electionTimeoutMs
    const onFatal = (reason: Error) => host.exit(reason)
    const timeoutError = (startedAtMs: number) => this.leaderTracker.timeoutError(startedAtMs)
    const lessor = () => this.machine.lessor
    const members = () => this.machine.members
    const isLeader = () => this.isLeader
    const log = host.log.child({ member: selfId.toString(16), name: config.name })

    this.deps = deps
    this.log = log
    this.monitor = new Monitor(host, config, log, deps.auditFile)
    this.raft = new RaftDriver({
      clock,
      random: host.random,
      log,
      config,
      tuning,
      booted,
      observer: deps.observer,
      events: deps.createRaftEvents(this),
      onFatal,
    })
    this.mismatchWarnings = new ClusterMismatchWarnings(clock, log, booted.clusterId)
    this.peers = new Peers({
      clock,
      transport: host.transport,
      clusterId: booted.clusterId,
      selfId,
      tuning,
      onUnreachable: (peer) => this.raft.reportUnreachable(peer),
      onDisconnected: (peer) => this.leaderFailover.onDisconnected(peer),
      // Includes the configured URLs, because those in the member list may be outdated until an
      // update is applied.
      getOwnUrls: () => [
        ...new Set([
          ...(members().get(selfId)?.peerUrls ?? []),
          ...config.initialAdvertisePeerUrls,
        ]),
      ],
      getSpaceReport: () => this.spaceManager.report,
      onRemoved: (peer) => this.reconfiguration.removals.onRemovalReported(peer),
      onClusterMismatch: (peer) => this.mismatchWarnings.report(peer),
    })
    this.leaderAbsenceWarning = new LeaderAbsenceWarning({
      clock,
      log,
      electionTimeoutMs: config.electionTimeoutMs,
      hasLeader: () => this.leaderTracker.leaderlessSinceMs === undefined,
      peerProblems: () => this.peers.findProblems(),
    })
    this.eventLog = new EventLog({ log, peers: this.peers, machine: () => this.machine })
    this.leaderFailover = new LeaderFailover({
      clock,
      random: host.random,
      log,
      raft: this.raft,
      hasEnded: (peer) => this.peers.hasEnded(peer),
    })
    this.leaderTracker = new LeaderTracker({
      clock,
      log,
      selfId,
      electionTimeoutMs: config.electionTimeoutMs,
      raft: () => this.raft.status,
      lessor,
      leaseDuty: new LeaseDuty({
        clock,
        lessor,
        canRenew: () => this.leaseCalls.canRenew(),
        revokesMax: tuning.leaseRevokesMax,
        propose: (command) => {
          const { appliedIndex } = this.machine
          if (this.isLeader) this.proposals.submitAndForget({ ...command, appliedIndex })
        },
      }),
    })
    this.proposals = new Proposals({
      clock,
      selfId,
      firstRequestId: pickFirstRequestId(host),
      timeoutMs,
      requestBytesMax: config.maxRequestBytes,
      parkedBytesMax: tuning.parkedBytesMax,
      propose: (data, ignoresLimit) => this.raft.propose(data, ignoresLimit),
      mustWait: () => this.compactionWait.isOn,
      term: () => this.raft.status.term,
      timeoutError,
    })
    const submit = this.proposals.submitInternal.bind(this.proposals)
    this.reads = new LinearizableReads({
      clock,
      firstContext: pickFirstRequestId(host),
      timeoutMs,
      readIndex: (context) => this.raft.readIndex(context),
      appliedIndex: () => this.machine.appliedIndex,
      timeoutError,
    })
    const readBarrier = () => this.reads.barrier()
    this.publisher = new AttributePublisher({ clock, config, selfId, members, propose: submit })
    this.space = new SpaceAlarm({
      log,
      selfId,
      machine: () => this.machine,
      hasRetention: () => this.autoCompaction.isOn,
      propose: submit,
    })
    this.historyUse = new HistoryUse({
      clock,
      revision: () => this.machine.store.revision,
      compactRevision: () => this.machine.store.compactRevision,
      unsyncedWatchers: () => this.watchHub.unsyncedWatchers(),
      retentionMs: tuning.historyKeptMs,
    })
    this.autoCompaction = new AutoCompaction({
      clock,
      log,
      config,
      isLeader,
      revision: () => this.machine.store.revision,
      compact: (revision) => submit({ compaction: { revision, physical: false } }),
    })
    this.spaceManager = new SpaceManager({
      clock,
      log,
      selfId,
      machine: () => this.machine,
      isReadable: () => !this.raft.isInstalling,
      usedBytes: () => booted.state.sizes.usedBytes,
      compactAtBytes: host.databases.historyBytesMax ?? Number.POSITIVE_INFINITY,
      maxHistoryBytes: config.maxHistoryBytes,
      alarm: this.space,
      historyUse: this.historyUse,
      notifyIdleWatches: () => void this.watchHub.notifyIdle(),
      retentionMs: tuning.historyKeptMs,
      shouldCompact: !this.autoCompaction.isOn,
      isLeader: () => this.isLeader && this.machine.lessor.leading,
      propose: submit,
    })
    const backlogs = new BacklogLimit({
      clock,
      machine: () => this.machine,
      state: booted.state,
      spaceManager: this.spaceManager,
    })
    this.isolation = new UserIsolation({
      isolateUsers: config.isolateUsers,
      clock,
      log,
      machine: () => this.machine,
      usedBytes: () => booted.state.sizes.usedBytes,
      spaceManager: this.spaceManager,
    })
    this.compactionWait = new CompactionWait({
      clock,
      machine: () => this.machine,
      isReadable: () => !this.raft.isInstalling,
      usedBytes: () => booted.state.sizes.usedBytes,
      spaceManager: this.spaceManager,
      onEnd: () => {
        this.proposals.resume()
        this.pipelines.resume()
      },
    })
    const { isolation, space: alarm, compactionWait } = this
    this.admission = new Admission({ backlogs, isolation, alarm, compactionWait })
    this.clientMemory = new ClientMemory({ clock, log, heap: host.heap })
    this.leaseCalls = new LeaseCalls({
      clock,
      peers: this.peers,
      selfId,
      leader: () => this.raft.status.leader,
      lessor,
      readBarrier,
      propose: submit,
      timeoutMs,
    })
    this.pipelines = new Pipelines({
      clock,
      tuning,
      electionTimeoutMs: config.electionTimeoutMs,
      timeoutMs,
      batchBytesMax: config.maxRequestBytes,
      sessions: () => this.machine.sessions,
      mayUseSession: (caller, session) => mayUseSession(this.machine, caller, session),
      readBarrier,
      propose: (data) => this.raft.propose(data),
      applyLag: () => this.raft.applyLag,
      mustWait: () => compactionWait.isOn,
      isLeader,
      leaderlessSinceMs: () => this.leaderTracker.leaderlessSinceMs,
      timeoutError,
      calls: this.calls,
    })
    this.lifelines = new Lifelines({
      clock,
      log,
      peers: this.peers,
      audit: this.monitor.audit,
      revokesMax: tuning.leaseRevokesMax,
      auth: () => this.machine.auth,
      propose: (command, caller) => this.proposals.submit(command, caller),
    })
    const tokens = this.#createTokenProvider()
    this.authentication = new Authentication({
      random: host.random,
      passwords: host.passwords,
      tokens,
      auth: () => this.machine.auth,
      readBarrier,
      bcryptCost: config.bcryptCost,
    })
    this.reconfiguration = new Reconfiguration({
      clock,
      log,
      config,
      raft: this.raft,
      peers: this.peers,
      proposals: this.proposals,
      members,
      commit: () => booted.state.commit(),
      timeoutMs,
      onRemoved: onFatal,
    })
    this.snapshots = new SnapshotTransfers({
      clock,
      disk,
      log,
      peers: this.peers,
      clusterId: booted.clusterId,
      selfId,
      directory: booted.directory.snapshotDirectory,
      freeze: () => booted.state.freeze(),
      prepareInstall: () => booted.state.prepareInstall(),
      report: (peer, isDelivered) => this.raft.reportSnapshot(peer, isDelivered),
      measure: (peer, direction) => this.peers.stats(peer)?.[direction].start(this.monitor.now),
      step: (message) => this.raft.step([message]),
      installing: () => this.raft.isInstalling,
    })
    this.logCompactor = new LogCompactor(
      {
        raft: this.raft,
        wal: booted.wal,
        state: booted.state,
        log,
        snapshotCount: config.snapshotCount,
        catchUpEntries: config.snapshotCatchupEntries,
        logBytesMax: tuning.logBytesMax,
        onFatal,
      },
      booted.snapshot.index,
    )
    this.watchHub = new ServerWatchHub({
      store: this.machine.store,
      clock,
      random: host.random,
      progressIntervalMs: config.watchProgressNotifyIntervalMs,
      sliceEventsMax: tuning.watchSliceEvents,
      queueResponsesMax: tuning.watchQueueResponses,
      fragmentBytes: config.maxRequestBytes + limits.REQUEST_OVERHEAD_BYTES,
    })
    this.revisionSampler = new RevisionSampler({
      clock,
      electionTimeoutMs: config.electionTimeoutMs,
      file: deps.revisionMapFile,
      raft: this.raft,
      revision: () => this.machine.store.revision,
    })
    this.recovery = new LogRecovery({
      clock,
      log,
      electionTimeoutMs: config.electionTimeoutMs,
      connectMs: deps.recoveryConnectMs,
      booted,
      raft: this.raft,
      peers: this.peers,
      snapshots: this.snapshots,
      observer: deps.observer,
    })
    this.machine.writeObserver = this.monitor
    this.machine.onPermissionsChanged = (wasEnabled) => {
      if (!this.machine.auth.isEnabled) tokens.clear?.()
      else if (!wasEnabled) this.pipelines.detach(etcdErrors.userEmpty.error())
      this.lifelines.checkCallers()
      void this.watchHub.checkPermissions()
    }
  }

  get clusterId(): bigint {
    return this.deps.booted.clusterId
  }

  get id(): bigint {
    return this.deps.booted.memberId
  }

  /** The replicated state. Do not keep a reference, because a snapshot replaces the object. */
  get machine(): StateMachine {
    return this.deps.booted.state.machine
  }

  get isLeader(): boolean {
    return this.raft.status.leader === this.id
  }

  #createTokenProvider(): TokenProvider {
    const { host, config, tokenSettings: settings } = this.deps
    const shared = {
      clock: host.clock,
      memory: this.clientMemory,
      auth: () => this.machine.auth,
      readBarrier: () => this.reads.barrier(),
    }
    if (settings.type === 'none') return NO_TOKENS
    if (settings.type === 'jwt')
      return new JwtTokens(settings.keys, { ...shared, ttlMs: settings.ttlMs })
    return new SimpleTokens({
      ...shared,
      ttlMs: config.authTokenTtlMs,
      random: host.random,
      appliedIndex: () => this.machine.appliedIndex,
      propose: (command) => this.proposals.submit(command),
    })
  }
}

/**
 * Picks the first request number of this process; later ones count up from it. It is random, so
 * that a restarted member does not reuse numbers.
 */
function pickFirstRequestId(host: Host): number {
  return Math.floor(host.random.next() * 2 ** 20) * 2 ** 32 + 1
}
