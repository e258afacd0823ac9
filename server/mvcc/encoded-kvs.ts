/**
 * Encodes the `kvs` of a RangeResponse while they are being read.
 *
 * Backend records are encoded KeyValues and are copied without decoding. The result is a
 * list of buffers, because a single growing buffer would be copied repeatedly.
 */

import { writeVarint } from '../../client/wire/codec.js'
import { EtcdStatus } from '../../client/wire/etcd-errors.js'
import { Status } from '../../client/wire/status.js'
import { RANGE_RESPONSE_BYTES_MAX } from '../config/limits.js'

/** Field 2 of RangeResponse, length-delimited. */
const TAG_KVS = 0x12
/** Upper bound on the size of the tag and the length. */
const HEADER_BYTES_MAX = 6
const FIRST_PIECE_BYTES = 4 * 1024
const PIECE_BYTES_MAX = 256 * 1024

/** The error for a response above {@link RANGE_RESPONSE_BYTES_MAX}. */
export const responseTooLarge = new EtcdStatus(
  Status.RESOURCE_EXHAUSTED,
  'conclave: the response is larger than 2 GiB; use a limit or RangeStream',
)

/** A growing list of encoded key-value pairs. */
export class EncodedKvs {
  readonly #bytesMax: number
  /** Full buffers, in order. */
  readonly #pieces: Uint8Array[] = []
  #piece = Buffer.allocUnsafe(FIRST_PIECE_BYTES)
  #used = 0
  #count = 0
  #bytes = 0

  /** @param bytesMax Upper bound on the total size. */
  constructor(bytesMax: number = RANGE_RESPONSE_BYTES_MAX) {
    this.#bytesMax = bytesMax
  }

  get count(): number {
    return this.#count
  }

  /** Appends an encoded KeyValue. @throws {RpcError} if the response would be too large. */
  add(record: Uint8Array): void {
    const { length } = record
    this.#bytes += HEADER_BYTES_MAX + length
    if (this.#bytes > this.#bytesMax) throw responseTooLarge.error()
    if (this.#used + HEADER_BYTES_MAX + length > this.#piece.length) this.#grow(length)
    const piece = this.#piece
    piece[this.#used] = TAG_KVS
    const at = writeVarint(piece, this.#used + 1, length)
    piece.set(record, at)
    this.#used = at + length
    this.#count++
  }

  /** Returns all buffers. Nothing can be added afterwards. */
  finish(): readonly Uint8Array[] {
    if (this.#used > 0) this.#pieces.push(this.#piece.subarray(0, this.#used))
    this.#used = 0
    return this.#pieces
  }

  #grow(length: number): void {
    if (this.#used > 0) this.#pieces.push(this.#piece.subarray(0, this.#used))
    const size = Math.min(PIECE_BYTES_MAX, 2 * this.#piece.length)
    this.#piece = Buffer.allocUnsafe(Math.max(size, length + HEADER_BYTES_MAX))
    this.#used = 0
  }
}
