/**
 * Writes the frames of one connection.
 *
 * Frames are collected in a block of memory, which is written to the socket at the end of the turn
 * of the event loop. The kernel usually accepts the whole block at once, so the next connection can
 * reuse it.
 */

import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { FlushScheduler } from './flush-scheduler.js'
import { Flag, FRAME_HEADER_BYTES, FrameType } from './frames.js'

const BLOCK_BYTES = 32 * 1024
/**
 * Payloads of up to this many bytes are copied into the block. Larger ones are written separately.
 */
export const COPIED_BYTES_MAX = 4 * 1024
/** Maximum number of unused blocks that the process keeps for reuse. */
const SPARE_BLOCKS_MAX = 64
const spareBlocks: Buffer[] = []

const NO_BLOCK: Buffer = Buffer.alloc(0)
/** Size in bytes of the prefix of a gRPC message: a compression flag and the message's length. */
export const MESSAGE_PREFIX_BYTES = 5
/** Sets the size of the remote side's HPACK table to 0. */
const EMPTY_TABLE = Buffer.from([0x20])

/** The output of one connection. */
export class FrameWriter {
  readonly #socket: Socket
  readonly #scheduler: FlushScheduler
  /** With TLS, the socket never accepts a block at once. */
  readonly #isSecure: boolean
  /** The block that is being filled. */
  protected block = NO_BLOCK
  /** Bytes of the block before this offset are in `#parts`. */
  #from = 0
  #used = 0
  #parts: Buffer[] = []
  #mustEmptyTable = false
  #isFlushPending = false
  #writtenCallbacks: (() => void)[] = []
  #pingPayloads: Buffer[] = []
  /** Number of bytes in `#parts`. */
  #partsBytes = 0

  constructor(socket: Socket, scheduler: FlushScheduler) {
    this.#socket = socket
    this.#scheduler = scheduler
    this.#isSecure = socket instanceof TLSSocket
  }

  /** Number of bytes that the operating system has not accepted yet. */
  get bufferedBytes(): number {
    return this.#socket.writableLength + this.#partsBytes + this.#used - this.#from
  }

  /** Writes one message in one frame. @param flags `Flag.END_STREAM` for the last frame. */
  writeMessage(streamId: number, message: Uint8Array, flags = 0): void {
    const { length } = message
    const isCopied = length <= COPIED_BYTES_MAX
    const overhead = FRAME_HEADER_BYTES + MESSAGE_PREFIX_BYTES
    const at = this.reserve(isCopied ? overhead + length : overhead)
    const block = this.block
    writeFrameHeader(block, at, MESSAGE_PREFIX_BYTES + length, FrameType.DATA, flags, streamId)
    writeMessagePrefix(block, at + FRAME_HEADER_BYTES, length)
    if (isCopied) block.set(message, at + overhead)
    else this.#append(message)
  }

  /** Writes a HEADERS frame. */
  writeHeaderBlock(flags: number, streamId: number, block: Buffer): void {
    const payload = this.#mustEmptyTable ? Buffer.concat([EMPTY_TABLE, block]) : block
    this.#mustEmptyTable = false
    this.writeFrame(FrameType.HEADERS, flags | Flag.END_HEADERS, streamId, payload)
  }

  /** Stops using the remote side's HPACK table, because it is smaller than the default. */
  disableTable(): void {
    this.#mustEmptyTable = true
  }

  /** Writes any frame. A payload of more than 4 KiB must not change afterwards. */
  writeFrame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const isCopied = payload.length <= COPIED_BYTES_MAX
    const at = this.reserve(FRAME_HEADER_BYTES + (isCopied ? payload.length : 0))
    writeFrameHeader(this.block, at, payload.length, type, flags, streamId)
    if (isCopied) this.block.set(payload, at + FRAME_HEADER_BYTES)
    else this.#append(payload)
  }

  /**
   * Acknowledges a PING together with the next output, within `delayMs`. grpc-go pings after almost
   * every response; separate acknowledgements would double its reads and this server's writes.
   */
  acknowledgePing(payload: Buffer, delayMs: number): void {
    if (this.#pingPayloads.push(payload) === 1)
      this.#scheduler.delay(() => this.#writePings(), delayMs)
  }

  #writePings(): void {
    for (const payload of this.#pingPayloads) this.writeFrame(FrameType.PING, Flag.ACK, 0, payload)
    this.#pingPayloads = []
  }

  /** Calls `run` when the operating system has accepted everything that was written so far. */
  onWritten(run: () => void): void {
    this.#writtenCallbacks.push(run)
    this.#scheduleFlush()
  }

  /** Writes the collected frames to the socket. Called by the scheduler. */
  flush(): void {
    if (this.#pingPayloads.length > 0) this.#writePings()
    this.#isFlushPending = false
    const socket = this.#socket
    const block = this.block
    const parts = this.#parts
    const rest = block.subarray(this.#from, this.#used)
    this.block = NO_BLOCK
    this.#parts = []
    this.#partsBytes = 0
    this.#from = 0
    this.#used = 0
    if (!socket.writable) {
      releaseBlock(block)
      return
    }
    if (this.#isSecure || this.#writtenCallbacks.length > 0) {
      this.#write(parts, rest, this.#createWriteCallback(block))
      return
    }
    this.#write(parts, rest, undefined)
    if (socket.writableLength === 0) releaseBlock(block)
  }

  /** Writes all parts at once. Calls `onWritten` when the operating system has accepted them. */
  #write(parts: readonly Buffer[], rest: Buffer, onWritten: (() => void) | undefined): void {
    const socket = this.#socket
    if (parts.length === 0) {
      const mustWait = onWritten !== undefined && socket.writableLength > 0
      if (rest.length > 0 || mustWait) socket.write(rest, onWritten)
    } else {
      socket.cork()
      for (const part of parts) socket.write(part)
      if (rest.length > 0 || onWritten !== undefined) socket.write(rest, onWritten)
      socket.uncork()
    }
    if (socket.writableLength === 0) onWritten?.()
  }

  /** Returns a function that releases a block and reports that its frames have been written. */
  #createWriteCallback(block: Buffer): (error?: Error | null) => void {
    let callbacks: readonly (() => void)[] | undefined = this.#writtenCallbacks
    this.#writtenCallbacks = []
    return (error) => {
      if (callbacks === undefined) return
      const running = callbacks
      callbacks = undefined
      releaseBlock(block)
      if (!error) for (const run of running) run()
    }
  }

  /** Reserves bytes in the block. Returns their offset. */
  protected reserve(bytes: number): number {
    this.#scheduleFlush()
    if (this.block === NO_BLOCK || this.block.length - this.#used < bytes) this.#nextBlock()
    const at = this.#used
    this.#used += bytes
    return at
  }

  #scheduleFlush(): void {
    if (this.#isFlushPending) return
    this.#isFlushPending = true
    this.#scheduler.add(this)
  }

  #nextBlock(): void {
    if (this.#used > this.#from) this.#addPart(this.block.subarray(this.#from, this.#used))
    this.block = spareBlocks.pop() ?? Buffer.allocUnsafeSlow(BLOCK_BYTES)
    this.#from = 0
    this.#used = 0
  }

  #append(payload: Uint8Array): void {
    this.#addPart(this.block.subarray(this.#from, this.#used))
    this.#from = this.#used
    this.#addPart(Buffer.from(payload.buffer, payload.byteOffset, payload.length))
  }

  #addPart(part: Buffer): void {
    this.#parts.push(part)
    this.#partsBytes += part.length
  }
}

/** Makes a block available to other connections. The socket must have written all of it. */
function releaseBlock(block: Buffer): void {
  if (block.length > 0 && spareBlocks.length < SPARE_BLOCKS_MAX) spareBlocks.push(block)
}

/** Writes the header of a frame. */
export function writeFrameHeader(
  block: Buffer,
  at: number,
  length: number,
  type: number,
  flags: number,
  streamId: number,
): void {
  block[at] = length >>> 16
  block[at + 1] = length >>> 8
  block[at + 2] = length
  block[at + 3] = type
  block[at + 4] = flags
  block[at + 5] = streamId >>> 24
  block[at + 6] = streamId >>> 16
  block[at + 7] = streamId >>> 8
  block[at + 8] = streamId
}

/** Writes the prefix of an uncompressed message. */
export function writeMessagePrefix(block: Buffer, at: number, length: number): void {
  block[at] = 0
  block[at + 1] = length >>> 24
  block[at + 2] = length >>> 16
  block[at + 3] = length >>> 8
  block[at + 4] = length
}
