/**
 * Sends the messages of streams within the remote side's flow-control windows, and no faster than it
 * reads them.
 */

import { countBytes } from '../../../../client/wire/encoded-message.js'
import { type FrameWriter, MESSAGE_PREFIX_BYTES } from './frame-writer.js'
import { ConnectionError, ErrorCode, FRAME_BYTES_MAX, FrameType, StreamError } from './frames.js'

const DEFAULT_WINDOW_BYTES = 65_535
const WINDOW_BYTES_MAX = 2 ** 31 - 1
/** Large messages wait while the socket has buffered more bytes than this. */
const SOCKET_BYTES_MAX = 1024 * 1024

/** Bytes that wait for the remote side's flow-control window or for the socket. */
export interface UnsentBytes {
  readonly bytes: Uint8Array
  readonly onWritten: (() => void) | undefined
}

/** The state of a stream that its sender uses. */
export interface OutgoingStream {
  readonly id: number
  readonly isClosed: boolean
  /** Number of bytes that the remote side still accepts on this stream. */
  sendWindow: number
  /** Undefined if nothing is waiting. */
  unsent: UnsentBytes[] | undefined
}

/** The DATA frames that one side of a connection sends. */
export abstract class DataSender<Stream extends OutgoingStream> {
  protected readonly writer: FrameWriter
  #connectionWindow = DEFAULT_WINDOW_BYTES
  #initialStreamWindow = DEFAULT_WINDOW_BYTES
  #frameBytesMax = FRAME_BYTES_MAX
  /**
   * Streams whose data waits for the connection's window or for the socket, but not for their own
   * window. They take turns, with one frame each.
   */
  readonly #ready = new Set<Stream>()
  #isWaitingForSocket = false
  /** Bytes that have not been passed to the writer yet, in all streams together. */
  unsentBytes = 0
  /** Message bytes that have been passed to the writer. */
  sentBytes = 0

  constructor(writer: FrameWriter) {
    this.writer = writer
  }

  /** Called when a stream that had to wait has sent all its data. */
  protected abstract onDataSent(stream: Stream): void

  /** Send window of new streams, in bytes. */
  get initialStreamWindow(): number {
    return this.#initialStreamWindow
  }

  /** Sends one message in pieces. Calls `onWritten` when the operating system has accepted it. */
  protected sendMessage(
    stream: Stream,
    pieces: readonly Uint8Array[],
    onWritten: (() => void) | undefined,
  ): void {
    const [message] = pieces
    const isOnlyPiece = pieces.length === 1 && !stream.unsent?.length
    if (isOnlyPiece && this.fits(stream, message!.length)) {
      this.recordSent(stream, message!.length)
      this.writer.writeMessage(stream.id, message!)
      if (onWritten !== undefined) this.writer.onWritten(onWritten)
      return
    }
    const prefix = Buffer.alloc(MESSAGE_PREFIX_BYTES)
    prefix.writeUInt32BE(countBytes(pieces), 1)
    this.sendBytes(stream, [prefix, ...pieces], onWritten)
  }

  /** Sends bytes that are not a gRPC message, or one with its prefix. */
  protected sendBytes(
    stream: Stream,
    pieces: readonly Uint8Array[],
    onWritten: (() => void) | undefined,
  ): void {
    stream.unsent ??= []
    // Empty pieces are left out, because they would wait for a window although they need none.
    const filled = pieces.filter(({ length }) => length > 0)
    for (const [i, bytes] of filled.entries()) {
      this.unsentBytes += bytes.length
      const isLast = i === filled.length - 1
      stream.unsent.push({ bytes, onWritten: isLast ? onWritten : undefined })
    }
    this.#updateReady(stream)
    this.#sendReady()
  }

  /** Drops the data that a stream has not sent yet. */
  remove(stream: Stream): void {
    if (stream.unsent === undefined) return
    for (const { bytes } of stream.unsent) this.unsentBytes -= bytes.length
    stream.unsent = undefined
    this.#ready.delete(stream)
  }

  /** Applies the remote side's setting for the largest frame that it accepts. */
  setFrameBytesMax(bytes: number): void {
    this.#frameBytesMax = bytes
  }

  /** Applies the remote side's setting for the initial window of streams to new and open ones. */
  setStreamWindow(bytes: number, streams: Iterable<Stream>): void {
    if (bytes > WINDOW_BYTES_MAX)
      throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, 'a window beyond 2^31 - 1')
    const change = bytes - this.#initialStreamWindow
    this.#initialStreamWindow = bytes
    for (const stream of streams) {
      stream.sendWindow += change
      this.#updateReady(stream)
    }
    this.#sendReady()
  }

  /** Handles a WINDOW_UPDATE for the connection. */
  openConnectionWindow(bytes: number): void {
    if (bytes === 0)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a window update of 0 bytes')
    this.#connectionWindow += bytes
    if (this.#connectionWindow > WINDOW_BYTES_MAX)
      throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, 'a window beyond 2^31 - 1')
    if (this.#ready.size > 0) this.#sendReady()
  }

  /** Handles a WINDOW_UPDATE for a stream. */
  openStreamWindow(stream: Stream, bytes: number): void {
    if (bytes === 0)
      throw new StreamError(stream.id, ErrorCode.PROTOCOL_ERROR, 'a window update of 0 bytes')
    stream.sendWindow += bytes
    if (stream.sendWindow > WINDOW_BYTES_MAX)
      throw new StreamError(stream.id, ErrorCode.FLOW_CONTROL_ERROR, 'a window beyond 2^31 - 1')
    if (stream.unsent === undefined) return
    this.#updateReady(stream)
    this.#sendReady()
  }

  /** Whether a message of this size can be sent immediately, in one frame. */
  protected fits(stream: Stream, messageBytes: number): boolean {
    const bytes = MESSAGE_PREFIX_BYTES + messageBytes
    return bytes <= this.#connectionWindow && bytes <= stream.sendWindow && bytes <= FRAME_BYTES_MAX
  }

  /** Counts a message against the windows. */
  protected recordSent(stream: Stream, messageBytes: number): void {
    const bytes = MESSAGE_PREFIX_BYTES + messageBytes
    this.#connectionWindow -= bytes
    stream.sendWindow -= bytes
    this.sentBytes += bytes
  }

  /** Adds a stream to the ready ones, or removes it if a setting has closed its window. */
  #updateReady(stream: Stream): void {
    if (stream.sendWindow > 0 && stream.unsent?.length) this.#ready.add(stream)
    else this.#ready.delete(stream)
  }

  /** Sends one frame for each ready stream in turn, until the windows or the socket are full. */
  #sendReady(): void {
    while (this.#ready.size > 0)
      for (const stream of this.#ready) {
        if (this.#connectionWindow <= 0) return
        if (this.writer.bufferedBytes >= SOCKET_BYTES_MAX) {
          this.#waitForSocket()
          return
        }
        if (stream.isClosed || stream.unsent === undefined) this.#ready.delete(stream)
        else this.#sendFrame(stream)
      }
  }

  #waitForSocket(): void {
    if (this.#isWaitingForSocket) return
    this.#isWaitingForSocket = true
    this.writer.onWritten(() => {
      // In another turn of the event loop, because the remote side may read as fast as this side
      // writes.
      setImmediate(() => {
        this.#isWaitingForSocket = false
        this.#sendReady()
      })
    })
  }

  /** Sends the next frame of a stream whose window is open. */
  #sendFrame(stream: Stream): void {
    const { bytes, onWritten } = stream.unsent![0]!
    const limit = Math.min(this.#connectionWindow, stream.sendWindow, this.#frameBytesMax)
    const part = bytes.subarray(0, limit)
    this.#connectionWindow -= part.length
    stream.sendWindow -= part.length
    this.unsentBytes -= part.length
    this.sentBytes += part.length
    this.writer.writeFrame(FrameType.DATA, 0, stream.id, part)
    if (part.length < bytes.length)
      stream.unsent![0] = { bytes: bytes.subarray(part.length), onWritten }
    else {
      if (onWritten !== undefined) this.writer.onWritten(onWritten)
      stream.unsent!.shift()
    }
    if (stream.unsent!.length === 0) {
      this.#ready.delete(stream)
      this.onDataSent(stream)
    } else if (stream.sendWindow <= 0) this.#ready.delete(stream)
  }
}
