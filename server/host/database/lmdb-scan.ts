/** Speeds up long scans of an LMDB table. By default, `lmdb` allocates memory for each value. */

/** Size in bytes of the buffers that values share. Values above a quarter of it get their own. */
const POOL_BYTES = 64 * 1024

/**
 * Returns a handle for the ranges of a table whose values share buffers. A caller that keeps one
 * value keeps its whole buffer in memory.
 */
export function withPooledValues<Table extends object>(table: Table): Table {
  return Object.assign(Object.create(table), { decoder: { decode: copy }, decoderCopies: true })
}

let pool = new ArrayBuffer(0)
let usedBytes = POOL_BYTES

/** Copies a value out of the buffer that `lmdb` reuses for each read. */
function copy(source: Uint8Array, size: number): Uint8Array {
  const value = new Uint8Array(source.buffer, source.byteOffset, size)
  if (size > POOL_BYTES / 4) return value.slice()
  if (usedBytes + size >= POOL_BYTES) {
    pool = new ArrayBuffer(POOL_BYTES)
    usedBytes = 0
  }
  const copied = new Uint8Array(pool, usedBytes, size)
  copied.set(value)
  usedBytes += size
  return copied
}
