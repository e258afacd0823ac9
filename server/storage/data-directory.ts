/**
 * A member's data directory, and the lock that prevents other processes from using it.
 *
 *     <data directory>/member/log         segments of the write-ahead log
 *     <data directory>/member/snapshots   snapshots received from other members
 *     <data directory>/member/db          the backend database
 *     <data directory>/member/revision-times   when revisions were written; may be deleted
 *     <data directory>/member/RESTORING   exists until the restore of a backup is complete
 *
 * With `--wal-dir`, the segments are in `<wal directory>/log`, which has its own lock.
 *
 * Directories created by the first release have `member/wal` and `member/snap` instead, and keep
 * them. etcd uses the same two names, and deletes `member/wal` if it does not find its own log
 * there.
 */

import { dirname, join, resolve } from 'node:path'
import { ConclaveError, type ErrorCode } from '../../client/errors.js'
import type { Disk, Release } from '../host/disk/disk.js'
import { listSegments } from './wal-segment.js'

/** Name of the file in `member` that marks an unfinished restore. */
export const RESTORE_MARKER = 'RESTORING'

/** The data directory cannot be used. The message says what to do. */
export class DataDirectoryError extends ConclaveError {
  override readonly name = 'DataDirectoryError'

  /**
   * @param code `ELOCKED` if another process is using the directory, otherwise the disk's error
   *   code.
   */
  constructor(code: string, message: string, cause: unknown) {
    super(code as ErrorCode, message, { cause })
  }
}

/** A data directory, locked until {@link DataDirectory.close}. */
export class DataDirectory {
  readonly path: string
  readonly snapshotDirectory: string
  /** Path of the database. Its directory exists, but the file might not exist yet. */
  readonly databasePath: string
  /** Whether the directory contained {@link RESTORE_MARKER} when it was opened. */
  readonly hasUnfinishedRestore: boolean
  #walDirectory: string
  readonly #releases: Release[]

  private constructor(path: string, names: readonly string[], release: Release) {
    const hasFirstLayout = names.includes('wal') && !names.includes('log')
    this.hasUnfinishedRestore = names.includes(RESTORE_MARKER)
    this.path = path
    this.#walDirectory = join(path, 'member', hasFirstLayout ? 'wal' : 'log')
    this.snapshotDirectory = join(path, 'member', hasFirstLayout ? 'snap' : 'snapshots')
    this.databasePath = join(path, 'member', 'db')
    this.#releases = [release]
  }

  /** Directory of the log's segments. */
  get walDirectory(): string {
    return this.#walDirectory
  }

  /**
   * Locks the directory, and creates it and its subdirectories if they are missing. New directories
   * are durable when the promise resolves.
   *
   * @param onLocked called once the directory is locked, before anything is created in it. Its
   *   errors are rethrown unchanged.
   * @throws {DataDirectoryError} if the directory is in use, or cannot be created or written.
   */
  static async open(
    disk: Disk,
    path: string,
    onLocked: () => Promise<void> = async () => {},
  ): Promise<DataDirectory> {
    const release = await withDataDirectoryErrors(path, async () => {
      await disk.makeDirectory(path)
      return disk.lock(path)
    })
    try {
      await onLocked()
      return await withDataDirectoryErrors(path, async () => {
        const names = await listNames(disk, join(path, 'member'))
        const directory = new DataDirectory(path, names, release)
        await directory.#createDirectories(disk)
        return directory
      })
    } catch (error) {
      await release()
      throw error
    }
  }

  /**
   * Creates and locks a directory for the log in `walDir`, and makes it the {@link walDirectory}.
   *
   * @throws {DataDirectoryError} if it cannot be used, or if the data directory has a log.
   */
  async useWalDirectory(disk: Disk, walDir: string): Promise<void> {
    const path = join(walDir, 'log')
    if (resolve(path) === resolve(this.#walDirectory)) return
    if ((await listSegments(disk, this.#walDirectory)).length > 0)
      throw new DataDirectoryError(
        'BOOT_REFUSED',
        `The log of this member is in ${this.#walDirectory}. Move its files to ${path}, which must be empty, or leave out \`walDir\`.`,
        undefined,
      )
    await withDataDirectoryErrors(path, async () => {
      await disk.makeDirectory(path)
      this.#releases.push(await disk.lock(path))
      await syncAncestors(disk, path)
    })
    this.#walDirectory = path
  }

  /** Releases the locks. Idempotent. */
  async close(): Promise<void> {
    for (const release of this.#releases.splice(0).reverse()) await release()
  }

  async #createDirectories(disk: Disk): Promise<void> {
    await disk.makeDirectory(this.snapshotDirectory)
    await disk.makeDirectory(this.walDirectory)
    await disk.syncDirectory(dirname(this.snapshotDirectory))
    await disk.syncDirectory(this.path)
    await syncAncestors(disk, this.path)
  }
}

/** Where a data directory contains data that belongs to etcd. */
export interface EtcdData {
  /** Path of a file that only etcd creates. */
  readonly path: string
  /** Whether the directory also contains the log of a conclave member. */
  readonly isShared: boolean
}

/** Searches a data directory for etcd's data. Returns undefined if there is none. */
export function findEtcdData(disk: Disk, path: string): Promise<EtcdData | undefined> {
  return withDataDirectoryErrors(path, () => findEtcdFiles(disk, path))
}

async function findEtcdFiles(disk: Disk, path: string): Promise<EtcdData | undefined> {
  const member = join(path, 'member')
  const segment = (await listNames(disk, join(member, 'wal'))).find((name) => name.endsWith('.wal'))
  const hasDatabase = (await listNames(disk, join(member, 'snap'))).includes('db')
  if (segment === undefined && !hasDatabase) return undefined
  return {
    path: segment === undefined ? join(member, 'snap', 'db') : join(member, 'wal', segment),
    isShared: (await listNames(disk, join(member, 'log'))).length > 0,
  }
}

/** Lists a directory. Returns an empty list if it does not exist. */
export async function listNames(disk: Disk, directory: string): Promise<string[]> {
  try {
    return await disk.list(directory)
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(String((error as { code?: unknown }).code))) return []
    throw error
  }
}

/**
 * Syncs all parent directories. Each of them may be new, and a new directory is durable only after
 * its parent has been synced.
 */
async function syncAncestors(disk: Disk, path: string): Promise<void> {
  for (let at = path; dirname(at) !== at;) {
    at = dirname(at)
    try {
      await disk.syncDirectory(at)
    } catch (error) {
      // A directory that this user cannot open contains nothing that this user created.
      const { code } = error as { code?: unknown }
      if (!['EACCES', 'EPERM', 'EROFS', 'EINVAL'].includes(String(code))) throw error
    }
  }
}

async function withDataDirectoryErrors<T>(path: string, step: () => Promise<T>): Promise<T> {
  try {
    return await step()
  } catch (error) {
    const { code, message } = error as { code?: unknown; message?: unknown }
    const known = typeof code === 'string' ? code : 'EUNKNOWN'
    throw new DataDirectoryError(
      known,
      describeDiskError(path, known, String(message ?? error)),
      error,
    )
  }
}

function describeDiskError(path: string, code: string, message: string): string {
  switch (code) {
    case 'ELOCKED':
      return `The data directory ${path} is in use (${message}). Stop that process, or choose another directory.`
    case 'EACCES':
    case 'EPERM':
      return `The data directory ${path} cannot be used (${message}). Grant this user read and write access.`
    case 'EROFS':
      return `The data directory ${path} is on a read-only file system (${message}). Choose another directory, or check the disk.`
    case 'ENOSPC':
      return `The data directory ${path} cannot be written because the disk is full (${message}). Free some space.`
    case 'ENOTDIR':
    case 'EEXIST':
      return `The data directory ${path} cannot be created because a file is in its place (${message}). Choose another directory.`
    default:
      return `The data directory ${path} cannot be used (${message}).`
  }
}
