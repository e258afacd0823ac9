/** Handles the frames of a client that carry neither headers nor data. */

import {
  ConnectionError,
  ErrorCode,
  Flag,
  FrameType,
  readUint31,
  StreamError,
} from '../frames/frames.js'
import { decodeSettings } from '../frames/settings.js'
import type { AbuseMeter } from './abuse-meter.js'
import { FrameScore } from './abuse-meter.js'
import type { ConnectionCalls } from './connection-calls.js'
import type { ResponseSender } from './response-sender.js'
import type { ResponseWriter } from './response-writer.js'

/**
 * A PING is acknowledged immediately if at least this many message bytes were sent since the last
 * one, because the client then uses the round-trip time to size its flow-control windows.
 */
const PROMPT_PING_BYTES = 16 * 1024
/** Upper bound on the time that an acknowledgement waits for other output, in milliseconds. */
const PING_DELAY_MS = 10
/** Default size of the client's HPACK table in bytes. */
const HPACK_TABLE_BYTES = 4096
const NO_PAYLOAD: Buffer = Buffer.alloc(0)

/** The parts of a connection that control frames affect. */
export interface ControlledConnection {
  readonly writer: ResponseWriter
  readonly sender: ResponseSender
  readonly calls: ConnectionCalls
  readonly meter: AbuseMeter
  /** Called when the client acknowledges a PING of this server. */
  readonly onPingAcknowledged: (payload: Buffer) => void
}

/** The control frames of one connection. */
export class ControlFrames {
  /** Whether the client has announced that it closes the connection. */
  hasGoAway = false
  readonly #connection: ControlledConnection
  #sentBytesAtPing = 0

  constructor(connection: ControlledConnection) {
    this.#connection = connection
  }

  /** @throws {ConnectionError | StreamError} if the frame is not valid. */
  handle(type: number, flags: number, streamId: number, payload: Buffer): void {
    const { calls, meter, sender } = this.#connection
    const { length } = payload
    switch (type) {
      case FrameType.WINDOW_UPDATE:
        assertLength(length === 4)
        meter.add(FrameScore.CHEAP)
        meter.recordSentBytes(sender.sentBytes)
        this.#onWindowUpdate(streamId, readUint31(payload, 0))
        break
      case FrameType.PING:
        assertLength(length === 8)
        assertProtocol(streamId === 0)
        this.#onPing(flags, payload)
        break
      case FrameType.SETTINGS:
        assertProtocol(streamId === 0)
        assertLength(length % 6 === 0 && (length === 0 || !(flags & Flag.ACK)))
        if (flags & Flag.ACK) meter.add(FrameScore.CHEAP)
        else this.#onSettings(payload)
        break
      case FrameType.RST_STREAM:
        assertLength(length === 4)
        assertProtocol(streamId !== 0)
        calls.onReset(streamId)
        break
      case FrameType.PRIORITY:
        assertProtocol(streamId !== 0)
        meter.add(FrameScore.CHEAP)
        checkPriority(streamId, payload)
        break
      case FrameType.GOAWAY:
        this.hasGoAway = true
        assertProtocol(streamId === 0)
        meter.add(FrameScore.CHEAP)
        break
      case FrameType.PUSH_PROMISE:
        assertProtocol(false)
        break
      default:
        // Unknown types are ignored, section 5.5.
        meter.add(FrameScore.CHEAP)
    }
  }

  #onWindowUpdate(streamId: number, bytes: number): void {
    const { sender, calls } = this.#connection
    if (streamId === 0) sender.openConnectionWindow(bytes)
    else {
      const call = calls.find(streamId)
      if (call !== undefined) sender.openStreamWindow(call, bytes)
    }
  }

  #onPing(flags: number, payload: Buffer): void {
    const { writer, sender, meter, onPingAcknowledged } = this.#connection
    meter.add(FrameScore.CHEAP)
    if (flags & Flag.ACK) {
      onPingAcknowledged(payload)
      return
    }
    if (sender.sentBytes - this.#sentBytesAtPing >= PROMPT_PING_BYTES)
      writer.writeFrame(FrameType.PING, Flag.ACK, 0, payload)
    else writer.acknowledgePing(Buffer.from(payload), PING_DELAY_MS)
    this.#sentBytesAtPing = sender.sentBytes
  }

  #onSettings(payload: Buffer): void {
    const { writer, sender, calls, meter } = this.#connection
    meter.add(FrameScore.EXPENSIVE)
    const { headerTableBytes, streamWindowBytes, frameBytesMax } = decodeSettings(payload)
    // Written first, because a larger window may allow data that follows under the new settings.
    writer.writeFrame(FrameType.SETTINGS, Flag.ACK, 0, NO_PAYLOAD)
    if (headerTableBytes !== undefined && headerTableBytes < HPACK_TABLE_BYTES)
      writer.disableTable()
    if (frameBytesMax !== undefined) sender.setFrameBytesMax(frameBytesMax)
    if (streamWindowBytes !== undefined) sender.setStreamWindow(streamWindowBytes, calls.open)
  }
}

function checkPriority(streamId: number, payload: Buffer): void {
  if (payload.length !== 5)
    throw new StreamError(streamId, ErrorCode.FRAME_SIZE_ERROR, 'a PRIORITY frame of wrong length')
  if (readUint31(payload, 0) === streamId)
    throw new StreamError(streamId, ErrorCode.PROTOCOL_ERROR, 'a stream that depends on itself')
}

function assertLength(isValid: boolean): void {
  if (!isValid) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, 'a frame of wrong length')
}

function assertProtocol(isValid: boolean): void {
  if (!isValid) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'an invalid control frame')
}
