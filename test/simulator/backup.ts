/** Backups of a machine's storage, made while its member is down. */

import { join } from 'node:path'
import { TABLES } from '../../server/storage/tables.js'
import { FaultFile } from '../support/disk/fault-file.js'
import type { Machine } from './machine.js'

/** Path of the member's database. */
const DATABASE = join('/data', 'member', 'db')

/** A copy of a data directory. */
export interface Backup {
  readonly directories: readonly string[]
  readonly files: readonly (readonly [path: string, content: Uint8Array])[]
  readonly rows: readonly { readonly table: string; readonly key: string; value: Uint8Array }[]
}

/** Copies all files and databases on a machine. */
export async function backUp({ disk, databases }: Machine): Promise<Backup> {
  const database = await databases.open(DATABASE, TABLES)
  const rows = TABLES.flatMap((table) =>
    [...database.entries(table)].map(([key, value]) => ({ table, key, value: value.slice() })),
  )
  await database.close()
  const files = [...disk.names.files()].map(([path]) => [path, disk.contents(path)] as const)
  return { directories: disk.names.directories(), files, rows }
}

/** Replaces all files and databases on a machine with those in a backup. */
export async function restore(
  machine: Machine,
  { directories, files, rows }: Backup,
): Promise<void> {
  machine.wipe()
  const { names } = machine.disk
  for (const path of directories) names.link(path, 'directory')
  for (const [path, content] of files) {
    const file = new FaultFile()
    file.write(0, content)
    file.commit(file.getMarker())
    names.link(path, file)
  }
  names.commitAll()
  const database = await machine.databases.open(DATABASE, TABLES)
  await database.write(rows)
  await database.close()
}
