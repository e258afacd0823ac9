/** `conclave snapshot save`: downloads a backup from one member. */

import { lstat } from 'node:fs/promises'
import type { Client, SavedSnapshot } from '../../../client/index.js'
import type { CliContext } from '../cli-context.js'
import { badArguments, CliError, ExitCode, toCliError } from '../cli-error.js'
import { createInterruptSignal } from '../interruption.js'
import { formatByteSize } from '../output/byte-size.js'
import { type Progress, withProgress } from '../output/progress.js'

/** Longest wait for data in milliseconds. A member reads its whole database before it sends any. */
const SILENCE_MS = 300_000

/** Runs `snapshot save`. @param hasTimeout whether `--command-timeout` has been set. */
export async function save(
  context: CliContext,
  args: readonly string[],
  hasTimeout: boolean,
): Promise<number> {
  if (args.length !== 1) throw badArguments('snapshot save expects one argument <filename>')
  const { endpoints, commandTimeout } = context.options
  if (endpoints.length > 1)
    throw new CliError(
      ExitCode.SNAPSHOT_NOT_SAVED,
      `snapshot must be requested to one selected node, not multiple [${endpoints.join(' ')}]`,
    )
  const path = args[0]!
  const { version } = await withProgress(
    context.terminal,
    { label: 'Saving snapshot', format: formatByteSize },
    (progress) => download(context.client, path, hasTimeout ? commandTimeout : undefined, progress),
  )
  context.print([`Snapshot saved at ${path}`, ...(version ? [`Server version ${version}`] : [])])
  return ExitCode.SUCCESS
}

/**
 * Saves a backup. SIGINT and SIGTERM cancel the download and remove the unfinished file.
 *
 * @throws {CliError} with exit code 5, as etcdctl does.
 */
export async function download(
  client: Client,
  path: string,
  timeoutMs: number | undefined,
  progress: Progress,
): Promise<SavedSnapshot> {
  // Other problems with the path are reported when the file is created.
  const existing = await lstat(path).catch(() => undefined)
  if (existing?.isDirectory())
    throw new CliError(
      ExitCode.SNAPSHOT_NOT_SAVED,
      `could not save the snapshot: ${path} is a directory. Give the path of a file.`,
    )
  const finished = new AbortController()
  const signal = createInterruptSignal(finished.signal)
  try {
    return await client.maintenance.saveSnapshot(path, {
      signal,
      timeoutMs,
      silenceMs: SILENCE_MS,
      onProgress: ({ receivedBytes, remainingBytes }) =>
        progress.update(receivedBytes, receivedBytes + remainingBytes),
    })
  } catch (error) {
    throw new CliError(ExitCode.SNAPSHOT_NOT_SAVED, toCliError(error).message)
  } finally {
    finished.abort()
  }
}
