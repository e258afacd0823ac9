/** Opens a backup in etcd's snapshot format: a bbolt database, followed by its SHA-256 digest. */

import { createHash } from 'node:crypto'
import type { Disk } from '../host/disk/disk.js'
import { FileWindow } from '../storage/file-window.js'
import { SnapshotDamaged } from '../storage/snapshot-format.js'
import { BoltReader, type ByteSource } from './bolt-reader.js'

/** Size of the digest at the end of a backup. */
export const DIGEST_BYTES = 32
/** The size of a database is a multiple of this, so the remainder shows whether a digest follows. */
const SECTOR_BYTES = 512
const READ_AHEAD_BYTES = 128 * 1024
const HASH_READ_BYTES = 2 ** 20

/** Whether a file must have a correct digest, may have none, or may also have a wrong one. */
export type HashCheck = 'required' | 'if-present' | 'skip'

/** An open backup. */
export interface BackupFile {
  readonly database: BoltReader
  /** The computed SHA-256 digest of the database. */
  readonly digest: Buffer
}

/**
 * Opens a backup, checks its digest, calls `use`, and closes the file.
 *
 * @throws {SnapshotDamaged} with the path and the cause; disk errors; errors from `use`.
 */
export async function withBackupFile<T>(
  disk: Disk,
  path: string,
  hashCheck: HashCheck,
  use: (backup: BackupFile) => Promise<T>,
): Promise<T> {
  const file = await disk.open(path, 'read')
  try {
    const source = new FileWindow(file, READ_AHEAD_BYTES)
    const database = await BoltReader.open(source)
    const digest = await checkDigest(source, hashCheck)
    for (const name of ['key', 'meta'])
      if (!database.bucketNames.includes(name))
        throw new SnapshotDamaged(`it has no bucket "${name}"`)
    return await use({ database, digest })
  } catch (error) {
    if (!(error instanceof SnapshotDamaged)) throw error
    throw new SnapshotDamaged(
      `${path} is not a usable snapshot: ${error.message}. Use an intact file from "snapshot save".`,
      { cause: error },
    )
  } finally {
    await file.close()
  }
}

async function checkDigest(source: ByteSource, hashCheck: HashCheck): Promise<Buffer> {
  const trailerBytes = source.size % SECTOR_BYTES
  const isChecked = hashCheck === 'required' || (hashCheck === 'if-present' && trailerBytes > 0)
  if (isChecked && trailerBytes !== DIGEST_BYTES)
    throw new SnapshotDamaged('snapshot missing hash but --skip-hash-check=false')
  const end = source.size - trailerBytes
  const hash = createHash('sha256')
  for (let at = 0; at < end; at += HASH_READ_BYTES)
    hash.update(await source.view(at, Math.min(HASH_READ_BYTES, end - at)))
  const digest = hash.digest()
  const stored = await source.view(end, trailerBytes)
  if (isChecked && !stored.equals(digest))
    throw new SnapshotDamaged(
      `expected sha256 ${stored.toString('hex')}, got ${digest.toString('hex')}`,
    )
  return digest
}
