/** `conclave snapshot restore`: creates a data directory from a backup, with etcdutl's flags. */

import type { ImportOptions } from '../../../server/backup/import-state.js'
import { type RestoredMember, restoreBackup } from '../../../server/backup/restore.js'
import { ConfigError, resolveConfig } from '../../../server/config/config.js'
import { parseInitialCluster } from '../../../server/config/initial-cluster.js'
import { isDatabaseFile } from '../../../server/host/database/lmdb-check.js'
import { createNodeHost } from '../../../server/host/host-node.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { formatByteSize } from '../../core/output/byte-size.js'
import { type Progress, withProgress } from '../../core/output/progress.js'
import { toFlagNames } from '../../members/server/server-flags.js'
import { toCommandLine } from '../deploy/shell.js'
import { convertDatabaseFile, withBackupOrDatabase } from './database-file.js'
import { assertRegularFile, withFileErrors } from './file-errors.js'
import { isMarkedFor } from './import-mark.js'
import { listRepeatable, parseRanUntil, RecipeRecovery } from './recipe-recovery.js'

/** Flags of `snapshot restore`. */
export interface RestoreFlags {
  readonly dataDir?: string
  readonly walDir?: string
  readonly name?: string
  readonly initialAdvertisePeerUrls?: string
  readonly initialCluster?: string
  readonly initialClusterToken?: string
  readonly skipHashCheck?: boolean
  /**
   * Added to the backup's revision. One billion covers a week at 1,500 writes per second. HashKV
   * then differs from that of an etcd that was restored with the same flags. Without this flag and
   * `ranUntil`, the revisions, the history and HashKV stay as in the backup.
   */
  readonly bumpRevision?: number
  readonly markCompacted?: boolean
  readonly ranUntil?: string
}

/** The path of a file, or a function that saves a backup at a temporary path. */
type Source = string | ((path: string, progress: Progress) => Promise<void>)

/** Runs `snapshot restore`. Like etcdutl, it prints nothing to standard output. */
export const restore: Action<RestoreFlags> = async (context, args, flags) => {
  if (args.length !== 1) throw badArguments('snapshot restore requires exactly one argument')
  checkBumpFlags(flags)
  const { ranUntil, bumpRevision } = flags
  const recovery =
    ranUntil === undefined
      ? undefined
      : new RecipeRecovery(parseRanUntil(ranUntil, Date.now(), isOnlyMember(flags)), bumpRevision)
  await restoreMember(context, args[0]!, flags, recovery?.options)
  context.printError(recovery?.describe() ?? [])
  return ExitCode.SUCCESS
}

/** Checks that `--bump-revision` and `--mark-compacted` are used together. @throws {CliError} */
export function checkBumpFlags({ bumpRevision = 0, markCompacted = false }: RestoreFlags): void {
  if (markCompacted !== bumpRevision > 0)
    throw badArguments(
      '--mark-compacted required if --revision-bump > 0 (use both --bump-revision and --mark-compacted, or neither)',
    )
}

/** Restores the member that the flags describe, and reports it on stderr. @throws {CliError} */
export async function restoreMember(
  context: CliContext,
  given: Source,
  flags: RestoreFlags,
  options: ImportOptions = {},
): Promise<RestoredMember> {
  const { name, initialCluster, initialClusterToken, skipHashCheck, bumpRevision } = flags
  try {
    const config = resolveConfig({
      name,
      dataDir: flags.dataDir || undefined,
      walDir: flags.walDir,
      initialAdvertisePeerUrls: flags.initialAdvertisePeerUrls?.split(','),
      initialCluster:
        initialCluster === undefined ? undefined : parseInitialCluster(initialCluster),
      initialClusterToken,
    })
    const host = await createNodeHost({ storage: 'disk', exit: () => {} })
    const restored = await withFileErrors(`restore into ${config.dataDir}`, async () => {
      const source = typeof given === 'string' ? await toSource(given, flags) : given
      return withProgress(
        context.terminal,
        { label: 'Restoring', format: formatByteSize },
        (progress) =>
          restoreBackup(host, config, {
            source: typeof source === 'string' ? source : (path) => source(path, progress),
            skipHashCheck,
            bumpRevision,
            ...options,
            onProgress: progress.update,
          }),
      )
    })
    const { revision, memberId, clusterId, detachedKeys } = restored
    if (detachedKeys > 0)
      context.printError([
        `Warning: the leases of ${detachedKeys} keys are not in the snapshot. These keys have been restored without a lease.`,
      ])
    const fields = JSON.stringify({
      path: typeof given === 'string' ? given : undefined,
      'data-dir': config.dataDir,
    })
    context.printError([
      // Scripts look for this line of etcdutl's log.
      `${new Date().toISOString()}\tinfo\trestored snapshot\t${fields}`,
      `Restored revision ${revision} into ${config.dataDir}: member ${memberId.toString(16)} of cluster ${clusterId.toString(16)}`,
    ])
    return restored
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    throw new CliError(ExitCode.ERROR, toFlagNames(error.message))
  }
}

/** Checks a file before anything is written. @throws {CliError} */
async function toSource(path: string, flags: RestoreFlags): Promise<Source> {
  assertRegularFile(path)
  const isDatabase = await isDatabaseFile(path)
  if (isDatabase && !flags.skipHashCheck)
    throw new CliError(
      ExitCode.ERROR,
      `snapshot missing hash but --skip-hash-check=false: ${path} is the database of a conclave member (member/db), which has no digest. Restore it with --skip-hash-check.`,
    )
  const source: Source = isDatabase ? (target) => convertDatabaseFile(path, target) : path
  if (flags.ranUntil !== undefined || (await isMarkedFor(path, flags))) return source
  let repeatable: string[]
  try {
    repeatable = await withBackupOrDatabase(
      path,
      flags.skipHashCheck ? 'skip' : 'required',
      ({ database }) => listRepeatable(database, flags.bumpRevision),
    )
  } catch (error) {
    // A restore that fails marks its directory, so that no member starts there without data.
    return () => Promise.reject(error)
  }
  if (repeatable.length > 0) throw createRefusal(path, flags, repeatable)
  return source
}

function createRefusal(path: string, flags: RestoreFlags, repeatable: string[]): CliError {
  const given = {
    name: flags.name,
    'data-dir': flags.dataDir,
    'wal-dir': flags.walDir,
    'initial-advertise-peer-urls': flags.initialAdvertisePeerUrls,
    'initial-cluster': flags.initialCluster,
    'initial-cluster-token': flags.initialClusterToken,
    'skip-hash-check': flags.skipHashCheck,
    'bump-revision': flags.bumpRevision,
    'mark-compacted': flags.markCompacted,
    'ran-until': isOnlyMember(flags) ? 'now' : new Date().toISOString(),
  }
  const words = Object.entries(given).flatMap(([name, value]) => {
    if (!value) return []
    return value === true ? [`--${name}`] : [`--${name}`, `${value}`]
  })
  const advice = isOnlyMember(flags)
    ? 'Stop the old cluster, then run:'
    : 'If the old cluster has stopped, run this command, and pass the same --ran-until for all other members:'
  return new CliError(
    ExitCode.ERROR,
    `${path} has keys of recipes, so a restore without --ran-until can repeat ${repeatable.join(' and ')}. Nothing was written. ${advice}\n  ${toCommandLine('conclave', 'snapshot', 'restore', path, ...words)}`,
  )
}

function isOnlyMember({ initialCluster = '' }: RestoreFlags): boolean {
  return Object.keys(parseInitialCluster(initialCluster)).length <= 1
}
