/**
 * Locks a data directory, so that only one server uses it.
 *
 * A kernel lock on the file `LOCK` excludes other servers, including those in other containers. A
 * ticket file `LOCK.<process>` excludes older versions of the server, which do not take the kernel
 * lock. It is the only lock on platforms and file systems without kernel locks.
 */

import { constants } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { removeFileIfExists } from '../../../client/host/files/file-system.js'
import type { Log } from '../../../client/host/log.js'
import type { Release } from './disk.js'
import { DiskError } from './disk-error.js'
import { tryLockFile } from './file-lock.js'
import { createTicketName, parseTicketName, takeTicket } from './lock-tickets.js'

/**
 * Locks the directory. Does not wait.
 *
 * @param log receives a warning if there is no kernel lock.
 * @throws {DiskError} `ELOCKED`: another server is using the directory.
 */
export async function lockDirectory(directory: string, log: Log): Promise<Release> {
  // Windows cannot truncate a file that is open for appending.
  const file = await open(join(directory, 'LOCK'), constants.O_RDWR | constants.O_CREAT, 0o600)
  let removeTicket: Release | undefined
  const release: Release = async () => {
    try {
      await removeTicket?.()
    } finally {
      await file.close()
    }
  }
  try {
    const lockError = await lockFile(file, directory)
    if (lockError === undefined) await removeTicketOfLastHolder(file, directory)
    removeTicket = await takeTicket(directory, lockError === undefined)
    if (lockError !== undefined) {
      log.warn(
        'no file lock is available for the data directory: do not start a second server on it from another container or machine',
        { directory, error: lockError.message },
      )
    } else if (await isDatabaseOpen(directory)) {
      throw createLockedError(directory, 'a process in another container or of an older version')
    } else {
      await writeHolder(file)
    }
    return release
  } catch (error) {
    await release()
    throw error
  }
}

/**
 * Takes the kernel lock.
 *
 * @returns the error if the platform or file system does not support locks.
 * @throws {DiskError} `ELOCKED`: another server has the lock.
 */
async function lockFile(file: FileHandle, directory: string): Promise<Error | undefined> {
  let isLocked: boolean
  try {
    isLocked = tryLockFile(file.fd)
  } catch (error) {
    return error as Error
  }
  if (!isLocked) throw await readLockedError(file, directory)
  return undefined
}

/**
 * Whether a process has the member's database open, which LMDB marks with a shared lock on the
 * first byte of its lock file. Detects an older server whose ticket cannot be verified.
 */
async function isDatabaseOpen(directory: string): Promise<boolean> {
  let file: FileHandle
  try {
    file = await open(join(directory, 'member', 'db-lock'), 'r+')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
  try {
    return !tryLockFile(file.fd)
  } finally {
    await file.close()
  }
}

/**
 * Writes the holder of the lock, for the error messages of other servers. Ignores errors, since the
 * lock works without this.
 */
async function writeHolder(file: FileHandle): Promise<void> {
  try {
    await file.truncate()
    await file.write(`${createTicketName()}\n${hostname()}\n`, 0)
  } catch {}
}

/**
 * Removes the ticket of the server that had the kernel lock before. Its process may still be alive,
 * if it ran in a worker thread, or if the directory is a copy.
 */
async function removeTicketOfLastHolder(file: FileHandle, directory: string): Promise<void> {
  const { ticket } = await readHolder(file)
  if (parseTicketName(ticket) !== undefined) await removeFileIfExists(join(directory, ticket))
}

async function readHolder(file: FileHandle): Promise<{ ticket: string; host: string }> {
  const bytes = Buffer.alloc(1024)
  const { bytesRead } = await file.read(bytes, 0, bytes.length, 0)
  const [ticket = '', host = ''] = bytes.toString('utf8', 0, bytesRead).split('\n')
  return { ticket, host }
}

async function readLockedError(file: FileHandle, directory: string): Promise<DiskError> {
  const { ticket, host } = await readHolder(file)
  const pid = parseTicketName(ticket)?.pid
  const holder =
    ticket === createTicketName()
      ? `this process (pid ${pid})`
      : pid === undefined
        ? 'another process'
        : `process ${pid}${host === hostname() ? '' : ` on ${host}`}`
  return createLockedError(directory, holder)
}

function createLockedError(directory: string, holder: string): DiskError {
  return new DiskError('ELOCKED', directory, `${holder} has the directory in use`)
}
