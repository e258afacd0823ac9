/**
 * Reads the frames of a client in slices, and serves other clients in between. Node would deliver
 * up to 2 MiB from one socket at a time, which may be more than 100,000 frames.
 */

import type { Socket } from 'node:net'
import { type FrameHandler, FrameReader } from '../frames/frame-reader.js'
import { FrameType } from '../frames/frames.js'
import type { AbuseMeter } from './abuse-meter.js'

/** Maximum work in one slice. The unit is the work for one byte of a DATA frame. */
const SLICE_WORK_MAX = 512 * 1024
/**
 * Work in the first slice, and in slices during a backlog of responses, because small requests may
 * have large responses. Otherwise each slice is twice as large as the previous one.
 */
const SLICE_WORK_MIN = 16 * 1024
/** Number of unsent response bytes from which a connection has a backlog. */
const BACKLOG_BYTES = 256 * 1024
/** Work for a frame, in addition to its bytes. */
const FRAME_WORK = 1024
/** Work for each byte of a frame other than DATA, since these bytes are decoded one by one. */
const DECODED_BYTE_WORK = 32
/** A slice ends early when the meter has counted this much waste. */
const SLICE_WASTE_MAX = 100
/** Minimum time from the start of such a slice to the start of the next one. */
const WASTEFUL_SLICE_MS = 3
/** No more requests are read while the socket is full and more response bytes than this wait. */
const UNREAD_BYTES_MAX = 4 * 1024 * 1024

/** Options for {@link PacedReader}. */
export interface PacedReaderOptions {
  readonly meter: AbuseMeter
  /** The responses that have not been passed to the socket yet. */
  readonly sender: { readonly unsentBytes: number }
  /** While its queue is long, requests cause no responses, and the meter sets the pace. */
  readonly backlog: { readonly hasLongQueue: boolean }
  readonly onFrame: FrameHandler
}

/** Pauses and resumes the socket of one connection. */
export class PacedReader {
  readonly #socket: Socket
  readonly #options: PacedReaderOptions
  readonly #frames: FrameReader
  #work = 0
  #workMax = SLICE_WORK_MIN
  #sliceStartMs = performance.now()

  constructor(socket: Socket, options: PacedReaderOptions) {
    this.#socket = socket
    this.#options = options
    this.#frames = new FrameReader((bytes, at, end) => {
      const byteWork = bytes[at + 3] === FrameType.DATA ? 1 : DECODED_BYTE_WORK
      this.#work += FRAME_WORK + (end - at) * byteWork
      options.onFrame(bytes, at, end)
    })
  }

  /**
   * Reads frames until the slice ends. The socket delivers the remaining bytes again later.
   *
   * @throws {ConnectionError} if a frame is not valid.
   */
  read(chunk: Buffer): void {
    const end = this.#frames.read(chunk, this.#isSliceOver)
    if (!this.#isSliceOver() && !this.#hasUnreadResponses()) return
    this.#socket.pause()
    if (end < chunk.length) this.#socket.unshift(chunk.subarray(end))
    const isWasteful = this.#options.meter.waste >= SLICE_WASTE_MAX
    const waitMs = isWasteful ? this.#sliceStartMs + WASTEFUL_SLICE_MS - performance.now() : 0
    if (waitMs > 0) setTimeout(this.#resumeWhenWritable, Math.ceil(waitMs))
    else setImmediate(this.#resumeWhenWritable)
  }

  /** Delays the next chunk after one that was discarded. */
  skip(): void {
    this.#socket.pause()
    setTimeout(this.#startSlice, WASTEFUL_SLICE_MS)
  }

  /**
   * False if responses wait only for a flow-control window: the client's WINDOW_UPDATE must still
   * be read then.
   */
  #hasUnreadResponses(): boolean {
    const socket = this.#socket
    const bytes = socket.writableLength + this.#options.sender.unsentBytes
    return bytes > UNREAD_BYTES_MAX && socket.writableNeedDrain
  }

  readonly #isSliceOver = (): boolean =>
    this.#work >= this.#workMax || this.#options.meter.waste >= SLICE_WASTE_MAX

  readonly #resumeWhenWritable = (): void => {
    if (this.#hasUnreadResponses()) this.#socket.once('drain', this.#startSlice)
    else this.#startSlice()
  }

  readonly #startSlice = (): void => {
    const { sender, backlog } = this.#options
    const isBacklogGrowing = sender.unsentBytes >= BACKLOG_BYTES && !backlog.hasLongQueue
    this.#workMax = isBacklogGrowing ? SLICE_WORK_MIN : Math.min(2 * this.#workMax, SLICE_WORK_MAX)
    this.#work = 0
    this.#options.meter.waste = 0
    this.#sliceStartMs = performance.now()
    this.#socket.resume()
  }
}
