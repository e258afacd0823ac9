/** `conclave snapshot status`: checks a backup and prints a summary, as etcdutl does. */

import { type BackupStatus, readBackupStatus } from '../../../server/backup/status.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, ExitCode, unsupportedFormat } from '../../core/cli-error.js'
import { formatByteSize } from '../../core/output/byte-size.js'
import type { OutputStyle } from '../../core/output/output.js'
import { withProgress } from '../../core/output/progress.js'
import { formatTable } from '../../core/output/table.js'
import { withBackupOrDatabase } from './database-file.js'
import { assertRegularFile, withFileErrors } from './file-errors.js'

/** Flags of `snapshot status`. */
export interface StatusFlags {
  readonly skipHashCheck?: boolean
}

const HEADINGS = ['HASH', 'REVISION', 'TOTAL KEYS', 'TOTAL SIZE', 'VERSION']

const FORMATS = new Map<string, (summary: BackupStatus, style: OutputStyle) => string[]>([
  ['simple', (summary) => [toRow(summary).join(', ')]],
  ['table', (summary, style) => formatTable(HEADINGS, [toRow(summary)], style)],
  ['json', (summary) => [JSON.stringify(summary)]],
  ['fields', toFields],
])

/** Runs `snapshot status`. */
export const status: Action<StatusFlags> = async (context, args, { skipHashCheck }) => {
  if (args.length !== 1) throw badArguments('snapshot status requires exactly one argument')
  const path = args[0]!
  const format = FORMATS.get(context.options.writeOut)
  if (format === undefined) throw unsupportedFormat(context.options.writeOut)
  const summary = await withFileErrors(`read ${path}`, () => {
    assertRegularFile(path)
    const hashCheck = skipHashCheck ? 'skip' : 'if-present'
    return withProgress(context.terminal, { label: 'Checking snapshot' }, () =>
      withBackupOrDatabase(path, hashCheck, ({ database }) => readBackupStatus(database)),
    )
  })
  context.print(format(summary, context.style))
  return ExitCode.SUCCESS
}

function toRow({ hash, revision, totalKey, totalSize, version }: BackupStatus): string[] {
  return [hash.toString(16), `${revision}`, `${totalKey}`, formatByteSize(totalSize), version]
}

function toFields({ hash, revision, totalKey, totalSize, version }: BackupStatus): string[] {
  return [
    `"Hash" : ${hash}`,
    `"Revision" : ${revision}`,
    `"Keys" : ${totalKey}`,
    `"Size" : ${totalSize}`,
    `"Version" : ${version}`,
  ]
}
