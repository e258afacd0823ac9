/** Encodes the database as a snapshot, in chunks. */

import { type Clock, nextTurn } from '../../client/host/clock.js'
import type { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { DatabaseReader } from '../host/database/database.js'
import { FRAME_HEADER_BYTES, RECORD_HEADER_BYTES, SnapshotEncoder } from './snapshot-format.js'
import { TableScan } from './table-scan.js'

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
    const scan = new TableScan(snapshot, [table], {
      records: Number.POSITIVE_INFINITY,
      bytes: CHUNK_BYTES_MAX - (FRAME_HEADER_BYTES + 2 + table.length),
      recordOverheadBytes: RECORD_HEADER_BYTES,
    })
    while (!scan.isDone) {
      const entries = scan.readSlice()
      if (entries.length > 0) yield* splitIntoChunks(encoder.encodeRecords(table, entries))
      await nextTurn(clock)
    }
  }
  yield encoder.encodeFooter()
}

function* splitIntoChunks(frame: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < frame.length; at += CHUNK_BYTES_MAX)
    yield frame.subarray(at, at + CHUNK_BYTES_MAX)
}
