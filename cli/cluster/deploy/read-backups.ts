/** `deploy.sh --backups` and `--save`, which change no member. */

import { statSync } from 'node:fs'
import { mkdir, mkdtemp, open, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { syncDirectory } from '../../../client/host/files/file-system.js'
import type { CliContext } from '../../core/cli-context.js'
import { withFileErrors } from '../snapshot/file-errors.js'
import { describeBackup, fetchBackup, listBackups } from './backup-choice.js'
import type { Platform } from './platform.js'

/** Prints the backups of the members that can be reached. @throws {CliError} if none can. */
export async function printBackups(context: CliContext, platform: Platform, signal: AbortSignal) {
  context.print((await listReachable(context, platform, signal)).map(describeBackup))
}

/**
 * Copies an intact backup to this machine, where only its owner can read it.
 *
 * @param path a file, or a folder that exists or ends in a slash.
 * @param given the name of a backup. Default: the newest one of the members that can be reached.
 * @throws {CliError}
 */
export async function saveBackup(
  context: CliContext,
  platform: Platform,
  { path, given }: { path: string; given: string | undefined },
  signal: AbortSignal,
): Promise<void> {
  await withFileErrors(`write ${path}`, async () => {
    const isFolder = /[/\\]$/.test(path) || statSync(path, { throwIfNoEntry: false })?.isDirectory()
    const folder = isFolder ? path : dirname(path)
    await mkdir(folder, { recursive: true })
    const temporary = await mkdtemp(join(folder, '.unfinished-'))
    try {
      const outputFile = join(temporary, 'backup')
      const remedy = `After --save ${path}, name a backup that --backups lists.`
      const backups = await listReachable(context, platform, signal)
      const backup = await fetchBackup(context, platform, backups, { given, outputFile, remedy })
      await finishFile(outputFile, backup.atMs)
      const target = isFolder ? join(path, backup.name) : path
      await rename(outputFile, target)
      await syncDirectory(folder)
      context.print([`Copied ${describeBackup(backup)} to ${target}.`])
    } finally {
      await rm(temporary, { recursive: true, force: true })
    }
  })
}

function listReachable(context: CliContext, platform: Platform, signal: AbortSignal) {
  const beforeStopping = async () =>
    context.printError([
      'No member runs, so their own pods read the backups, and then start them again.',
    ])
  return listBackups(context, platform, { needs: 'any', signal, beforeStopping })
}

/** A restore shows the time of the file, if its name has none. */
async function finishFile(path: string, atMs: number): Promise<void> {
  await using file = await open(path, 'r+')
  await file.chmod(0o600)
  await file.utimes(new Date(), new Date(atMs))
  await file.sync()
}
