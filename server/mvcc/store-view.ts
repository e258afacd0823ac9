/**
 * A view of the store at one revision, for reads that take several turns of the event loop.
 * Later writes do not change it, and compaction waits until it is closed.
 */

import { cancelled } from '../../client/host/calls/failure.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { Interval } from './interval.js'
import type { KeyEntry } from './key-index.js'
import type { Revision } from './revision.js'
import { SLICE_BYTES, type SliceScheduler } from './slices.js'
import type { VersionReader } from './version-reader.js'

/** Reads that hold more keys than this do not delay those that hold fewer. */
const MANY_HELD_KEYS = 32_768

/** Heap of a key that is held together with its value. */
const HELD_KEY_BYTES = 400

/** The memory in which the reads of one store sort keys. */
export class SortMemory {
  /** Number of keys that a range may hold together with their values. */
  readonly heldKeysMax: number
  /** The end of the last read that holds keys, for both sizes. */
  readonly lastHolders = { few: Promise.resolve(), many: Promise.resolve() }

  constructor(heapQuotaBytes = Number.POSITIVE_INFINITY) {
    this.heldKeysMax = heapQuotaBytes / 2 / HELD_KEY_BYTES
  }
}

/** Options for {@link StoreView}. */
export interface StoreViewOptions {
  readonly revision: number
  readonly reader: VersionReader
  readonly scheduler: SliceScheduler
  readonly sortMemory: SortMemory
  /** Whether the index is at exactly this revision, so that keys can be counted without a scan. */
  readonly isNewest: () => boolean
  /** Releases the hold on compaction. */
  readonly release: () => void
  /** Returns the caller's signal. Not called if the read takes a single turn. */
  readonly signal: (() => AbortSignal) | undefined
}

/** Reads at one revision. Must be closed. */
export class StoreView {
  readonly revision: number
  readonly reader: VersionReader
  readonly #options: StoreViewOptions

  constructor(options: StoreViewOptions) {
    this.revision = options.revision
    this.reader = options.reader
    this.#options = options
  }

  /** See {@link SortMemory.heldKeysMax}. */
  get heldKeysMax(): number {
    return this.#options.sortMemory.heldKeysMax
  }

  /** Number of live keys in an interval. */
  async count(interval: Interval): Promise<number> {
    if (this.#options.isNewest()) return this.reader.index.countLive(interval)
    let count = 0
    const { sliceRecords } = this.#options.scheduler
    for (let rest = interval; ; await this.pause()) {
      const { weight, next } = this.reader.index.countAt(rest, this.revision, sliceRecords)
      count += weight
      if (next === undefined) return count
      rest = { from: next, to: interval.to }
    }
  }

  /**
   * Visits the live keys in an interval in order, in slices.
   *
   * @param visit Gets the version of each key at this revision. Returns the number of bytes it has
   *   read, or a negative number to stop.
   * @throws {RpcError} if the caller has cancelled the read, or a snapshot has replaced the state.
   */
  async scan(
    interval: Interval,
    visit: (entry: KeyEntry, version: Revision) => number,
  ): Promise<void> {
    const { index } = this.reader
    const { revision } = this
    const { sliceRecords } = this.#options.scheduler
    let from: string | undefined = interval.from
    while (from !== undefined) {
      let records = 0
      let bytes = 0
      let next: string | undefined
      const visitEntry = (entry: KeyEntry) => {
        if (records >= sliceRecords || bytes >= SLICE_BYTES) {
          next = entry.key
          return false
        }
        records++
        const version = entry.versionAt(revision)
        if (version === undefined) return true
        const read = visit(entry, version)
        bytes += read
        return read >= 0
      }
      index.scan({ from, to: interval.to }, visitEntry, revision)
      from = next
      if (from !== undefined) await this.pause()
    }
  }

  /** Calls `act` for each item, in slices. @param act Returns the number of bytes that it has read. */
  async forEach<T>(items: readonly T[], act: (item: T) => number): Promise<void> {
    const { sliceRecords } = this.#options.scheduler
    let records = 0
    let bytes = 0
    for (const item of items) {
      if (records >= sliceRecords || bytes >= SLICE_BYTES) {
        await this.pause()
        records = 0
        bytes = 0
      }
      records++
      bytes += act(item)
    }
  }

  /**
   * Runs a read that holds keys in memory over several turns, after the earlier ones of its size.
   * Together they could exhaust the heap, and they would not finish sooner.
   */
  holdKeys<T>(keys: number, read: () => Promise<T>): Promise<T> {
    const { scheduler, sortMemory } = this.#options
    if (keys <= scheduler.sliceRecords) return read()
    const size = keys > MANY_HELD_KEYS ? 'many' : 'few'
    const result = sortMemory.lastHolders[size].then(async () => {
      if (!(await scheduler.nextTurn())) throw etcdErrors.timeout.error()
      return read()
    })
    // Without the result, which would stay in memory until the next read.
    const ignore = () => {}
    sortMemory.lastHolders[size] = result.then(ignore, ignore)
    return result
  }

  /** Waits for the next turn. @throws {RpcError} same as {@link scan}. */
  async pause(): Promise<void> {
    const { scheduler, signal } = this.#options
    if (!(await scheduler.nextTurn())) throw etcdErrors.timeout.error()
    if (signal?.().aborted) throw cancelled()
  }

  close(): void {
    this.#options.release()
  }
}
