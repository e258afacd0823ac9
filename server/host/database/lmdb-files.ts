/**
 * The files of a closed LMDB database: `<path>`, its lock file `<path>-lock`, and its copies.
 *
 * Windows cannot rename a file that LMDB has open. There, the replacement of an open database is
 * created as `<path>.copy-<n>`, and takes over once the empty file `<path>.copy-<n>.current` exists.
 * It gets the name `<path>` when the database is closed, or after a crash, when it is next opened.
 */

import { readdir, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import {
  removeFileIfExists,
  renameFile,
  syncDirectory,
  syncFile,
  withFile,
} from '../../../client/host/files/file-system.js'

const MARKER_SUFFIX = '.current'

/** At least the size that LMDB needs for its default number of readers. */
const LOCK_FILE_BYTES = 16 * 1024

/** Returns the path of a database's lock file. */
export const toLockFilePath = (path: string): string => `${path}-lock`

/** Returns the path of a copy. Of several marked copies, the highest number is the database. */
export const toCopyPath = (path: string, number: number | ''): string => `${path}.copy-${number}`

/** Returns the size of a file in bytes, or undefined if it does not exist. */
export async function readFileSize(path: string): Promise<number | undefined> {
  try {
    return (await stat(path)).size
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

/**
 * Creates the lock file with its blocks. LMDB would create a sparse file and write to it through a
 * memory map, which raises SIGBUS on a full disk.
 */
export async function allocateLockFile(path: string): Promise<void> {
  const lockPath = toLockFilePath(path)
  if (await readFileSize(lockPath)) return
  try {
    await withFile(lockPath, 'a', (file) => file.appendFile(Buffer.alloc(LOCK_FILE_BYTES)))
  } catch (error) {
    await removeFileIfExists(lockPath)
    throw error
  }
}

/** Renames a database durably, replacing the target. */
export async function moveDatabase(from: string, to: string): Promise<void> {
  await renameFile(from, to)
  await removeFileIfExists(toLockFilePath(from))
  await syncDirectory(dirname(to))
}

/** Deletes a database and its lock file, if they exist. */
export async function removeDatabase(path: string): Promise<void> {
  await removeFileIfExists(path)
  await removeFileIfExists(toLockFilePath(path))
}

/** Durably makes a copy the current state of its database. */
export async function markCopyAsCurrent(copyPath: string): Promise<void> {
  await withFile(copyPath + MARKER_SUFFIX, 'w', syncFile)
  await syncDirectory(dirname(copyPath))
}

/** Renames the current copy of a database to `path`, if it has one, and deletes all others. */
export async function resolveCopies(path: string): Promise<void> {
  const directory = dirname(path)
  const prefix = basename(toCopyPath(path, ''))
  const names = (await listDirectory(directory)).filter((name) => name.startsWith(prefix))
  if (names.length === 0) return
  const marked = names
    .filter((name) => name.endsWith(MARKER_SUFFIX))
    .map((name) => Number.parseInt(name.slice(prefix.length), 10))
  const current = toCopyPath(path, Math.max(0, ...marked))
  const marker = current + MARKER_SUFFIX
  if (names.includes(basename(current))) await moveDatabase(current, path)
  // While this marker exists, no older copy counts as current.
  for (const name of names)
    if (name !== basename(marker)) await removeFileIfExists(join(directory, name))
  await syncDirectory(directory)
  await removeFileIfExists(marker)
  await syncDirectory(directory)
}

async function listDirectory(directory: string): Promise<string[]> {
  return (await readFileSize(directory)) === undefined ? [] : readdir(directory)
}
