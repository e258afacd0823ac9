/**
 * Encodes large messages. Unlike the writer of protobufjs, it does not copy the result when it is
 * finished.
 */

import { type Codec, type Init, varintSize, Writer, writeVarint } from './codec.js'

const VARINT_BYTES_MAX = 5

/** Encodes a message, with a constant amount of heap. */
export function encodeFlat<T>(codec: Codec<T>, message: Init<T>): Uint8Array {
  return codec.encode(message, new FlatWriter() as unknown as Writer).finish()
}

/** The methods of {@link Writer} that the generated codecs call. */
class FlatWriter {
  #buffer = Buffer.allocUnsafeSlow(64 * 1024)
  #length = 0
  /** Where the content of each open message starts. One byte before it is kept for its length. */
  readonly #starts: number[] = []

  uint32(value: number): this {
    this.#reserve(VARINT_BYTES_MAX)
    this.#length = writeVarint(this.#buffer, this.#length, value >>> 0)
    return this
  }

  bool(value: boolean): this {
    return this.uint32(value ? 1 : 0)
  }

  int32(value: number): this {
    return this.#append(Writer.create().int32(value).finish())
  }

  int64(value: number): this {
    return this.#append(Writer.create().int64(value).finish())
  }

  uint64(value: number): this {
    return this.#append(Writer.create().uint64(value).finish())
  }

  string(value: string): this {
    return this.#append(Writer.create().string(value).finish())
  }

  bytes(value: Uint8Array): this {
    return this.uint32(value.length).#append(value)
  }

  fork(): this {
    this.#reserve(1)
    this.#starts.push(++this.#length)
    return this
  }

  ldelim(): this {
    const start = this.#starts.pop()!
    const size = this.#length - start
    const extra = varintSize(size) - 1
    this.#reserve(extra)
    if (extra > 0) this.#buffer.copyWithin(start + extra, start, this.#length)
    this.#length += extra
    writeVarint(this.#buffer, start - 1, size)
    return this
  }

  finish(): Uint8Array {
    return this.#buffer.subarray(0, this.#length)
  }

  #append(bytes: Uint8Array): this {
    this.#reserve(bytes.length)
    this.#buffer.set(bytes, this.#length)
    this.#length += bytes.length
    return this
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#buffer.length) return
    const larger = Buffer.allocUnsafeSlow(Math.ceil(1.5 * (this.#length + bytes)))
    this.#buffer.copy(larger, 0, 0, this.#length)
    this.#buffer = larger
  }
}
