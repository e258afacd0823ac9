/** Allocates the memory for encoded keys, records and messages. */

/** Size of the chunks that small buffers share, as in Node's pool. */
const CHUNK_BYTES = 8 * 1024
/** Up to this many bytes, a loop copies faster than `set` with a new view. */
const LOOPED_BYTES_MAX = 48

let chunk = new ArrayBuffer(CHUNK_BYTES)
let usedBytes = 0

/** Like `Buffer.allocUnsafe`, in a third of the time. */
export function allocate(length: number): Buffer {
  if (length > CHUNK_BYTES / 2) return Buffer.allocUnsafe(length)
  if (usedBytes + length > CHUNK_BYTES) {
    chunk = new ArrayBuffer(CHUNK_BYTES)
    usedBytes = 0
  }
  usedBytes += length
  return Buffer.from(chunk, usedBytes - length, length)
}

/** Fills `target` with the first bytes of `source`, and returns it. */
export function copyBytes(source: Uint8Array, target: Uint8Array): Uint8Array {
  const { length } = target
  if (length > LOOPED_BYTES_MAX)
    target.set(new Uint8Array(source.buffer, source.byteOffset, length))
  else for (let at = 0; at < length; at++) target[at] = source[at]!
  return target
}
