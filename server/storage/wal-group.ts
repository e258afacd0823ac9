/**
 * Record groups: all records of one append, which are kept or lost together.
 *
 * Order within a group: snapshot marker (the database covers all entries up to its index),
 * entries, hard state. An incomplete group is dropped after a crash, so the log never contains a
 * commit index beyond its entries.
 */

import { encodeBytes } from '../../client/wire/codec.js'
import {
  type Entry,
  type EntryType,
  HardState,
  SnapshotMetadata,
} from '../../client/wire/generated/raft.js'
import type { RecordWriter } from './wal-record.js'
import { RecordType, readUint53, recordBytes, writeUint32, writeUint53 } from './wal-record.js'

const NO_PAYLOAD = new Uint8Array(0)
const ENTRY_PREFIX_BYTES = 20

/** Estimated size in bytes of a hard state and a snapshot marker. */
const STATE_BYTES = 512

/** The content of one append. */
export interface RecordGroup {
  readonly snapshot?: SnapshotMetadata | undefined
  /** Whether the snapshot came from another member and therefore replaces all earlier entries. */
  readonly replaces?: boolean
  readonly entries?: readonly Entry[] | undefined
  readonly hardState?: HardState | undefined
  /** Whether to end the group with a record that marks the log as closed. */
  readonly closed?: boolean
}

/** Estimates the size of a group on disk, in bytes. Used to limit the size of a batch. */
export function estimateGroupBytes(group: RecordGroup): number {
  let bytes = STATE_BYTES
  for (const entry of group.entries ?? [])
    bytes += recordBytes(ENTRY_PREFIX_BYTES + entry.data.length)
  return bytes
}

/** Whether the group has no records. */
export function isEmptyGroup({ snapshot, entries, hardState, closed }: RecordGroup): boolean {
  return !snapshot && !entries?.length && !hardState && !closed
}

/** Writes the records of a group. */
export function writeGroup(writer: RecordWriter, group: RecordGroup): void {
  const { snapshot, entries = [], hardState, closed } = group
  let remaining = entries.length + (snapshot ? 1 : 0) + (hardState ? 1 : 0) + (closed ? 1 : 0)
  if (snapshot) writer.add(RecordType.SNAPSHOT, --remaining > 0, encodeSnapshot(group))
  for (const entry of entries)
    writer.add(RecordType.ENTRY, --remaining > 0, encodeEntryPrefix(entry), entry.data)
  if (hardState)
    writer.add(RecordType.HARD_STATE, --remaining > 0, encodeBytes(HardState, hardState))
  if (closed) writer.add(RecordType.CLOSED, --remaining > 0, NO_PAYLOAD)
}

function encodeSnapshot(group: RecordGroup): Uint8Array {
  const message = encodeBytes(SnapshotMetadata, group.snapshot!)
  const payload = new Uint8Array(1 + message.length)
  payload[0] = group.replaces ? 1 : 0
  payload.set(message, 1)
  return payload
}

/** Decodes the payload of a SNAPSHOT record. @throws {InvalidMessage} */
export function decodeSnapshot(payload: Buffer): { snapshot: SnapshotMetadata; replaces: boolean } {
  return { snapshot: SnapshotMetadata.decode(payload.subarray(1)), replaces: payload[0] === 1 }
}

/** Reused for all entries: `RecordWriter` copies it. */
const prefix = Buffer.alloc(ENTRY_PREFIX_BYTES)

function encodeEntryPrefix(entry: Entry): Uint8Array {
  writeUint53(prefix, entry.index, 0)
  writeUint53(prefix, entry.term, 8)
  writeUint32(prefix, entry.type, 16)
  return prefix
}

/**
 * Decodes the payload of an ENTRY record and copies its data. Returns undefined if it is too short.
 */
export function decodeEntry(payload: Buffer): Entry | undefined {
  if (payload.length < ENTRY_PREFIX_BYTES) return undefined
  return {
    index: readUint53(payload, 0),
    term: readUint53(payload, 8),
    type: payload.readUInt32LE(16) as EntryType,
    data: new Uint8Array(payload.subarray(ENTRY_PREFIX_BYTES)),
  }
}
