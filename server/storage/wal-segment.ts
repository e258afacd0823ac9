/**
 * Segments, the files of the log. Each has a header of 64 bytes, a group with the current snapshot
 * marker and hard state (so that older segments can be removed), and then the appended records.
 * Numbers are little-endian.
 *
 *      0  "conclwal"        8  u32  format version, 1       12  u32  0
 *     16  u64  sequence: 1, 2, 3, ...                       24  u64  index of the next entry
 *     32  u64  cluster id                                   40  u64  member id
 *     48  u64  size of the previous segment                 56  u32  CRC of its last record
 *     60  u32  CRC-32C of bytes 0 to 60
 *
 * A segment is created under a temporary name once the previous one has been synced to its end. It
 * is renamed after its start has been synced. A crash therefore never leaves a segment with an
 * invalid start, and only the last segment can have an invalid end.
 */

import { join } from 'node:path'
import type { HardState, SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { Disk, File } from '../host/disk/disk.js'
import { crc32c } from './crc32c.js'
import { writeGroup } from './wal-group.js'
import { RecordWriter, readUint53, writeUint53 } from './wal-record.js'

/** Size of a segment's header in bytes. */
export const SEGMENT_HEADER_BYTES = 64

/** Suffix of an incomplete segment. It is removed when the log is opened. */
export const UNFINISHED_SUFFIX = '.unfinished'

/** Initial size in bytes of the buffer for a segment's first group. */
const STATE_BYTES = 1024

const MAGIC = 'conclwal'
const VERSION = 1
const SEGMENT_NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.log$/

/** The header of a segment. */
export interface SegmentHeader {
  readonly sequence: number
  /** Index of the next entry when the segment was created. */
  readonly nextIndex: number
  readonly clusterId: bigint
  readonly memberId: bigint
  /** Size of the previous segment; 0 for the first. */
  readonly previousBytes: number
  /** CRC of the last record of the previous segment; 0 for the first. */
  readonly previousCrc: number
}

/** A segment of the log on disk. */
export interface Segment {
  readonly sequence: number
  readonly name: string
  /** Highest index of an entry in this segment. */
  indexMax: number
}

/** The last segment, open for writing. */
export interface OpenSegment {
  readonly file: File
  readonly segment: Segment
  /** CRC of the segment's header. */
  readonly segmentCrc: number
  /** Offset of the next record. */
  readonly end: number
  /** CRC of the last record. */
  readonly crc: number
}

/** Returns the file name of a segment. Names sort in the order of segments. */
export function segmentName(sequence: number, nextIndex: number): string {
  const hex = (value: number) => value.toString(16).padStart(16, '0')
  return `${hex(sequence)}-${hex(nextIndex)}.log`
}

/** Returns the sequence number in a segment's name, or undefined for any other name. */
export function segmentSequence(name: string): number | undefined {
  const match = SEGMENT_NAME.exec(name)
  return match === null ? undefined : Number.parseInt(match[1]!, 16)
}

/** Lists the names of all segments in order. Returns none if the directory does not exist. */
export async function listSegments(disk: Disk, directory: string): Promise<string[]> {
  try {
    const names = await disk.list(directory)
    return names.filter((name) => segmentSequence(name) !== undefined)
  } catch (error) {
    if ((error as { code?: unknown }).code === 'ENOENT') return []
    throw error
  }
}

/** Removes incomplete segments left behind by a crash. */
export async function removeUnfinishedSegments(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.list(directory))
    if (name.endsWith(UNFINISHED_SUFFIX)) await disk.remove(join(directory, name))
}

/** Decodes a segment's header. If it is invalid, returns the reason for a `WalDamaged` error. */
export function decodeSegmentHeader(
  bytes: Buffer,
): { header: SegmentHeader; crc: number } | string {
  if (bytes.length < SEGMENT_HEADER_BYTES) return 'is shorter than a segment header'
  if (bytes.toString('latin1', 0, 8) !== MAGIC) return 'is not a segment of a conclave log'
  const crc = bytes.readUInt32LE(60)
  if (crc !== crc32c(bytes, 0, 0, 60)) return 'has an invalid header'
  const version = bytes.readUInt32LE(8)
  if (version !== VERSION)
    return `has format version ${version}; this release reads version ${VERSION}`
  const header: SegmentHeader = {
    sequence: readUint53(bytes, 16),
    nextIndex: readUint53(bytes, 24),
    clusterId: bytes.readBigUInt64LE(32),
    memberId: bytes.readBigUInt64LE(40),
    previousBytes: readUint53(bytes, 48),
    previousCrc: bytes.readUInt32LE(56),
  }
  return { header, crc }
}

function encodeSegmentHeader(header: SegmentHeader): Buffer {
  const bytes = Buffer.alloc(SEGMENT_HEADER_BYTES)
  bytes.write(MAGIC, 0, 'latin1')
  bytes.writeUInt32LE(VERSION, 8)
  writeUint53(bytes, header.sequence, 16)
  writeUint53(bytes, header.nextIndex, 24)
  bytes.writeBigUInt64LE(header.clusterId, 32)
  bytes.writeBigUInt64LE(header.memberId, 40)
  writeUint53(bytes, header.previousBytes, 48)
  bytes.writeUInt32LE(header.previousCrc, 56)
  bytes.writeUInt32LE(crc32c(bytes, 0, 0, 60), 60)
  return bytes
}

/** Creates a segment. It is durable when the promise resolves. */
export async function createSegment(
  disk: Disk,
  directory: string,
  header: SegmentHeader,
  state: { readonly snapshot: SnapshotMetadata; readonly hardState: HardState },
): Promise<OpenSegment> {
  const name = segmentName(header.sequence, header.nextIndex)
  const start = encodeSegmentHeader(header)
  const segmentCrc = start.readUInt32LE(60)
  const block = Buffer.allocUnsafe(STATE_BYTES)
  const writer = new RecordWriter(segmentCrc, SEGMENT_HEADER_BYTES, segmentCrc, 0, block)
  writeGroup(writer, state)
  const path = join(directory, name)
  const file = await disk.open(path + UNFINISHED_SUFFIX, 'create')
  try {
    await file.writeAt(0, [start, ...writer.finish()])
    await file.sync()
    await disk.rename(path + UNFINISHED_SUFFIX, path)
    await disk.syncDirectory(directory)
  } catch (error) {
    await file.close().catch(() => {})
    throw error
  }
  const segment = { sequence: header.sequence, name, indexMax: 0 }
  return { file, segment, segmentCrc, end: writer.offset, crc: writer.previous }
}
