/**
 * Computes HashKV, a hash of the history that shows whether members have the same data.
 *
 * It is the CRC-32C of the word `key` (etcd's table name) and of all backend keys and records up to
 * the revision. Some members may already have removed more versions up to the compact revision than
 * others. Of these versions, as in etcd, the hash includes only those that every member has:
 *
 * - the newest version of a key at the hashed revision, unless it is a tombstone;
 * - if no key is live at the hashed revision, the newest version at the compact revision.
 */

import { crc32c } from '../storage/crc32c.js'
import type { KeyIndex } from './key-index.js'
import { readRecordKey } from './kv-record.js'
import { mainOf, revisionKey, subOf } from './revision.js'
import { type SliceScheduler, walkInSlices } from './slices.js'
import type { StoreBackend } from './store-backend.js'

/** The hash of the history between two revisions. */
export interface HistoryHash {
  readonly hash: number
  readonly compactRevision: number
  readonly revision: number
}

/** Options for {@link hashVersions}. */
export interface HashOptions {
  readonly backend: StoreBackend
  readonly index: KeyIndex
  readonly scheduler: SliceScheduler
  /** Revision to hash, not below `compactRevision`. */
  readonly revision: number
  readonly compactRevision: number
}

const TABLE_NAME = Buffer.from('key', 'latin1')

/**
 * Computes an unsigned 32-bit hash in slices. The caller must prevent compactions until it
 * resolves. Rejects if the store is closed.
 */
export async function hashVersions(options: HashOptions): Promise<number> {
  const { backend, index, scheduler, revision, compactRevision } = options
  const keptAt = index.hasLiveAt(revision) ? revision : compactRevision
  let hash = crc32c(TABLE_NAME)
  const complete = await walkInSlices({
    backend,
    from: '',
    to: revisionKey(revision + 1, 0),
    sliceRecords: scheduler.sliceRecords,
    visit(key, record) {
      if (mainOf(key) <= compactRevision && !isKept(index, key, record, keptAt)) return
      hash = crc32c(record, crc32c(Buffer.from(key, 'latin1'), hash))
    },
    waitForNextSlice: () => scheduler.nextTurn(),
  })
  if (!complete) throw new Error('The store was closed while a hash was computed')
  return hash
}

/** Whether a record is the version that its key has at `revision`. False for tombstones. */
function isKept(index: KeyIndex, key: string, record: Uint8Array, revision: number): boolean {
  const version = index.get(readRecordKey(record))?.versionAt(revision)
  return version !== undefined && version.main === mainOf(key) && version.sub === subOf(key)
}
