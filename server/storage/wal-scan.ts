/**
 * Reads one segment and finds its valid end.
 *
 * Reading stops at the first invalid record. The rest of the file is either
 *
 *  - a torn tail: when the power fails during a write, any of the written sectors may reach the
 *    disk, even complete records after a gap. None of them was acknowledged, so they are dropped.
 *  - damage: the data was durable and has changed since.
 *
 * The `synced` field of each record says how much of the file was durable when the record was
 * written. The records of one append form a group. If any later header has a `synced` beyond the
 * start of the group with the invalid record, that group was durable, and is therefore damaged.
 *
 * Without such a header, only the last group can be invalid, and it counts as a torn tail. This is
 * wrong if the group had been synced and was damaged later. Closing the log prevents this case: it
 * adds another record after the last group.
 */

import { crc32c } from './crc32c.js'
import type { FileWindow } from './file-window.js'
import {
  RECORD_ALIGN_BYTES,
  RECORD_BYTES_MAX,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  readRecordHeader,
  recordBytes,
} from './wal-record.js'
import { SEGMENT_HEADER_BYTES } from './wal-segment.js'

/** A valid record. Its payload may be overwritten when the next record is read. */
export interface FoundRecord {
  readonly type: number
  readonly payload: Buffer
  readonly offset: number
}

/** The end of a segment. */
export interface SegmentEnd {
  /** End of the last complete group. */
  readonly end: number
  /** `crc` of the last record in that group. */
  readonly crc: number
  /** Offset up to which the file is known to be durable. */
  readonly synced: number
  /** Offset of the first invalid record: `end` or later. */
  readonly stopped: number
  /** Whether the data after `end` was durable, so that it is damage and not a torn tail. */
  readonly damaged: boolean
  /** Bytes after `end` up to the last one that is not zero: the remains of an interrupted write. */
  readonly tornBytes: number
}

/** Bytes per read while searching for headers after an invalid record. */
const SEARCH_BYTES = 256 * 1024
const ZEROS = Buffer.alloc(SEARCH_BYTES)

/** Passes the records of complete groups to `onRecord` and returns the end of the segment. */
export async function scanSegment(
  window: FileWindow,
  segmentCrc: number,
  onRecord: (record: FoundRecord) => void,
): Promise<SegmentEnd> {
  let end = SEGMENT_HEADER_BYTES
  let at = end
  let endCrc = segmentCrc
  let crc = segmentCrc
  let synced = 0
  let group: FoundRecord[] = []
  for (;;) {
    // Usually buffered. An await for each record would cost more than reading it.
    const head =
      window.getBuffered(at, RECORD_HEADER_BYTES) ?? (await window.view(at, RECORD_HEADER_BYTES))
    const header = checkHeader(head, at, window.size, segmentCrc, crc)
    if (header === undefined) break
    const from = at + RECORD_HEADER_BYTES
    const length = recordBytes(header.length) - RECORD_HEADER_BYTES
    const payload = checkPayload(
      window.getBuffered(from, length) ?? (await window.view(from, length)),
      header,
    )
    if (payload === undefined) break
    const record = { type: header.type, payload, offset: at }
    // The records of a group are held back until it is complete. Their payloads are copied, since
    // later reads replace the buffer.
    if (header.hasMore || group.length > 0) group.push({ ...record, payload: Buffer.from(payload) })
    else onRecord(record)
    synced = Math.max(synced, header.synced)
    crc = header.crc
    at += recordBytes(header.length)
    if (header.hasMore) continue
    for (const complete of group) onRecord(complete)
    group = []
    end = at
    endCrc = crc
  }
  const { damaged, lastWritten } = await inspectTail(window, at, end, segmentCrc)
  return { end, crc: endCrc, synced, stopped: at, damaged, tornBytes: lastWritten - end }
}

/**
 * Decodes the header at `at`. Returns undefined if it does not follow the record with CRC
 * `previous`.
 */
function checkHeader(
  bytes: Buffer,
  at: number,
  size: number,
  segmentCrc: number,
  previous: number,
): RecordHeader | undefined {
  if (bytes.length < RECORD_HEADER_BYTES) return undefined
  const header = readRecordHeader(bytes, 0, at, segmentCrc)
  if (header === undefined || header.previous !== previous) return undefined
  if (header.length > RECORD_BYTES_MAX) return undefined
  return at + recordBytes(header.length) <= size ? header : undefined
}

/** Returns the payload without padding. Returns undefined if it does not match its header. */
function checkPayload(bytes: Buffer, header: RecordHeader): Buffer | undefined {
  const { length, previous, crc } = header
  if (bytes.length < recordBytes(length) - RECORD_HEADER_BYTES) return undefined
  for (let pad = length; pad < bytes.length; pad++) if (bytes[pad] !== 0) return undefined
  const payload = bytes.subarray(0, length)
  return crc32c(payload, previous) === crc ? payload : undefined
}

/**
 * Searches the file from `from` for a header that proves that the file was durable beyond `end`, and
 * for the last byte that is not zero.
 */
async function inspectTail(
  window: FileWindow,
  from: number,
  end: number,
  segmentCrc: number,
): Promise<{ readonly damaged: boolean; readonly lastWritten: number }> {
  let lastWritten = from
  for (let at = from; at < window.size;) {
    const bytes = await window.view(at, SEARCH_BYTES)
    if (bytes.length === 0) break
    const isZero = bytes.equals(ZEROS.subarray(0, bytes.length))
    if (!isZero) {
      lastWritten = at + findLastWritten(bytes)
      if (hasLaterHeader(bytes, at, end, segmentCrc)) return { damaged: true, lastWritten }
    }
    // The next part starts with the headers that did not fit into this one.
    const isLast = at + bytes.length >= window.size
    at += isLast ? bytes.length : bytes.length - RECORD_HEADER_BYTES
  }
  return { damaged: false, lastWritten }
}

/** Returns the offset after the last byte that is not zero. */
function findLastWritten(bytes: Buffer): number {
  let at = bytes.length
  while (bytes[at - 1] === 0) at--
  return at
}

/** Whether `bytes`, read at `offset`, have a header written when data after `end` was durable. */
function hasLaterHeader(bytes: Buffer, offset: number, end: number, segmentCrc: number): boolean {
  for (let at = 0; at + RECORD_HEADER_BYTES <= bytes.length; at += RECORD_ALIGN_BYTES) {
    const header = readRecordHeader(bytes, at, offset + at, segmentCrc)
    if (header !== undefined && header.synced > end) return true
  }
  return false
}
