/**
 * Log records: a header of 32 bytes, the payload, and padding to a multiple of 8. Numbers are
 * little-endian.
 *
 *      0  u16  0xc01a
 *      2  u8   type
 *      3  u8   1 if more records of the same append follow, else 0
 *      4  u32  payload bytes
 *      8  u32  `previous`: `crc` of the previous record, or of the segment header
 *     12  u32  `crc`: CRC-32C of the payload, seeded with `previous`
 *     16  u64  `synced`: offset up to which the file was durable when this record was written
 *     24  u32  offset of this record in its file, modulo 2^32
 *     28  u32  CRC-32C of bytes 0 to 28, seeded with the CRC of the segment header
 *
 * `crc` and `previous` verify the payload, and that the record follows the one before it. The last
 * two fields verify the header on its own, even after a damaged record: they do not match if the
 * record is stale or was copied from elsewhere. The `synced` field of a later record shows whether
 * a damaged record had been durable (wal-scan.ts).
 */

import { crc32c } from './crc32c.js'

/** Size of a record's header in bytes. */
export const RECORD_HEADER_BYTES = 32

/** Alignment of records in bytes. */
export const RECORD_ALIGN_BYTES = 8

/** Maximum payload size in bytes. Each payload is read into memory as a whole. */
export const RECORD_BYTES_MAX = 256 * 1024 * 1024

const MAGIC = 0xc01a
const TWO_32 = 0x1_0000_0000

/**
 * Data of up to this many bytes is copied to the buffer that holds its header. Larger data is
 * written from its own buffer.
 */
const COPY_BYTES_MAX = 2048

/** Size in bytes of the buffers for headers and small payloads. */
export const BLOCK_BYTES = 64 * 1024

/** Payload types. */
export const RecordType = {
  /** 20 bytes with index, term and entry type, then the entry's data. */
  ENTRY: 1,
  /** A `HardState` message. */
  HARD_STATE: 2,
  /** One byte (1 if the snapshot replaces the log before it), then a `SnapshotMetadata` message. */
  SNAPSHOT: 3,
  /** Empty. Written when the log is closed: all data before it is durable. */
  CLOSED: 4,
} as const
/** A value of {@link RecordType}. */
export type RecordType = (typeof RecordType)[keyof typeof RecordType]

/** A valid record header. */
export interface RecordHeader {
  readonly type: number
  /** Whether the next record belongs to the same append. */
  readonly hasMore: boolean
  /** Payload bytes. */
  readonly length: number
  readonly previous: number
  readonly crc: number
  /** Offset up to which the file was durable when this record was written. */
  readonly synced: number
}

/** Returns the size on disk of a record whose payload has this length. */
export function recordBytes(length: number): number {
  return align(RECORD_HEADER_BYTES + length)
}

function align(length: number): number {
  return Math.ceil(length / RECORD_ALIGN_BYTES) * RECORD_ALIGN_BYTES
}

/** Writes an integer below 2^53 as eight bytes. */
export function writeUint53(bytes: Buffer, value: number, at: number): void {
  writeUint32(bytes, value, at)
  writeUint32(bytes, value / TWO_32, at + 4)
}

/** Writes the low 32 bits of a number. Faster than `writeUInt32LE`, which checks its arguments. */
export function writeUint32(bytes: Buffer, value: number, at: number): void {
  const bits = value >>> 0
  bytes[at] = bits
  bytes[at + 1] = bits >>> 8
  bytes[at + 2] = bits >>> 16
  bytes[at + 3] = bits >>> 24
}

/** Reads an integer written by {@link writeUint53}. */
export function readUint53(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * TWO_32
}

/**
 * Decodes the header at `at` in `bytes`. Returns undefined if it is invalid at this position.
 *
 * @param offset position of the header in the file.
 * @param segmentCrc CRC of the segment's header.
 */
export function readRecordHeader(
  bytes: Buffer,
  at: number,
  offset: number,
  segmentCrc: number,
): RecordHeader | undefined {
  if (bytes.readUInt16LE(at) !== MAGIC) return undefined
  if (bytes.readUInt32LE(at + 24) !== offset % TWO_32) return undefined
  if (bytes.readUInt32LE(at + 28) !== crc32c(bytes, segmentCrc, at, at + 28)) return undefined
  return {
    type: bytes[at + 2]!,
    hasMore: bytes[at + 3] === 1,
    length: bytes.readUInt32LE(at + 4),
    previous: bytes.readUInt32LE(at + 8),
    crc: bytes.readUInt32LE(at + 12),
    synced: readUint53(bytes, at + 16),
  }
}

/** Encodes the records of one batch for a single vectored write. */
export class RecordWriter {
  readonly #segmentCrc: number
  readonly #synced: number
  readonly #chunks: Uint8Array[] = []
  #block: Buffer
  /** Start of the bytes in the block that are not in `#chunks` yet. */
  #from = 0
  #at = 0
  #offset: number
  #previous: number

  /**
   * @param segmentCrc CRC of the segment's header.
   * @param offset position of the first record in the file.
   * @param previous `crc` of the record before it.
   * @param synced offset up to which the file is durable.
   * @param block buffer for the first records. It can be reused after the write.
   */
  constructor(
    segmentCrc: number,
    offset: number,
    previous: number,
    synced: number,
    block: Buffer = Buffer.allocUnsafe(0),
  ) {
    this.#block = block
    this.#segmentCrc = segmentCrc
    this.#offset = offset
    this.#previous = previous
    this.#synced = synced
  }

  /** Position of the next record in the file. */
  get offset(): number {
    return this.#offset
  }

  /** `crc` of the last record. */
  get previous(): number {
    return this.#previous
  }

  /**
   * Adds a record whose payload is `prefix` followed by `data`. `data` must not be changed until it
   * has been written.
   */
  add(type: RecordType, more: boolean, prefix: Uint8Array, data?: Uint8Array): void {
    const length = prefix.length + (data?.length ?? 0)
    if (length > RECORD_BYTES_MAX)
      throw new RangeError(`a log record of ${length} bytes exceeds ${RECORD_BYTES_MAX}`)
    const separate = data !== undefined && data.length > COPY_BYTES_MAX
    const end = recordBytes(length)
    this.#reserve(separate ? end - data.length : end)
    let crc = crc32c(prefix, this.#previous)
    if (data !== undefined) crc = crc32c(data, crc)
    this.#header(type, more, length, crc)
    this.#copy(prefix)
    if (data !== undefined) {
      if (separate) {
        this.#flush()
        this.#chunks.push(data)
      } else this.#copy(data)
    }
    const padding = end - RECORD_HEADER_BYTES - length
    for (let i = 0; i < padding; i++) this.#block[this.#at++] = 0
    this.#offset += end
    this.#previous = crc
  }

  /** Returns the encoded records. */
  finish(): Uint8Array[] {
    this.#flush()
    return this.#chunks
  }

  #header(type: RecordType, more: boolean, length: number, crc: number): void {
    const block = this.#block
    const at = this.#at
    writeUint32(block, MAGIC | (type << 16) | (more ? 1 << 24 : 0), at)
    writeUint32(block, length, at + 4)
    writeUint32(block, this.#previous, at + 8)
    writeUint32(block, crc, at + 12)
    writeUint53(block, this.#synced, at + 16)
    writeUint32(block, this.#offset, at + 24)
    writeUint32(block, crc32c(block, this.#segmentCrc, at, at + 28), at + 28)
    this.#at += RECORD_HEADER_BYTES
  }

  #reserve(length: number): void {
    if (this.#block.length - this.#at >= length) return
    this.#flush()
    this.#block = Buffer.allocUnsafe(Math.max(BLOCK_BYTES, length))
    this.#from = 0
    this.#at = 0
  }

  #copy(bytes: Uint8Array): void {
    this.#block.set(bytes, this.#at)
    this.#at += bytes.length
  }

  #flush(): void {
    if (this.#at > this.#from) this.#chunks.push(this.#block.subarray(this.#from, this.#at))
    this.#from = this.#at
  }
}
