/**
 * Removes, in the background, versions that no read at or above the compact revision can see.
 *
 * Of the versions up to the compact revision C, each key keeps only the newest, or none if that is
 * a tombstone older than C. A tombstone at C stays in the backend, because a watcher that starts at
 * C must get the deletion (etcd #18089, #19179). It leaves the index: while writes are refused, no
 * later revision may follow that could be compacted.
 *
 * The previous compaction, at revision F, left at most one version of each key up to F, so only the
 * records from F to C are scanned. Each slice is one atomic batch. After a crash, the scan
 * restarts at F.
 */

import type { KeyIndex } from './key-index.js'
import { KV_TABLE, readRecordKey } from './kv-record.js'
import { isTombstone, mainOf, type Revision, revisionKey, subOf } from './revision.js'
import { type SliceScheduler, walkInSlices } from './slices.js'
import type { StoreBackend } from './store-backend.js'
import { writeMark } from './store-meta.js'

/** Pause between two slices, in milliseconds: about as long as a slice takes. */
export const COMPACTION_PAUSE_MS = 5

/** Dependencies of {@link Compaction}. */
export interface CompactionOptions {
  readonly backend: StoreBackend
  readonly index: KeyIndex
  readonly scheduler: SliceScheduler
  /** Compact revision of the last finished compaction; -1 if there was none. */
  readonly finished: number
  /** Called if an invariant is violated. By default, this causes an unhandled rejection. */
  readonly onFatal?: ((reason: Error) => void) | undefined
}

/** Runs compactions one at a time. */
export class Compaction {
  readonly #options: CompactionOptions
  #finishedRevision: number
  #done: Promise<void> = Promise.resolve()
  /** Revisions that {@link hold} keeps readable. */
  readonly #held = new Set<{ readonly revision: number }>()
  #waitingForRelease: (() => void)[] = []

  constructor(options: CompactionOptions) {
    this.#options = options
    this.#finishedRevision = options.finished
  }

  /** Resolves when all scheduled compactions have finished, or the store is closed. */
  get done(): Promise<void> {
    return this.#done
  }

  /** Compact revision of the last finished compaction; -1 if there was none. */
  get finishedRevision(): number {
    return this.#finishedRevision
  }

  /** Schedules a compaction. Its target must be higher than the previous one. */
  schedule(target: number): void {
    this.#done = this.#done.then(() => this.#run(target))
    const { onFatal } = this.#options
    if (onFatal) this.#done.catch(onFatal)
  }

  /**
   * Delays compactions that would remove versions readable at `revision`. The delay is bounded,
   * because new reads below a compaction's target are rejected.
   *
   * @returns a function that releases the hold.
   */
  hold(revision: number): () => void {
    const held = { revision }
    this.#held.add(held)
    return () => {
      this.#held.delete(held)
      const released = this.#waitingForRelease
      this.#waitingForRelease = []
      for (const resume of released) resume()
    }
  }

  #isHeld(target: number): boolean {
    for (const { revision } of this.#held) if (revision < target) return true
    return false
  }

  async #run(target: number): Promise<void> {
    const { backend, index, scheduler } = this.#options
    // Start in the next turn: this one is applying the log entry that scheduled the compaction.
    if (!(await scheduler.nextTurn())) return
    while (this.#isHeld(target))
      await new Promise<void>((resolve) => this.#waitingForRelease.push(resolve))
    if (scheduler.isStopped) return
    const newest = new Map<string, Revision & { readonly isDeleted: boolean }>()
    const tombstones: string[] = []
    await walkInSlices({
      backend,
      from: revisionKey(Math.max(this.#finishedRevision, 0), 0),
      to: revisionKey(target + 1, 0),
      sliceRecords: scheduler.sliceRecords,
      visit(key, record) {
        const main = mainOf(key)
        if (isTombstone(key) && main < target) tombstones.push(key)
        newest.set(readRecordKey(record), { main, sub: subOf(key), isDeleted: isTombstone(key) })
      },
      onSliceEnd: (last) => {
        for (const [key, revision] of newest) {
          for (const { main, sub } of index.compact(key, revision, revision.isDeleted))
            backend.delete(KV_TABLE, revisionKey(main, sub))
        }
        for (const key of tombstones.splice(0)) backend.delete(KV_TABLE, key)
        newest.clear()
        if (!last) return
        this.#finishedRevision = target
        writeMark(backend, 'mvcc/compact/finished', target)
      },
      waitForNextSlice: () => scheduler.wait(COMPACTION_PAUSE_MS),
    })
  }
}
