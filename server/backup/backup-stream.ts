/** Encodes a member's database as the messages of `Maintenance.Snapshot`. */

import { createHash } from 'node:crypto'
import type { DatabaseReader } from '../host/database/database.js'
import { streamBoltFile } from './bolt-writer.js'
import { exportState } from './export-state.js'

/** Upper bound on the data in one message, in bytes, as in etcd. */
const BLOB_BYTES_MAX = 32 * 1024

/**
 * A backup fails if its receiver takes nothing for this many milliseconds. The database cannot reuse
 * free pages while a backup is open.
 */
export const BACKUP_STALL_MS_MAX = 60_000

/** A part of a backup. */
export interface BackupChunk {
  readonly blob: Uint8Array
  /** Bytes of the database after this part. The digest does not count. */
  readonly remainingBytes: number
}

/**
 * Streams the database, and then its SHA-256 digest as a part of its own.
 *
 * @param view must not change until the stream has ended.
 * @param pause awaited after each slice of work. Its errors end the stream.
 */
export async function* streamBackup(
  view: DatabaseReader,
  pause: () => Promise<void>,
): AsyncGenerator<BackupChunk> {
  const { totalBytes, chunks } = await streamBoltFile(exportState(view), pause)
  const hash = createHash('sha256')
  let remainingBytes = totalBytes
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += BLOB_BYTES_MAX) {
      const blob = chunk.subarray(at, at + BLOB_BYTES_MAX)
      hash.update(blob)
      remainingBytes -= blob.length
      yield { blob, remainingBytes }
    }
  }
  yield { blob: hash.digest(), remainingBytes }
}
