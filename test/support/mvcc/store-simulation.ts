/**
 * A simulated store with an in-memory database and a virtual clock. It can be restarted and
 * crashed.
 */

import { MemoryDatabases } from '../../../server/host/database/memory.js'
import { type Interval, toPointInterval } from '../../../server/mvcc/interval.js'
import { type RangeQuery, Store } from '../../../server/mvcc/store.js'
import type { Change } from '../../../server/mvcc/store-backend.js'
import type { StoredKv } from '../../../server/mvcc/stored-kv.js'
import { Backend } from '../../../server/storage/backend.js'
import { TABLES } from '../../../server/storage/tables.js'
import { VirtualClock } from '../clock/virtual-clock.js'

/** Keys from `from` up to, but not including, `to`. */
export const between = (from: string, to?: string): Interval => ({ from, to })
/** All keys. */
export const ALL = between('')

/** Encodes a value. */
export const text = (value: string): Uint8Array => new TextEncoder().encode(value)
const read = (value: Uint8Array) => new TextDecoder().decode(value)

/** Formats a version: `key=value create/mod/version`, and `@lease` if it has one. */
export function line(kv: StoredKv): string {
  const lease = kv.lease === 0n ? '' : ` @${kv.lease}`
  return `${kv.key}=${read(kv.value)} ${kv.createRevision}/${kv.modRevision}/${kv.version}${lease}`
}

/** Formats a change: `5: +a=1 -b`. */
export function changeLine({ revision, events }: Change): string {
  const signs = [...events].map(({ type, kv }) =>
    type === 'put' ? `+${kv.key}=${read(kv.value)}` : `-${kv.key}`,
  )
  return `${revision}: ${signs.join(' ')}`
}

/** A store and its database. */
export class StoreSimulation {
  readonly clock = new VirtualClock()
  readonly databases = new MemoryDatabases()
  readonly fatal: Error[] = []
  backend!: Backend
  store!: Store

  private constructor(readonly sliceRecords: number | undefined) {}

  /**
   * @param sliceRecords number of records per turn of the event loop. Default: as in production.
   */
  static async open(sliceRecords?: number): Promise<StoreSimulation> {
    const sim = new StoreSimulation(sliceRecords)
    await sim.#open()
    return sim
  }

  async #open(): Promise<void> {
    const database = await this.databases.open('db', TABLES)
    const onFatal = (reason: Error) => this.fatal.push(reason)
    this.backend = new Backend({ database, clock: this.clock, onFatal })
    this.store = await Store.open(this.backend, {
      clock: this.clock,
      onFatal,
      cacheBytesMax: 50_000,
      sliceRecords: this.sliceRecords,
    })
  }

  /** Closes and reopens the store. */
  async restart(): Promise<void> {
    this.store.close()
    await this.backend.close()
    await this.#open()
  }

  /** Discards uncommitted writes and reopens the store. */
  async crash(): Promise<void> {
    this.store.close()
    this.databases.crash()
    await this.#open()
  }

  /** Puts one key. Returns the revision. */
  put(key: string, value: string, lease = 0n): number {
    const transaction = this.store.begin()
    transaction.put(key, text(value), lease)
    return transaction.end().revision
  }

  /** Deletes a key or an interval. Returns the revision. */
  delete(interval: Interval | string): number {
    const transaction = this.store.begin()
    transaction.deleteRange(typeof interval === 'string' ? toPointInterval(interval) : interval)
    return transaction.end().revision
  }

  /** Returns the formatted versions in an interval. */
  lines(interval: Interval = ALL, query: RangeQuery = {}): string[] {
    return this.store.range(interval, query).kvs.map(line)
  }

  /** Returns the versions in the backend, as `main.sub key`, with `t` for tombstones. */
  rows(): string[] {
    const rows: string[] = []
    for (const [key, record] of this.backend.entries('kv')) {
      const bytes = Buffer.from(key, 'latin1')
      const name = read(record.subarray(2, 2 + record[1]!))
      rows.push(`${bytes.readBigUInt64BE(0)}.${bytes.readBigUInt64BE(9)}${key[17] ?? ''} ${name}`)
    }
    return rows
  }

  /** Advances the clock until the promise is settled. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let settled = false
    const end = () => {
      settled = true
    }
    promise.then(end, end)
    while (!settled) {
      this.clock.advance(10)
      await this.turn()
    }
    return promise
  }

  /** Waits for one turn of the event loop. */
  turn(): Promise<void> {
    return new Promise((resolve) => setImmediate(resolve))
  }

  /** Compacts and waits until all obsolete versions are removed. */
  async compact(revision: number): Promise<void> {
    this.store.compact(revision)
    await this.until(this.store.compactionDone)
  }
}
