/** Creates the data directory of a founder of a new cluster from a backup. */

import { join } from 'node:path'
import { computeClusterId } from '../cluster/identity.js'
import type { MemberConfig } from '../config/config.js'
import type { Host } from '../host/host.js'
import { type ClusterBootstrap, planNewCluster } from '../member/boot.js'
import { AppliedState } from '../state/applied-state.js'
import { Members } from '../state/members/members.js'
import { Backend } from '../storage/backend.js'
import type { DataDirectory } from '../storage/data-directory.js'
import { TABLES } from '../storage/tables.js'
import { Wal } from '../storage/wal.js'
import { type BackupFile, withBackupFile } from './backup-file.js'
import { type ImportedState, type ImportOptions, importState } from './import-state.js'
import { withRestoreDirectory } from './restore-directory.js'

/**
 * Log position of the restored state. The log starts after it, so members that join later get a
 * snapshot. At index 1, a member that has lost its log would take the database for an empty one.
 */
const RESTORED_POSITION = { index: 2, term: 1 } as const

/** Options for {@link restoreBackup}. */
export interface RestoreOptions extends ImportOptions {
  /** The path of the backup, or a function that saves the backup at a temporary path. */
  readonly source: string | ((path: string) => Promise<void>)
  /** Accepts a file with a missing or wrong digest. Default false. */
  readonly skipHashCheck?: boolean
}

/** The member that a restore has created. */
export interface RestoredMember extends ImportedState {
  readonly clusterId: bigint
  readonly memberId: bigint
}

/**
 * Restores a backup into `config.dataDir`, for the member and the initial cluster in `config`.
 *
 * @throws {ConclaveError} `ConfigError`, `DataDirectoryError`, `SnapshotDamaged`; disk errors.
 */
export async function restoreBackup(
  host: Host,
  config: MemberConfig,
  { source, skipHashCheck = false, ...options }: RestoreOptions,
): Promise<RestoredMember> {
  const cluster = await planNewCluster(host, config)
  // A mistyped path must not leave a directory behind.
  if (typeof source === 'string') await (await host.disk.open(source, 'read')).close()
  return withRestoreDirectory(host, config, async (directory) => {
    const path = typeof source === 'string' ? source : join(directory.snapshotDirectory, 'import')
    if (typeof source !== 'string') await source(path)
    const restored = await withBackupFile(
      host.disk,
      path,
      skipHashCheck ? 'skip' : 'required',
      (backup) => createDatabase(host, directory, backup, cluster, options),
    )
    const wal = await Wal.create({
      disk: host.disk,
      directory: directory.walDirectory,
      log: host.log,
      // Nothing is appended, and `create` reports its own errors.
      onFatal: () => {},
      clusterId: restored.clusterId,
      memberId: restored.memberId,
      snapshot: { ...RESTORED_POSITION, confState: cluster.confState },
    })
    await wal.close()
    return restored
  })
}

async function createDatabase(
  { databases, clock }: Host,
  directory: DataDirectory,
  backup: BackupFile,
  cluster: ClusterBootstrap,
  options: ImportOptions,
): Promise<RestoredMember> {
  const database = await databases.open(directory.databasePath, TABLES)
  // `commit` reports errors.
  const backend = new Backend({ database, clock, onFatal: () => {} })
  try {
    const imported = await importState(backup.database, database, options)
    // Raft assumes that founders have the same state. With the data in the id, members refuse peers
    // that were restored from another file, or not at all.
    const data = [backup.digest.readBigUInt64BE(), BigInt(imported.revision)]
    if (imported.editsHash !== undefined) data.push(BigInt(imported.editsHash))
    const clusterId = computeClusterId([cluster.clusterId, ...data])
    new Members(backend).bootstrap(clusterId, cluster.members)
    const applied = new AppliedState(backend)
    applied.setConfState(cluster.confState)
    applied.advance(RESTORED_POSITION.index, RESTORED_POSITION.term)
    await backend.commit().catch((error: Error) => Promise.reject(error.cause ?? error))
    return { ...imported, clusterId, memberId: cluster.memberId }
  } finally {
    await backend.abandon()
  }
}
