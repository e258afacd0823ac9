/**
 * The life of one HTTP/2 connection: it opens, dispatches the client's frames, and closes.
 *
 *     socket -> PacedReader -> HeaderBlocks -> ConnectionCalls
 *                           -> ControlFrames
 */

import type { Socket } from 'node:net'
import { watchSocket } from '../../../../client/host/grpc/lifeline-socket.js'
import type { RepeatedWarning } from '../../log/repeated-warning.js'
import type { FlushScheduler } from '../frames/flush-scheduler.js'
import {
  ConnectionError,
  ErrorCode,
  encodeUint32,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  readUint31,
  Setting,
  StreamError,
} from '../frames/frames.js'
import { HeaderBlocks } from '../frames/header-blocks.js'
import { HEADER_LIST_BYTES_MAX } from '../frames/hpack-decoder.js'
import { KeepAlive } from '../frames/keep-alive.js'
import { STREAM_WINDOW_BYTES } from '../frames/receive-windows.js'
import { encodeSettings } from '../frames/settings.js'
import { AbuseMeter, FrameScore } from './abuse-meter.js'
import {
  CALLS_MAX,
  type CallsConnection,
  ConnectionCalls,
  type ConnectionCallsOptions,
} from './connection-calls.js'
import { ControlFrames } from './control-frames.js'
import { PacedReader } from './paced-reader.js'
import { formatRemoteAddress } from './remote-address.js'
import { ResponseWriter } from './response-writer.js'
import type { ServedConnection } from './served-connection.js'
import type { ResponseReader } from './slow-readers.js'

/** Options that all connections of a listener share. */
export interface ConnectionOptions extends ConnectionCallsOptions {
  readonly scheduler: FlushScheduler
  /** Reports connections that are closed with `ENHANCE_YOUR_CALM`. */
  readonly abuseWarning?: RepeatedWarning
}

/** Number of unread response bytes from which a client must make progress. */
const STALLED_BYTES_MIN = 1024 * 1024
/**
 * A client is disconnected if this many checks in a row find that it has read none of its
 * responses.
 */
const STALLED_CHECKS_MAX = 3
/** Time that the client has to read why the connection is being closed. */
const CLOSE_TIMEOUT_MS = 1_000
/** Default for the interval between pings, and for the time that a client has to answer. */
const KEEP_ALIVE_MS = 20_000
const STREAM_ID_MAX = 2 ** 31 - 1

/** Payloads of this server's own PING frames. */
const SHUTDOWN_PING = Buffer.from('shutdown', 'latin1')
const ALIVE_PING = Buffer.from('is alive', 'latin1')
/** A complete PING frame. */
const PROBE = Buffer.from([0, 0, 8, FrameType.PING, 0, 0, 0, 0, 0, ...ALIVE_PING])

function encodeServerSettings({ limits }: ConnectionOptions): Buffer {
  return encodeSettings([
    [Setting.MAX_CONCURRENT_STREAMS, limits?.maxConcurrentStreams ?? CALLS_MAX],
    [Setting.INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES],
    [Setting.MAX_HEADER_LIST_SIZE, HEADER_LIST_BYTES_MAX],
  ])
}

/** The server side of one connection. */
export class Connection implements ServedConnection, CallsConnection, ResponseReader {
  readonly #socket: Socket
  readonly #options: ConnectionOptions
  readonly #reader: PacedReader
  readonly #headerBlocks: HeaderBlocks
  readonly #calls: ConnectionCalls
  readonly #controlFrames: ControlFrames
  readonly #keepAlive: KeepAlive
  readonly writer: ResponseWriter
  readonly meter = new AbuseMeter()
  #hasSettings = false
  #isClosing = false
  #hasFailed = false
  #watchesHangUp = false
  /** Whether the socket has written all its bytes since the last check. */
  #hasDrained = false
  #sentBytesAtCheck = 0
  #stalledChecks = 0
  #peer: string | undefined
  #onLastRequest: (() => void) | undefined

  /** @param socket a socket that has delivered the client's preface. */
  constructor(socket: Socket, options: ConnectionOptions) {
    this.#socket = socket
    this.#options = options
    this.writer = new ResponseWriter(socket, options.scheduler)
    this.writer.writeFrame(FrameType.SETTINGS, 0, 0, encodeServerSettings(options))
    const calls = new ConnectionCalls(this, options)
    this.#calls = calls
    this.#headerBlocks = new HeaderBlocks((id, flags, bytes, from, end) =>
      calls.onHeaderBlock(id, flags, bytes, from, end),
    )
    this.#controlFrames = new ControlFrames({
      writer: this.writer,
      sender: calls.sender,
      calls,
      meter: this.meter,
      onPingAcknowledged: (payload) => {
        if (this.#isClosing && payload.equals(SHUTDOWN_PING)) this.#stopAccepting()
      },
    })
    this.#reader = new PacedReader(socket, {
      meter: this.meter,
      sender: calls.sender,
      backlog: calls.backlogs,
      onFrame: (bytes, at, end) => this.#onFrame(bytes, at, end),
    })
    this.#keepAlive = this.#startKeepAlive()
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('drain', () => {
      this.#hasDrained = true
    })
    socket.on('error', () => socket.destroy())
    socket.on('end', () => this.#onEnd())
    socket.on('close', () => {
      this.#keepAlive.stop()
      calls.onConnectionClosed()
      this.#onLastRequest?.()
    })
  }

  /** Address of the client, for logs. */
  get peer(): string {
    this.#peer ??= formatRemoteAddress(this.#socket)
    return this.#peer
  }

  get hasRequests(): boolean {
    return this.#calls.lastStreamId > 0
  }

  get unsentBytes(): number {
    return this.#calls.sender.unsentBytes + this.writer.bufferedBytes
  }

  get sentBytes(): number {
    return this.#calls.sender.sentBytes
  }

  watchHangUp(): string {
    this.#watchesHangUp = true
    // A process that dies with an unread ping sends RST instead of FIN.
    this.#keepAlive.stop()
    return watchSocket(this.#socket, 'server')
  }

  destroy(): void {
    this.#socket.destroy()
  }

  /**
   * Stops accepting calls, and closes the connection when the open ones have finished.
   *
   * Requests may still be in flight. The first GOAWAY asks the client to stop sending them. Once
   * the client has acknowledged the PING that follows, none are left, and the second GOAWAY names
   * the last stream.
   */
  close(): void {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#sendGoAway(STREAM_ID_MAX, ErrorCode.NO_ERROR, '')
    this.writer.writeFrame(FrameType.PING, 0, 0, SHUTDOWN_PING)
    setTimeout(() => this.#stopAccepting(), CLOSE_TIMEOUT_MS).unref()
  }

  /** After {@link close}: resolves when the connection accepts no more calls. Call it once. */
  waitForLastRequest(): Promise<void> {
    if (!this.#calls.isAccepting || this.#socket.destroyed) return Promise.resolve()
    return new Promise((resolve) => {
      this.#onLastRequest = resolve
    })
  }

  /** Disconnects a client that does not read its responses. */
  check(): void {
    this.meter.decay()
    this.#stalledChecks = this.#isStalled() ? this.#stalledChecks + 1 : 0
    if (this.#stalledChecks >= STALLED_CHECKS_MAX) this.#socket.destroy()
  }

  onIdle(): void {
    if (this.#isClosing && !this.#calls.isAccepting) this.#end()
  }

  onRefused(): void {
    this.#isClosing = true
    this.#stopAccepting()
  }

  #onEnd(): void {
    const socket = this.#socket
    const isAnnounced = this.#isClosing || this.#hasFailed || this.#controlFrames.hasGoAway
    if (!this.#watchesHangUp || isAnnounced || socket.writableLength > 0) {
      socket.destroy()
      return
    }
    // Node also emits `end` for a RST that arrives together with data. A write succeeds only after
    // a FIN.
    socket.write(PROBE, (error) => {
      if (!error)
        for (const call of this.#calls.open) if (call.isReceiving) call.hangUp = 'connection'
      socket.destroy()
    })
  }

  #startKeepAlive(): KeepAlive {
    const intervalMs = this.#options.limits?.grpcKeepaliveIntervalMs ?? KEEP_ALIVE_MS
    const timeoutMs = this.#options.limits?.grpcKeepaliveTimeoutMs ?? KEEP_ALIVE_MS
    const keepAlive: KeepAlive = new KeepAlive({
      intervalMs,
      timeoutMs,
      sendPing: () => this.writer.writeFrame(FrameType.PING, 0, 0, ALIVE_PING),
      // While the server does not read, it cannot see the response.
      onTimeout: () => (this.#socket.isPaused() ? keepAlive.onReceived() : this.#socket.destroy()),
    })
    if (intervalMs > 0 && timeoutMs > 0) keepAlive.start()
    return keepAlive
  }

  /** Whether the client has responses to read, and has read none since the last check. */
  #isStalled(): boolean {
    const { sentBytes, unsentBytes } = this
    const hasProgress = this.#hasDrained || sentBytes !== this.#sentBytesAtCheck
    this.#hasDrained = false
    this.#sentBytesAtCheck = sentBytes
    return !hasProgress && unsentBytes >= STALLED_BYTES_MIN
  }

  #stopAccepting(): void {
    if (!this.#calls.isAccepting) return
    this.#calls.stopAccepting()
    this.#onLastRequest?.()
    this.#sendGoAway(this.#calls.lastStreamId, ErrorCode.NO_ERROR, '')
    if (this.#calls.isIdle) this.#end()
  }

  /** Closes the connection once everything has been written. */
  #end(): void {
    this.writer.onWritten(() => this.#socket.end())
  }

  #fail(error: unknown): void {
    this.#hasFailed = true
    const isClientError = error instanceof ConnectionError
    const { log } = this.#options
    if (isClientError) log.debug('closing a connection', { peer: this.peer, reason: error.message })
    else log.error('closing a connection after an unexpected error', { peer: this.peer, error })
    const code = isClientError ? error.code : ErrorCode.INTERNAL_ERROR
    if (code === ErrorCode.ENHANCE_YOUR_CALM)
      this.#options.abuseWarning?.report({ peer: this.peer, reason: (error as Error).message })
    this.#sendGoAway(this.#calls.lastStreamId, code, isClientError ? error.message : '')
    this.#end()
    const timer = setTimeout(() => this.#socket.destroy(), CLOSE_TIMEOUT_MS).unref()
    this.#socket.once('close', () => clearTimeout(timer))
  }

  #onData(chunk: Buffer): void {
    if (this.#hasFailed) {
      this.#reader.skip()
      return
    }
    this.#keepAlive.onReceived()
    try {
      this.#reader.read(chunk)
      this.meter.check()
    } catch (error) {
      this.#fail(error)
    }
  }

  #onFrame(bytes: Buffer, at: number, end: number): void {
    const type = bytes[at + 3]!
    const flags = bytes[at + 4]!
    const id = readUint31(bytes, at + 5)
    const from = at + FRAME_HEADER_BYTES
    if (!this.#hasSettings) this.#checkFirstFrame(type, flags)
    this.#headerBlocks.assertOrder(type, id)
    try {
      switch (type) {
        case FrameType.DATA:
          this.#calls.onData(id, flags, bytes, from, end)
          break
        case FrameType.HEADERS:
          this.#headerBlocks.onHeaders(id, flags, bytes, from, end)
          break
        case FrameType.CONTINUATION:
          this.meter.add(FrameScore.EXPENSIVE)
          this.#headerBlocks.onContinuation(flags, bytes.subarray(from, end))
          break
        default:
          this.#controlFrames.handle(type, flags, id, bytes.subarray(from, end))
      }
    } catch (error) {
      if (!(error instanceof StreamError)) throw error
      this.#calls.onStreamError(error)
    }
  }

  #checkFirstFrame(type: number, flags: number): void {
    if (type !== FrameType.SETTINGS || flags & Flag.ACK)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'the first frame is not SETTINGS')
    this.#hasSettings = true
  }

  #sendGoAway(lastStreamId: number, code: number, reason: string): void {
    const payload = Buffer.concat([
      encodeUint32(lastStreamId),
      encodeUint32(code),
      Buffer.from(reason),
    ])
    this.writer.writeFrame(FrameType.GOAWAY, 0, 0, payload)
  }
}
