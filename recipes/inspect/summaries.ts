/** What an `Inspector` returns. Times are milliseconds since 1970. */

import type { Failure } from '../core/failure-record.js'
import type { DroppedRow, DroppedTicks } from '../cron/store/dropped-ticks.js'
import type { JobInfo } from '../cron/store/job-info.js'
import type { RunRecord } from '../cron/store/records.js'
import type { Participant } from '../locks/mutex.js'
import type { ItemReport, WaitingItem } from '../queue/manage/inspect.js'
import type { QueueLimits } from '../queue/store/limits.js'
import type { Instance } from '../registry/instance.js'

/** One page of a list. */
export interface InspectorPage<T> {
  readonly items: readonly T[]
  /** The option `after` for the next page. Undefined on the last page. */
  readonly next: string | undefined
  /** The requested revision, or else that of the first read. 0 if the user may read nothing. */
  readonly revision: number
  /** Whether items may be missing: the user may not read some keys, or a search hit its limit. */
  readonly isPartial: boolean
}

/** A client that holds a lock or waits for it. `owner` is a Coordinator's instance. */
export interface Contender extends Participant {
  /** When it asked for the lock. Undefined if unknown, as on etcd. */
  readonly requestedMs: number | undefined
  /** When a holder got the lock. For a waiter, and with `isGrantUnknown`, the same as `requestedMs`. */
  readonly sinceMs: number | undefined
  /**
   * Set if a holder may have got the lock later than `sinceMs`: the history has been compacted, or
   * the holder is not among the first 100 of a single lock, or the first 10 in a list.
   */
  readonly isGrantUnknown?: true
  /** When a hold ends unless it is renewed, to about a second. Not set for a past revision. */
  readonly endsMs?: number
  /** Set for a read-write lock. */
  readonly access?: 'read' | 'write'
  /** Set for a semaphore. */
  readonly permits?: number
}

/** A lock or an election. */
export interface LockSummary {
  /**
   * `<service>/<name>` for a Coordinator's, followed by `@semaphore` or `@once` for those kinds;
   * otherwise the same as `path`.
   */
  readonly name: string
  /** Prefix of its keys, without the last `/`. */
  readonly path: string
  /**
   * A lock is a `hold` while one has it. Without a Coordinator, a mutex and an election have the same
   * keys: `lock-or-leader`.
   */
  readonly kind: 'lock' | 'leader' | 'lock-or-leader' | 'rwlock' | 'semaphore' | 'once' | 'hold'
  readonly holders: readonly Contender[]
  /** The first waiters, the next one first: about 100 in a list, and 1,000 for a single lock. */
  readonly waiters: readonly Contender[]
  /** Number of all waiters. */
  readonly waiting: number
  /** Set for an election whose Coordinators report that their callbacks throw or do not stop. */
  readonly failing?: FailingWork
}

/** Work that keeps failing, according to the instances that run it. */
export interface FailingWork {
  /** The last failure, and the instance that had it. */
  readonly failure: Failure
  readonly instance: string
  /** Number of failures in all instances, and of those instances. */
  readonly count: number
  readonly instances: number
  /** Times of the first and the last failure. */
  readonly sinceMs: number
  readonly atMs: number
}

/** A set of shards. Its `name` is `<service>/<name>`, and `path` the prefix of its keys. */
export interface ShardSetSummary extends Pick<LockSummary, 'name' | 'path'> {
  /** Number of its shards, and of those without an owner. */
  readonly size: number
  readonly unowned: number
  /** Number of shards for each instance that runs the set. */
  readonly shares: readonly { readonly instance: string; readonly shards: number }[]
  /** The latest first. Each instance reports at most 20. */
  readonly problems: readonly ShardProblem[]
}

/**
 * A callback throws (`shard`) or does not stop (`handover`), the cluster refuses an instance (`shards`),
 * or no instance has taken a shard for a minute (`unowned`).
 */
export interface ShardProblem extends FailingWork {
  readonly kind: 'shard' | 'handover' | 'shards' | 'unowned'
  /** Undefined for a problem of the whole set. */
  readonly shard: string | undefined
}

/** A shard. `owner` is a Coordinator's instance. */
export interface ShardSummary {
  readonly name: string
  readonly owner: string | undefined
  readonly fencingToken: number | undefined
}

/** One page of the shards of a set. */
export interface ShardsPage extends InspectorPage<ShardSummary> {
  readonly set: ShardSetSummary
}

/** A service that is registered, or that a Coordinator has recorded. */
export interface ServiceSummary {
  readonly name: string
  /** Prefix of its keys, without the last `/`. */
  readonly path: string
  /** Number of registered instances, and of those with the status `up`. */
  readonly instances: number
  readonly up: number
  /** Number of instances that lead, schedule or consume, and are not registered. */
  readonly workers: number
  /** The names under which it has registered, and under which no instance is registered now. */
  readonly unserved: readonly string[]
  /** Set if it has neither instances nor workers: how the last one ended. */
  readonly ended?: 'closed' | 'died'
  /** Number of instances and workers of each version. One without a version has an empty one. */
  readonly versions: readonly { readonly version: string; readonly instances: number }[]
}

/** A registered instance. */
export interface InstanceSummary extends Instance {
  /** When it registered. Undefined if unknown, as on etcd. */
  readonly sinceMs: number | undefined
}

/** A group of cron jobs. */
export interface CronGroupSummary {
  /** The service or `@shared` for a Coordinator's; otherwise the same as `path`. */
  readonly name: string
  /** `<prefix>/<group>`. */
  readonly path: string
  readonly jobs: number
  /** Names of the running nodes. */
  readonly nodes: readonly string[]
  readonly paused: JobInfo['paused']
}

/** A cron job. If `nodes` is empty, no running instance declares it. */
export interface JobSummary extends JobInfo {
  /** `<group>/<job>`. */
  readonly name: string
  /**
   * The failed run that stands: none of its part has succeeded since with the same or a later
   * scheduled time. Without one, the finished run with the latest scheduled time.
   */
  readonly last: RunRecord | undefined
  /** The latest missed ticks, as long as they stand in the same way. */
  readonly missed?: DroppedRow
  /** Set while a pause lasts that `pauseOnFailure` has begun. */
  readonly isPausedByFailure?: true
  /** Number of the waiting runs that belong to a backfill, if there are any. */
  readonly backfilling?: number
  /**
   * The oldest tick that is over 5 s late, beyond the job's jitter, and has not been handled.
   * Undefined at a past revision whose time is unknown, as on etcd.
   */
  readonly overdueMs: number | undefined
  /** The latest ticks that were missed or skipped, unless a run has started after them. */
  readonly dropped?: DroppedTicks
  /** Set if a clock was ahead: the ticks up to this time count as handled, and will not run. */
  readonly aheadUntilMs?: number
  /** The unfinished run with the most failed attempts, and its last error. */
  readonly retrying?: {
    readonly failures: number
    readonly error: string
    readonly run: string
    readonly lane: string
  }
  /** Of a job for several nodes: the latest run that is due, but whose lane no node may take. */
  readonly stranded?: { readonly lane: string; readonly scheduledMs: number }
}

/** A page of a job's history. */
export interface HistoryPage extends InspectorPage<RunRecord & Repair> {
  /** The ticks in the period of this page that did not run, newest first; at most 1,000 series. */
  readonly dropped: readonly (DroppedRow & Repair)[]
}

/** Whether a failed, missed or skipped row of a history has been made up for. */
export interface Repair {
  /** Set if a run has succeeded since for each of its scheduled times. */
  readonly isRepaired?: true
}

/** A work queue. */
export interface QueueSummary {
  readonly name: string
  /** Prefix of its keys, without the last `/`. */
  readonly path: string
  /** Number of ready, delayed and claimed items. */
  readonly depth: number
  /** Number of claimed items. */
  readonly inflight: number
  readonly dead: number
  /** Number of done and cancelled items that the option `keep.done` has kept. */
  readonly finished: number
  /** Number of processes that consume it. */
  readonly consumers: number
  readonly paused: boolean
  /** When the pause ends by itself, by the clock of the process that set it. */
  readonly pausedUntilMs?: number
  /**
   * When the oldest item was enqueued, or became due for its first attempt. Undefined if none has
   * been due, or the time is unknown. Long queues are sampled.
   */
  readonly oldestMs: number | undefined
  /** Set if the queue has items, but none of the sampled ones has been due. */
  readonly isNoneDue?: true
  /**
   * Set if at least half of the oldest items have failed and will be retried: the last error of one
   * of them. Items that are not yet due for their first attempt do not count.
   */
  readonly error?: string | undefined
}

/** The value of an item, without its codec. */
export interface ShownValue {
  /** The stored value as text. Undefined if it is larger than 16 KiB, or was not kept. */
  readonly value: string | undefined
  /** Its bytes in hexadecimal; absent if they are UTF-8. */
  readonly valueHex?: string
}

/** An item in a queue. */
export interface QueuedItem extends WaitingItem, ShownValue {
  readonly state: 'ready' | 'delayed' | 'inflight'
  /** By the producer's clock. On etcd, undefined for an item whose record has no time. */
  readonly enqueuedMs: number | undefined
  /** The consumer that has claimed it. */
  readonly owner: string | undefined
  /** Set until it becomes an active item of its group. */
  readonly waitsForGroup?: boolean
  /** Set if it was cancelled, and its handler has not ended yet. */
  readonly isCancelled?: boolean
  /** The last progress value of the running attempt. */
  readonly progress?: unknown
  /** Why the progress value could not be stored. */
  readonly problem?: string
}

/** An item in any state. For a dead letter, `endedMs` is when its last attempt failed. */
export interface ItemDetails extends ItemReport<string>, ShownValue {}

/** A group of items in a queue. */
export interface ItemGroupSummary {
  readonly name: string
  /** Number of items that wait behind the active ones. */
  readonly waiting: number
  /** Number of active items: they run, or wait for a consumer or a delay. */
  readonly active: number
  /** Ids of the dead letters that hold the group, among the first 20 items that it has started. */
  readonly heldBy: readonly string[]
}

/** The dead letters whose errors are equal, or differ only in ids and addresses. */
export interface DeadLetterError {
  /** Their error if all have the same one, or else `pattern`. */
  readonly error: string
  /** Their error with placeholders such as `<id>` and `<mail>`. `deadLetters` takes it as an option. */
  readonly pattern: string
  /** The error of the latest of them. */
  readonly example: string
  readonly count: number
  /** When the latest of them failed. */
  readonly lastMs: number
}

/** The limits, workers and throughput of a queue. */
export interface QueueStats {
  readonly limits: QueueLimits
  /** Up to 2,000. `acked` and `failed` count a worker's attempts since it joined. */
  readonly workers: readonly {
    readonly id: string
    readonly owner: string
    readonly slots: number
    readonly inflight: number
    readonly acked: number
    readonly failed: number
  }[]
  /** Attempts of those workers in the last `spanMs`. Undefined if unknown for a past revision. */
  readonly throughput:
    | { readonly ackedPerSecond: number; readonly failedPerSecond: number; readonly spanMs: number }
    | undefined
}
