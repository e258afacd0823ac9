/**
 * Joins gRPC messages that arrive in several DATA frames, and splits frames with several messages.
 */

import { gunzipSync, inflateSync } from 'node:zlib'
import { RpcError, Status } from '../../../../client/wire/status.js'
import { MESSAGE_PREFIX_BYTES } from './frame-writer.js'

const FIRST_BUFFER_BYTES = 4096

/**
 * Reads the length of a message from its prefix.
 *
 * @throws {RpcError} `RESOURCE_EXHAUSTED` if it exceeds `bytesMax`.
 */
export function readMessageLength(bytes: Uint8Array, at: number, bytesMax: number): number {
  const length =
    bytes[at + 1]! * 0x1_00_00_00 +
    ((bytes[at + 2]! << 16) | (bytes[at + 3]! << 8) | bytes[at + 4]!)
  if (length > bytesMax) throw messageTooLarge(length, bytesMax)
  return length
}

/** Whether the message with this prefix is compressed. */
export function isCompressed(bytes: Uint8Array, at: number): boolean {
  return bytes[at] !== 0
}

/**
 * Decompresses a message.
 *
 * @param encoding the `grpc-encoding` of the call.
 * @param bytesMax limit for the result, which protects against decompression bombs.
 * @throws {RpcError} `UNIMPLEMENTED` for an unknown encoding, `RESOURCE_EXHAUSTED`, `INTERNAL`.
 */
export function decompress(bytes: Buffer, encoding: string | undefined, bytesMax: number): Buffer {
  const run = encoding === 'gzip' ? gunzipSync : encoding === 'deflate' ? inflateSync : undefined
  if (run === undefined) {
    const details = `grpc: Decompressor is not installed for grpc-encoding "${encoding ?? ''}"`
    throw new RpcError(Status.UNIMPLEMENTED, details)
  }
  try {
    return run(bytes, { maxOutputLength: bytesMax })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE')
      throw messageTooLarge(undefined, bytesMax)
    const details = `grpc: failed to decompress the received message: ${(error as Error).message}`
    throw new RpcError(Status.INTERNAL, details)
  }
}

/** Creates the error for a message that is too large. @param length undefined if compressed. */
export function messageTooLarge(length: number | undefined, bytesMax: number): RpcError {
  const details =
    length === undefined
      ? `grpc: received message after decompression larger than max ${bytesMax}`
      : `grpc: received message larger than max (${length} vs. ${bytesMax})`
  return new RpcError(Status.RESOURCE_EXHAUSTED, details)
}

/**
 * Collects the incomplete message of one call. Allocates memory for the bytes that have arrived,
 * not for the length that the prefix announces.
 */
export class MessageAssembler {
  readonly #bytesMax: number
  #buffer: Buffer = Buffer.allocUnsafe(FIRST_BUFFER_BYTES)
  #filled = 0
  /** Size in bytes of the message and its prefix; undefined until the prefix is complete. */
  #total: number | undefined
  /**
   * Bytes that count against the connection's limit. Differs from `bufferedBytes` if the call ends
   * in the middle of a frame.
   */
  countedBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Bytes of the incomplete message, including its prefix. */
  get bufferedBytes(): number {
    return this.#filled
  }

  /**
   * Adds the payload of a frame.
   *
   * @param onMessage receives each complete message with its prefix.
   * @throws {RpcError} `RESOURCE_EXHAUSTED` if a message is too large.
   */
  add(payload: Buffer, onMessage: (message: Buffer) => void): void {
    let at = 0
    while (at < payload.length) {
      const missing = (this.#total ?? MESSAGE_PREFIX_BYTES) - this.#filled
      const count = Math.min(missing, payload.length - at)
      this.#append(payload, at, count)
      at += count
      if (count < missing) return
      this.#total ??= MESSAGE_PREFIX_BYTES + readMessageLength(this.#buffer, 0, this.#bytesMax)
      if (this.#filled < this.#total) continue
      const message = this.#buffer.subarray(0, this.#filled)
      this.#buffer = Buffer.allocUnsafe(FIRST_BUFFER_BYTES)
      this.#filled = 0
      this.#total = undefined
      onMessage(message)
    }
  }

  #append(payload: Buffer, at: number, count: number): void {
    const end = this.#filled + count
    if (end > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.min(2 * end, this.#total ?? end))
      this.#buffer.copy(larger, 0, 0, this.#filled)
      this.#buffer = larger
    }
    payload.copy(this.#buffer, this.#filled, at, at + count)
    this.#filled = end
  }
}
