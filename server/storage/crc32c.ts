/**
 * CRC-32C (Castagnoli), the checksum of the log, of snapshots and of HashKV.
 *
 * Reflected polynomial 0x82f63b78 (RFC 3720, appendix B.4). HashKV must return the same number as
 * etcd, which uses this polynomial. `node:zlib` has only CRC-32.
 *
 * Processes eight bytes per step ("slicing by 8", Kounavis and Berry 2005): table k gives the
 * effect of a byte followed by k zero bytes, so the eight lookups are independent.
 */

const POLYNOMIAL = 0x82f63b78

/** From this many bytes on, it pays to create a view that reads whole words. */
const LONG_BYTES = 1024

/** Sixteen tables of 256 entries, one after another. */
const TABLES = makeTables()

function makeTables(): Int32Array {
  const tables = new Int32Array(16 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1
    tables[byte] = crc
  }
  for (let at = 256; at < tables.length; at++) {
    const before = tables[at - 256]!
    tables[at] = (before >>> 8) ^ tables[before & 0xff]!
  }
  return tables
}

/**
 * Computes the CRC-32C of `bytes` as an unsigned 32-bit number.
 *
 * @param seed the CRC of the preceding bytes: `crc32c(b, crc32c(a))` is the CRC of `a` and `b`
 *   joined.
 */
export function crc32c(bytes: Uint8Array, seed = 0, from = 0, to = bytes.length): number {
  const tables = TABLES
  let crc = ~seed
  let at = from
  if (to - from >= LONG_BYTES) {
    at = to - ((to - from) % 16)
    crc = updateByWords(new DataView(bytes.buffer, bytes.byteOffset + from, at - from), crc)
  }
  for (const fast = to - 7; at < fast; at += 8) {
    const low =
      crc ^ (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24))
    crc =
      tables[1792 + (low & 0xff)]! ^
      tables[1536 + ((low >>> 8) & 0xff)]! ^
      tables[1280 + ((low >>> 16) & 0xff)]! ^
      tables[1024 + (low >>> 24)]! ^
      tables[768 + bytes[at + 4]!]! ^
      tables[512 + bytes[at + 5]!]! ^
      tables[256 + bytes[at + 6]!]! ^
      tables[bytes[at + 7]!]!
  }
  for (; at < to; at++) crc = (crc >>> 8) ^ tables[(crc ^ bytes[at]!) & 0xff]!
  return ~crc >>> 0
}

/**
 * Processes sixteen bytes per step. The length of the view must be a multiple of that. A function for
 * the four lookups of a word would halve the speed: a server limits how much V8 inlines.
 */
function updateByWords(view: DataView, before: number): number {
  const tables = TABLES
  let crc = before
  for (let at = 0, end = view.byteLength; at < end; at += 16) {
    const a = crc ^ view.getInt32(at, true)
    const b = view.getInt32(at + 4, true)
    const c = view.getInt32(at + 8, true)
    const d = view.getInt32(at + 12, true)
    crc =
      tables[3840 + (a & 0xff)]! ^
      tables[3584 + ((a >>> 8) & 0xff)]! ^
      tables[3328 + ((a >>> 16) & 0xff)]! ^
      tables[3072 + (a >>> 24)]! ^
      tables[2816 + (b & 0xff)]! ^
      tables[2560 + ((b >>> 8) & 0xff)]! ^
      tables[2304 + ((b >>> 16) & 0xff)]! ^
      tables[2048 + (b >>> 24)]! ^
      tables[1792 + (c & 0xff)]! ^
      tables[1536 + ((c >>> 8) & 0xff)]! ^
      tables[1280 + ((c >>> 16) & 0xff)]! ^
      tables[1024 + (c >>> 24)]! ^
      tables[768 + (d & 0xff)]! ^
      tables[512 + ((d >>> 8) & 0xff)]! ^
      tables[256 + ((d >>> 16) & 0xff)]! ^
      tables[d >>> 24]!
  }
  return crc
}
