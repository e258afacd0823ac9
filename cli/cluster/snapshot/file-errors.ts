/** Turns the disk errors of the backup commands into messages. */

import { statSync } from 'node:fs'
import { CliError, ExitCode } from '../../core/cli-error.js'

/** Checks that a path names a regular file. @throws {CliError} or a system error. */
export function assertRegularFile(path: string): void {
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats === undefined)
    throw new CliError(ExitCode.ERROR, `stat ${path}: no such file or directory`)
  if (stats.isFile()) return
  const remedy = stats.isDirectory()
    ? 'In a data directory of etcd, use the file member/snap/db with --skip-hash-check; in one of conclave, member/db'
    : 'Copy the snapshot to a file first'
  throw new CliError(ExitCode.ERROR, `${path} is not a regular file. ${remedy}.`)
}

/**
 * Runs a step, and converts system errors to {@link CliError}s.
 *
 * @param action what the step does, such as `read backup.db`.
 */
export async function withFileErrors<T>(action: string, step: () => Promise<T>): Promise<T> {
  try {
    return await step()
  } catch (error) {
    const { code, message, name } = error as NodeJS.ErrnoException
    if (code === undefined || name !== 'Error') throw error
    const remedy = ['ENOSPC', 'EDQUOT'].includes(code) ? 'Free some space' : 'Remove the cause'
    throw new CliError(
      ExitCode.ERROR,
      `could not ${action}: ${message}. ${remedy}, and run the command again.`,
    )
  }
}
