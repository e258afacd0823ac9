/** Splits long scans of stored versions into slices, so that they do not block the event loop. */

import type { Clock } from '../../client/host/clock.js'
import type { DatabaseReader } from '../host/database/database.js'
import { TableScan } from '../storage/table-scan.js'
import { KV_TABLE } from './kv-record.js'

/** Default number of records in a slice, as in etcd's compaction. */
export const SLICE_RECORDS = 1000

/** Number of bytes after which a slice ends. */
export const SLICE_BYTES = 4 * 1024 * 1024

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
  const { backend, from, to, sliceRecords: records } = walk
  const range = { from, ...(to && { to }), sharesBuffers: true }
  const scan = new TableScan(backend, [KV_TABLE], { records, bytes: SLICE_BYTES }, range)
  do {
    scan.visitSlice(walk.visit)
    walk.onSliceEnd?.(scan.isDone)
  } while (!scan.isDone && (await walk.waitForNextSlice()))
  return scan.isDone
}

/**
 * Schedules a store's background work, and stops it when the store is closed.
 *
 * Only one slice runs in each turn of the event loop, and scans take turns. Other work therefore
 * waits for at most one slice, however many scans there are.
 */
export class SliceScheduler {
  #isStopped = false
  /** Slices that are waiting for their turn, oldest first. */
  #turns: (() => void)[] = []
  readonly #waiting = new Set<() => void>()

  constructor(
    readonly clock: Clock,
    /** Maximum number of records in a slice. */
    readonly sliceRecords = SLICE_RECORDS,
  ) {}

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
