/**
 * The calls of one connection, from their headers to their status.
 *
 *     frames  -> ConnectionCalls -> Call -> handler
 *     handler -> Call -> ConnectionCalls -> ResponseSender -> frames
 */

import { cancelled, deadlineExceeded } from '../../../../client/host/calls/failure.js'
import type { Route } from '../../../../client/host/calls/service.js'
import type { Log } from '../../../../client/host/log.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import type { HttpHandler } from '../../network/http.js'
import type { ConnectionLimits } from '../../network/listener.js'
import {
  ConnectionError,
  ErrorCode,
  encodeUint32,
  Flag,
  FrameType,
  StreamError,
} from '../frames/frames.js'
import { MessageReceiver } from '../frames/message-receiver.js'
import { ReceiveWindows } from '../frames/receive-windows.js'
import { type AbuseMeter, FrameScore } from './abuse-meter.js'
import type { Call, CallConnection } from './call.js'
import { callClassFor, StreamCall } from './calls.js'
import { HttpCall, isHttpRequest } from './http-call.js'
import { MethodBacklogs } from './method-backlogs.js'
import { RequestHeaderReader, type RequestHeaders } from './request-headers.js'
import { UNSENT_BYTES_MAX } from './response-backlog.js'
import { ResponseSender } from './response-sender.js'
import type { ResponseWriter } from './response-writer.js'
import { StreamTable } from './stream-table.js'

/** Maximum number of open calls on one connection, including those whose handlers still run. */
export const CALLS_MAX = 10_000
/** Total size in bytes of a connection's incomplete requests, in addition to one of any size. */
const INCOMPLETE_BYTES_MAX = 64 * 1024 * 1024
/** This many rejected or discarded bytes count as much as one cheap frame. */
const BYTES_PER_WASTE = 160
/** A new call counts as waste if the one that was opened this many calls earlier has no data yet. */
const CALLS_AHEAD_MAX = 1_000
const CALL_AHEAD_WASTE = 4
/** The reset of a call that is this old can slow its connection down, but not close it. */
const WAITED_MS = 100
/** The reset of a call that is this old does not count: {@link CALLS_MAX} limits their rate. */
const WAITED_LONG_MS = 1_000

/** Options for {@link ConnectionCalls}. */
export interface ConnectionCallsOptions {
  /** The user that the client's certificate names. */
  readonly commonName?: string | undefined
  readonly routes: ReadonlyMap<string, Route>
  /** Maximum size of a request message in bytes. */
  readonly requestBytesMax: number
  readonly limits?: ConnectionLimits | undefined
  readonly log: Log
  /** Handles requests that are not gRPC calls. Set only on TLS connections. */
  readonly http?: HttpHandler | undefined
  /** Error for the first call, if the server accepts no more clients. */
  readonly refusal?: RpcError | undefined
}

/** What a connection provides to its calls. */
export interface CallsConnection {
  readonly writer: ResponseWriter
  readonly meter: AbuseMeter
  readonly peer: string
  /** See {@link CallConnection.watchHangUp}. */
  watchHangUp(): string
  /** Called when the last open call has ended. */
  onIdle(): void
  /** Called when a call was refused because the server accepts no more clients. */
  onRefused(): void
}

/** Starts, feeds and ends the calls of one connection. */
export class ConnectionCalls implements CallConnection {
  readonly #connection: CallsConnection
  readonly #options: ConnectionCallsOptions
  readonly #streams = new StreamTable()
  readonly #headerReader: RequestHeaderReader
  readonly #receiver: MessageReceiver
  readonly #windows: ReceiveWindows
  readonly sender: ResponseSender
  readonly backlogs: MethodBacklogs
  /** Number of handlers that still run although their call has ended. */
  #abandonedHandlers = 0

  constructor(connection: CallsConnection, options: ConnectionCallsOptions) {
    this.#connection = connection
    this.#options = options
    this.#headerReader = new RequestHeaderReader(options.routes)
    const { requestBytesMax } = options
    this.#receiver = new MessageReceiver(requestBytesMax, INCOMPLETE_BYTES_MAX + requestBytesMax)
    this.#windows = new ReceiveWindows(connection.writer)
    this.backlogs = new MethodBacklogs(connection.meter)
    this.sender = new ResponseSender(connection.writer, connection.meter, (call, error) => {
      if (!call.hasClientEnded) this.#reset(call.id, ErrorCode.NO_ERROR)
      this.#close(call, error)
    })
  }

  get commonName(): string | undefined {
    return this.#options.commonName
  }

  get peer(): string {
    return this.#connection.peer
  }

  watchHangUp(): string {
    return this.#connection.watchHangUp()
  }

  get open(): Iterable<Call> {
    return this.#streams.calls
  }

  /** Id of the newest stream that the client has opened; 0 if there is none. */
  get lastStreamId(): number {
    return this.#streams.lastId
  }

  /** Whether new calls are accepted. */
  get isAccepting(): boolean {
    return this.#streams.isAccepting
  }

  get isIdle(): boolean {
    return this.#streams.size === 0
  }

  /** Ignores all calls that the client starts from now on. */
  stopAccepting(): void {
    this.#streams.stopAccepting()
  }

  /**
   * Returns the open call on a stream; undefined if it has ended.
   *
   * @throws {ConnectionError} if the client has never opened the stream.
   */
  find(streamId: number): Call | undefined {
    this.#streams.assertOpened(streamId)
    return this.#streams.get(streamId)
  }

  // From the client.

  /** Handles a complete header block: the start of a call, or its trailers. */
  onHeaderBlock(id: number, flags: number, bytes: Buffer, from: number, end: number): void {
    if (id % 2 === 0)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a stream id that is not a client id')
    if (id <= this.#streams.lastId) {
      this.#onTrailers(id, flags, bytes.subarray(from, end))
      return
    }
    // Every block must be decoded, because it may change the table that later ones refer to.
    const headers = this.#headerReader.read(bytes, from, end)
    if (!this.#streams.open(id)) return
    const { size } = this.#streams
    const isFull =
      size + this.#abandonedHandlers >= CALLS_MAX ||
      size >= (this.#options.limits?.maxConcurrentStreams ?? CALLS_MAX)
    if (isFull || (headers.route?.unary === undefined && this.#areStreamsBacklogged()))
      throw new StreamError(id, ErrorCode.REFUSED_STREAM, 'too many open calls')
    if (this.#streams.get(id - 2 * CALLS_AHEAD_MAX)?.contentBytes === 0)
      this.#recordWaste(CALL_AHEAD_WASTE, 0)
    if (this.#options.http !== undefined && isHttpRequest(headers)) {
      this.#startHttp(id, headers, (flags & Flag.END_STREAM) !== 0)
      return
    }
    const { rejection } = headers
    if (rejection !== undefined) this.#recordWaste(FrameScore.EXPENSIVE, end - from)
    if (rejection?.kind === 'malformed')
      throw new StreamError(id, ErrorCode.PROTOCOL_ERROR, rejection.reason)
    this.#start(id, headers, (flags & Flag.END_STREAM) !== 0)
  }

  /** Handles a DATA frame whose payload lies between two offsets of a buffer. */
  onData(id: number, flags: number, bytes: Buffer, start: number, stop: number): void {
    if (id === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'DATA on stream 0')
    this.#windows.receive(stop - start)
    let from = start
    let end = stop
    if (flags & Flag.PADDED) {
      end -= bytes[from++] ?? 0
      if (end < from)
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'padding beyond the frame')
    }
    const call = this.#streams.get(id)
    if (call === undefined) {
      this.#streams.checkLateFrame(id)
      this.#recordWaste(FrameScore.CHEAP, stop - start)
      return
    }
    if (call.hasClientEnded)
      throw new StreamError(id, ErrorCode.STREAM_CLOSED, 'DATA after the end of the stream')
    this.#windows.receiveOn(call, stop - start)
    call.contentBytes += end - from
    const isLast = (flags & Flag.END_STREAM) !== 0
    if (isLast) {
      call.hasClientEnded = true
      assertContentLength(call)
    }
    if (end > from) {
      if (call.headers.rejection === undefined) this.#receiveMessages(call, bytes, from, end)
      else call.onMessage(bytes, from, end)
    } else if (!isLast) this.#connection.meter.add(FrameScore.CHEAP)
    if (isLast) this.#endClientSide(call)
    else this.#windows.update(call)
  }

  /** Handles a RST_STREAM frame. */
  onReset(id: number): void {
    const call = this.find(id)
    // etcd's client resets its streams after it has read the response, so only resets before the
    // response are suspicious.
    const isSuspicious = call !== undefined && !call.hasSentHeaders && !call.isEnding
    const score = isSuspicious ? FrameScore.EXPENSIVE : FrameScore.CHEAP
    const ageMs = call === undefined ? 0 : performance.now() - call.startedAtMs
    if (ageMs < WAITED_MS) this.#connection.meter.add(score)
    else if (ageMs < WAITED_LONG_MS) this.#recordWaste(score, 0)
    if (call === undefined) return
    if (call.isReceiving) call.hangUp = 'stream'
    if (call.isEnding) this.#close(call, undefined)
    else this.#cancel(call, cancelled())
  }

  /** Resets the stream on which the client has violated the protocol. */
  onStreamError({ streamId, code }: StreamError): void {
    this.#reset(streamId, code)
    const call = this.#streams.get(streamId)
    if (call !== undefined) this.#cancel(call, cancelled())
  }

  /** Cancels all calls, because the connection has been closed. */
  onConnectionClosed(): void {
    if (this.isIdle) return
    // Shared, because thousands of stack traces would block the event loop.
    const error = cancelled()
    for (const call of [...this.#streams.calls]) this.#cancel(call, error)
  }

  // From the handlers.

  respond(call: Call, message: Uint8Array): void {
    this.sender.respond(call, message)
  }

  send(call: Call, pieces: readonly Uint8Array[], onWritten: (() => void) | undefined): void {
    this.sender.send(call, pieces, onWritten)
  }

  finish(call: Call, error: RpcError | undefined): void {
    this.sender.finish(call, error)
  }

  reject(call: Call, httpStatus: number): void {
    this.sender.reject(call, httpStatus)
  }

  updateWindow(call: Call): void {
    this.#windows.update(call)
  }

  onHandlerEnd(call: Call): void {
    call.isHandlerRunning = false
    if (call.isClosed) this.#abandonedHandlers--
  }

  logFailure(call: Call, error: unknown): void {
    this.#options.log.error('a request handler failed', { method: call.headers.path, error })
  }

  /** Whether too much data of streams is unsent. Unary calls have backlogs of their own. */
  #areStreamsBacklogged(): boolean {
    const excessBytes = this.sender.unsentBytes - UNSENT_BYTES_MAX
    return excessBytes > 0 && excessBytes > this.backlogs.responseBytes
  }

  #start(id: number, headers: RequestHeaders, isLastFrame: boolean): void {
    const { rejection, timeoutMs } = headers
    const call = new (callClassFor(headers))(this, id, headers, this.sender.initialStreamWindow)
    this.#streams.add(call)
    if (timeoutMs !== undefined) call.deadline = setTimeout(() => this.#expire(call), timeoutMs)
    const { refusal } = this.#options
    if (refusal !== undefined) {
      this.finish(call, refusal)
      this.#connection.onRefused()
      return
    }
    if (call instanceof StreamCall) call.start()
    if (rejection?.kind === 'grpc')
      this.finish(call, new RpcError(rejection.status, rejection.details))
    if (isLastFrame) this.#endClientSide(call)
  }

  #startHttp(id: number, headers: RequestHeaders, isLastFrame: boolean): void {
    const call = new HttpCall(this, id, headers, this.sender.initialStreamWindow)
    this.#streams.add(call)
    if (isLastFrame) this.#endClientSide(call)
    if (this.#options.refusal !== undefined) {
      this.reject(call, 503)
      this.#connection.onRefused()
      return
    }
    call.start(this.#options.http!, this.sender, () => {
      this.#reset(id, ErrorCode.CANCEL)
      this.#cancel(call, cancelled())
    })
  }

  #onTrailers(id: number, flags: number, block: Buffer): void {
    const isValid = this.#headerReader.readTrailers(block)
    const call = this.#streams.get(id)
    if (call === undefined) {
      if (this.#streams.isIgnored(id)) return
      throw new ConnectionError(ErrorCode.STREAM_CLOSED, 'HEADERS on a closed stream')
    }
    if (call.hasClientEnded)
      throw new StreamError(id, ErrorCode.STREAM_CLOSED, 'HEADERS after the end of the stream')
    if (!isValid || !(flags & Flag.END_STREAM))
      throw new StreamError(id, ErrorCode.PROTOCOL_ERROR, 'invalid trailers')
    this.#endClientSide(call)
  }

  #receiveMessages(call: Call, bytes: Buffer, from: number, end: number): void {
    try {
      this.#receiver.receive(call, bytes, from, end)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      this.#recordWaste(FrameScore.EXPENSIVE, end - from)
      this.finish(call, error)
    }
  }

  /** Counts a frame that has caused work without a result. */
  #recordWaste(score: number, bytes: number): void {
    this.#connection.meter.waste += score + Math.floor(bytes / BYTES_PER_WASTE)
  }

  #endClientSide(call: Call): void {
    call.hasClientEnded = true
    if (call.isClosed) return
    assertContentLength(call)
    if (call.assembler !== undefined && call.assembler.bufferedBytes > 0)
      this.finish(call, new RpcError(Status.INTERNAL, 'the stream ended within a message'))
    else call.onClientEnd()
  }

  /** Ends a call that the client has given up on. */
  #cancel(call: Call, error: RpcError): void {
    call.abort()
    this.#close(call, error)
  }

  #expire(call: Call): void {
    call.abort()
    // The client's timer expires too, and it resets the stream.
    if (performance.now() - call.startedAtMs >= WAITED_MS) this.#connection.meter.recordResponse()
    const error = deadlineExceeded()
    if (call.outcome === undefined) this.finish(call, error)
    else {
      // The handler has already responded, but the client does not read the response.
      this.#reset(call.id, ErrorCode.CANCEL)
      this.#close(call, error)
    }
  }

  #close(call: Call, error: RpcError | undefined): void {
    if (call.isClosed) return
    call.isClosed = true
    this.#streams.remove(call)
    this.sender.remove(call)
    this.#receiver.remove(call)
    clearTimeout(call.deadline)
    if (call.isHandlerRunning) this.#abandonedHandlers++
    call.onClose(error)
    if (this.#streams.size === 0) this.#connection.onIdle()
  }

  #reset(id: number, code: number): void {
    const { writer, meter } = this.#connection
    writer.writeFrame(FrameType.RST_STREAM, 0, id, encodeUint32(code))
    if (code !== ErrorCode.NO_ERROR) meter.add(FrameScore.EXPENSIVE)
    this.#streams.recordReset(id)
  }
}

function assertContentLength({ id, headers, contentBytes }: Call): void {
  if (headers.contentBytes !== undefined && headers.contentBytes !== contentBytes)
    throw new StreamError(id, ErrorCode.PROTOCOL_ERROR, 'content-length differs from the data')
}
