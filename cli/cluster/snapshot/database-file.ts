/** Converts a copy of a member's database, `member/db`, to a backup in etcd's format. */

import { chmod, constants, copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type BackupFile,
  type HashCheck,
  withBackupFile,
} from '../../../server/backup/backup-file.js'
import { streamBackup } from '../../../server/backup/backup-stream.js'
import type { DatabaseReader } from '../../../server/host/database/database.js'
import { DatabaseDamaged } from '../../../server/host/database/database-damaged.js'
import { LmdbDatabases } from '../../../server/host/database/lmdb.js'
import { isDatabaseFile } from '../../../server/host/database/lmdb-check.js'
import { NodeDisk } from '../../../server/host/disk/node.js'
import { readAppliedPoint } from '../../../server/state/applied-state.js'
import { TABLES } from '../../../server/storage/tables.js'
import { CliError, ExitCode } from '../../core/cli-error.js'

/**
 * Writes the backup of a database file to `target`. Needs room for a copy of the file next to it,
 * because LMDB writes to the files that it opens.
 *
 * @throws {CliError} if the file is damaged or is not that of a member; system errors.
 */
export async function convertDatabaseFile(path: string, target: string): Promise<void> {
  const copy = `${target}.db`
  const databases = new LmdbDatabases()
  const unusable = (reason: string) =>
    new CliError(
      ExitCode.ERROR,
      `${path} is not a usable database of a conclave member: ${reason}. Use a complete copy of member/db from a stopped member, or a backup.`,
    )
  try {
    await copyFile(path, copy, constants.COPYFILE_FICLONE)
    await chmod(copy, 0o600)
    const database = await databases.open(copy, TABLES)
    try {
      if (readAppliedPoint(database).index === 0) throw unusable('it contains no data')
      await writeFile(target, readBlobs(database), { mode: 0o600 })
    } finally {
      await database.close()
    }
  } catch (error) {
    throw error instanceof DatabaseDamaged ? unusable(`it is damaged: ${error.detail}`) : error
  } finally {
    await databases.remove(copy)
  }
}

/** Like {@link withBackupFile}, but converts a database file in a temporary directory first. */
export async function withBackupOrDatabase<T>(
  path: string,
  hashCheck: HashCheck,
  use: (backup: BackupFile) => Promise<T>,
): Promise<T> {
  if (!(await isDatabaseFile(path))) return withBackupFile(new NodeDisk(), path, hashCheck, use)
  const directory = await mkdtemp(join(tmpdir(), 'conclave-'))
  try {
    const backup = join(directory, 'backup')
    await convertDatabaseFile(path, backup)
    return await withBackupFile(new NodeDisk(), backup, hashCheck, use)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

async function* readBlobs(database: DatabaseReader): AsyncGenerator<Uint8Array> {
  for await (const { blob } of streamBackup(database, async () => {})) yield blob
}
