/**
 * Keeps track of the streams of a connection, and of frames that arrive after a stream is closed.
 */

import { ConnectionError, ErrorCode, StreamError } from '../frames/frames.js'
import type { Call } from './call.js'

const STREAM_ID_MAX = 2 ** 31 - 1
/** Maximum number of reset streams to remember. Frames that arrive late for them are ignored. */
const RESET_STREAMS_MAX = 1_000

/** Tells whether a stream is open, closed, reset or was never opened. */
export class StreamTable {
  readonly #calls = new Map<number, Call>()
  readonly #resetStreams = new Set<number>()
  /** Id of the newest stream that the client has opened; 0 if there is none. */
  lastId = 0
  /** Streams with higher ids are ignored, as announced to the client in GOAWAY. */
  #lastAcceptedId = STREAM_ID_MAX

  /** Number of open calls. */
  get size(): number {
    return this.#calls.size
  }

  get calls(): Iterable<Call> {
    return this.#calls.values()
  }

  get isAccepting(): boolean {
    return this.#lastAcceptedId === STREAM_ID_MAX
  }

  /** Ignores all streams that the client opens from now on. */
  stopAccepting(): void {
    this.#lastAcceptedId = this.lastId
  }

  /** Registers a new stream id. Returns whether the server accepts it. */
  open(id: number): boolean {
    this.lastId = id
    return id <= this.#lastAcceptedId
  }

  add(call: Call): void {
    this.#calls.set(call.id, call)
  }

  get(id: number): Call | undefined {
    return this.#calls.get(id)
  }

  remove(call: Call): void {
    this.#calls.delete(call.id)
  }

  /** Records that this server has reset a stream on which the client may still send. */
  recordReset(id: number): void {
    this.#resetStreams.add(id)
    if (this.#resetStreams.size <= RESET_STREAMS_MAX) return
    const [oldest] = this.#resetStreams
    this.#resetStreams.delete(oldest!)
  }

  /** Whether to ignore frames for this stream: it was reset, or opened too late. */
  isIgnored(id: number): boolean {
    return this.#resetStreams.has(id) || id > this.#lastAcceptedId
  }

  /** @throws {ConnectionError} if the client has never opened this stream. */
  assertOpened(id: number): void {
    if (id > this.lastId)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a frame for a stream that is not open')
  }

  /**
   * Checks a frame for a stream that has no open call.
   *
   * @throws {StreamError} unless the frame must be ignored.
   */
  checkLateFrame(id: number): void {
    this.assertOpened(id)
    if (!this.isIgnored(id))
      throw new StreamError(id, ErrorCode.STREAM_CLOSED, 'a frame for a closed stream')
  }
}
