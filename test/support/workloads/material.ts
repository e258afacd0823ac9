/** What the workloads record for the checkers. */

import type { AccessRecord } from '../../checkers/access-rules.js'
import { ApplicationMaterial } from '../../checkers/application-rules.js'
import type { ClientWatchRecord } from '../../checkers/client-watch.js'
import type { CronCall } from '../../checkers/cron-rules.js'
import type { DoubleBarrierRecord } from '../../checkers/double-barrier-record.js'
import type { GroupMemberRecord, GroupObserverRecord } from '../../checkers/group-record.js'
import { HandOverMaterial } from '../../checkers/hand-over-record.js'
import type { LeaseRecord } from '../../checkers/lease-record.js'
import type {
  ElectionObservation,
  FencedWrite,
  LockRecord,
  Proclamation,
} from '../../checkers/lock-record.js'
import type { Violation } from '../../checkers/operation.js'
import { QueueMaterial } from '../../checkers/queue-record.js'
import type {
  AddRecord,
  NumbersRecord,
  TransferRecord,
  WorkerIdRecord,
} from '../../checkers/swap-record.js'
import type { WatchTrace } from '../../checkers/watch-trace.js'

/** A watcher that must have received all events by the end of the run. */
export interface TrackedWatcher {
  /** Description for messages. */
  readonly name: string
  /** Whether all events up to this revision have been received. */
  hasReached(revision: number): boolean
  /** Requests a progress notification. */
  requestProgress(): void
  /**
   * Cancels watchers that start after this revision. While one exists, its stream gets no progress
   * notifications.
   */
  cancelFuture(revision: number): void
}

/** All records except the operations, which the recorder keeps. Lists only grow. */
export class Material {
  /** One trace for each watcher on each stream. */
  readonly watchTraces: WatchTrace[] = []
  /** One record for each watch through the client's `watch` method. */
  readonly clientWatches: ClientWatchRecord[] = []
  readonly leases: LeaseRecord[] = []
  readonly locks = {
    grants: [] as LockRecord[],
    writes: [] as FencedWrite[],
    proclamations: [] as Proclamation[],
    observations: [] as ElectionObservation[],
  }
  readonly swaps = {
    transfers: [] as TransferRecord[],
    adds: [] as AddRecord[],
    numbers: [] as NumbersRecord[],
    workerIds: [] as WorkerIdRecord[],
  }
  /** Records of double barriers. */
  readonly visits: DoubleBarrierRecord[] = []
  readonly queues = new QueueMaterial()
  readonly groups = { stays: [] as GroupMemberRecord[], views: [] as GroupObserverRecord[] }
  /** Calls to cron handlers. */
  readonly cronCalls: CronCall[] = []
  readonly handOvers = new HandOverMaterial()
  readonly applications = new ApplicationMaterial()
  /** Successful calls and watch events of users with few permissions. */
  readonly accesses: AccessRecord[] = []
  /** Violations found by the workloads themselves, such as a response without a request. */
  readonly violations: Violation[] = []
  /** Open watchers. */
  readonly watchers = new Set<TrackedWatcher>()
}
