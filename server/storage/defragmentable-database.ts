/**
 * A database that can return its free space to the file system while it is in use.
 *
 * The records are copied to `<path>.defrag`. Then writes wait while the copy is synced and renamed
 * to `<path>`. Both files have the same records during the rename, so a crash may leave either.
 */

import { ConclaveError } from '../../client/errors.js'
import { type Clock, nextTurn } from '../../client/host/clock.js'
import type {
  Database,
  DatabaseSnapshot,
  Databases,
  DatabaseWrite,
  KeyRange,
  RecordListener,
} from '../host/database/database.js'
import { DatabaseDamaged } from '../host/database/database-damaged.js'
import { DatabaseCopy } from './database-copy.js'
import { backgroundBudget, TableScan } from './table-scan.js'
import { TABLES } from './tables.js'

/** Copying stops when the disk has fewer free bytes than this, because the log needs them. */
const FREE_BYTES_MIN = 64 * 2 ** 20

/** Options for {@link DefragmentableDatabase.open}. */
export interface DefragmentableDatabaseOptions {
  readonly databases: Databases
  readonly clock: Clock
  readonly path: string
  /** Upper bound on the records that are copied in one turn of the event loop. */
  readonly sliceRecords: number
}

/** A defragmentation has failed. No data is lost. */
export class DefragmentationError extends ConclaveError {
  override readonly name = 'DefragmentationError'

  constructor(path: string, usedBytes: number, cause: unknown) {
    const { code, message } = Object(cause) as { code?: unknown; message?: unknown }
    const isDiskFull = code === 'ENOSPC' || code === 'EDQUOT'
    let remedy = 'Check the disk, then try again.'
    if (isDiskFull)
      remedy = `Try again when the disk has ${Math.ceil((usedBytes + FREE_BYTES_MIN) / 2 ** 20)} MiB free.`
    if (code === 'ENOMEM') remedy = 'Restart the member with a higher limit, then try again.'
    super(
      'internal',
      `Could not defragment ${path}: ${message ?? cause}. No data is lost. ${remedy}`,
      { cause },
    )
  }
}

/** Implements {@link Database} on a file that `defragment` replaces. Writes must not overlap. */
export class DefragmentableDatabase implements Database {
  onDamage: Database['onDamage']
  readonly #options: DefragmentableDatabaseOptions
  #current: Database
  /** The users of each open file: its snapshots, and this object for the current file. */
  readonly #users = new Map<Database, Set<object>>()
  /** Resolves when the replaced files that have no users are closed. */
  #released: Promise<unknown> = Promise.resolve()
  #copy: DatabaseCopy | undefined
  /** Resolves when the last write has failed, or has been committed and passed to the copy. */
  #written: Promise<void> = Promise.resolve()
  /** Starts the writes that wait. Undefined unless writes are paused. */
  #pausedWrites: (() => void)[] | undefined
  /** Resolves when all requested defragmentations have succeeded or failed. */
  #idle: Promise<void> = Promise.resolve()
  /** A defragmentation that has been requested but has not started. */
  #queued: Promise<void> | undefined
  #failure: unknown
  #isClosed = false

  /** Opens or creates a database, and deletes the copy that a crash may have left. */
  static async open(
    options: DefragmentableDatabaseOptions,
    onRecord?: RecordListener,
  ): Promise<DefragmentableDatabase> {
    const { databases, path } = options
    await databases.remove(toCopyPath(path))
    return new DefragmentableDatabase(options, await databases.open(path, TABLES, { onRecord }))
  }

  private constructor(options: DefragmentableDatabaseOptions, database: Database) {
    this.#options = options
    this.#current = database
    this.#use(database)
  }

  get(table: string, key: string): Uint8Array | undefined {
    return this.#current.get(table, key)
  }

  entries(table: string, range?: KeyRange): Iterable<readonly [string, Uint8Array]> {
    return this.#current.entries(table, range)
  }

  sizes(): ReturnType<Database['sizes']> {
    return this.#current.sizes()
  }

  write(batch: readonly DatabaseWrite[]): Promise<void> {
    if (this.#failure) return Promise.reject(this.#failure)
    if (this.#copy?.isLagging) this.#pausedWrites ??= []
    const paused = this.#pausedWrites
    if (paused) return new Promise((resolve) => paused.push(() => resolve(this.write(batch))))
    const written = this.#current.write(batch)
    this.#written = written.then(
      () => this.#copy?.onCommitted(batch),
      (error: unknown) => {
        this.#failure = error
      },
    )
    return written
  }

  /** Returns a snapshot. Until it is closed, its file takes up space even if it is replaced. */
  snapshot(): DatabaseSnapshot {
    const database = this.#current
    const snapshot = database.snapshot()
    this.#users.get(database)?.add(snapshot)
    return {
      get: (table, key) => snapshot.get(table, key),
      entries: (table, range) => snapshot.entries(table, range),
      close: () => {
        snapshot.close()
        this.#release(database, snapshot)
      },
    }
  }

  /**
   * Frees the space that is unused at the time of the call. Calls during a defragmentation share
   * one that follows it.
   *
   * @throws {DefragmentationError} if the disk is full or fails, or the database is closed. If the
   *   rename has failed, all later writes fail too.
   */
  defragment(): Promise<void> {
    if (this.#queued) return this.#queued
    const { usedBytes } = this.sizes()
    this.#queued = this.#idle.then(async () => {
      this.#queued = undefined
      await this.#defragment().catch((cause: unknown) => {
        if (cause instanceof DatabaseDamaged) throw cause
        throw new DefragmentationError(this.#options.path, usedBytes, cause)
      })
    })
    this.#idle = this.#queued.catch(() => {})
    return this.#queued
  }

  /** Cancels defragmentations, and closes all files and their snapshots. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#idle
    const open = [...this.#users.keys()]
    this.#users.clear()
    await Promise.all([this.#released, ...open.map((database) => database.close())])
  }

  async #defragment(): Promise<void> {
    const { databases, path } = this.#options
    const source = this.#current
    await this.#assertCanCopy()
    await databases.remove(toCopyPath(path))
    const target = await databases.open(toCopyPath(path), TABLES, { replaces: path })
    try {
      await this.#copyAndSwitchTo(target)
    } catch (error) {
      await target.close().catch(() => {})
      await databases.remove(toCopyPath(path)).catch(() => {})
      throw error
    }
    // Iterators of the old file are valid until the next turn.
    await this.#nextTurn()
    this.#release(source, this)
    await this.#released
  }

  async #copyAndSwitchTo(target: Database): Promise<void> {
    const { databases, path, sliceRecords } = this.#options
    const scan = new TableScan(this.#current, TABLES, backgroundBudget(sliceRecords))
    const copy = new DatabaseCopy(scan, target)
    this.#copy = copy
    try {
      while (!scan.isDone) {
        await copy.copySlice()
        if (!copy.isLagging) this.#resumeWrites()
        await this.#nextTurn()
        await this.#assertCanCopy()
      }
      // Keeps the pause short: the second flush waits only for the last batches.
      await copy.flush()
      this.#pausedWrites ??= []
      await this.#written
      await copy.flush()
      this.#assertUsable()
      await databases.replace(toCopyPath(path), path).catch((error: unknown) => {
        // The next start may find either file, so neither may get further writes.
        this.#failure = error
        throw error
      })
      this.#current = target
      this.#use(target)
    } finally {
      this.#copy = undefined
      this.#resumeWrites()
    }
  }

  #use(database: Database): void {
    this.#users.set(database, new Set([this]))
    database.onDamage = (error) => this.onDamage?.(error)
  }

  async #assertCanCopy(): Promise<void> {
    const { databases, path } = this.#options
    const freeBytes = await databases.readFreeBytes?.(path)
    this.#assertUsable()
    if (freeBytes !== undefined && freeBytes < FREE_BYTES_MIN)
      throw Object.assign(new Error('the disk has no space for a copy'), { code: 'ENOSPC' })
  }

  #assertUsable(): void {
    if (this.#failure) throw this.#failure
    if (this.#isClosed) throw new Error('the database has been closed')
  }

  #resumeWrites(): void {
    const paused = this.#pausedWrites ?? []
    this.#pausedWrites = undefined
    for (const start of paused) start()
  }

  #release(database: Database, user: object): void {
    const users = this.#users.get(database)
    if (!users?.delete(user) || users.size > 0) return
    this.#users.delete(database)
    // The file has been replaced, so a failure to close it loses nothing.
    this.#released = this.#released.then(() => database.close()).catch(() => {})
  }

  #nextTurn(): Promise<void> {
    return nextTurn(this.#options.clock)
  }
}

function toCopyPath(path: string): string {
  return `${path}.defrag`
}
