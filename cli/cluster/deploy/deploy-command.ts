/** `conclave deploy`: runs the cluster that a folder describes, and restores its backups. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../../../client/thrown-value.js'
import { NodeDisk } from '../../../server/host/disk/node.js'
import type { CliContext } from '../../core/cli-context.js'
import { badArguments, ExitCode } from '../../core/cli-error.js'
import { ClusterFolder, writeFiles } from '../setup/cluster-folder.js'
import { formatDirFlag } from '../setup/next-steps.js'
import { distributeRevocations } from '../setup/revocations.js'
import { markPasswordsDue, setDuePasswords } from '../setup/revoked-passwords.js'
import { listOutdatedScripts } from '../setup/update-folder.js'
import { withFileErrors } from '../snapshot/file-errors.js'
import { describeBackup, listBackups } from './backup-choice.js'
import { confirmRevocations } from './confirm-revocations.js'
import { Kubernetes } from './kubernetes.js'
import { Machines } from './machines.js'
import { checkMemberFolder, isMemberFolder } from './member-folder.js'
import { type Platform, withDataAccess } from './platform.js'
import { restoreCluster, undoUnfinishedRestore } from './restore-cluster.js'
import { failure, Shell } from './shell.js'
import { confirmWorking } from './working-members.js'

/** Flags of `deploy`. */
export interface DeployFlags {
  readonly dir: string
  readonly check?: boolean
  readonly backups?: boolean
  readonly restore?: boolean
}

/**
 * Runs `deploy`. It checks the files of all members before it installs any.
 *
 * @param hasEndpoints whether `--endpoints` is on the command line.
 */
export async function deploy(
  context: CliContext,
  words: readonly string[],
  flags: DeployFlags,
  hasEndpoints: boolean,
): Promise<number> {
  checkArguments(words, flags)
  if (flags.check && isMemberFolder(flags.dir)) {
    await withFileErrors(`read ${flags.dir}`, async () => checkMemberFolder(context, flags.dir))
    return ExitCode.SUCCESS
  }
  const folder = await ClusterFolder.open(flags.dir)
  await withFileErrors(`deploy ${folder.path}`, async () => {
    const [outdated] = listOutdatedScripts(folder)
    if (outdated !== undefined)
      throw failure(
        `${join(folder.path, outdated)} is missing or out of date: run "conclave init --update${formatDirFlag(folder.path)}"`,
      )
    const revoked = await distributeRevocations(folder).catch((error) => {
      throw failure(`${messageOf(error)}\nNothing was installed.`)
    })
    const platform = await loadPlatform(context, folder)
    const warnings = new Set(platform.members.flatMap((member) => member.warnings))
    context.printError([...warnings].map((warning) => `Warning: ${warning}`))
    if (flags.check) return context.print(['The settings and certificates are valid.'])
    // A second command would take a running restore for an unfinished one.
    const release = await new NodeDisk().lock(folder.path).catch((error) => {
      if (error.code !== 'ELOCKED') throw error
      throw failure(`another deploy.sh is using ${folder.path}: wait until it has ended`)
    })
    try {
      await undoUnfinishedRestore(context, folder, platform)
      if (flags.backups) return await printBackups(context, platform)
      if (flags.restore) await markPasswordsDue(folder)
      if (flags.restore) await restoreCluster(context, folder, platform, words[0])
      else await platform.deploy()
      if (await markFounded(folder)) await (await loadPlatform(context, folder)).deploy()
      // Each of the two protects without the other, so a failure of one does not skip the other.
      await setDuePasswords(context, folder, hasEndpoints).finally(
        () => revoked && confirmRevocations(platform, revoked),
      )
      if (revoked) context.print(['All members refuse the revoked keys.'])
      await confirmWorking(platform)
      context.print(['All members are ready.'])
    } finally {
      await release()
    }
  })
  return ExitCode.SUCCESS
}

function checkArguments(words: readonly string[], { check, backups, restore }: DeployFlags): void {
  if ([check, backups, restore].filter(Boolean).length > 1)
    throw badArguments('use only one of --check, --backups and --restore')
  if (words.length > (restore ? 1 : 0))
    throw badArguments(`unknown argument ${JSON.stringify(words.at(-1))}: see --help`)
  if (words[0]?.trim() === '')
    throw badArguments(
      'the name after --restore is empty: name a backup, or omit it for the newest',
    )
}

function loadPlatform(context: CliContext, folder: ClusterFolder): Promise<Platform> {
  const kind = folder.info.platform === 'kubernetes' ? Kubernetes : Machines
  return kind.load(context, folder, new Shell(folder.path, context.terminal))
}

async function printBackups(context: CliContext, platform: Platform): Promise<void> {
  const backups = await withDataAccess(platform, () => listBackups(platform))
  context.print(backups.map(describeBackup))
}

/** Keeps members with empty disks from founding a second cluster. Returns whether a file changed. */
async function markFounded(folder: ClusterFolder): Promise<boolean> {
  const files: Record<string, string> = {}
  for (const member of folder.list('members')) {
    const path = join('members', member, 'conclave.env')
    const text = readFileSync(join(folder.path, path), 'utf8')
    const changed = text.replace(/^(\s*ETCD_INITIAL_CLUSTER_STATE\s*=\s*["']?)new/gm, '$1existing')
    if (changed !== text) files[path] = changed
  }
  await writeFiles(folder.path, files)
  return Object.keys(files).length > 0
}
