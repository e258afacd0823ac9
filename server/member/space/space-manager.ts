/**
 * Keeps the database and the heap below their quotas: the leader compacts old history before a
 * member is full, and disarms NOSPACE alarms when there is room again.
 *
 * Each member sends a {@link SpaceReport} in the messages with which it regularly announces itself
 * to the others. The leader acts on all reports. A client counts as active if its watches and reads
 * make progress.
 *
 *     some member uses 75 %   compact the older half of the history that no client needs
 *     some member uses 90 %   keep only seconds of history, and what active clients need
 *     history fills a heap    as at 75 % or 90 %, but seconds of history are enough
 *     history nears a limit   as at 75 % and 90 % of the quota; at 100 %, seconds are enough
 *     writes wait or fail     as at 90 %
 *     an alarm, but room      disarm it
 */

import type { Clock, Timer } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import type { Init } from '../../../client/wire/codec.js'
import type { Command } from '../../../client/wire/generated/command.js'
import { SpaceReport } from '../../../client/wire/generated/peer.js'
import { AlarmAction, AlarmType } from '../../../client/wire/generated/rpc.js'
import type { StateMachine } from '../../state/machine.js'
import { estimateHistoryBytes } from '../../state/space/quota.js'
import type { HistoryUse } from './history-use.js'
import type { SpaceAlarm } from './space-alarm.js'

const CHECK_INTERVAL_MS = 1_000

/** Share of the quota, in thousandths, at which idle watches get progress notifications. */
const NOTIFY_PERMILLE = 700

/** Share of the quota, in thousandths, at which history is compacted. */
const COMPACT_PERMILLE = 750

/**
 * Share of the quota, in thousandths, at which history is compacted even if inactive clients need
 * it.
 */
const FULL_PERMILLE = 900

const PERMILLE_MAX = 10_000

/**
 * Minimum time between two compactions in milliseconds, so that the size of the database shows the
 * effect of the first one before the second is chosen.
 */
const COMPACT_INTERVAL_MS = 10_000

/** Minimum number of revisions per compaction, unless fewer can be removed. */
const COMPACT_REVISIONS_MIN = 1_000

/** Age in milliseconds at which a report is ignored, because its member is probably down. */
const REPORT_TTL_MS = 60_000

/**
 * Grace period in milliseconds for clients once writes are refused or history fills a heap. History
 * is kept only for this long, so watches must make progress and reads must finish within this time.
 */
const ALARM_RETENTION_MS = 3_000

/**
 * Minimum age of an alarm in milliseconds before it is disarmed, so that a compaction can run
 * first.
 */
const ALARM_COMPACTION_MS = ALARM_RETENTION_MS + 2 * CHECK_INTERVAL_MS

/**
 * An alarm that a client may have raised is disarmed once the database has had room for this many
 * milliseconds.
 */
const EXTERNAL_ALARM_DELAY_MS = 60_000

/** Minimum time in milliseconds between two warnings about history that the retention keeps. */
const HISTORY_WARNING_INTERVAL_MS = 60_000

/** Age up to which history is kept while producers wait, well below a client's default timeout. */
const PRODUCER_RETENTION_MS = 1_500

/** Time in milliseconds after which producers stop waiting for compactions that make no room. */
const PRODUCER_WAIT_MS_MAX = 10_000

/** Dependencies and settings of {@link SpaceManager}. */
export interface SpaceManagerOptions {
  readonly clock: Clock
  readonly log: Log
  readonly selfId: bigint
  readonly machine: () => StateMachine
  /** False while a snapshot replaces the database. */
  readonly isReadable: () => boolean
  readonly usedBytes: () => number
  /** Used bytes at which history is compacted, regardless of the quota. */
  readonly compactAtBytes: number
  /** Limit on the size of the history alone, in bytes; 0 for none. */
  readonly maxHistoryBytes: number
  readonly alarm: SpaceAlarm
  readonly historyUse: HistoryUse
  /** Sends progress notifications to idle watches, so that they can resume after a compaction. */
  readonly notifyIdleWatches: () => void
  /** Age up to which history is kept while writes are accepted, in milliseconds. */
  readonly retentionMs: number
  /** Whether to compact when space runs short. Alarms are disarmed in any case. */
  readonly shouldCompact: boolean
  /** Whether this member is the leader and has applied an entry from its term. */
  readonly isLeader: () => boolean
  /** Rejects with etcd's errors. */
  readonly propose: (command: Init<Command>) => Promise<unknown>
}

/** Compacts history when space runs short, and disarms NOSPACE alarms. */
export class SpaceManager {
  readonly #options: SpaceManagerOptions
  readonly #reports = new Map<bigint, { readonly report: SpaceReport; readonly atMs: number }>()
  /** When this member first saw each raised alarm, by the member that raised it. */
  #alarmsSinceMs = new Map<bigint, number>()
  #report: SpaceReport = SpaceReport.create()
  #roomSinceMs: number | undefined
  /** Whether this member has been full during its alarm, which a client then did not raise. */
  #wasFull = false
  #compactedAtMs = Number.NEGATIVE_INFINITY
  #notifiedAtMs = Number.NEGATIVE_INFINITY
  #notifiedRevision = 0
  /** The last warning about history during this member's alarm. */
  #historyWarning: { readonly revision: number; readonly atMs: number } | undefined
  /** The first and the last time at which producers have asked for a compaction. */
  #producerWait: { sinceMs: number; lastMs: number } | undefined
  #isCompacting = false
  #isDisarming = false
  #timer: Timer | undefined

  constructor(options: SpaceManagerOptions) {
    this.#options = options
  }

  /** This member's report, as of the last check. */
  get report(): SpaceReport {
    return this.#report
  }

  /** The smallest quotas of all members in bytes, since any member can raise the alarm. */
  get smallestQuotas(): Pick<SpaceReport, 'quotaBytes' | 'heapQuotaBytes'> {
    const { quota, heapQuota } = this.#options.machine()
    let [quotaBytes, heapQuotaBytes] = [quota.bytesMax, heapQuota.bytesMax]
    for (const { report } of this.#reports.values()) {
      quotaBytes = Math.min(quotaBytes, report.quotaBytes || quotaBytes)
      heapQuotaBytes = Math.min(heapQuotaBytes, report.heapQuotaBytes || heapQuotaBytes)
    }
    return { quotaBytes, heapQuotaBytes }
  }

  /** Asks the leader to make room for a write. Returns whether a producer should wait for that. */
  requestCompaction(): boolean {
    const { clock, shouldCompact, machine } = this.#options
    if (!shouldCompact) return false
    const nowMs = clock.now()
    this.#producerWait ??= { sinceMs: nowMs, lastMs: nowMs }
    this.#producerWait.lastMs = nowMs
    return machine().store.isCompacting || nowMs - this.#producerWait.sinceMs < PRODUCER_WAIT_MS_MAX
  }

  /** Records that a producer has found room, so that waiting for compactions is still useful. */
  onProducerAdmitted(): void {
    if (this.#producerWait) this.#producerWait.sinceMs = this.#options.clock.now()
  }

  /** Stores the report of another member. */
  receiveReport(from: bigint, report: SpaceReport): void {
    if (this.#options.machine().members.get(from) === undefined) return
    this.#reports.set(from, { report, atMs: this.#options.clock.now() })
  }

  start(): void {
    this.#checkSpace()
    this.#timer = this.#options.clock.after(CHECK_INTERVAL_MS, () => this.start())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #checkSpace(): void {
    const { clock, machine, historyUse, isReadable, isLeader } = this.#options
    if (!isReadable()) return
    const nowMs = clock.now()
    historyUse.tick()
    this.#updateAlarms(nowMs)
    if (nowMs - (this.#producerWait?.lastMs ?? nowMs) > CHECK_INTERVAL_MS)
      this.#producerWait = undefined
    this.#report = this.#createReport(nowMs)
    for (const [id, { atMs }] of this.#reports)
      if (nowMs - atMs > REPORT_TTL_MS || machine().members.get(id) === undefined)
        this.#reports.delete(id)
    this.#notify(nowMs)
    void this.#warnAboutHistory(nowMs)
    if (!isLeader()) return
    this.#disarm(nowMs)
    this.#compact(nowMs)
  }

  #updateAlarms(nowMs: number): void {
    const since = new Map<bigint, number>()
    for (const { memberID } of this.#options.machine().alarms.get(AlarmType.NOSPACE))
      since.set(memberID, this.#alarmsSinceMs.get(memberID) ?? nowMs)
    this.#alarmsSinceMs = since
  }

  /** Whether writes have been refused for longer than the grace period for clients. */
  #isBlocked(nowMs: number): boolean {
    for (const sinceMs of this.#alarmsSinceMs.values())
      if (nowMs - sinceMs >= ALARM_RETENTION_MS) return true
    return false
  }

  /**
   * Whether history must be compacted regardless of its age. Five minutes of it can exceed a small
   * heap.
   */
  #isUrgent(nowMs: number): boolean {
    return this.#isBlocked(nowMs) || this.#allReports.some((report) => report.needsCompaction)
  }

  get #allReports(): SpaceReport[] {
    return [this.#report, ...[...this.#reports.values()].map(({ report }) => report)]
  }

  /** Age up to which history is kept, in milliseconds. */
  #retentionMs(nowMs: number): number {
    const { retentionMs } = this.#options
    return this.#isUrgent(nowMs) ? Math.min(retentionMs, ALARM_RETENTION_MS) : retentionMs
  }

  #createReport(nowMs: number): SpaceReport {
    const { machine, usedBytes, compactAtBytes, historyUse } = this.#options
    const bytes = usedBytes()
    const { quota, heapQuota, lessor, store } = machine()
    const heapShare = heapQuota.usedBytes / heapQuota.bytesMax
    const share = Math.max(bytes / quota.bytesMax, heapShare, lessor.isFull ? 1 : 0)
    const ofQuota = Math.min(PERMILLE_MAX, Math.round(1000 * share))
    const hasWaitingProducers = this.#producerWait !== undefined
    const isFullOfHistory = 1000 * bytes >= FULL_PERMILLE * quota.bytesMax && store.historyBytes > 0
    const ofHistory = this.#measureHistory(bytes)
    const isUrgent = heapQuota.needsCompaction || isFullOfHistory || ofHistory >= 1000
    const needsCompaction = (isUrgent || hasWaitingProducers) && !store.isCompacting
    const ofMemory = bytes < compactAtBytes ? 0 : COMPACT_PERMILLE
    const usedPermille = Math.max(ofQuota, ofMemory, Math.min(ofHistory, FULL_PERMILLE))
    const mayDisarm = this.#mayDisarm(usedPermille, nowMs)
    // The grace of reads starts with the wait of the writes, so that a later read cannot extend it.
    const hasGrace = nowMs - (this.#producerWait?.sinceMs ?? nowMs) < ALARM_RETENTION_MS
    const { needed = 0, active = 0 } = historyUse.neededHistory(this.#retentionMs(nowMs), hasGrace)
    return {
      usedPermille,
      neededRevision: needed,
      activeRevision: active,
      mayDisarm,
      needsCompaction,
      hasWaitingProducers,
      quotaBytes: Number.isFinite(quota.bytesMax) ? quota.bytesMax : 0,
      heapQuotaBytes: Number.isFinite(heapQuota.bytesMax) ? heapQuota.bytesMax : 0,
    }
  }

  /** Returns the size of the history in thousandths of its limit; 0 without a limit. */
  #measureHistory(usedBytes: number): number {
    const { machine, maxHistoryBytes } = this.#options
    const bytes = estimateHistoryBytes(machine().store, usedBytes)
    return maxHistoryBytes > 0 ? Math.round((1000 * bytes) / maxHistoryBytes) : 0
  }

  /** Whether this member has an alarm that can be disarmed. */
  #mayDisarm(usedPermille: number, nowMs: number): boolean {
    const { alarm, selfId, shouldCompact } = this.#options
    const raisedAtMs = this.#alarmsSinceMs.get(selfId)
    if (raisedAtMs === undefined) alarm.onDisarmed()
    this.#wasFull = raisedAtMs !== undefined && (this.#wasFull || usedPermille >= 1000)
    if (raisedAtMs === undefined || usedPermille > FULL_PERMILLE) {
      this.#roomSinceMs = undefined
      return false
    }
    this.#roomSinceMs ??= nowMs
    if (!alarm.wasRaisedHere && !this.#wasFull)
      return nowMs - this.#roomSinceMs >= EXTERNAL_ALARM_DELAY_MS
    // The alarm was raised by a request that was larger than the remaining room. Compaction may
    // make enough room for it.
    const canCompact = shouldCompact && usedPermille >= COMPACT_PERMILLE
    return !canCompact || nowMs - raisedAtMs >= ALARM_COMPACTION_MS
  }

  #notify(nowMs: number): void {
    const { shouldCompact, notifyIdleWatches, retentionMs, machine } = this.#options
    if (!shouldCompact || this.#fullestPermille < NOTIFY_PERMILLE) return
    const { revision } = machine().store
    // Notify at least twice before a revision is old enough to be compacted.
    const isDue = nowMs - this.#notifiedAtMs >= 0.4 * retentionMs
    const isUrgent = this.#alarmsSinceMs.size > 0 || this.#isUrgent(nowMs)
    if (!isDue && !(isUrgent && revision > this.#notifiedRevision)) return
    this.#notifiedAtMs = nowMs
    this.#notifiedRevision = revision
    notifyIdleWatches()
  }

  /** Names the compaction that frees space, if the retention forbids the leader to run it. */
  async #warnAboutHistory(nowMs: number): Promise<void> {
    const { shouldCompact, selfId, machine, log } = this.#options
    if (shouldCompact || !this.#alarmsSinceMs.has(selfId)) {
      this.#historyWarning = undefined
      return
    }
    const { heapQuota, lessor, store } = machine()
    const { revision } = store
    const { usedBytes, historyBytes, bytesMax } = heapQuota
    if (this.#report.usedPermille <= FULL_PERMILLE || store.isCompacting) return
    if (historyBytes === 0 || revision <= store.compactRevision) return
    // A compaction cannot end the alarm while live keys and leases fill the memory.
    if (lessor.isFull || 1000 * (usedBytes - historyBytes) > FULL_PERMILLE * bytesMax) return
    const last = this.#historyWarning
    if (last && (last.revision === revision || nowMs - last.atMs < HISTORY_WARNING_INTERVAL_MS))
      return
    this.#historyWarning = { revision, atMs: nowMs }
    // A large deletion may be in progress, and the compaction must include its revision.
    await store.waitForTransactionEnd()
    this.#historyWarning = { revision: store.revision, atMs: nowMs }
    log.warn('history holds space during the NOSPACE alarm: --auto-compaction-retention keeps it', {
      remedy: `run \`conclave compaction ${store.revision}\`, which removes the history before that revision`,
    })
  }

  get #fullestPermille(): number {
    const least = this.#hasWaitingProducers ? FULL_PERMILLE : 0
    return Math.max(least, ...this.#allReports.map((report) => report.usedPermille))
  }

  get #hasWaitingProducers(): boolean {
    return this.#allReports.some((report) => report.hasWaitingProducers)
  }

  #disarm(nowMs: number): void {
    const { selfId, log, propose } = this.#options
    if (this.#isDisarming) return
    for (const [memberID, sinceMs] of this.#alarmsSinceMs) {
      const report = memberID === selfId ? this.#report : this.#reports.get(memberID)?.report
      // The member that raised the alarm may be down and send no reports. If its database is still
      // full when it is back, it raises the alarm again.
      const mayDisarm =
        report?.mayDisarm ??
        (nowMs - sinceMs >= EXTERNAL_ALARM_DELAY_MS && this.#report.usedPermille <= FULL_PERMILLE)
      if (!mayDisarm) continue
      this.#isDisarming = true
      log.info('disarming the NOSPACE alarm: the data is below its quota', {
        of: memberID.toString(16),
      })
      const alarm = { action: AlarmAction.DEACTIVATE, memberID, alarm: AlarmType.NOSPACE }
      void this.#attempt(propose({ alarm })).then(() => {
        this.#isDisarming = false
      })
      return
    }
  }

  #compact(nowMs: number): void {
    const { shouldCompact, log, machine, propose } = this.#options
    if (!shouldCompact || this.#isCompacting) return
    if (!this.#isUrgent(nowMs) && nowMs - this.#compactedAtMs < COMPACT_INTERVAL_MS) return
    const revision = this.#chooseCompactRevision(nowMs)
    if (revision === undefined) return
    this.#compactedAtMs = nowMs
    this.#isCompacting = true
    log.debug('compacting old history to free space', { revision })
    const removed = propose({ compaction: { revision, physical: false } }).then(
      () => machine().store.compactionDone,
    )
    void this.#attempt(removed).then(() => {
      this.#isCompacting = false
    })
  }

  /** The revision to compact to. Undefined if there is room, or if no history may be removed. */
  #chooseCompactRevision(nowMs: number): number | undefined {
    const { machine, historyUse } = this.#options
    const permille = this.#fullestPermille
    const isFull = permille >= FULL_PERMILLE || this.#isBlocked(nowMs)
    const aged = historyUse.revisionAt(
      this.#hasWaitingProducers ? PRODUCER_RETENTION_MS : this.#retentionMs(nowMs),
    )
    if (permille < COMPACT_PERMILLE || aged === undefined) return undefined
    const needed = this.#allReports
      .map(({ neededRevision, activeRevision }) => (isFull ? activeRevision : neededRevision))
      .filter((revision) => revision > 0)
    const limit = Math.min(aged, ...needed)
    const oldest = Math.max(1, machine().store.compactRevision)
    if (limit <= oldest) return undefined
    const half = Math.ceil((limit - oldest) / 2)
    return isFull ? limit : Math.min(limit, oldest + Math.max(half, COMPACT_REVISIONS_MIN))
  }

  /** Waits for a proposal. If it fails, the next check decides again what to do. */
  async #attempt(proposal: Promise<unknown>): Promise<void> {
    try {
      await proposal
    } catch (error) {
      // If the store itself has failed, its own error handling stops the member.
      this.#options.log.debug('could not free space, will retry', { reason: String(error) })
    }
  }
}
