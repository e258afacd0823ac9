/** Tracks which revisions watches and reads still need, and how old revisions are. */

import type { Clock } from '../../../client/host/clock.js'
import type { ServerWatcher } from '../../mvcc/server-watcher.js'

/**
 * A read at an old revision counts as running for this long after its last request, in
 * milliseconds.
 */
const READ_IDLE_TIMEOUT_MS = 60_000

/** Upper bound on tracked reads. Further ones are not protected from compaction. */
const READS_MAX = 1_000

/** Dependencies and settings of {@link HistoryUse}. */
export interface HistoryUseOptions {
  readonly clock: Clock
  /** Returns the newest revision. */
  readonly revision: () => number
  /** Returns the oldest readable revision; -1 before the first compaction. */
  readonly compactRevision: () => number
  /** Returns the watchers that have not received all events yet. */
  readonly unsyncedWatchers: () => Iterable<ServerWatcher>
  /** Maximum age that {@link HistoryUse.revisionAt} can resolve, in milliseconds. */
  readonly retentionMs: number
}

/** The newest revision from `atMs` until the next sample. */
interface Sample {
  readonly atMs: number
  readonly revision: number
}

/** A revision that a watch or a read has needed since `sinceMs`. */
interface Need {
  readonly revision: number
  readonly sinceMs: number
}

/** The oldest revisions in use; undefined if there are none. */
export interface NeededHistory {
  readonly needed: number | undefined
  /** Same as `needed`, but without stalled watches and reads that take too long. */
  readonly active: number | undefined
}

/** Tracks the history that this member's clients use. */
export class HistoryUse {
  readonly #options: HistoryUseOptions
  /** Oldest first. Only the first one may be older than `retentionMs`. */
  #samples: Sample[] = []
  /** Times of the first and the last request at each old revision. */
  readonly #reads = new Map<number, { readonly sinceMs: number; lastMs: number }>()
  #watches = new Map<ServerWatcher, Need>()

  constructor(options: HistoryUseOptions) {
    this.#options = options
  }

  /** Samples the newest revision and the state of the watches. Call it about once a second. */
  tick(): void {
    const { clock, revision, retentionMs } = this.#options
    const nowMs = clock.now()
    const newest = revision()
    if (this.#samples.at(-1)?.revision !== newest)
      this.#samples.push({ atMs: nowMs, revision: newest })
    const first = this.#samples.findLastIndex(({ atMs }) => nowMs - atMs >= retentionMs)
    if (first > 0) this.#samples = this.#samples.slice(first)
    for (const [read, { lastMs }] of this.#reads)
      if (nowMs - lastMs > READ_IDLE_TIMEOUT_MS) this.#reads.delete(read)
    this.#updateWatches(nowMs)
  }

  /**
   * Records a read at an old revision, so that the revision stays readable for a while: clients
   * read a long range in several requests at one revision.
   */
  recordRead(revision: number): void {
    const { clock, revision: newest, compactRevision } = this.#options
    if (revision <= 0 || revision >= newest() || revision < compactRevision()) return
    const read = this.#reads.get(revision)
    if (read !== undefined) read.lastMs = clock.now()
    else if (this.#reads.size < READS_MAX)
      this.#reads.set(revision, { sinceMs: clock.now(), lastMs: clock.now() })
  }

  /**
   * The revision that was newest `ageMs` ago. Undefined if this member has not run for that long.
   */
  revisionAt(ageMs: number): number | undefined {
    const nowMs = this.#options.clock.now()
    return this.#samples.findLast(({ atMs }) => nowMs - atMs >= ageMs)?.revision
  }

  /**
   * Returns what watches and reads need, as of the last {@link tick}.
   *
   * @param inactivityMs time after which a read, or a watch without progress, counts as inactive.
   * @param includesReads whether reads count at all.
   */
  neededHistory(inactivityMs: number, includesReads = true): NeededHistory {
    const nowMs = this.#options.clock.now()
    const needs: Need[] = [...this.#watches.values()]
    if (includesReads)
      for (const [revision, { sinceMs }] of this.#reads) needs.push({ revision, sinceMs })
    let needed: number | undefined
    let active: number | undefined
    for (const { revision, sinceMs } of needs) {
      if (needed === undefined || revision < needed) needed = revision
      if (nowMs - sinceMs > inactivityMs) continue
      if (active === undefined || revision < active) active = revision
    }
    return { needed, active }
  }

  #updateWatches(nowMs: number): void {
    const watches = new Map<ServerWatcher, Need>()
    for (const watcher of this.#options.unsyncedWatchers()) {
      // An event may include the previous value of its key, so the revision before it is needed
      // too.
      const revision = Math.max(1, watcher.next - 1)
      const known = this.#watches.get(watcher)
      watches.set(watcher, known?.revision === revision ? known : { revision, sinceMs: nowMs })
    }
    this.#watches = watches
  }
}
