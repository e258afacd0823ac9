/** Decodes a snapshot from chunks of any size. */

import { InvalidMessage } from '../../client/wire/codec.js'
import { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import { readKey } from '../host/database/key.js'
import { crc32c } from './crc32c.js'
import type { SnapshotEntry } from './snapshot-format.js'
import {
  FOOTER_BYTES,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameKind,
  frameCrc,
  MAGIC,
  RECORD_HEADER_BYTES,
  SnapshotDamaged,
} from './snapshot-format.js'

/** Receives the decoded parts of a snapshot in order. */
export interface SnapshotSink {
  onMetadata(metadata: SnapshotMetadata): void
  /**
   * The values share memory with the chunks that were passed to the decoder. Without this method,
   * records are only verified.
   */
  onRecords?(table: string, entries: SnapshotEntry[]): void
}

/** The part of the snapshot that the decoder expects next. */
type DecoderState = 'magic' | 'metadata' | 'records' | 'end'

/**
 * Decodes one snapshot. Verifies the CRC of each frame before use, and buffers at most one frame.
 */
export class SnapshotDecoder {
  readonly #sink: SnapshotSink
  #state: DecoderState = 'magic'
  /** Chunks that have not been decoded yet. Between calls, they contain less than one frame. */
  #pending: Uint8Array[] = []
  #pendingBytes = 0
  #crc = crc32c(MAGIC)
  #bytes = MAGIC.length
  #records = 0

  constructor(sink: SnapshotSink) {
    this.#sink = sink
  }

  /** Whether the whole snapshot has been decoded and verified. */
  get isFinished(): boolean {
    return this.#state === 'end'
  }

  /** Number of bytes kept until their frame is complete. */
  get bufferedBytes(): number {
    return this.#pendingBytes
  }

  /**
   * Decodes a chunk.
   *
   * @param chunk must not be changed afterwards.
   * @param options `isVerified`: another decoder has accepted all chunks up to and including this
   *   one, so no CRC is computed.
   * @throws {SnapshotDamaged} if the snapshot is damaged. The decoder must not be used afterwards.
   */
  feed(chunk: Uint8Array, { isVerified = false } = {}): void {
    if (chunk.length === 0) return
    if (this.#state === 'end') throw new SnapshotDamaged('The snapshot has data after its end')
    this.#pending.push(chunk)
    this.#pendingBytes += chunk.length
    for (;;) {
      const needed = this.#neededBytes()
      if (needed === 0 || this.#pendingBytes < needed) return
      const bytes = this.#take(needed)
      if (this.#state === 'magic') this.#checkMagic(bytes)
      else this.#decodeFrame(bytes, isVerified)
    }
  }

  /** Checks that the snapshot is complete. @throws {SnapshotDamaged} */
  end(): void {
    if (!this.isFinished)
      throw new SnapshotDamaged(`The snapshot ends early, after ${this.#bytes} valid bytes`)
  }

  /** Returns the size of the next part, or of its header if the size is not known yet. */
  #neededBytes(): number {
    if (this.#state === 'magic') return MAGIC.length
    if (this.#state === 'end') {
      if (this.#pendingBytes > 0) throw new SnapshotDamaged('The snapshot has data after its end')
      return 0
    }
    if (this.#pendingBytes < FRAME_HEADER_BYTES) return FRAME_HEADER_BYTES
    const first = this.#join(FRAME_HEADER_BYTES)
    const length = toDataView(first).getUint32(0, true) + FRAME_HEADER_BYTES
    if (length > FRAME_BYTES_MAX || length === FRAME_HEADER_BYTES)
      throw this.#createDamagedError(`an invalid frame size of ${length} bytes`)
    return length
  }

  /** Joins chunks until the first one has at least `bytes` bytes. Returns it. */
  #join(bytes: number): Uint8Array {
    const first = this.#pending[0]!
    if (first.length >= bytes) return first
    const joined = Buffer.concat(this.#pending)
    this.#pending = [joined]
    return joined
  }

  #take(bytes: number): Uint8Array {
    const first = this.#join(bytes)
    this.#pendingBytes -= bytes
    if (first.length === bytes) this.#pending.shift()
    else this.#pending[0] = first.subarray(bytes)
    return first.subarray(0, bytes)
  }

  #checkMagic(bytes: Uint8Array): void {
    if (Buffer.compare(bytes.subarray(0, 7), MAGIC.subarray(0, 7)) !== 0)
      throw new SnapshotDamaged('This is not a snapshot: the magic bytes are missing')
    if (bytes[7] !== MAGIC[7])
      throw new SnapshotDamaged(
        `The snapshot has format version ${bytes[7]}; this release reads version ${MAGIC[7]}`,
      )
    this.#state = 'metadata'
  }

  #decodeFrame(frame: Uint8Array, isVerified: boolean): void {
    const view = toDataView(frame)
    const before = this.#crc
    this.#crc = isVerified ? view.getUint32(4, true) : frameCrc(frame, before)
    if (view.getUint32(4, true) !== this.#crc)
      throw this.#createDamagedError('an incorrect checksum')
    const kind = frame[FRAME_HEADER_BYTES]
    if (this.#state === 'metadata' && kind === FrameKind.METADATA) {
      this.#sink.onMetadata(decodeMetadata(frame))
      this.#state = 'records'
    } else if (this.#state === 'records' && kind === FrameKind.RECORDS) {
      this.#decodeRecords(frame, view)
    } else if (this.#state === 'records' && kind === FrameKind.FOOTER) {
      const footer = readFooter(frame)
      if (footer.records !== this.#records || footer.bytes !== this.#bytes || footer.crc !== before)
        throw this.#createDamagedError('a footer that does not match the data')
      this.#state = 'end'
    } else {
      throw this.#createDamagedError(`an unexpected frame of kind ${kind}`)
    }
    this.#bytes += frame.length
  }

  #decodeRecords(frame: Uint8Array, view: DataView): void {
    const { buffer, byteOffset } = frame
    let at = FRAME_HEADER_BYTES + 2
    const nameLength = frame[FRAME_HEADER_BYTES + 1] ?? 0
    if (at + nameLength > frame.length) throw this.#createDamagedError('an incomplete table name')
    const table = readKey(frame, at, at + nameLength)
    at += nameLength
    const entries: SnapshotEntry[] = []
    const isDecoded = this.#sink.onRecords !== undefined
    while (at < frame.length) {
      if (at + RECORD_HEADER_BYTES > frame.length)
        throw this.#createDamagedError('an incomplete record')
      const keyEnd = at + RECORD_HEADER_BYTES + view.getUint16(at, true)
      const end = keyEnd + view.getUint32(at + 2, true)
      if (end > frame.length) throw this.#createDamagedError('an incomplete record')
      if (isDecoded) {
        const value = new Uint8Array(buffer, byteOffset + keyEnd, end - keyEnd)
        entries.push([readKey(frame, at + RECORD_HEADER_BYTES, keyEnd), value])
      }
      this.#records++
      at = end
    }
    this.#sink.onRecords?.(table, entries)
  }

  #createDamagedError(damage: string): SnapshotDamaged {
    return new SnapshotDamaged(`The snapshot is damaged: ${damage} at byte ${this.#bytes}`)
  }
}

function decodeMetadata(frame: Uint8Array): SnapshotMetadata {
  try {
    return SnapshotMetadata.decode(frame.subarray(FRAME_HEADER_BYTES + 1))
  } catch (cause) {
    if (!(cause instanceof InvalidMessage)) throw cause
    throw new SnapshotDamaged('The metadata of the snapshot is invalid', { cause })
  }
}

interface Footer {
  readonly records: number
  /** Number of bytes before the footer. */
  readonly bytes: number
  /** CRC of the frame before the footer. */
  readonly crc: number
}

/**
 * Decodes a footer and verifies its own checksum.
 *
 * @throws {SnapshotDamaged} if the frame is not a valid footer.
 */
export function readFooter(frame: Uint8Array): Footer {
  const view = toDataView(frame)
  if (frame.length === FOOTER_BYTES && frame[FRAME_HEADER_BYTES] === FrameKind.FOOTER) {
    const at = FRAME_HEADER_BYTES + 1
    const crc = view.getUint32(at + 16, true)
    const records = Number(view.getBigUint64(at, true))
    const bytes = Number(view.getBigUint64(at + 8, true))
    if (view.getUint32(4, true) === frameCrc(frame, crc)) return { records, bytes, crc }
  }
  throw new SnapshotDamaged('The snapshot does not end with a footer')
}

function toDataView(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
