/**
 * Responses that a handler has encoded itself, because encoding them in a single turn would block
 * the event loop for too long.
 */

import { type Codec, encodeBytes, type Init, Writer } from './codec.js'

/** Protobuf's wire type for a nested message. */
const LENGTH_DELIMITED = 2

/** Encoded message, in consecutive parts. */
export class EncodedMessage {
  /** Size in bytes. */
  readonly length: number

  constructor(readonly pieces: readonly Uint8Array[]) {
    this.length = countBytes(pieces)
  }

  /** Creates a message that a handler can return like a decoded one. */
  static of<T>(pieces: readonly Uint8Array[]): Init<T> {
    return new EncodedMessage(pieces) as unknown as Init<T>
  }
}

/** Returns the total size of pieces in bytes. */
export function countBytes(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, piece) => sum + piece.length, 0)
}

/** Turns the pieces of a message into a field of another message, without copying them. */
export function toField(fieldNumber: number, pieces: readonly Uint8Array[]): Uint8Array[] {
  const tag = (fieldNumber << 3) | LENGTH_DELIMITED
  return [Writer.create().uint32(tag).uint32(countBytes(pieces)).finish(), ...pieces]
}

/** Encodes a response, unless it is already encoded. */
export function encodeAnswer<T>(codec: Codec<T>, response: Init<T>): Uint8Array {
  if (response instanceof EncodedMessage) return Buffer.concat(response.pieces)
  return encodeBytes(codec, response)
}
