/** Computes the response to Maintenance.Hash: a CRC-32C of the records in all tables. */

import { type Clock, nextTurn } from '../../client/host/clock.js'
import type { DatabaseSnapshot } from '../host/database/database.js'
import { readMark } from '../mvcc/store-meta.js'
import { crc32c } from '../storage/crc32c.js'
import { backgroundBudget, TableScan } from '../storage/table-scan.js'
import { TABLES } from '../storage/tables.js'
import { isAppliedIndexRecord } from './applied-state.js'

/** An unsigned 32-bit hash, and the revision of the hashed data. */
export interface DatabaseHash {
  readonly hash: number
  readonly revision: number
}

/** Hashes in slices. As in etcd, it skips the applied index, which changes with each election. */
export async function hashDatabase(
  snapshot: DatabaseSnapshot,
  clock: Clock,
  sliceRecords: number,
): Promise<DatabaseHash> {
  const revision = readMark(snapshot, 'mvcc/revision') ?? 1
  const scan = new TableScan(snapshot, TABLES, backgroundBudget(sliceRecords))
  let hash = 0
  while (!scan.isDone) {
    await nextTurn(clock)
    scan.visitSlice((key, value, table) => {
      if (!isAppliedIndexRecord(table, key))
        hash = crc32c(value, crc32c(Buffer.from(table + key, 'latin1'), hash))
    })
  }
  return { hash, revision }
}
