/** `conclave import`: copies a running etcd cluster into a new data directory, through a snapshot. */

import { createReadStream } from 'node:fs'
import { writeFileAtomically } from '../../../client/host/files/write-file-atomically.js'
import type { Client } from '../../../client/index.js'
import { KV } from '../../../client/wire/methods.js'
import { parseInitialCluster } from '../../../server/config/initial-cluster.js'
import type { CliContext } from '../../core/cli-context.js'
import { badArguments, ExitCode, toCliError } from '../../core/cli-error.js'
import { createClient } from '../../core/connection/create-client.js'
import type { Progress } from '../../core/output/progress.js'
import { markForOtherMembers } from './import-mark.js'
import { checkBumpFlags, type RestoreFlags, restoreMember } from './restore.js'
import { download } from './save.js'

/** Flags of `import`. */
export interface ImportFlags extends RestoreFlags {
  readonly fromEtcd?: readonly string[]
  readonly saveSnapshot?: string
}

/** Runs `import`. @param hasTimeout whether `--command-timeout` has been set. */
export async function importCluster(
  context: CliContext,
  args: readonly string[],
  flags: ImportFlags,
  hasTimeout: boolean,
): Promise<number> {
  const { fromEtcd, saveSnapshot, initialCluster = '', bumpRevision = 0 } = flags
  if (fromEtcd === undefined || args.length > 0)
    throw badArguments('import needs --from-etcd <endpoints>, and takes no arguments')
  checkBumpFlags(flags)
  if (!saveSnapshot && Object.keys(parseInitialCluster(initialCluster)).length > 1)
    throw badArguments(
      'all members of --initial-cluster must start from the same snapshot: add --save-snapshot <file>, and run "snapshot restore" with that file for the other members',
    )
  await using client = createClient(context.options, fromEtcd)
  const fetchBackup = async (path: string, progress: Progress): Promise<void> => {
    progress.startStep('Downloading snapshot')
    await download(client, path, hasTimeout ? context.options.commandTimeout : undefined, progress)
    if (saveSnapshot) {
      // The cluster's id depends on the digest, so this member starts from the marked file too.
      await markForOtherMembers(path, flags)
      await writeFileAtomically(saveSnapshot, createReadStream(path))
    }
    progress.startStep('Restoring')
  }
  // After a linearizable read, the member has applied all writes that were acknowledged before.
  await readRevision(client)
  const { revision } = await restoreMember(context, fetchBackup, flags)
  await reportLaterWrites(context, client, revision - bumpRevision)
  return ExitCode.SUCCESS
}

async function reportLaterWrites(context: CliContext, client: Client, copied: number) {
  context.print([`Imported revision ${copied}`])
  try {
    const current = await readRevision(client)
    if (current > copied)
      context.printError([
        `Warning: etcd has reached revision ${current} in the meantime. To copy all writes, stop its clients and import again into a new directory.`,
      ])
  } catch (error) {
    const { message } = toCliError(error)
    context.printError([`Warning: could not check whether etcd has later writes: ${message}`])
  }
}

async function readRevision(client: Client): Promise<number> {
  const { header } = await client.rpc(KV.range, { key: Uint8Array.of(0), countOnly: true })
  return header?.revision ?? 0
}
