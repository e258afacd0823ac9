/** Computes the hash of `HashKV` from the records in a file, without a store and its index. */

import { parseRevision, parseVersion } from '../../../server/backup/etcd-records.js'
import { isTombstone, mainOf } from '../../../server/mvcc/revision.js'
import { crc32c } from '../../../server/storage/crc32c.js'
import { CliError, ExitCode } from '../../core/cli-error.js'

/** The history of the keys in a file. */
export interface StoredHistory {
  /** -1 if the history has never been compacted. */
  readonly compactRevision: number
  /** Visits all records in the order of their revisions. */
  scan(visit: (position: string, record: Uint8Array) => void): Promise<void>
}

/** A hash and the revisions that it covers. */
export interface HistoryHash {
  readonly hash: number
  readonly hashRevision: number
  readonly compactRevision: number
}

/**
 * Hashes the history up to a revision; 0 means the latest.
 *
 * @throws {CliError} if the revision is compacted or in the future.
 */
export async function hashHistory(history: StoredHistory, revision: number): Promise<HistoryHash> {
  const { compactRevision } = history
  if (revision > 0 && revision < compactRevision)
    throw new CliError(ExitCode.ERROR, 'mvcc: required revision has been compacted')
  const last = revision || Number.POSITIVE_INFINITY
  // Of the compacted history, etcd hashes the versions that are still live; all if no key is.
  let kept = compactRevision > 0 ? await findLiveVersions(history, last) : undefined
  if (kept?.size === 0) kept = await findLiveVersions(history, compactRevision)
  let hash = crc32c(Buffer.from('key'))
  let latest = Math.max(1, compactRevision)
  await history.scan((position, record) => {
    const main = parseRevision(position)
    latest = Math.max(latest, main)
    if (main <= last && (main > compactRevision || kept?.has(position)))
      hash = crc32c(record, crc32c(Buffer.from(position, 'latin1'), hash))
  })
  if (revision > latest)
    throw new CliError(ExitCode.ERROR, 'mvcc: required revision is a future revision')
  return { hash, hashRevision: revision || latest, compactRevision }
}

async function findLiveVersions(history: StoredHistory, revision: number): Promise<Set<string>> {
  const positions = new Map<string, string>()
  await history.scan((position, record) => {
    const kv = mainOf(position) <= revision ? parseVersion(position, record) : undefined
    if (kv === undefined) return
    if (isTombstone(position)) positions.delete(kv.key)
    else positions.set(kv.key, position)
  })
  return new Set(positions.values())
}
