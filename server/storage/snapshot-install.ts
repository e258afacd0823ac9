/**
 * Replaces the database with the contents of a snapshot.
 *
 * The data is written to a new database at `<database>.next`, which then replaces the old one in a
 * single file-system operation. After a crash, the caller installs the snapshot again if the
 * database's applied index is still lower than the snapshot's.
 */

import type { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { Database, Databases, DatabaseWrite } from '../host/database/database.js'
import type { Disk } from '../host/disk/disk.js'
import { SnapshotDecoder, type SnapshotSink } from './snapshot-decoder.js'
import { readSnapshotFile } from './snapshot-file.js'
import { SnapshotDamaged, type SnapshotEntry } from './snapshot-format.js'

/** A batch is written as soon as it has this many bytes or writes. */
const BATCH_BYTES_MAX = 4 * 2 ** 20
const BATCH_WRITES_MAX = 5_000

/** Options for {@link NextDatabase}. */
export interface NextDatabaseOptions {
  readonly databases: Databases
  /** The database to replace. */
  readonly databasePath: string
  readonly tables: readonly string[]
  /** Receives all records in order. If it throws, the database stays unchanged. */
  readonly onRecords?: SnapshotSink['onRecords']
}

/** Options for {@link installSnapshot}. */
export interface InstallOptions extends NextDatabaseOptions {
  readonly disk: Disk
  /** Path of the snapshot file. It is not removed. */
  readonly path: string
}

/**
 * Installs a snapshot file and returns its metadata. The database must be closed.
 *
 * @throws {SnapshotDamaged} if the file is incomplete or damaged. The database is unchanged.
 */
export async function installSnapshot(options: InstallOptions): Promise<SnapshotMetadata> {
  const next = await NextDatabase.create(options)
  try {
    await next.readFile(options.disk, options.path)
    await next.install()
  } catch (error) {
    await next.discard()
    throw error
  }
  return next.metadata!
}

/** Returns the path of the database that will replace this one. A crash may leave it behind. */
export function toNextPath(databasePath: string): string {
  return `${databasePath}.next`
}

/** A database that a snapshot fills. Calls must not overlap. After an error, only call `discard`. */
export class NextDatabase {
  readonly #options: NextDatabaseOptions
  readonly #database: Database
  readonly #decoder = new SnapshotDecoder({
    onMetadata: (metadata) => {
      this.#metadata = metadata
    },
    onRecords: (table, entries) => this.#add(table, entries),
  })
  #metadata: SnapshotMetadata | undefined
  #batch: DatabaseWrite[] = []
  #batchBytes = 0
  /** The write of the previous batch. The next batch is decoded meanwhile. */
  #writing = Promise.resolve()

  /** Creates an empty database. */
  static async create(options: NextDatabaseOptions): Promise<NextDatabase> {
    const { databases, databasePath, tables } = options
    await databases.remove(toNextPath(databasePath))
    return new NextDatabase(options, await databases.open(toNextPath(databasePath), tables))
  }

  private constructor(options: NextDatabaseOptions, database: Database) {
    this.#options = options
    this.#database = database
  }

  /** Undefined until the whole snapshot has been added and verified. */
  get metadata(): SnapshotMetadata | undefined {
    return this.#decoder.isFinished ? this.#metadata : undefined
  }

  /**
   * Adds a chunk that a `SnapshotReceiver` has verified. It must not change afterwards.
   *
   * @throws {SnapshotDamaged} or a disk error.
   */
  async writeVerified(chunk: Uint8Array): Promise<void> {
    this.#decoder.feed(chunk, { isVerified: true })
    await this.#writeBatchIfDue()
  }

  /** Adds a whole snapshot. @throws {SnapshotDamaged} or a disk error. */
  readFile(disk: Disk, path: string): Promise<void> {
    return readSnapshotFile(disk, path, this.#decoder, () => this.#writeBatchIfDue())
  }

  /** Replaces the old database, which must be closed. @throws {SnapshotDamaged} or a disk error. */
  async install(): Promise<void> {
    const { databases, databasePath } = this.#options
    this.#decoder.end()
    await this.#database.close()
    await databases.replace(toNextPath(databasePath), databasePath)
  }

  /** Removes the new database. Never rejects: the next start removes what is left. */
  async discard(): Promise<void> {
    const { databases, databasePath } = this.#options
    await this.#writing.catch(() => {})
    await this.#database.close().catch(() => {})
    await databases.remove(toNextPath(databasePath)).catch(() => {})
  }

  #add(table: string, entries: SnapshotEntry[]): void {
    if (!this.#options.tables.includes(table))
      throw new SnapshotDamaged(`The snapshot has an unknown table ${table}`)
    this.#options.onRecords?.(table, entries)
    for (const [key, value] of entries) {
      this.#batch.push({ table, key, value })
      this.#batchBytes += key.length + value.length
    }
  }

  async #writeBatchIfDue(): Promise<void> {
    const { isFinished } = this.#decoder
    const isFull = this.#batchBytes >= BATCH_BYTES_MAX || this.#batch.length >= BATCH_WRITES_MAX
    if (!isFull && !isFinished) return
    await this.#writing
    this.#writing = this.#database.write(this.#batch)
    // The next `await` throws the error.
    this.#writing.catch(() => {})
    this.#batch = []
    this.#batchBytes = 0
    if (isFinished) await this.#writing
  }
}
