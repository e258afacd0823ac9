/**
 * The plan for a run: its settings, drawn from a seed, as plain JSON.
 *
 * A plan contains everything that differs between runs. It can be stored, edited and run again, and
 * if its run fails, it can be reduced. The same plan always gives the same event log.
 */

import type { QueueLimits } from '../../../recipes/index.js'
import type { Tuning } from '../../../server/config/tuning.js'
import type { WorkKind } from '../../checkers/hand-over-record.js'
import type { Stutter } from '../../simulator/sim-clock.js'
import type { WorkPlan } from '../../support/workloads/work-plan.js'
import type { HangUpPlan } from '../faults/hang-ups.js'
import type { MaintenancePlan } from '../faults/maintenance.js'
import type { PeerTlsPlan } from '../faults/peer-tls.js'
import type { AuthPlan } from '../users/auth-plan.js'
import type { BeyondPromise, FaultSettings, Faults } from './fault-kinds.js'

/** Options of all members, named as in `MemberOptions`. */
export interface MemberPlan {
  readonly heartbeatIntervalMs: number
  readonly electionTimeoutMs: number
  readonly preVote: boolean
  readonly snapshotCount: number
  readonly snapshotCatchupEntries: number
  /** 0 stands for the default, which no run exceeds. */
  readonly quotaBackendBytes: number
  readonly watchProgressNotifyIntervalMs: number
  /** Missing in older stored plans. */
  readonly autoCompactionRetention?: string
}

/** Latency of a message: `minMs` plus an exponentially distributed time. The mean is `meanMs`. */
export interface LatencyPlan {
  readonly minMs: number
  readonly meanMs: number
}

/** Latencies between nodes. Each pair of nodes is either near or far apart. */
export interface LinksPlan {
  readonly near: LatencyPlan
  readonly far: LatencyPlan
  /** Probability that a pair of nodes is far apart: 0 is one data centre, 1 is several. */
  readonly farShare: number
}

/** Mean latency of disk operations in milliseconds, exponentially distributed. */
export interface DisksPlan {
  readonly callMsMean: number
  readonly syncMsMean: number
}

/** How and how often the store is replaced. */
export interface ResetPlan {
  readonly kind: 'emptied' | 'restored'
  readonly times: number
}

/** The producers, and the quota that they would fill. */
export interface RunawayPlan {
  readonly quotaBackendBytes: number
  readonly producers: number
  /** Number of concurrent calls of each producer. */
  readonly burst: number
  readonly valueBytes: number
}

/** The services that share a queue. */
export interface QueuePlan {
  /** Number of processes. Each one that ends has a successor. */
  readonly services: number
  /** Mean number of calls that all of them make per second. */
  readonly callsPerSecond: number
  readonly workMsMax: number
  /** Probability that a handler throws. */
  readonly failureShare: number
  /** Number of groups, and the probability that an item has one. */
  readonly groups: number
  readonly groupedShare: number
  /** The services start with the first, and sometimes set another. */
  readonly limits: readonly QueueLimits[]
  /** The option `keep.done.count`; 0 for none. */
  readonly keptCount: number
  /** Number of keys that a dispatcher reads at a time; 0 for the default. */
  readonly pageKeys: number
  /** How often a service is killed, closed, paused or cut off, and for how long. */
  readonly faults: FaultSettings
}

/** Services with slow callbacks. */
export interface StallPlan {
  /** Number of processes. Each one that ends has a successor. */
  readonly services: number
  /** The recipes for which all of them compete. */
  readonly kinds: readonly WorkKind[]
  readonly workMsMax: number
  /** Probability that a service has `outageMsMax`. */
  readonly tolerantShare: number
  /** How often a service is blocked, paused, cut off, killed or closed, and for how long. */
  readonly faults: FaultSettings | null
  /** How often the cluster or its leader is frozen or restarted, and for how long. */
  readonly outages: FaultSettings | null
}

/** Instances that share a set of shards. */
export interface ShardPlan {
  /** Numbers of instances and of shards at the start. */
  readonly instances: number
  readonly size: number
  /** Upper bound on the time that a callback takes to stop, in milliseconds. */
  readonly stopMsMax: number
  /** Share of the rounds that have overlapping changes and faults. */
  readonly stormShare: number
}

/** Everything that determines a run. */
export interface Plan {
  readonly seed: number
  /** Number of initial members, 1 to 7. */
  readonly members: number
  /** Duration of the fault phase in simulated milliseconds. */
  readonly safetyMs: number
  readonly member: MemberPlan
  /** Limits that differ from the defaults. */
  readonly tuning: Partial<Tuning>
  readonly links: LinksPlan
  readonly disks: DisksPlan
  /** Maximum relative deviation of a member's clock rate. */
  readonly clockDriftMax: number
  /** Random jumps of the clocks, as if work took time. They make long tasks yield earlier. */
  readonly stutter: Stutter | null
  readonly work: WorkPlan
  readonly faults: Faults
  /**
   * Faults beyond the guarantees: members may stop and lose data, but must not return data that was
   * never written.
   */
  readonly beyondPromise: BeyondPromise | null
  /** Replacements of the whole store. A run that has them has no other faults. */
  readonly resets?: ResetPlan
  /** Producers that never stop. Such a run has its own work and faults, and default limits. */
  readonly runaway?: RunawayPlan
  /** Users and changes to their permissions. Without it, authentication is disabled. */
  readonly auth?: AuthPlan
  /** Without it, members connect to each other in plain text. */
  readonly peerTls?: PeerTlsPlan
  /** Without it, there are no defragmentations and no corruption checks. */
  readonly maintenance?: MaintenancePlan
  /** Without it, no session has `releaseOn`. */
  readonly hangUps?: HangUpPlan
  /** Services that share a queue. Only the plans of `--workload queue` have them. */
  readonly queue?: QueuePlan
  /** Services with slow callbacks. Only the plans of `--workload stalls` have them. */
  readonly stalls?: StallPlan
  /** Services and their callers. Only the plans of `--workload discovery` have them. */
  readonly discovery?: DiscoveryPlan
  /** Only the plans of `--workload shards` have it. */
  readonly shards?: ShardPlan
}

/** Services, their callers, and their faults. */
export interface DiscoveryPlan {
  /** Number of instances of each service. */
  readonly instances: readonly number[]
  /** The `protectThreshold` of each caller. With 0, it sets none. */
  readonly thresholds: readonly number[]
  /** Share of the instances that speak neither HTTP nor gRPC. */
  readonly otherProtocolShare: number
  readonly callEveryMs: number
  /** Share of the instances that have `releaseOn: 'exit'`. */
  readonly exitShare: number
  /** Share of the instances that stand behind a proxy. */
  readonly proxyShare: number
  readonly faults: FaultSettings
}
