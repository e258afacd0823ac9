/** Decodes and validates the records in etcd's database. Invalid ones cause `SnapshotDamaged`. */

import {
  decodeRecordWithoutValue,
  encodeRecord,
  encodeTombstone,
  readRecordValue,
} from '../mvcc/kv-record.js'
import { isTombstone, mainOf, revisionKey, subOf, tombstoneKey } from '../mvcc/revision.js'
import type { StoredKv } from '../mvcc/stored-kv.js'
import { SnapshotDamaged } from '../storage/snapshot-format.js'
import type { BoltReader } from './bolt-reader.js'

/** Upper bound on a restored revision. It leaves room for as many further revisions. */
export const RESTORED_REVISION_MAX: number = 2 ** 52

/** Returns the main revision in a key of the bucket `key`, or in a compaction mark. */
export function parseRevision(key: string): number {
  const [main, sub] = [mainOf(key), subOf(key)]
  if (main > RESTORED_REVISION_MAX)
    throw new SnapshotDamaged(`revision ${main} is above the limit of ${RESTORED_REVISION_MAX}`)
  if (sub >= 2 ** 31 || key !== (isTombstone(key) ? tombstoneKey : revisionKey)(main, sub))
    throw new SnapshotDamaged(`revision ${main} is not encoded correctly`)
  return main
}

/** Decodes a version of a key. Returns undefined for the empty record of `--bump-revision`. */
export function decodeVersion(record: Uint8Array): StoredKv | undefined {
  return record.length === 0 ? undefined : parseMessage('key', record, decodeOrderedFields)
}

/** Faster than the codec, and right for the records that {@link parseVersion} accepts. */
function decodeOrderedFields(record: Uint8Array): StoredKv {
  const { key, createRevision, modRevision, version, lease } = decodeRecordWithoutValue(record)
  return { key, createRevision, modRevision, version, value: readRecordValue(record), lease }
}

/** Like {@link decodeVersion}, and checks that the store can hold the record under this key. */
export function parseVersion(key: string, record: Uint8Array): StoredKv | undefined {
  const kv = decodeVersion(record)
  if (kv === undefined) return undefined
  const main = mainOf(key)
  const isDeletion = isTombstone(key)
  const hasValidNumbers =
    kv.modRevision === main && kv.version > 0 && kv.createRevision > 0 && kv.createRevision <= main
  // The store reads records without a full decoder, and relies on the order of their fields.
  const isValid =
    kv.key !== '' &&
    (isDeletion || hasValidNumbers) &&
    Buffer.compare(record, isDeletion ? encodeTombstone(kv.key) : encodeRecord(kv)) === 0
  if (!isValid) throw new SnapshotDamaged(`a record at revision ${main} is not valid`)
  return kv
}

/** Decodes a value from the bucket with the given name. */
export function parseMessage<T>(
  bucket: string,
  bytes: Uint8Array,
  decode: (bytes: Uint8Array) => T,
): T {
  try {
    return decode(bytes)
  } catch (cause) {
    throw new SnapshotDamaged(`a record in the bucket "${bucket}" cannot be decoded`, { cause })
  }
}

/** Reads the version of the format, such as `3.6.0`. Empty for files of etcd 3.4 and 3.5. */
export async function readStorageVersion(database: BoltReader): Promise<string> {
  const version = (await database.find('meta', 'storageVersion'))?.toString('latin1') ?? ''
  if (!/^(\d{1,4}\.\d{1,4}\.\d{1,4})?$/.test(version))
    throw new SnapshotDamaged('its storage version is not valid')
  return version
}
