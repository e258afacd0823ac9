/** Splits long scans of stored versions into slices, so that they do not block the event loop. */

import type { Clock } from '../../client/host/clock.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { DatabaseReader } from '../host/database/database.js'
import { KV_TABLE } from './kv-record.js'

/** Default number of records in a slice, as in etcd's compaction. */
export const SLICE_RECORDS = 1000

/** A slice ends once it has read this many bytes. */
export const SLICE_BYTES = 4 * 1024 * 1024

/** Reads that hold more keys than this do not delay those that hold fewer. */
const MANY_HELD_KEYS = 32_768

/** Heap of a key that is held together with its value. */
const HELD_KEY_BYTES = 400

/** A scan of backend records. */
export interface Walk {
  readonly backend: DatabaseReader
  /** First backend key. */
  readonly from: string
  /** First backend key after the range; undefined to scan to the end of the table. */
  readonly to: string | undefined
  readonly sliceRecords: number
  /** Called for each record in order. Should not keep the record: it shares a buffer with others. */
  visit(key: string, record: Uint8Array): void
  /** Called after each slice, in the same turn, once no iterator is open. */
  onSliceEnd?(last: boolean): void
  /** Waits between slices. Returning false stops the scan. */
  waitForNextSlice(): Promise<boolean>
}

/** Runs a scan. Returns false if it was stopped. */
export async function walkInSlices(walk: Walk): Promise<boolean> {
  const { backend, to, sliceRecords } = walk
  let from = walk.from
  for (;;) {
    let bytes = 0
    let records = 0
    let last = true
    const range = { from, ...(to && { to }), sharesBuffers: true }
    for (const [key, record] of backend.entries(KV_TABLE, range)) {
      if (records >= sliceRecords || bytes >= SLICE_BYTES) {
        from = key
        last = false
        break
      }
      records++
      bytes += record.length
      walk.visit(key, record)
    }
    walk.onSliceEnd?.(last)
    if (last) return true
    if (!(await walk.waitForNextSlice())) return false
  }
}

/**
 * Schedules a store's background work, and stops it when the store is closed.
 *
 * Only one slice runs in each turn of the event loop, and scans take turns. Other work therefore
 * waits for at most one slice, however many scans there are.
 */
export class SliceScheduler {
  /** Number of keys that a range may hold together with their values, to sort them. */
  readonly heldKeysMax: number
  #isStopped = false
  /** Slices that are waiting for their turn, oldest first. */
  #turns: (() => void)[] = []
  readonly #waiting = new Set<() => void>()
  /** The end of the last read that holds keys, for both sizes. */
  readonly #lastHolders: Record<'few' | 'many', Promise<unknown>> = {
    few: Promise.resolve(),
    many: Promise.resolve(),
  }

  constructor(
    readonly clock: Clock,
    /** Maximum number of records in a slice. */
    readonly sliceRecords = SLICE_RECORDS,
    heapQuotaBytes = Number.POSITIVE_INFINITY,
  ) {
    this.heldKeysMax = heapQuotaBytes / 2 / HELD_KEY_BYTES
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Waits for the next free turn. Resolves to false if the scheduler has been stopped. */
  nextTurn(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#turns.push(() => resolve(!this.#isStopped))
      if (this.#turns.length === 1) this.clock.soon(this.#next)
    })
  }

  /**
   * Runs a read that holds keys in memory over several turns, after the earlier ones of its size.
   * Together they could exhaust the heap, and they would not finish sooner.
   */
  holdKeys<T>(keys: number, read: () => Promise<T>): Promise<T> {
    if (keys <= this.sliceRecords) return read()
    const size = keys > MANY_HELD_KEYS ? 'many' : 'few'
    const result = this.#lastHolders[size].then(async () => {
      if (!(await this.nextTurn())) throw etcdErrors.timeout.error()
      return read()
    })
    // Without the result, which would stay in memory until the next read.
    const ignore = () => {}
    this.#lastHolders[size] = result.then(ignore, ignore)
    return result
  }

  readonly #next = (): void => {
    const run = this.#turns.shift()
    if (this.#turns.length > 0) this.clock.soon(this.#next)
    run?.()
  }

  /** Waits for `ms` milliseconds. Resolves to false as soon as the scheduler is stopped. */
  wait(ms: number): Promise<boolean> {
    if (this.#isStopped) return Promise.resolve(false)
    return new Promise((resolve) => {
      const end = () => {
        this.#waiting.delete(end)
        timer.cancel()
        resolve(!this.#isStopped)
      }
      const timer = this.clock.after(ms, end)
      this.#waiting.add(end)
    })
  }

  /** Ends all waits and prevents further work. */
  stop(): void {
    this.#isStopped = true
    for (const end of [...this.#waiting]) end()
  }
}
