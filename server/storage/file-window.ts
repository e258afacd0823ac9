/** Buffered reading of a file from start to end. */

import type { File } from '../host/disk/disk.js'

/** Bytes per read. */
const WINDOW_BYTES = 1024 * 1024

/** Reads parts of a file through a buffer. The returned bytes are never overwritten. */
export class FileWindow {
  readonly #file: File
  readonly #windowBytes: number
  #bytes: Buffer = Buffer.alloc(0)
  #offset = 0

  constructor(file: File, windowBytes = WINDOW_BYTES) {
    this.#file = file
    this.#windowBytes = windowBytes
  }

  /** Size of the file. */
  get size(): number {
    return this.#file.size
  }

  /** Returns the requested bytes, or undefined if any of them is not in the buffer. */
  getBuffered(offset: number, length: number): Buffer | undefined {
    const from = offset - this.#offset
    if (from < 0 || from + length > this.#bytes.length) return undefined
    return this.#bytes.subarray(from, from + length)
  }

  /** Returns the requested bytes, or fewer at the end of the file. */
  async view(offset: number, length: number): Promise<Buffer> {
    const wanted = Math.max(0, Math.min(length, this.size - offset))
    const held = this.getBuffered(offset, wanted)
    if (held !== undefined) return held
    const bytes = await readFully(this.#file, offset, Math.max(wanted, this.#windowBytes))
    this.#bytes = bytes
    this.#offset = offset
    return bytes.subarray(0, Math.min(wanted, bytes.length))
  }
}

/**
 * Reads `length` bytes, in several reads if the disk returns them in pieces. Returns fewer bytes
 * only at the end of the file.
 */
export async function readFully(file: File, offset: number, length: number): Promise<Buffer> {
  const wanted = Math.max(0, Math.min(length, file.size - offset))
  const first = asBuffer(await file.readAt(offset, wanted))
  if (first.length >= wanted || first.length === 0) return first
  const whole = Buffer.alloc(wanted)
  whole.set(first)
  let filled = first.length
  while (filled < wanted) {
    const piece = await file.readAt(offset + filled, wanted - filled)
    if (piece.length === 0) break
    whole.set(piece, filled)
    filled += piece.length
  }
  return whole.subarray(0, filled)
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
