/**
 * The backups of one member in a folder: `<member>-<time>-r<revision>.db`.
 *
 * A file gets such a name only after it has been synced and read back, and older files are deleted
 * only after that name is durable, or to make room while a newer one is intact. So no failure leaves
 * the folder without its last good backup.
 */

import { dirname, join } from 'node:path'
import type { File } from '../host/disk/disk.js'
import { DiskError } from '../host/disk/disk-error.js'
import type { Host } from '../host/host.js'
import { formatUtcStamp, parseUtcStamp } from '../host/log/utc-time.js'
import { SnapshotDamaged } from '../storage/snapshot-format.js'
import { withBackupFile } from './backup-file.js'
import type { BackupChunk } from './backup-stream.js'

const MiB = 2 ** 20

/** Space that a backup leaves free, because the member's log and database may share its disk. */
export const BACKUP_RESERVE_BYTES: number = 256 * MiB

/** Bytes between two syncs. One large sync at the end would delay those of the log. */
const SYNC_BYTES = 4 * MiB

/** A backup in the folder. */
export interface StoredBackup {
  readonly path: string
  /** When it was taken, in milliseconds since 1970, rounded down to a second. */
  readonly atMs: number
  readonly revision: number
}

/** Parses the file name of a scheduled backup. Returns undefined for any other name. */
export function parseBackupName(
  name: string,
): { prefix: string; atMs: number; revision: number } | undefined {
  const [, prefix = '', stamp = '', revision] = /^(.*-)(\w+)-r(\d+)\.db$/.exec(name) ?? []
  const atMs = parseUtcStamp(stamp)
  return atMs === undefined ? undefined : { prefix, atMs, revision: Number(revision) }
}

/** Lists, adds and deletes the backups of one member. It leaves all other files alone. */
export class BackupFolder {
  readonly #host: Pick<Host, 'disk' | 'databases'>
  readonly #path: string
  readonly #prefix: string
  /** Bytes for which the last call of `add` has found no room. */
  #missingBytes = 0

  constructor(host: Pick<Host, 'disk' | 'databases'>, path: string, memberName: string) {
    this.#host = host
    this.#path = path
    this.#prefix = `${encodeURIComponent(memberName).replaceAll('*', '%2A')}-`
  }

  /** Creates the folder if it is missing, and returns its backups, oldest first. */
  async list(): Promise<StoredBackup[]> {
    const { disk } = this.#host
    await disk.makeDirectory(this.#path)
    return (await disk.list(this.#path)).flatMap((name) => {
      const parsed = parseBackupName(name)
      if (parsed?.prefix !== this.#prefix) return []
      return { path: join(this.#path, name), atMs: parsed.atMs, revision: parsed.revision }
    })
  }

  /**
   * Writes a backup, and verifies it.
   *
   * @throws {SnapshotDamaged} if the file does not read back; disk errors; errors from `chunks`.
   */
  async add(
    atMs: number,
    revision: number,
    chunks: AsyncIterable<BackupChunk>,
  ): Promise<StoredBackup> {
    const { disk } = this.#host
    const path = join(this.#path, `${this.#prefix}${formatUtcStamp(atMs)}-r${revision}.db`)
    const unfinished = join(this.#path, `${this.#prefix}unfinished.part`)
    // If the file cannot be removed, creating it fails.
    const removeUnfinished = () => disk.remove(unfinished).catch(() => {})
    await removeUnfinished()
    this.#missingBytes = 0
    try {
      const file = await disk.open(unfinished, 'create')
      await this.#write(file, unfinished, chunks).finally(() => file.close())
      await this.#verify(unfinished)
      await disk.rename(unfinished, path)
    } catch (error) {
      // The free space does not show a quota, so the amount is unknown.
      if (['ENOSPC', 'EDQUOT'].includes((error as DiskError).code)) this.#missingBytes ||= 1
      await removeUnfinished()
      throw error
    }
    await disk.syncDirectory(this.#path)
    // The folder may be new. A parent that the member may not read is not its own.
    await disk.syncDirectory(dirname(this.#path)).catch(() => {})
    return { path, atMs, revision }
  }

  /**
   * Deletes all but `count` backups, `newest` included. Backups with a higher revision stay: after
   * a cluster has lost its data, the backups of its empty store must not replace them.
   */
  async prune(newest: StoredBackup, count: number): Promise<void> {
    const older = (await this.#listUpTo(newest.revision)).filter(({ path }) => path !== newest.path)
    for (const { path } of older.slice(count - 1)) await this.#host.disk.remove(path)
  }

  /**
   * After {@link add} has failed on a full disk, deletes as many of the oldest backups as the next
   * attempt needs, or none if that would not be enough. It keeps the newest intact backup, and
   * those above `revision`.
   *
   * @returns the deleted paths.
   */
  async makeRoom(revision: number): Promise<string[]> {
    const { disk } = this.#host
    let missingBytes = this.#missingBytes
    this.#missingBytes = 0
    if (missingBytes === 0) return []
    const backups = await this.#listUpTo(revision)
    const kept = backups.length > 1 ? await this.#findIntact(backups) : undefined
    if (kept === undefined) return []
    const paths: string[] = []
    for (const { path } of backups.filter((backup) => backup !== kept).reverse()) {
      if (missingBytes <= 0) break
      const file = await disk.open(path, 'read')
      missingBytes -= file.size
      await file.close()
      paths.push(path)
    }
    if (missingBytes > 0) return []
    for (const path of paths) await disk.remove(path)
    return paths
  }

  /** Returns the backups up to a revision, newest first. */
  async #listUpTo(revision: number): Promise<StoredBackup[]> {
    return (await this.list())
      .filter((backup) => backup.revision <= revision)
      .sort((a, b) => b.revision - a.revision || b.atMs - a.atMs)
  }

  async #findIntact(backups: readonly StoredBackup[]): Promise<StoredBackup | undefined> {
    for (const backup of backups)
      try {
        await this.#verify(backup.path)
        return backup
      } catch (error) {
        if (!(error instanceof SnapshotDamaged)) throw error
      }
    return undefined
  }

  #verify(path: string): Promise<void> {
    return withBackupFile(this.#host.disk, path, 'required', async ({ database }) => {
      for (const name of database.bucketNames) for await (const _ of database.leaves(name));
    })
  }

  async #write(file: File, path: string, chunks: AsyncIterable<BackupChunk>): Promise<void> {
    let pending: Uint8Array[] = []
    let pendingBytes = 0
    for await (const { blob, remainingBytes } of chunks) {
      pending.push(blob)
      pendingBytes += blob.length
      if (pendingBytes < SYNC_BYTES && remainingBytes > 0) continue
      await this.#assertRoom(path, pendingBytes + remainingBytes)
      await file.writeAt(file.size, pending)
      await file.sync()
      pending = []
      pendingBytes = 0
    }
  }

  async #assertRoom(path: string, bytes: number): Promise<void> {
    const freeBytes = await this.#host.databases.readFreeBytes?.(path)
    if (freeBytes === undefined || freeBytes >= bytes + BACKUP_RESERVE_BYTES) return
    this.#missingBytes = bytes + BACKUP_RESERVE_BYTES - freeBytes
    throw new DiskError(
      'ENOSPC',
      this.#path,
      `the backup needs ${Math.ceil(bytes / MiB)} MiB and leaves ${BACKUP_RESERVE_BYTES / MiB} MiB free, but the disk has only ${Math.floor(freeBytes / MiB)} MiB: free some space, or use a disk with room for two backups`,
    )
  }
}
