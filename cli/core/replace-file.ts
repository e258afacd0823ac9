/**
 * Replaces the contents of an operator's file atomically, and keeps its owner, group and mode.
 *
 * A writer creates its temporary file, deletes those of all others, and only then computes the
 * contents. So if its rename succeeds, no other writer that started later has renamed before it.
 */

import { randomBytes } from 'node:crypto'
import type { Stats } from 'node:fs'
import { type FileHandle, lstat, readdir, readlink, realpath, rm, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { writeFileAtomically } from '../../client/host/files/write-file-atomically.js'
import { CliError, ExitCode } from './cli-error.js'

const [GROUP_READS, OTHERS_READ] = [0o040, 0o004]

/** Ends a write that is not needed. */
class Unchanged extends Error {}

/**
 * Replaces a file, or the target of a symbolic link. Removes the temporary files of writers that
 * crashed.
 *
 * @param compute returns the contents in parts, or undefined to leave the file as it is.
 * @param newMode the mode of a file that does not exist yet, before the umask. Default 0666.
 * @returns false if another writer interfered; call it again then.
 * @throws {CliError} if a reader would lose its access, or a link is not safe to follow; the errors
 *   of the file system and of `compute`.
 */
export async function replaceFile(
  path: string,
  compute: () => Promise<Iterable<string> | undefined>,
  newMode = 0o666,
): Promise<boolean> {
  const before = await stat(path).catch(ignoreMissing)
  const target = await followLink(path, before)
  const folder = dirname(target)
  const prefix = `.${basename(target)}.conclave-`
  const ownName = prefix + randomBytes(8).toString('hex')
  async function* createChunks(file: FileHandle) {
    for (const name of await readdir(folder))
      if (name.startsWith(prefix) && name !== ownName) await rm(join(folder, name), { force: true })
    const parts = await compute()
    if (parts === undefined) throw new Unchanged()
    if (before !== undefined) await copyAccess(before, file, path)
    for (const part of parts) yield Buffer.from(part)
  }
  try {
    const unfinished = join(folder, ownName)
    await writeFileAtomically(target, createChunks, {
      unfinished,
      ...(!before && { mode: newMode }),
    })
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' && syscall === 'rename') return false
    if (!(error instanceof Unchanged)) throw error
  }
  return true
}

/** A service that owns its folder must not be able to make root overwrite any other file. */
async function followLink(path: string, target: Stats | undefined): Promise<string> {
  const link = await lstat(path).catch(ignoreMissing)
  if (!link?.isSymbolicLink()) return path
  if (![0, process.geteuid?.(), target?.uid].includes(link.uid))
    throw new CliError(
      ExitCode.ERROR,
      `${path} is a symbolic link of the user ${link.uid}, who does not own its target: check where it leads, and create it again yourself`,
    )
  return target ? realpath(path) : resolve(await realpath(dirname(path)), await readlink(path))
}

async function copyAccess(
  { uid, gid, mode }: Stats,
  file: FileHandle,
  path: string,
): Promise<void> {
  // Only root may give a file away, and some file systems have no owners. The result counts.
  await file
    .chown(uid, gid)
    .catch(() => file.chown(-1, gid))
    .catch(() => {})
  const now = await file.stat()
  const keepsReaders = mode & GROUP_READS ? now.gid === gid : now.uid === uid
  if (!keepsReaders && !(mode & OTHERS_READ))
    throw new CliError(
      ExitCode.ERROR,
      `could not keep the owner ${uid} and the group ${gid} of ${path}: run the command as root, or as that user with that group`,
    )
  if (now.mode !== mode) await file.chmod(mode & 0o777)
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}
