/**
 * Automatic compaction, configured like etcd's by `--auto-compaction-mode` and
 * `--auto-compaction-retention`:
 *
 *     periodic   every retention period, at least hourly, to the revision from one period ago
 *     revision   every five minutes, to the newest revision minus the retention
 */

import type { Clock, Timer } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { RpcError } from '../../../client/wire/status.js'
import type { MemberConfig } from '../../config/config.js'

const HOUR_MS = 3_600_000

/**
 * Number of checks per compaction interval. Each check samples the revision, and retries a failed
 * compaction.
 */
const CHECKS_PER_INTERVAL = 10

/** Lower bound on the time between checks in mode `periodic`, in milliseconds. */
const CHECK_INTERVAL_MS_MIN = 10

const REVISION_INTERVAL_MS = 300_000

/** Dependencies and settings of {@link AutoCompaction}. */
export interface AutoCompactionOptions {
  readonly clock: Clock
  readonly log: Log
  readonly config: Pick<
    MemberConfig,
    'autoCompactionRetentionMs' | 'autoCompactionRetentionRevisions'
  >
  readonly isLeader: () => boolean
  /** Returns the newest revision. */
  readonly revision: () => number
  /** Rejects with etcd's errors. */
  readonly compact: (revision: number) => Promise<unknown>
}

/**
 * Compacts regularly while this member is the leader. Every member samples revisions, in case it
 * becomes the leader.
 */
export class AutoCompaction {
  readonly #options: AutoCompactionOptions
  #timer: Timer | undefined
  #isStopped = false
  /** Mode `periodic`: revisions at the last checks. The oldest is from one retention period ago. */
  readonly #revisions: number[] = []
  /** The last compacted revision; 0 before the first compaction. */
  #compactedRevision = 0
  #compactedAtMs = 0
  #isFirst = true

  constructor(options: AutoCompactionOptions) {
    this.#options = options
  }

  /** Whether automatic compaction is configured. */
  get isOn(): boolean {
    return hasRetention(this.#options.config)
  }

  start(): void {
    if (!this.isOn) return
    this.#compactedAtMs = this.#options.clock.now()
    if (this.#options.config.autoCompactionRetentionMs > 0) this.#schedulePeriodicCheck()
    else this.#scheduleRevisionCheck()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedulePeriodicCheck(): void {
    const { config, revision } = this.#options
    const periodMs = config.autoCompactionRetentionMs
    const checkMs = Math.max(
      CHECK_INTERVAL_MS_MIN,
      Math.min(periodMs, HOUR_MS) / CHECKS_PER_INTERVAL,
    )
    this.#revisions.push(revision())
    if (this.#revisions.length > Math.floor(periodMs / checkMs) + 1) this.#revisions.shift()
    this.#after(checkMs, async () => {
      await this.#checkPeriodic(periodMs, checkMs)
      if (!this.#isStopped) this.#schedulePeriodicCheck()
    })
  }

  async #checkPeriodic(periodMs: number, checkMs: number): Promise<void> {
    const { clock, isLeader } = this.#options
    const revision = this.#revisions[0]!
    // The first compaction runs after a full period, even if that is longer than an hour.
    const intervalMs = this.#isFirst ? periodMs : Math.min(periodMs, HOUR_MS)
    // Timers may fire slightly early.
    const isDue = clock.now() - this.#compactedAtMs >= intervalMs - checkMs / 2
    if (!isLeader() || !isDue || revision === this.#compactedRevision) return
    this.#isFirst = false
    if (await this.#compact(revision)) this.#compactedAtMs = clock.now()
  }

  #scheduleRevisionCheck(): void {
    const { config, isLeader, revision } = this.#options
    this.#after(REVISION_INTERVAL_MS, async () => {
      const target = revision() - config.autoCompactionRetentionRevisions
      if (isLeader() && target > 0 && target !== this.#compactedRevision)
        await this.#compact(target)
      if (!this.#isStopped) this.#scheduleRevisionCheck()
    })
  }

  #after(ms: number, run: () => Promise<void>): void {
    this.#timer = this.#options.clock.after(ms, () => void run())
  }

  /** Returns whether the revision has been compacted. If not, the next check retries. */
  async #compact(revision: number): Promise<boolean> {
    const { log, compact } = this.#options
    try {
      await compact(revision)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      if (error.details !== etcdErrors.compacted.text) {
        log.warn('automatic compaction failed, will retry', { revision, reason: error.details })
        return false
      }
    }
    log.info('finished automatic compaction', { revision })
    this.#compactedRevision = revision
    return true
  }
}

/** Whether `--auto-compaction-retention` is set. The leader then never compacts to make room. */
export function hasRetention(config: AutoCompactionOptions['config']): boolean {
  return config.autoCompactionRetentionMs > 0 || config.autoCompactionRetentionRevisions > 0
}
