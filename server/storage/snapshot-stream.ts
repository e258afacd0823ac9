/** Encodes the database as a snapshot, in chunks. */

import type { Clock } from '../../client/host/clock.js'
import type { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { DatabaseReader } from '../host/database/database.js'
import type { SnapshotEntry } from './snapshot-format.js'
import { FRAME_HEADER_BYTES, RECORD_HEADER_BYTES, SnapshotEncoder } from './snapshot-format.js'

/** Maximum chunk size in bytes. */
export const CHUNK_BYTES_MAX: number = 64 * 1024

/**
 * Encodes a snapshot of the database.
 *
 * Reads more entries only when the consumer asks for the next chunk, and yields to the event
 * loop between chunks.
 *
 * @param snapshot must stay open until the last chunk has been read. The caller closes it.
 * @param tables names of all tables, in the order in which the snapshot will contain them.
 */
export async function* streamSnapshot(
  snapshot: DatabaseReader,
  tables: readonly string[],
  metadata: SnapshotMetadata,
  clock: Clock,
): AsyncGenerator<Uint8Array, void, undefined> {
  const encoder = new SnapshotEncoder()
  yield* splitIntoChunks(encoder.encodeMetadata(metadata))
  for (const table of tables) {
    let from: string | undefined = ''
    while (from !== undefined) {
      const { entries, next } = readRecordRun(snapshot, table, from)
      if (entries.length > 0) yield* splitIntoChunks(encoder.encodeRecords(table, entries))
      from = next
      await new Promise<void>((resolve) => clock.soon(resolve))
    }
  }
  yield encoder.encodeFooter()
}

interface RecordRun {
  readonly entries: SnapshotEntry[]
  /** The key at which the next run starts. Undefined if the table has no more entries. */
  readonly next: string | undefined
}

/** Reads as many entries as fit into one chunk, or a single entry if it is larger than a chunk. */
function readRecordRun(snapshot: DatabaseReader, table: string, from: string): RecordRun {
  const entries: SnapshotEntry[] = []
  let bytes = FRAME_HEADER_BYTES + 2 + table.length
  for (const entry of snapshot.entries(table, { from })) {
    bytes += RECORD_HEADER_BYTES + entry[0].length + entry[1].length
    if (bytes > CHUNK_BYTES_MAX && entries.length > 0) return { entries, next: entry[0] }
    entries.push(entry)
  }
  return { entries, next: undefined }
}

function* splitIntoChunks(frame: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < frame.length; at += CHUNK_BYTES_MAX)
    yield frame.subarray(at, at + CHUNK_BYTES_MAX)
}
