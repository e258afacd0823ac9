/** `conclave migrate`: accepts this step of etcd's downgrade procedure, and changes nothing. */

import type { Action } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { findDatabase } from './stopped-member.js'

/** Flags of `migrate`. */
export interface MigrateFlags {
  readonly dataDir?: string
  readonly targetVersion?: string
}

/** Runs `migrate`. Fails for a directory of etcd, which would need a migration. */
export const migrate: Action<MigrateFlags> = async (context, _args, { dataDir, targetVersion }) => {
  if (dataDir === undefined || targetVersion === undefined)
    throw new CliError(ExitCode.ERROR, 'migrate needs --data-dir and --target-version')
  if (!/^3\.([5-9]|[1-9]\d+)$/.test(targetVersion))
    throw badArguments(`--target-version must be 3.5 or later, as X.Y, not '${targetVersion}'`)
  findDatabase(dataDir)
  context.printError([
    "Nothing to migrate: conclave's data format does not depend on the etcd version.",
  ])
  return ExitCode.SUCCESS
}
