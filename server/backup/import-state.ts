/** Copies keys with their history, leases, users and roles from etcd's database into a new one. */

import { LeaseRecord } from '../../client/wire/generated/command.js'
import { ConfigError } from '../config/config.js'
import { STORAGE_VERSION } from '../config/version.js'
import type { Database } from '../host/database/database.js'
import { decodeRecord, encodeRecord, encodeTombstone, KV_TABLE } from '../mvcc/kv-record.js'
import { isTombstone, revisionKey, tombstoneKey } from '../mvcc/revision.js'
import { writeMark } from '../mvcc/store-meta.js'
import { idKey } from '../state/id-key.js'
import { LEASE_TTL_SECONDS_MAX } from '../state/leases/lease.js'
import { crc32c } from '../storage/crc32c.js'
import { SnapshotDamaged } from '../storage/snapshot-format.js'
import { BatchWriter } from './batch-writer.js'
import type { BoltReader } from './bolt-reader.js'
import {
  parseMessage,
  parseRevision,
  parseVersion,
  RESTORED_REVISION_MAX,
  readStorageVersion,
} from './etcd-records.js'
import { importAuth } from './import-auth.js'

/**
 * Log index at which restored leases count as granted. No command has this index, so clients cannot
 * resume a pipeline session of the old cluster.
 */
const GRANTED_INDEX = 1

/** Reads the keys of a backup, and changes some. A key has one character for each of its bytes. */
export interface RestoreEditor {
  /** Takes each version of each key, oldest first. @param value undefined for a deletion. */
  visit(key: string, value: Uint8Array | undefined): void
  /**
   * Returns puts, and deletions of live keys, for different keys. A put creates its key again.
   * There must be none unless the revision is bumped.
   */
  listEdits(): readonly { readonly key: string; readonly value?: Uint8Array }[]
}

/** Options for {@link importState}. */
export interface ImportOptions {
  /** If above 0, is added to the revision, and all earlier history is compacted. Default 0. */
  readonly bumpRevision?: number | undefined
  /** Raises the revision to this one instead. It must be above that of the backup. */
  readonly bumpedRevision?: number | undefined
  /** Its edits get the bumped revision. */
  readonly editor?: RestoreEditor | undefined
  /** Receives the bytes of keys and values restored so far, and the size of the backup. */
  readonly onProgress?: ((bytes: number, totalBytes: number) => void) | undefined
}

/** Result of {@link importState}. */
export interface ImportedState {
  /** Revision of the new database. */
  readonly revision: number
  /** Number of live keys whose lease is not in the file. They are kept without a lease. */
  readonly detachedKeys: number
  /** CRC-32C of the editor's changes; undefined if there are none. */
  readonly editsHash: number | undefined
}

/**
 * Fills an empty database. The data is durable when the promise resolves.
 *
 * @throws {SnapshotDamaged} if a record is not valid; {@link ConfigError} if the bump is too large.
 */
export async function importState(
  source: BoltReader,
  database: Database,
  options: ImportOptions,
): Promise<ImportedState> {
  const { bumpRevision = 0, bumpedRevision, editor } = options
  await assertKnownVersion(source)
  const target = new BatchWriter(database)
  await importAuth(source, target)
  const leases = await importLeases(source, target)
  const { lastRevision, withMissingLease } = await importVersions(source, target, leases, options)
  await target.flush()
  // etcd starts with such keys and never expires them. A member would refuse to start.
  for (const position of withMissingLease.values()) {
    const kv = decodeRecord(database.get(KV_TABLE, position)!)
    target.put(KV_TABLE, position, encodeRecord({ ...kv, lease: 0n }))
    await target.writeIfFull()
  }
  const finished = await readCompactionMark(source, 'finishedCompactRev')
  const scheduled = Math.max(finished, await readCompactionMark(source, 'scheduledCompactRev'))
  const stored = Math.max(lastRevision, scheduled)
  const revision = bumpedRevision ?? stored + bumpRevision
  if (revision <= stored && bumpedRevision !== undefined)
    throw new ConfigError(
      `--ran-until stands for revision ${revision}, but the backup has reached ${stored}: give a time after the backup, or add --bump-revision and --mark-compacted`,
    )
  if (revision > RESTORED_REVISION_MAX)
    throw new ConfigError(
      `--bump-revision ${bumpRevision} raises the revision above ${RESTORED_REVISION_MAX}: choose a smaller value`,
    )
  const editsHash = await writeEdits(target, editor?.listEdits() ?? [], revision)
  const compactRevision = revision > stored ? revision : scheduled
  writeMark(target, 'mvcc/revision', revision)
  if (compactRevision >= 0) writeMark(target, 'mvcc/compact/scheduled', compactRevision)
  if (finished >= 0) writeMark(target, 'mvcc/compact/finished', finished)
  await target.flush()
  return { revision, detachedKeys: withMissingLease.size, editsHash }
}

async function writeEdits(
  target: BatchWriter,
  edits: ReturnType<RestoreEditor['listEdits']>,
  revision: number,
): Promise<number | undefined> {
  let hash: number | undefined
  const created = { createRevision: revision, modRevision: revision, version: 1, lease: 0n }
  for (const [sub, { key, value }] of edits.entries()) {
    const record = value ? encodeRecord({ key, value, ...created }) : encodeTombstone(key)
    target.put(KV_TABLE, (value ? revisionKey : tombstoneKey)(revision, sub), record)
    hash = crc32c(record, hash)
    await target.writeIfFull()
  }
  return hash
}

async function assertKnownVersion(source: BoltReader): Promise<void> {
  const version = await readStorageVersion(source)
  if (version.localeCompare(STORAGE_VERSION, 'en', { numeric: true }) > 0)
    throw new SnapshotDamaged(
      `its storage version ${version} is newer than ${STORAGE_VERSION}, so the cluster must be downgraded before it is saved`,
    )
}

async function importLeases(source: BoltReader, target: BatchWriter): Promise<Set<bigint>> {
  const ids = new Set<bigint>()
  for await (const leaf of source.leaves('lease')) {
    for (const [key, bytes] of leaf) {
      const { ID, ttlSeconds, remainingSeconds } = parseMessage('lease', bytes, LeaseRecord.decode)
      const isTooLong = Math.max(ttlSeconds, remainingSeconds) > LEASE_TTL_SECONDS_MAX
      if (ID === 0n || key !== idKey(ID) || isTooLong)
        throw new SnapshotDamaged(`the record of lease ${ID.toString(16)} is not valid`)
      const record = LeaseRecord.encode({
        ID,
        ttlSeconds: Math.max(1, ttlSeconds),
        remainingSeconds: Math.max(0, remainingSeconds),
        grantedIndex: GRANTED_INDEX,
      })
      target.put('lease', key, record.finish())
      ids.add(ID)
    }
    await target.writeIfFull()
  }
  return ids
}

async function importVersions(
  source: BoltReader,
  target: BatchWriter,
  leases: Set<bigint>,
  { editor, onProgress }: ImportOptions,
) {
  /** Positions of the versions whose lease does not exist, by key, until a later one follows. */
  const withMissingLease = new Map<string, string>()
  let lastRevision = 1
  let lastPosition = ''
  let bytes = 0
  const importVersion = (position: string, record: Uint8Array): void => {
    const revision = parseRevision(position)
    if (isTombstone(position) && position === `${lastPosition}t`)
      throw new SnapshotDamaged(`a change at revision ${revision} is both a put and a deletion`)
    lastRevision = Math.max(lastRevision, revision)
    lastPosition = position
    bytes += position.length + record.length
    const kv = parseVersion(position, record)
    if (kv === undefined) return
    editor?.visit(kv.key, isTombstone(position) ? undefined : kv.value)
    if (kv.lease !== 0n && !leases.has(kv.lease)) withMissingLease.set(kv.key, position)
    else if (withMissingLease.size > 0) withMissingLease.delete(kv.key)
    // The reader has checked the order, so the record can be appended.
    target.put(KV_TABLE, position, record, true)
  }
  for await (const leaf of source.leaves('key')) {
    for (const [position, record] of leaf) importVersion(position, record)
    onProgress?.(bytes, source.totalBytes)
    await target.writeIfFull()
  }
  return { lastRevision, withMissingLease }
}

/** Returns -1 if the mark does not exist. */
export async function readCompactionMark(source: BoltReader, name: string): Promise<number> {
  const mark = await source.find('meta', name)
  return mark === undefined ? -1 : parseRevision(mark.toString('latin1'))
}
