/** `conclave defrag`: shrinks the database files of running members, or of a stopped one. */

import { ConclaveError } from '../../../client/errors.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { Maintenance } from '../../../client/wire/methods.js'
import { formatDuration } from '../../../server/config/go-values.js'
import { LmdbDatabases } from '../../../server/host/database/lmdb.js'
import { SLICE_RECORDS } from '../../../server/mvcc/slices.js'
import { DefragmentableDatabase } from '../../../server/storage/defragmentable-database.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, ExitCode, formatError, isLoginFailure } from '../../core/cli-error.js'
import { withProgress } from '../../core/output/progress.js'
import { withStoppedMember } from '../offline/stopped-member.js'
import { type EndpointFlags, resolveEndpoints, withClient } from './endpoint.js'

/** The flags of `defrag`. */
export interface DefragFlags extends EndpointFlags {
  /** Data directory of a stopped member. */
  readonly dataDir?: string
  /** Longest wait for the lock on `dataDir`, in milliseconds. */
  readonly timeout?: number
}

/** Runs `defrag` on one endpoint after the other. A failure does not skip the later endpoints. */
export const defrag: Action<DefragFlags> = async (context, args, flags) => {
  if (args.length > 0)
    throw badArguments('defrag takes no arguments: use --endpoints or --data-dir')
  if (flags.dataDir !== undefined) {
    if (flags.cluster) throw badArguments('--data-dir and --cluster cannot be used together')
    const { dataDir, timeout } = flags
    await withProgress(context.terminal, { label: `Defragmenting ${dataDir}` }, () =>
      withStoppedMember(dataDir, timeout, defragmentFile),
    )
    return ExitCode.SUCCESS
  }
  let exitCode: number = ExitCode.SUCCESS
  for (const endpoint of await resolveEndpoints(context, flags))
    if (!(await defragmentEndpoint(context, endpoint))) exitCode = ExitCode.ERROR
  return exitCode
}

/** Prints the outcome, and returns whether the call succeeded. */
async function defragmentEndpoint(context: CliContext, endpoint: string): Promise<boolean> {
  const startedAtMs = nodeClock.now()
  const describe = () =>
    `etcd member[${endpoint}]. took ${formatDuration(nodeClock.now() - startedAtMs)}`
  try {
    await withClient(context, endpoint, (client) =>
      withProgress(context.terminal, { label: `Defragmenting ${endpoint}` }, () =>
        client.rpc(Maintenance.defragment, {}, { intent: 'write' }),
      ),
    )
    context.print([`Finished defragmenting ${describe()}`])
    return true
  } catch (error) {
    if (!(error instanceof ConclaveError) || isLoginFailure(error)) throw error
    context.printError([`Failed to defragment ${describe()}. (${formatError(error)})`])
    if (error.code === 'deadline-exceeded' && error.outcomeUnknown)
      context.printError(['The member may still finish. To wait longer, raise --command-timeout.'])
    return false
  }
}

async function defragmentFile(path: string): Promise<void> {
  const database = await DefragmentableDatabase.open({
    databases: new LmdbDatabases(),
    clock: nodeClock,
    path,
    sliceRecords: SLICE_RECORDS,
  })
  await database.defragment().finally(() => database.close())
}
