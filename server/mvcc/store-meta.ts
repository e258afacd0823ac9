/**
 * Revisions that the store persists in the table `meta`.
 *
 * They are written in the same batch as the changes that they describe. They are never derived from
 * the data, because the newest version may have been compacted before a crash (etcd #17780).
 */

import { ConclaveError } from '../../client/errors.js'
import { allocate } from '../../client/wire/allocate.js'
import type { DatabaseReader } from '../host/database/database.js'
import type { Table } from '../storage/tables.js'

const META_TABLE: Table = 'meta'

/** Names of the persisted revisions. */
export type StoreMark =
  /** Revision of the last change. */
  | 'mvcc/revision'
  /** Compact revision: reads below it are rejected. */
  | 'mvcc/compact/scheduled'
  /** Compact revision of the last finished compaction. Never above the scheduled one. */
  | 'mvcc/compact/finished'

const TWO_32 = 0x1_0000_0000

/** Reads a revision. Returns undefined if it has never been written. */
export function readMark(reader: DatabaseReader, name: StoreMark): number | undefined {
  const bytes = reader.get(META_TABLE, name)
  if (!bytes) return undefined
  if (bytes.length !== 8)
    throw new ConclaveError('DATABASE_DAMAGED', `${name} has ${bytes.length} bytes`)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return view.getUint32(0) * TWO_32 + view.getUint32(4)
}

export function writeMark(
  backend: { put(table: string, key: string, value: Uint8Array): void },
  name: StoreMark,
  value: number,
): void {
  const bytes = allocate(8)
  bytes.writeUInt32BE(Math.floor(value / TWO_32), 0)
  bytes.writeUInt32BE(value % TWO_32, 4)
  backend.put(META_TABLE, name, bytes)
}
