/**
 * The file operations that differ between platforms: syncs, renames and removals.
 *
 * A sync also flushes the drive's cache everywhere: libuv uses `F_FULLFSYNC` on macOS, and
 * `FlushFileBuffers` on Windows, which needs a descriptor with write access.
 */

import { fsync } from 'node:fs'
import { type FileHandle, open, rename, unlink } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'

const IS_WINDOWS = process.platform === 'win32'

/** Errors of file systems that cannot sync a directory, such as some network shares. */
const NO_DIRECTORY_SYNC = ['EINVAL', 'ENOTSUP', ...(IS_WINDOWS ? ['EPERM', 'EISDIR', 'EBUSY'] : [])]

/** Errors for a file that another program has open on Windows, as virus scanners briefly do. */
const FILE_IN_USE = IS_WINDOWS ? ['EPERM', 'EBUSY'] : []
const IN_USE_RETRY_MS = 50
const IN_USE_RETRIES_MAX = 100

/** Makes the content of a file durable. The handle must have write access. */
export function syncFile(file: FileHandle): Promise<void> {
  // Under Yarn Plug'n'Play, `file.sync` is not implemented.
  return new Promise((resolve, reject) => {
    fsync(file.fd, (error) => (error ? reject(error) : resolve()))
  })
}

/** Makes the names in a directory durable, if its file system can. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    await withFile(path, IS_WINDOWS ? 'r+' : 'r', syncFile)
  } catch (error) {
    if (!hasCode(error, NO_DIRECTORY_SYNC)) throw error
  }
}

/** Opens a file for the duration of `use`. A new file gets mode 0600. */
export async function withFile<T>(
  path: string,
  flags: string,
  use: (file: FileHandle) => Promise<T>,
): Promise<T> {
  const file = await open(path, flags, 0o600)
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

/** Renames a file, replacing `to`. On Windows, waits up to 5 s while one of them is in use. */
export function renameFile(from: string, to: string): Promise<void> {
  return retryWhileInUse(() => rename(from, to))
}

/** Deletes a file. On Windows, waits up to 5 s while it is in use. */
export function removeFile(path: string): Promise<void> {
  return retryWhileInUse(() => unlink(path))
}

/** Like {@link removeFile}, but a missing file is not an error. */
export async function removeFileIfExists(path: string): Promise<void> {
  try {
    await removeFile(path)
  } catch (error) {
    if (!hasCode(error, ['ENOENT'])) throw error
  }
}

async function retryWhileInUse(operation: () => Promise<void>): Promise<void> {
  for (let retries = 0; ; retries++) {
    try {
      return await operation()
    } catch (error) {
      if (retries === IN_USE_RETRIES_MAX || !hasCode(error, FILE_IN_USE)) throw error
      await sleep(IN_USE_RETRY_MS)
    }
  }
}

function hasCode(error: unknown, codes: readonly string[]): boolean {
  return codes.includes(String((error as NodeJS.ErrnoException).code))
}
