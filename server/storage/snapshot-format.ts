/**
 * The snapshot format, used both on disk and for transfers. Numbers are little-endian.
 *
 *   magic     8 bytes, the last one is the format version
 *   frame*    u32 length of body, u32 CRC-32C, body
 *
 *   body      u8 kind, then
 *     METADATA  SnapshotMetadata as protobuf                              first frame
 *     RECORDS   u8 length of table name, table name,
 *               records: u16 key length, u32 value length, key, value
 *     FOOTER    u64 number of records, u64 size of everything before this frame,
 *               u32 CRC of the previous frame                             last frame
 *
 * A frame's CRC covers its length and body, and is seeded with the CRC of the previous frame (for
 * the first frame, with that of the magic bytes). It therefore detects missing, duplicate and
 * reordered frames. The footer contains its own seed, so it can be verified on its own.
 */

import { ConclaveError } from '../../client/errors.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import { writeKey } from '../host/database/key.js'
import { crc32c } from './crc32c.js'

/** First bytes of a snapshot, with the format version. */
export const MAGIC: Uint8Array = Buffer.from('CNCLSNP\x01', 'latin1')

/** Size in bytes of the length and CRC fields that precede a body. */
export const FRAME_HEADER_BYTES = 8
/** Maximum frame size in bytes. Leaves room for the largest request that a server accepts. */
export const FRAME_BYTES_MAX = 256 * 2 ** 20
/** Size of the footer frame in bytes. */
export const FOOTER_BYTES: number = FRAME_HEADER_BYTES + 1 + 8 + 8 + 4
/** Size in bytes of the two length fields that precede a record's key and value. */
export const RECORD_HEADER_BYTES = 6

/** Kinds of frames. The first byte of a body is one of these. */
export const FrameKind = { METADATA: 1, RECORDS: 2, FOOTER: 3 } as const

/** A key and its value. */
export type SnapshotEntry = readonly [key: string, value: Uint8Array]

/** The snapshot is incomplete or damaged. */
export class SnapshotDamaged extends ConclaveError {
  override readonly name = 'SnapshotDamaged'
  declare readonly code: 'SNAPSHOT_DAMAGED'

  constructor(message: string, options?: ErrorOptions) {
    super('SNAPSHOT_DAMAGED', message, options)
  }
}

/** Computes the CRC of a frame. @param before CRC of the previous frame or of the magic bytes. */
export function frameCrc(frame: Uint8Array, before: number): number {
  return crc32c(frame.subarray(FRAME_HEADER_BYTES), crc32c(frame.subarray(0, 4), before))
}

/** Encodes the frames of one snapshot in order. */
export class SnapshotEncoder {
  #crc = crc32c(MAGIC)
  #bytes = MAGIC.length
  #records = 0

  /** Encodes the magic bytes and the metadata. */
  encodeMetadata(metadata: SnapshotMetadata): Uint8Array {
    const message = encodeBytes(SnapshotMetadata, metadata)
    const frame = newFrame(FrameKind.METADATA, message.length)
    frame.set(message, FRAME_HEADER_BYTES + 1)
    return Buffer.concat([MAGIC, this.#finishFrame(frame)])
  }

  /** Encodes entries of one table as a frame. */
  encodeRecords(table: string, entries: readonly SnapshotEntry[]): Uint8Array {
    let length = 1 + table.length
    for (const [key, value] of entries) length += RECORD_HEADER_BYTES + key.length + value.length
    const frame = newFrame(FrameKind.RECORDS, length)
    const view = new DataView(frame.buffer, frame.byteOffset, frame.length)
    let at = FRAME_HEADER_BYTES + 1
    at = frame.writeUInt8(table.length, at)
    at += frame.write(table, at, 'latin1')
    for (const [key, value] of entries) {
      view.setUint16(at, key.length, true)
      view.setUint32(at + 2, value.length, true)
      at = writeKey(frame, at + RECORD_HEADER_BYTES, key)
      frame.set(value, at)
      at += value.length
    }
    this.#records += entries.length
    return this.#finishFrame(frame)
  }

  /** Encodes the footer, which completes the snapshot. */
  encodeFooter(): Uint8Array {
    const frame = newFrame(FrameKind.FOOTER, FOOTER_BYTES - FRAME_HEADER_BYTES - 1)
    let at = frame.writeBigUInt64LE(BigInt(this.#records), FRAME_HEADER_BYTES + 1)
    at = frame.writeBigUInt64LE(BigInt(this.#bytes), at)
    frame.writeUInt32LE(this.#crc, at)
    return this.#finishFrame(frame)
  }

  #finishFrame(frame: Buffer): Buffer {
    const length = frame.length - FRAME_HEADER_BYTES
    if (frame.length > FRAME_BYTES_MAX) throw new Error(`a frame of ${length} bytes is too large`)
    frame.writeUInt32LE(length, 0)
    this.#crc = frameCrc(frame, this.#crc)
    frame.writeUInt32LE(this.#crc, 4)
    this.#bytes += frame.length
    return frame
  }
}

function newFrame(kind: number, length: number): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + 1 + length)
  frame[FRAME_HEADER_BYTES] = kind
  return frame
}
