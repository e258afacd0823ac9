/** Codecs that report the sizes of the messages that a transport encodes and decodes. */

import type { Codec } from '../../client/wire/codec.js'

/** Returns a codec that calls `count` with the size in bytes of each message that it encodes. */
export function countEncoded<T>(codec: Codec<T>, count: (bytes: number) => void): Codec<T> {
  return {
    ...codec,
    encode(message, writer) {
      const before = writer?.len ?? 0
      const written = codec.encode(message, writer)
      count(written.len - before)
      return written
    },
  }
}

/** Returns a codec that calls `count` with the size in bytes of each message that it decodes. */
export function countDecoded<T>(
  codec: Codec<T>,
  count: (bytes: number, message: T) => void,
): Codec<T> {
  return {
    ...codec,
    decode(source, length, depth, into) {
      const bytes = length ?? ('pos' in source ? source.len - source.pos : source.length)
      const message = codec.decode(source, length, depth, into)
      count(bytes, message)
      return message
    },
  }
}
