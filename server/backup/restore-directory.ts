/**
 * Makes a restore atomic. A marker file is durable before any data is written, and is removed after
 * all data is durable. A member refuses a directory with the marker; another restore clears it.
 */

import { join } from 'node:path'
import type { MemberConfig } from '../config/config.js'
import type { Disk } from '../host/disk/disk.js'
import type { Host } from '../host/host.js'
import {
  DataDirectory,
  DataDirectoryError,
  listNames,
  RESTORE_MARKER,
} from '../storage/data-directory.js'
import { Wal } from '../storage/wal.js'

/** Names in a data directory that are not data: locks, and the folder of a new file system. */
const IGNORED_NAME = /^(LOCK(\..+)?|lost\+found|member)$/

/**
 * Checks that a directory is missing, empty, or left over from an unfinished restore.
 *
 * @throws {DataDirectoryError} `EEXIST` if it is not.
 */
async function assertRestorable(disk: Disk, dataDir: string): Promise<void> {
  const inMember = await listNames(disk, join(dataDir, 'member'))
  if (inMember.includes(RESTORE_MARKER)) return
  const names = await listNames(disk, dataDir)
  if (inMember.length === 0 && names.every((name) => IGNORED_NAME.test(name))) return
  throw new DataDirectoryError(
    'EEXIST',
    `data-dir "${dataDir}" not empty or could not be read. Choose a new directory; or stop its member and move the directory away.`,
    undefined,
  )
}

/**
 * Locks and marks a data directory, and calls `fill`. If that fails, its data is removed and the
 * marker stays. Files that `fill` leaves in the directory for snapshots are removed in both cases.
 *
 * @throws {DataDirectoryError} if the directory is not empty, is in use, or cannot be written.
 */
export async function withRestoreDirectory<T>(
  host: Host,
  { dataDir, walDir }: MemberConfig,
  fill: (directory: DataDirectory) => Promise<T>,
): Promise<T> {
  const { disk } = host
  const member = join(dataDir, 'member')
  const marker = join(member, RESTORE_MARKER)
  // Also checked before the lock, which leaves a file in the directory.
  await assertRestorable(disk, dataDir)
  const directory = await DataDirectory.open(disk, dataDir, async () => {
    await assertRestorable(disk, dataDir)
    await disk.makeDirectory(member)
    if (!(await disk.list(member)).includes(RESTORE_MARKER))
      await (await disk.open(marker, 'create')).close()
    await disk.syncDirectory(member)
  })
  try {
    await removeData(host, directory)
    await removeFiles(disk, directory.walDirectory)
    if (walDir !== '') await useEmptyWalDirectory(disk, directory, walDir)
    const result = await fill(directory).catch(async (error: unknown) => {
      await removeData(host, directory).catch(() => {})
      throw error
    })
    await removeFiles(disk, directory.snapshotDirectory)
    await disk.remove(marker)
    await disk.syncDirectory(member)
    return result
  } finally {
    await directory.close()
  }
}

/** A log outside the data directory may belong to another member, so it is never removed. */
async function useEmptyWalDirectory(disk: Disk, directory: DataDirectory, walDir: string) {
  await directory.useWalDirectory(disk, walDir)
  if (!(await Wal.exists(disk, directory.walDirectory))) return
  const message = `wal-dir "${walDir}" exists and holds a log. Choose a new directory, or move this one away.`
  throw new DataDirectoryError('EEXIST', message, undefined)
}

async function removeData({ disk, databases }: Host, directory: DataDirectory): Promise<void> {
  await databases.remove(directory.databasePath)
  await removeFiles(disk, directory.snapshotDirectory)
}

async function removeFiles(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.list(directory)) await disk.remove(join(directory, name))
  await disk.syncDirectory(directory)
}
