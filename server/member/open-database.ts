/**
 * Opens a member's database, and builds the key index from the records that its check reads.
 *
 * That index only saves time. If building it fails, the store reads the checked records again, and
 * reports the error: until the check has ended, the cause may be damage.
 */

import type { Host } from '../host/host.js'
import { IndexBuilder } from '../mvcc/index-builder.js'
import { KV_TABLE } from '../mvcc/kv-record.js'
import { HeapQuota } from '../state/space/heap-quota.js'
import {
  DefragmentableDatabase,
  type DefragmentableDatabaseOptions,
} from '../storage/defragmentable-database.js'

/** An open database. */
export interface IndexedDatabase {
  readonly database: DefragmentableDatabase
  /** The index of all its versions. Undefined if they have yet to be read. */
  readonly built: IndexBuilder | undefined
}

/** Opens or creates a database. @throws {DatabaseDamaged} or a disk error. */
export async function openAndIndex(
  options: DefragmentableDatabaseOptions,
  heap: Host['heap'],
): Promise<IndexedDatabase> {
  const builder = new IndexBuilder(options.databases.recordHeapBytes)
  const heapQuota = new HeapQuota(heap)
  heapQuota.track(builder.index)
  let hasFailed = false
  try {
    const database = await DefragmentableDatabase.open(options, (table, key, record) => {
      if (table !== KV_TABLE || hasFailed) return
      try {
        builder.add(key, record)
        heapQuota.assertFits()
      } catch {
        hasFailed = true
        builder.index.clear()
      }
    })
    return { database, built: hasFailed || builder.revision === 0 ? undefined : builder }
  } finally {
    heapQuota.close()
  }
}
