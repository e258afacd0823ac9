/** In-memory databases, used with `storage: 'memory'`, in tests and in the simulation. */

import { queueMicrotask } from '../../../client/host/runtime/real-timers.js'
import type {
  Database,
  DatabaseReader,
  DatabaseSnapshot,
  Databases,
  DatabaseWrite,
  KeyRange,
} from './database.js'
import { assertKey } from './key.js'
import { OrderedMap, readRange } from './ordered-map.js'

type Tables = ReadonlyMap<string, OrderedMap<Uint8Array>>

/** The content of a database, which remains when it is closed. */
interface StoredDatabase {
  readonly tables: Tables
  usedBytes: number
  totalBytes: number
}

/** Options for {@link MemoryDatabases}. */
export interface MemoryDatabasesOptions {
  /** Schedules the commit of a batch. Default: commits in the next microtask. */
  readonly schedule?: (commit: () => void) => void
  /** Bytes that each record adds to the reported sizes, besides its key and value. Default 0. */
  readonly recordOverheadBytes?: number
  /** Value of {@link Databases.historyBytesMax}. Default: unlimited. */
  readonly historyBytesMax?: number
}

/**
 * Implements {@link Databases} in memory, with the guarantees of LMDB.
 *
 * A database that is reopened after a simulated crash has all batches that were reported as
 * written. Every other batch is either complete or missing.
 */
export class MemoryDatabases implements Databases {
  readonly historyBytesMax: number
  readonly recordHeapBytes: number
  readonly #schedule: (commit: () => void) => void
  readonly #stored = new Map<string, StoredDatabase>()
  readonly #open = new Map<string, MemoryDatabase>()

  constructor(options: MemoryDatabasesOptions = {}) {
    this.#schedule = options.schedule ?? queueMicrotask
    this.recordHeapBytes = options.recordOverheadBytes ?? 0
    this.historyBytesMax = options.historyBytesMax ?? Number.POSITIVE_INFINITY
  }

  async open(path: string, tables: readonly string[]): Promise<Database> {
    if (this.#open.has(path)) throw new Error(`${path}: this database is already open`)
    const before = this.#stored.get(path)
    const stored: StoredDatabase = {
      tables: new Map(tables.map((name) => [name, before?.tables.get(name) ?? new OrderedMap()])),
      usedBytes: before?.usedBytes ?? 0,
      totalBytes: before?.totalBytes ?? 0,
    }
    this.#stored.set(path, stored)
    const onClosed = () => {
      for (const [at, open] of this.#open) if (open === database) this.#open.delete(at)
    }
    const database = new MemoryDatabase(stored, this.recordHeapBytes, this.#schedule, onClosed)
    this.#open.set(path, database)
    return database
  }

  async replace(from: string, to: string): Promise<void> {
    const moved = this.#open.get(from)
    if (moved && this.#open.has(to)) {
      this.#open.set(to, moved)
      this.#open.delete(from)
    } else {
      this.#assertClosed(from)
      this.#assertClosed(to)
    }
    const stored = this.#stored.get(from)
    if (!stored) throw Object.assign(new Error(`${from}: no such database`), { code: 'ENOENT' })
    this.#stored.set(to, stored)
    this.#stored.delete(from)
  }

  async remove(path: string): Promise<void> {
    this.#assertClosed(path)
    this.#stored.delete(path)
  }

  /**
   * Simulates a crash of the process. Open databases become unusable, and pending writes never
   * settle.
   *
   * @param survivors number of pending batches, oldest first, that each database still commits.
   */
  crash(survivors = 0): void {
    for (const database of this.#open.values()) database.crash(survivors)
    this.#open.clear()
  }

  #assertClosed(path: string): void {
    if (this.#open.has(path)) throw new Error(`${path}: this database is open`)
  }
}

interface PendingBatch {
  readonly batch: readonly DatabaseWrite[]
  readonly resolve: () => void
}

class MemoryDatabase implements Database {
  readonly #stored: StoredDatabase
  readonly #recordOverheadBytes: number
  readonly #schedule: (commit: () => void) => void
  readonly #onClosed: () => void
  readonly #pending: PendingBatch[] = []
  #state: 'open' | 'closed' | 'crashed' = 'open'
  #onIdle: (() => void) | undefined

  constructor(
    stored: StoredDatabase,
    recordOverheadBytes: number,
    schedule: (commit: () => void) => void,
    onClosed: () => void,
  ) {
    this.#stored = stored
    this.#recordOverheadBytes = recordOverheadBytes
    this.#schedule = schedule
    this.#onClosed = onClosed
  }

  get(table: string, key: string): Uint8Array | undefined {
    this.#assertOpen()
    return getTable(this.#stored.tables, table).get(key)
  }

  entries(table: string, range?: KeyRange): Iterable<readonly [string, Uint8Array]> {
    this.#assertOpen()
    return readRange(getTable(this.#stored.tables, table), range)
  }

  write(batch: readonly DatabaseWrite[]): Promise<void> {
    this.#assertOpen()
    for (const { table, key } of batch) {
      getTable(this.#stored.tables, table)
      assertKey(key)
    }
    return new Promise((resolve) => {
      this.#pending.push({ batch, resolve })
      this.#schedule(() => this.#commit())
    })
  }

  snapshot(): DatabaseSnapshot {
    this.#assertOpen()
    return new MemorySnapshot(
      new Map([...this.#stored.tables].map(([name, table]) => [name, table.clone()])),
    )
  }

  sizes(): { totalBytes: number; usedBytes: number } {
    return { totalBytes: this.#stored.totalBytes, usedBytes: this.#stored.usedBytes }
  }

  async close(): Promise<void> {
    if (this.#state !== 'open') return
    this.#state = 'closed'
    if (this.#pending.length > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve
      })
    }
    this.#onClosed()
  }

  /** Commits the first `survivors` pending batches and drops the others. */
  crash(survivors: number): void {
    this.#state = 'crashed'
    for (const { batch } of this.#pending.splice(0).slice(0, survivors)) this.#apply(batch)
  }

  #commit(): void {
    const next = this.#pending.shift()
    if (!next) return
    this.#apply(next.batch)
    next.resolve()
    if (this.#pending.length === 0) this.#onIdle?.()
  }

  #apply(batch: readonly DatabaseWrite[]): void {
    const stored = this.#stored
    for (const { table, key, value } of batch) {
      const entries = getTable(stored.tables, table)
      const before = entries.get(key)
      if (value) entries.set(key, copyFromSharedBuffer(value))
      else entries.delete(key)
      if (before) stored.usedBytes -= this.#recordOverheadBytes + key.length + before.length
      if (value) stored.usedBytes += this.#recordOverheadBytes + key.length + value.length
    }
    stored.totalBytes = Math.max(stored.totalBytes, stored.usedBytes)
  }

  #assertOpen(): void {
    if (this.#state !== 'open')
      throw new Error(`The database has ${this.#state === 'closed' ? 'been closed' : 'crashed'}`)
  }
}

class MemorySnapshot implements DatabaseSnapshot, DatabaseReader {
  #tables: Tables | undefined

  constructor(tables: Tables) {
    this.#tables = tables
  }

  get(table: string, key: string): Uint8Array | undefined {
    return getTable(this.#getOpenTables(), table).get(key)
  }

  entries(table: string, range?: KeyRange): Iterable<readonly [string, Uint8Array]> {
    return readRange(getTable(this.#getOpenTables(), table), range)
  }

  close(): void {
    this.#tables = undefined
  }

  #getOpenTables(): Tables {
    if (!this.#tables) throw new Error('The snapshot is closed')
    return this.#tables
  }
}

function getTable(tables: Tables, name: string): OrderedMap<Uint8Array> {
  const table = tables.get(name)
  if (!table) throw new Error(`There is no table ${name}`)
  return table
}

/** Copies bytes that are part of a larger buffer, such as a request, so that it can be freed. */
function copyFromSharedBuffer(value: Uint8Array): Uint8Array {
  return value.byteLength === value.buffer.byteLength ? value : new Uint8Array(value)
}
