/**
 * Replaces the database with the contents of a snapshot file.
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
import { SnapshotDamaged } from './snapshot-format.js'

/** A batch is written as soon as it has this many bytes or writes. */
const BATCH_BYTES_MAX = 4 * 2 ** 20
const BATCH_WRITES_MAX = 5_000

/** Options for {@link installSnapshot}. */
export interface InstallOptions {
  readonly disk: Disk
  readonly databases: Databases
  /** Path of the snapshot file. It is not removed. */
  readonly path: string
  /** The database to replace. It must be closed. */
  readonly databasePath: string
  readonly tables: readonly string[]
  /** Receives all records in order. If it throws, the database stays unchanged. */
  readonly onRecords?: SnapshotSink['onRecords']
}

/**
 * Installs a snapshot and returns its metadata.
 *
 * @throws {SnapshotDamaged} if the file is incomplete or damaged. The database is unchanged.
 */
export async function installSnapshot(options: InstallOptions): Promise<SnapshotMetadata> {
  const { databases, databasePath, tables } = options
  const next = `${databasePath}.next`
  await databases.remove(next)
  const database = await databases.open(next, tables)
  let metadata: SnapshotMetadata
  try {
    metadata = await fillDatabase(database, options)
  } catch (error) {
    await database.close().catch(() => {})
    await databases.remove(next).catch(() => {})
    throw error
  }
  await database.close()
  await databases.replace(next, databasePath)
  return metadata
}

async function fillDatabase(
  database: Database,
  options: InstallOptions,
): Promise<SnapshotMetadata> {
  let metadata: SnapshotMetadata | undefined
  let batch: DatabaseWrite[] = []
  let bytes = 0
  const decoder = new SnapshotDecoder({
    onMetadata: (found) => {
      metadata = found
    },
    onRecords: (table, entries) => {
      if (!options.tables.includes(table))
        throw new SnapshotDamaged(`The snapshot has an unknown table ${table}`)
      options.onRecords?.(table, entries)
      for (const [key, value] of entries) {
        batch.push({ table, key, value })
        bytes += key.length + value.length
      }
    },
  })
  // The next batch is read and decoded while this one is written.
  let writing = Promise.resolve()
  const startWrite = async () => {
    await writing
    writing = database.write(batch)
    // The next `await` throws the error.
    writing.catch(() => {})
    batch = []
    bytes = 0
  }
  try {
    await readSnapshotFile(options.disk, options.path, decoder, async () => {
      if (bytes >= BATCH_BYTES_MAX || batch.length >= BATCH_WRITES_MAX) await startWrite()
    })
    await startWrite()
  } finally {
    await writing
  }
  return metadata!
}
