/** Summarizes a backup with the same figures as `etcdutl snapshot status`. */

import { isTombstone } from '../mvcc/revision.js'
import { crc32c } from '../storage/crc32c.js'
import type { BoltReader } from './bolt-reader.js'
import { parseRevision, parseVersion, readStorageVersion } from './etcd-records.js'

/** A `Set` holds at most 2^24 items, so the keys are spread over this many. */
const KEY_SETS = 64

/** Summary of a backup. The names and their order are those of etcdutl's JSON output. */
export interface BackupStatus {
  /** CRC-32C of all bucket names, keys and values. */
  readonly hash: number
  /** Revision of the last record; 0 if there is none. */
  readonly revision: number
  /** Number of live keys. As in etcdutl, the record of a bumped revision counts as one. */
  readonly totalKey: number
  /** Size of the database in bytes. */
  readonly totalSize: number
  /** Version of the format; empty before etcd 3.6. */
  readonly version: string
}

/** Reads the whole database. @throws {SnapshotDamaged} */
export async function readBackupStatus(database: BoltReader): Promise<BackupStatus> {
  const liveKeys = Array.from({ length: KEY_SETS }, () => new Set<string>())
  let hash = 0
  let revision = 0
  const countVersion = (position: string, record: Uint8Array): void => {
    revision = parseRevision(position)
    const key = parseVersion(position, record)?.key ?? ''
    const keys = liveKeys[crc32c(Buffer.from(key, 'latin1')) % KEY_SETS]!
    if (isTombstone(position)) keys.delete(key)
    else keys.add(key)
  }
  for (const name of database.bucketNames) {
    hash = crc32c(Buffer.from(name, 'latin1'), hash)
    for await (const leaf of database.leaves(name))
      for (const [key, value] of leaf) {
        hash = crc32c(value, crc32c(Buffer.from(key, 'latin1'), hash))
        if (name === 'key') countVersion(key, value)
      }
  }
  return {
    hash,
    revision,
    totalKey: liveKeys.reduce((sum, keys) => sum + keys.size, 0),
    totalSize: database.totalBytes,
    version: await readStorageVersion(database),
  }
}
