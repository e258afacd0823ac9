/** `conclave hashkv`: hashes the keys and history in a snapshot, or in a stopped member's data. */

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readCompactionMark } from '../../../server/backup/import-state.js'
import { LmdbDatabases } from '../../../server/host/database/lmdb.js'
import { KV_TABLE } from '../../../server/mvcc/kv-record.js'
import { revisionKey } from '../../../server/mvcc/revision.js'
import { readMark } from '../../../server/mvcc/store-meta.js'
import { TABLES } from '../../../server/storage/tables.js'
import { withBackupOrDatabase } from '../../cluster/snapshot/database-file.js'
import { assertRegularFile, withFileErrors } from '../../cluster/snapshot/file-errors.js'
import type { Action } from '../../core/cli-context.js'
import { CliError, ExitCode, unsupportedFormat } from '../../core/cli-error.js'
import type { OutputStyle } from '../../core/output/output.js'
import { withProgress } from '../../core/output/progress.js'
import { formatTable } from '../../core/output/table.js'
import { type HistoryHash, hashHistory, type StoredHistory } from './history-hash.js'
import { withStoppedMember } from './stopped-member.js'

/** Flags of `hashkv`. */
export interface HashKvFlags {
  readonly rev?: number
  /** Longest wait for the lock on a data directory, in milliseconds. */
  readonly timeout?: number
}

const FIELDS = ['Hash', 'Hash revision', 'Compact revision']
const HEADINGS = FIELDS.map((name) => name.toUpperCase())

const FORMATS = new Map<string, (result: HistoryHash, style: OutputStyle) => string[]>([
  ['simple', (result) => [toRow(result).join(', ')]],
  ['table', (result, style) => formatTable(HEADINGS, [toRow(result)], style)],
  ['json', (result) => [JSON.stringify(result)]],
  ['fields', (result) => toRow(result).map((cell, i) => `"${FIELDS[i]}" : ${cell}`)],
])

/** Runs `hashkv`. */
export const hashKv: Action<HashKvFlags> = async (context, args, { rev = 0, timeout }) => {
  if (args.length !== 1)
    throw new CliError(ExitCode.ERROR, 'hashkv needs one argument: a snapshot or a data directory')
  const format = FORMATS.get(context.options.writeOut)
  if (format === undefined) throw unsupportedFormat(context.options.writeOut)
  const path = args[0]!
  const dataDir = resolve(path).replace(/[\\/]member[\\/]db$/, '')
  const compute = () =>
    existsSync(join(dataDir, 'member', 'db'))
      ? withStoppedMember(dataDir, timeout, (file) => hashDatabase(file, rev))
      : hashBackup(path, rev)
  const result = await withProgress(context.terminal, { label: 'Hashing' }, () =>
    withFileErrors(`read ${path}`, compute),
  )
  context.print(format(result, context.style))
  return ExitCode.SUCCESS
}

function hashBackup(path: string, revision: number): Promise<HistoryHash> {
  assertRegularFile(path)
  return withBackupOrDatabase(path, 'if-present', async ({ database }) => {
    const history: StoredHistory = {
      compactRevision: Math.max(
        await readCompactionMark(database, 'finishedCompactRev'),
        await readCompactionMark(database, 'scheduledCompactRev'),
      ),
      async scan(visit) {
        for await (const leaf of database.leaves('key')) for (const pair of leaf) visit(...pair)
      },
    }
    return hashHistory(history, revision)
  })
}

async function hashDatabase(path: string, revision: number): Promise<HistoryHash> {
  const database = await new LmdbDatabases().open(path, TABLES)
  try {
    // The table may have records of a write that was interrupted, which a member discards.
    const range = { to: revisionKey((readMark(database, 'mvcc/revision') ?? 1) + 1, 0) }
    const history: StoredHistory = {
      compactRevision: readMark(database, 'mvcc/compact/scheduled') ?? -1,
      async scan(visit) {
        for (const pair of database.entries(KV_TABLE, range)) visit(...pair)
      },
    }
    return await hashHistory(history, revision)
  } finally {
    await database.close()
  }
}

function toRow({ hash, hashRevision, compactRevision }: HistoryHash): string[] {
  return [hash, hashRevision, compactRevision].map(String)
}
