/** Locks a data directory with a kernel lock on its file `LOCK`, so that only one server uses it. */

import { constants } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import type { Log } from '../../../client/host/log.js'
import type { Release } from './disk.js'
import { DiskError } from './disk-error.js'
import { tryLockFile } from './file-lock.js'

/**
 * Locks the directory. Does not wait.
 *
 * @param log receives a warning if the platform or the file system has no kernel locks.
 * @throws {DiskError} `ELOCKED`: another server is using the directory.
 */
export async function lockDirectory(directory: string, log: Log): Promise<Release> {
  // Windows cannot truncate a file that is open for appending.
  const file = await open(join(directory, 'LOCK'), constants.O_RDWR | constants.O_CREAT, 0o600)
  let unlock: (() => void) | undefined = () => {}
  try {
    unlock = tryLockFile(file.fd, join(directory, 'LOCK'))
  } catch (error) {
    log.warn(
      'no file lock is available for the data directory: do not start a second server on it',
      {
        directory,
        error: (error as Error).message,
      },
    )
  }
  if (unlock === undefined) {
    const holder = await describeHolder(file).finally(() => file.close())
    throw new DiskError('ELOCKED', directory, `${holder} has the directory in use`)
  }
  // Only the messages of other servers need this, and the disk may be full.
  await file
    .truncate()
    .then(() => file.write(`${process.pid}\n${hostname()}\n`, 0))
    .catch(() => {})
  return () => {
    unlock()
    return file.close()
  }
}

async function describeHolder(file: FileHandle): Promise<string> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(1024), 0, 1024, 0)
  const [, pid, host] = /(\d+).*\n(.*)/.exec(buffer.toString('utf8', 0, bytesRead)) ?? []
  if (pid === undefined) return 'another process'
  return `process ${pid}${host === hostname() ? '' : ` on ${host}`}`
}
