/** Gives the errors of LMDB the system's error codes, such as ENOSPC, and recognizes damage. */

import { statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { getSystemErrorName } from 'node:util'
import { DatabaseDamaged } from './database-damaged.js'

/**
 * A disk with fewer free bytes than this counts as full: a commit that fails for lack of space may
 * leave a few blocks unused.
 */
const FREE_BYTES_MIN = 2 ** 16

/** On Windows, LMDB reports the numbers of `GetLastError`. */
const WINDOWS_CODES: Readonly<Record<number, string>> = {
  5: 'EPERM',
  8: 'ENOMEM',
  19: 'EROFS',
  32: 'EBUSY',
  39: 'ENOSPC',
  112: 'ENOSPC',
  1295: 'EDQUOT',
}

/**
 * MDB_PAGE_NOTFOUND, MDB_CORRUPTED, MDB_CURSOR_FULL, MDB_INCOMPATIBLE and MDB_BAD_TXN. A batch reports
 * the last one if any of its writes has met an invalid page, or the list of free pages is invalid.
 */
const DAMAGE_CODES: ReadonlySet<unknown> = new Set([-30797, -30796, -30787, -30784, -30782])

/** Returns {@link DatabaseDamaged} if LMDB has met an invalid page, otherwise undefined. */
export function toDamageError(path: string, cause: unknown): DatabaseDamaged | undefined {
  const { code, message } = Object(cause) as { code?: unknown; message?: unknown }
  if (!DAMAGE_CODES.has(code)) return undefined
  return new DatabaseDamaged(path, `a page that is in use has invalid contents (${message})`)
}

/** Converts an error of LMDB, which often reports a full disk as an I/O error. */
export function toSystemError(path: string, cause: unknown): NodeJS.ErrnoException {
  const { code: errno, message } = Object(cause) as { code?: unknown; message?: unknown }
  const named = getCode(errno)
  const code = named !== 'EDQUOT' && isFull(dirname(path)) ? 'ENOSPC' : named
  const text = code === 'ENOSPC' ? 'no space left on device' : String(message ?? cause)
  return Object.assign(new Error(code ? `${code}: ${text}` : text, { cause }), { code, path })
}

/** Waits for the cause of a failed commit, which `lmdb` reports as a rejected promise. */
export async function readCommitError(error: unknown): Promise<unknown> {
  const { commitError } = error as { commitError?: Promise<never> }
  return commitError ? commitError.catch((cause) => cause) : error
}

function getCode(errno: unknown): string | undefined {
  if (typeof errno !== 'number' || errno <= 0) return undefined
  return process.platform === 'win32' ? WINDOWS_CODES[errno] : getSystemErrorName(-errno)
}

function isFull(directory: string): boolean {
  try {
    const { bavail, blocks, bsize } = statfsSync(directory)
    return blocks > 0 && bavail * bsize < FREE_BYTES_MIN
  } catch {
    return false
  }
}
