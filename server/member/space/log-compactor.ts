/**
 * Compacts the log.
 *
 *     commit the database -> write a snapshot marker to the log, synced -> drop entries from memory
 *     and segments from disk
 *
 * The marker records that the database contains all entries up to its index. It is therefore
 * written after the database has committed, and segments are deleted once the marker is durable.
 *
 * A leader postpones this while a member catches up from a snapshot. Under load, the member would
 * otherwise find the entries after its snapshot gone, and need one snapshot after another.
 */

import type { Log } from '../../../client/host/log.js'
import { toError } from '../../../client/thrown-value.js'
import { LOG_POSTPONED_ENTRIES_MAX } from '../../config/limits.js'
import type { Wal } from '../../storage/wal.js'
import type { MemberState } from '../member-state.js'
import type { RaftDriver } from '../raft-driver.js'

/** Options for {@link LogCompactor}. */
export interface LogCompactorOptions {
  readonly raft: Pick<RaftDriver, 'status' | 'compact'>
  readonly wal: Wal
  readonly log: Log
  /** Number of applied entries between two compactions. */
  readonly snapshotCount: number
  /**
   * Number of entries before the snapshot marker that stay in memory, so that slow members do not
   * need a snapshot.
   */
  readonly catchUpEntries: number
  readonly state: MemberState
  /** The log is compacted early if more entry bytes than this are in memory. */
  readonly logBytesMax: number
  readonly onFatal: (reason: Error) => void
}

/** Compacts the log after a number of applied entries or bytes. Runs one compaction at a time. */
export class LogCompactor {
  readonly #options: LogCompactorOptions
  /** Members that have needed a snapshot, and have not caught up since. */
  readonly #laggingMembers = new Set<bigint>()
  #compactedIndex: number
  /** Entry bytes applied since the last compaction. */
  #appliedBytes = 0
  #isCompacting = false
  #isStopped = false

  constructor(options: LogCompactorOptions, lastIndex: number) {
    this.#options = options
    this.#compactedIndex = lastIndex
  }

  /** Counts an applied entry, and compacts the log if a compaction is due. */
  onApplied(index: number, bytes: number): void {
    this.#appliedBytes += bytes
    const { snapshotCount, logBytesMax } = this.#options
    const entriesMax =
      snapshotCount + (this.#hasLaggingMember(index) ? LOG_POSTPONED_ENTRIES_MAX : 0)
    const isDue = index - this.#compactedIndex >= entriesMax || this.#appliedBytes > logBytesMax
    if (isDue && !this.#isCompacting && !this.#isStopped) void this.#compact()
  }

  /** Postpones the next compaction until a member that gets a snapshot has caught up. */
  keepEntriesFor(member: bigint): void {
    this.#laggingMembers.add(member)
  }

  /** Restarts the count of applied entries and bytes, because a snapshot has replaced the log. */
  reset(index: number): void {
    this.#compactedIndex = index
    this.#appliedBytes = 0
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Whether such a member still needs entries that a compaction at this index would drop. */
  #hasLaggingMember(index: number): boolean {
    if (this.#laggingMembers.size === 0) return false
    const { raft, catchUpEntries } = this.#options
    for (const member of this.#laggingMembers) {
      const progress = raft.status.progress.get(member)
      const hasCaughtUp =
        progress?.state === 'replicate' && progress.match >= index - catchUpEntries
      if (progress === undefined || hasCaughtUp) this.#laggingMembers.delete(member)
    }
    return this.#laggingMembers.size > 0
  }

  async #compact(): Promise<void> {
    const { raft, wal, state, catchUpEntries, log, onFatal } = this.#options
    this.#isCompacting = true
    this.#laggingMembers.clear()
    const isTooLarge = this.#appliedBytes > this.#options.logBytesMax
    const { point } = state
    this.#compactedIndex = point.index
    this.#appliedBytes = 0
    try {
      await state.commit()
      // A snapshot that was installed in the meantime has replaced the log.
      if (this.#isStopped || raft.status.firstIndex > point.index + 1) return
      await new Promise<void>((resolve) => {
        wal.append({ snapshot: point, mustSync: true }, resolve)
      })
      if (this.#isStopped) return
      const keepFrom = isTooLarge ? point.index : point.index - catchUpEntries
      if (keepFrom >= raft.status.firstIndex) raft.compact(keepFrom)
      await wal.release(point.index)
      log.debug('compacted the log', { index: point.index, keptFrom: keepFrom })
    } catch (error) {
      if (!this.#isStopped) onFatal(toError(error))
    } finally {
      this.#isCompacting = false
    }
  }
}
