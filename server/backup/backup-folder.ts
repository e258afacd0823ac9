/**
 * The backups of one member in a folder: `<member>-<time>-r<revision>.db`.
 *
 * A file gets such a name only after it has been synced and read back, and older files are deleted
 * only after that name is durable. So no failure leaves the folder without its last good backup.
 */

import { dirname, join } from 'node:path'
import type { File } from '../host/disk/disk.js'
import { DiskError } from '../host/disk/disk-error.js'
import type { Host } from '../host/host.js'
import { formatUtcStamp, parseUtcStamp } from '../host/log/utc-time.js'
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

/** Lists, adds and deletes the backups of one member. It leaves all other files alone. */
export class BackupFolder {
  readonly #host: Pick<Host, 'disk' | 'databases'>
  readonly #path: string
  readonly #prefix: string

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
      const rest = name.startsWith(this.#prefix) ? name.slice(this.#prefix.length) : ''
      const [, stamp = '', revision] = /^(\w+)-r(\d+)\.db$/.exec(rest) ?? []
      const atMs = parseUtcStamp(stamp)
      if (atMs === undefined) return []
      return { path: join(this.#path, name), atMs, revision: Number(revision) }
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
    const file = await disk.open(unfinished, 'create')
    try {
      await this.#write(file, unfinished, chunks).finally(() => file.close())
      await withBackupFile(disk, unfinished, 'required', async ({ database }) => {
        for (const name of database.bucketNames) for await (const _ of database.leaves(name));
      })
      await disk.rename(unfinished, path)
    } catch (error) {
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
    const older = (await this.list())
      .filter(({ path, revision }) => path !== newest.path && revision <= newest.revision)
      .sort((a, b) => b.revision - a.revision || b.atMs - a.atMs)
    for (const { path } of older.slice(count - 1)) await this.#host.disk.remove(path)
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
    throw new DiskError(
      'ENOSPC',
      this.#path,
      `the backup needs ${Math.ceil(bytes / MiB)} MiB and leaves ${BACKUP_RESERVE_BYTES / MiB} MiB free, but the disk has only ${Math.floor(freeBytes / MiB)} MiB: free some space, or lower --backup-count and delete old backups`,
    )
  }
}
