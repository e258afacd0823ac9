/**
 * One HTTP/2 connection to a gRPC server.
 *
 *     caller -> ClientCall -> RequestSender -> FrameWriter -> socket
 *     socket -> FrameReader -> ClientConnection -> ClientCall -> caller
 *
 * Calls start once the server has sent its settings. Until then, it may not be a gRPC server at all,
 * and a failed call was provably not sent.
 */

import type { Socket } from 'node:net'
import { messageOf } from '../../../../client/thrown-value.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import type { FlushScheduler } from '../frames/flush-scheduler.js'
import { FrameReader } from '../frames/frame-reader.js'
import { FrameWriter } from '../frames/frame-writer.js'
import {
  ConnectionError,
  ErrorCode,
  encodeUint32,
  Flag,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameType,
  PREFACE,
  readUint31,
  Setting,
  StreamError,
} from '../frames/frames.js'
import { HeaderBlocks } from '../frames/header-blocks.js'
import { HEADER_LIST_BYTES_MAX, HpackDecoder } from '../frames/hpack-decoder.js'
import { KeepAlive } from '../frames/keep-alive.js'
import { MessageReceiver } from '../frames/message-receiver.js'
import { ReceiveWindows, STREAM_WINDOW_BYTES } from '../frames/receive-windows.js'
import { decodeSettings, encodeSettings } from '../frames/settings.js'
import type { CallOpener, ClientCall } from './call.js'
import {
  createHttpError,
  encodeRequestHeaders,
  isGrpcResponse,
  readStatus,
  toMetadata,
} from './headers.js'
import { RequestSender } from './request-sender.js'
import { describeSocketError } from './socket.js'

/** Options of a {@link ClientConnection}. */
export interface ClientConnectionOptions {
  readonly scheduler: FlushScheduler
  /** Headers that all requests have in common. */
  readonly commonHeaders: Buffer
  /** Maximum size of a response message in bytes. */
  readonly receiveBytesMax: number
  /** Time limit for connecting after the lookup, in milliseconds. Default: none. */
  readonly connectTimeoutMs: number | undefined
  /** Default: no pings. */
  readonly keepAliveIntervalMs: number | undefined
  readonly keepAliveTimeoutMs: number
}

/** Receives the events of a {@link ClientConnection}. */
export interface ClientConnectionEvents {
  /** Called when the connection can accept a call: at first, and after it was full. */
  readonly onReady: () => void
  /** Called when the connection accepts no more calls. The open ones may continue. */
  readonly onDraining: () => void
  /** Called once, when the connection has closed or could not be opened. */
  readonly onClose: (reason: string) => void
}

const STREAM_ID_MAX = 2 ** 31 - 1
/** Time that a closed connection has to write its last frames. */
const CLOSE_TIMEOUT_MS = 1_000
/** Time that a server has to look up the names in the client's certificate. */
const VERIFICATION_MS = 15_000
/** Longest delay that a timer supports, in milliseconds. */
const TIMER_MS_MAX = 2_147_483_647
/** Default size of the server's HPACK table in bytes. */
const HPACK_TABLE_BYTES = 4096

const ALIVE_PING = Buffer.from('is alive', 'latin1')
const NO_PAYLOAD: Buffer = Buffer.alloc(0)

/** The client side of one connection. */
export class ClientConnection implements CallOpener {
  readonly #socket: Socket
  readonly #options: ClientConnectionOptions
  readonly #events: ClientConnectionEvents
  readonly #reader = new FrameReader((bytes, at, end) => this.#onFrame(bytes, at, end))
  readonly #writer: FrameWriter
  readonly #sender: RequestSender
  readonly #receiver: MessageReceiver
  readonly #windows: ReceiveWindows
  readonly #decoder = new HpackDecoder()
  readonly #headerBlocks = new HeaderBlocks((id, flags, bytes, from, end) =>
    this.#onHeaders(id, flags, bytes.subarray(from, end)),
  )
  readonly #keepAlive: KeepAlive | undefined
  readonly #calls = new Map<number, ClientCall>()
  #connectTimer: NodeJS.Timeout | undefined
  #nextId = 1
  #callsMax = Number.POSITIVE_INFINITY
  #hasSettings = false
  #isDraining = false
  #failure: string | undefined

  /** @param socket may still be connecting. */
  constructor(socket: Socket, options: ClientConnectionOptions, events: ClientConnectionEvents) {
    this.#socket = socket
    this.#options = options
    this.#events = events
    this.#writer = new FrameWriter(socket, options.scheduler)
    this.#sender = new RequestSender(this.#writer)
    const {
      receiveBytesMax,
      keepAliveIntervalMs: intervalMs,
      keepAliveTimeoutMs: timeoutMs,
    } = options
    this.#receiver = new MessageReceiver(receiveBytesMax, Number.POSITIVE_INFINITY)
    if (intervalMs !== undefined)
      this.#keepAlive = new KeepAlive({
        intervalMs,
        timeoutMs,
        sendPing: () => this.#writer.writeFrame(FrameType.PING, 0, 0, ALIVE_PING),
        onTimeout: () => this.destroy(`no response to a ping within ${timeoutMs} ms`),
      })
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('error', (error) => {
      this.#failure ??= describeSocketError(error)
    })
    socket.on('end', () => socket.destroy())
    socket.on('close', () => this.#onSocketClose())
    socket.once('secureConnect', () => this.limitConnecting(VERIFICATION_MS))
    socket.write(PREFACE)
    this.#writer.writeFrame(FrameType.SETTINGS, 0, 0, CLIENT_SETTINGS)
    this.#windows = new ReceiveWindows(this.#writer)
  }

  /** Whether the server has not spoken yet. */
  get isConnecting(): boolean {
    return !this.#hasSettings
  }

  /** Starts the time limit for connecting, or starts it again with at least `minMs` milliseconds. */
  limitConnecting(minMs = 0): void {
    if (this.#options.connectTimeoutMs === undefined || this.#hasSettings) return
    const limitMs = Math.max(this.#options.connectTimeoutMs, minMs)
    clearTimeout(this.#connectTimer)
    this.#connectTimer = setTimeout(
      () => this.destroy(`no connection within ${limitMs} ms`),
      Math.min(limitMs, TIMER_MS_MAX),
    )
  }

  /** Whether a call can start now. */
  get hasRoom(): boolean {
    return this.#hasSettings && !this.#isDraining && this.#calls.size < this.#callsMax
  }

  /** Sends the headers of a call, and the messages that have waited. Requires `hasRoom`. */
  open(call: ClientCall): void {
    const { commonHeaders } = this.#options
    const block = encodeRequestHeaders(commonHeaders, call.method.path, call.options)
    if (block.length > FRAME_BYTES_MAX) {
      const details = `the metadata of the call exceeds ${FRAME_BYTES_MAX} bytes`
      call.close(new RpcError(Status.RESOURCE_EXHAUSTED, details, true))
      return
    }
    call.id = this.#nextId
    call.sendWindow = this.#sender.initialStreamWindow
    this.#nextId += 2
    this.#calls.set(call.id, call)
    this.#keepAlive?.start()
    this.#writer.writeHeaderBlock(0, call.id, block)
    call.open(this)
    if (this.#nextId > STREAM_ID_MAX) this.#drain()
  }

  /** Closes the connection after it has written the last frames. */
  close(): void {
    this.#writer.flush()
    this.#socket.destroySoon()
    setTimeout(() => this.#socket.destroy(), CLOSE_TIMEOUT_MS).unref()
  }

  /** Closes the connection immediately. Open calls fail with this reason. */
  destroy(reason: string): void {
    this.#failure ??= reason
    this.#socket.destroy()
  }

  // Calls.

  send(call: ClientCall, message: Uint8Array, onWritten: (() => void) | undefined): void {
    this.#sender.send(call, message, onWritten)
  }

  sendLast(call: ClientCall, message: Uint8Array): void {
    this.#sender.sendLast(call, message)
  }

  end(call: ClientCall): void {
    this.#sender.end(call)
  }

  cancel(call: ClientCall, error: RpcError): void {
    if (call.isClosed) return
    this.#resetStream(call.id, ErrorCode.CANCEL)
    this.#closeCall(call, error)
  }

  updateWindow(call: ClientCall): void {
    this.#windows.update(call)
  }

  #closeCall(call: ClientCall, error: RpcError | undefined): void {
    if (call.isClosed) return
    const wasFull = this.#calls.size >= this.#callsMax
    this.#calls.delete(call.id)
    this.#sender.remove(call)
    this.#receiver.remove(call)
    if (this.#calls.size === 0) this.#keepAlive?.stop()
    call.close(error)
    if (this.#isDraining) this.#endIfIdle()
    else if (wasFull) this.#events.onReady()
  }

  // Lifecycle.

  #drain(): void {
    if (this.#isDraining) return
    this.#isDraining = true
    this.#events.onDraining()
    this.#endIfIdle()
  }

  #endIfIdle(): void {
    if (this.#calls.size === 0) this.close()
  }

  #onSocketClose(): void {
    clearTimeout(this.#connectTimer)
    this.#keepAlive?.stop()
    const phase = this.#hasSettings ? '' : ' during the HTTP/2 handshake'
    const reason = this.#failure ?? `the server closed the connection${phase}`
    const error = new RpcError(Status.UNAVAILABLE, reason)
    for (const call of [...this.#calls.values()]) this.#closeCall(call, error)
    this.#events.onClose(reason)
  }

  // Frames.

  #onData(chunk: Buffer): void {
    if (this.#socket.destroyed) return
    this.#keepAlive?.onReceived()
    try {
      this.#reader.read(chunk)
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Closes the connection after the server has violated the protocol. */
  #fail(error: unknown): void {
    const isProtocolError = error instanceof ConnectionError
    const code = isProtocolError ? error.code : ErrorCode.INTERNAL_ERROR
    const message = messageOf(error)
    this.#failure ??= this.#hasSettings
      ? `the server violated the HTTP/2 protocol: ${message}`
      : 'the server does not speak HTTP/2'
    const payload = Buffer.concat([encodeUint32(0), encodeUint32(code), Buffer.from(message)])
    this.#writer.writeFrame(FrameType.GOAWAY, 0, 0, payload)
    this.#writer.flush()
    this.#socket.destroy()
  }

  #onFrame(bytes: Buffer, at: number, end: number): void {
    const type = bytes[at + 3]!
    const flags = bytes[at + 4]!
    const id = readUint31(bytes, at + 5)
    const from = at + FRAME_HEADER_BYTES
    if (!this.#hasSettings && (type !== FrameType.SETTINGS || flags & Flag.ACK))
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'the first frame is not SETTINGS')
    this.#headerBlocks.assertOrder(type, id)
    try {
      if (type === FrameType.DATA) this.#onDataFrame(id, flags, bytes, from, end)
      else this.#onOtherFrame(type, flags, id, bytes.subarray(from, end))
    } catch (error) {
      if (!(error instanceof StreamError)) throw error
      const call = this.#calls.get(error.streamId)
      if (call !== undefined) this.cancel(call, new RpcError(Status.INTERNAL, error.message))
    }
  }

  #onDataFrame(id: number, flags: number, bytes: Buffer, start: number, stop: number): void {
    let from = start
    let end = stop
    this.#assertOpened(id)
    this.#windows.receive(stop - start)
    if (flags & Flag.PADDED) end -= bytes[from++] ?? 0
    if (end < from) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'padding beyond the frame')
    const call = this.#calls.get(id)
    if (call === undefined) return
    if (!call.hasHeaders)
      throw new StreamError(id, ErrorCode.PROTOCOL_ERROR, 'the response has no headers')
    this.#windows.receiveOn(call, stop - start)
    if (end > from) this.#receiveMessages(call, bytes, from, end)
    if (flags & Flag.END_STREAM) this.#closeByServer(call, readStatus({}))
    else this.#windows.update(call)
  }

  #receiveMessages(call: ClientCall, bytes: Buffer, from: number, end: number): void {
    try {
      this.#receiver.receive(call, bytes, from, end)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      this.cancel(call, error)
    }
  }

  /** Handles the headers or the trailers of a response. */
  #onHeaders(id: number, flags: number, block: Buffer): void {
    this.#assertOpened(id)
    // Every block may change the table that later ones refer to.
    const headers = toMetadata(this.#decoder.decode(block))
    const call = this.#calls.get(id)
    if (call === undefined) return
    const isFirst = !call.hasHeaders
    if (flags & Flag.END_STREAM) {
      const isGrpc = !isFirst || 'grpc-status' in headers || isGrpcResponse(headers)
      this.#closeByServer(call, isGrpc ? readStatus(headers) : createHttpError(headers))
    } else if (!isFirst)
      throw new StreamError(id, ErrorCode.PROTOCOL_ERROR, 'trailers that do not end the response')
    // Informational responses precede the actual one.
    else if (!headers[':status']?.startsWith('1')) {
      call.metadata = headers
      if (!isGrpcResponse(headers)) this.cancel(call, createHttpError(headers))
    }
  }

  /** Closes a call whose response is complete. */
  #closeByServer(call: ClientCall, error: RpcError | undefined): void {
    if (call.isClosed) return
    // Releases the stream on the server, which otherwise waits for the end of the request.
    if (!call.hasEnded) this.#resetStream(call.id, ErrorCode.NO_ERROR)
    const isIncomplete = error === undefined && (call.assembler?.bufferedBytes ?? 0) > 0
    const details = 'the response ended within a message'
    this.#closeCall(call, isIncomplete ? new RpcError(Status.INTERNAL, details) : error)
  }

  #onOtherFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const { length } = payload
    switch (type) {
      case FrameType.HEADERS:
        this.#headerBlocks.onHeaders(id, flags, payload, 0, length)
        break
      case FrameType.CONTINUATION:
        this.#headerBlocks.onContinuation(flags, payload)
        break
      case FrameType.WINDOW_UPDATE:
        assertLength(length === 4)
        this.#onWindowUpdate(id, readUint31(payload, 0))
        break
      case FrameType.PING:
        assertLength(length === 8)
        if (!(flags & Flag.ACK)) this.#writer.writeFrame(FrameType.PING, Flag.ACK, 0, payload)
        break
      case FrameType.SETTINGS:
        assertLength(length % 6 === 0)
        if (!(flags & Flag.ACK)) this.#onSettings(payload)
        break
      case FrameType.RST_STREAM:
        assertLength(length === 4)
        this.#assertOpened(id)
        this.#onReset(id, payload.readUInt32BE())
        break
      case FrameType.GOAWAY:
        assertLength(length >= 8)
        this.#onGoAway(readUint31(payload, 0), payload.readUInt32BE(4), payload.subarray(8))
        break
      case FrameType.PUSH_PROMISE:
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a pushed response')
      default:
      // PRIORITY has no meaning for a client, and unknown types are ignored (section 5.5).
    }
  }

  #onWindowUpdate(id: number, bytes: number): void {
    if (id === 0) {
      this.#sender.openConnectionWindow(bytes)
      return
    }
    this.#assertOpened(id)
    const call = this.#calls.get(id)
    if (call !== undefined) this.#sender.openStreamWindow(call, bytes)
  }

  #onSettings(payload: Buffer): void {
    const settings = decodeSettings(payload)
    const { headerTableBytes, streamWindowBytes, frameBytesMax, streamsMax } = settings
    if (headerTableBytes !== undefined && headerTableBytes < HPACK_TABLE_BYTES)
      this.#writer.disableTable()
    if (streamWindowBytes !== undefined)
      this.#sender.setStreamWindow(streamWindowBytes, this.#calls.values())
    if (frameBytesMax !== undefined) this.#sender.setFrameBytesMax(frameBytesMax)
    if (streamsMax !== undefined) this.#callsMax = streamsMax
    this.#writer.writeFrame(FrameType.SETTINGS, Flag.ACK, 0, NO_PAYLOAD)
    this.#hasSettings = true
    clearTimeout(this.#connectTimer)
    if (this.hasRoom) this.#events.onReady()
  }

  #onReset(id: number, code: number): void {
    const call = this.#calls.get(id)
    if (call !== undefined) this.#closeCall(call, createResetError(code))
  }

  /** The server processes no streams after `lastId`, so their calls can be repeated elsewhere. */
  #onGoAway(lastId: number, code: number, debugData: Buffer): void {
    const text = debugData.toString('latin1')
    const reason = text === '' ? `code ${code}` : `code ${code}, ${JSON.stringify(text)}`
    if (code !== ErrorCode.NO_ERROR)
      this.#failure ??= `the server closed the connection with ${reason}`
    this.#drain()
    const error = new RpcError(Status.UNAVAILABLE, 'the server is shutting down', true)
    for (const call of [...this.#calls.values()]) if (call.id > lastId) this.#closeCall(call, error)
  }

  #assertOpened(id: number): void {
    if (id % 2 === 0 || id >= this.#nextId)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a frame for a stream that is not open')
  }

  #resetStream(id: number, code: number): void {
    this.#writer.writeFrame(FrameType.RST_STREAM, 0, id, encodeUint32(code))
  }
}

const CLIENT_SETTINGS = encodeSettings([
  [Setting.ENABLE_PUSH, 0],
  [Setting.INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES],
  [Setting.MAX_HEADER_LIST_SIZE, HEADER_LIST_BYTES_MAX],
])

/** Creates the error for a stream that the server has reset before the end of the response. */
function createResetError(code: number): RpcError {
  const details = `the server reset the stream with HTTP/2 error code ${code}`
  // This code guarantees that the request was not processed (RFC 9113, section 8.7).
  if (code === ErrorCode.REFUSED_STREAM) return new RpcError(Status.UNAVAILABLE, details, true)
  return new RpcError(RESET_STATUS[code] ?? Status.UNAVAILABLE, details)
}

/** Status for resets that repeating the call would not avoid. Others mean that it was interrupted. */
const RESET_STATUS: Readonly<Record<number, Status>> = {
  [ErrorCode.PROTOCOL_ERROR]: Status.INTERNAL,
  [ErrorCode.FLOW_CONTROL_ERROR]: Status.INTERNAL,
  [ErrorCode.FRAME_SIZE_ERROR]: Status.INTERNAL,
  [ErrorCode.COMPRESSION_ERROR]: Status.INTERNAL,
  [ErrorCode.ENHANCE_YOUR_CALM]: Status.RESOURCE_EXHAUSTED,
}

function assertLength(isValid: boolean): void {
  if (!isValid) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, 'a frame of wrong length')
}
