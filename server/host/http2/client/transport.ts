/** The gRPC transport between members: HTTP/2 on sockets, without Node's http2 module. */

import { connect } from 'node:net'
import { failedStream } from '../../../../client/host/calls/failed-stream.js'
import { cancelled, channelClosed } from '../../../../client/host/calls/failure.js'
import type { MessageStream } from '../../../../client/host/calls/stream.js'
import { type GrpcAddress, parseAddress } from '../../../../client/host/grpc/address.js'
import { type Log, silentLog } from '../../../../client/host/log.js'
import { isTlsFailure } from '../../../../client/host/tls/failure.js'
import { TlsMismatch } from '../../../../client/host/tls/mismatch.js'
import type {
  CallOptions,
  Channel,
  ChannelOptions,
  Transport,
} from '../../../../client/host/transport.js'
import { encodeBytes, type Init } from '../../../../client/wire/codec.js'
import type { Method, MethodKind } from '../../../../client/wire/method.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import { RepeatedWarning } from '../../log/repeated-warning.js'
import type { TlsConnector } from '../../tls/member-tls.js'
import { FlushScheduler } from '../frames/flush-scheduler.js'
import type { ClientCall } from './call.js'
import { StreamClientCall, UnaryClientCall } from './calls.js'
import { ClientConnection, type ClientConnectionOptions } from './connection.js'
import { encodeCommonHeaders } from './headers.js'
import { ClientSockets } from './socket.js'

/** Default for `receiveBytesMax`, as in etcd's clients. */
const RECEIVE_BYTES_MAX = 2_147_483_647
/** Default for `keepAliveTimeoutMs`, as in gRPC. */
const KEEP_ALIVE_TIMEOUT_MS = 20_000
/** Maximum number of calls that wait for a connection. */
const WAITING_CALLS_MAX = 10_000

/** Connects to any gRPC server over TCP, TLS or a Unix socket. */
export class Http2Transport implements Transport {
  readonly #scheduler = new FlushScheduler()
  readonly #tlsConnector: TlsConnector | undefined
  readonly #tlsFailures: RepeatedWarning

  /** @param tlsConnector TLS settings for channels that have none of their own. */
  constructor(tlsConnector?: TlsConnector, log: Log = silentLog) {
    this.#tlsFailures = new RepeatedWarning(log, 'cannot connect to a peer with TLS')
    this.#tlsConnector = tlsConnector
  }

  /**
   * Opens a channel.
   *
   * @throws {ConclaveError} `invalid-argument` if the address is not valid.
   * @throws {Error} if the certificates or the key are not valid.
   */
  connect(address: string, options: ChannelOptions = {}): Channel {
    const parsed = parseAddress(address)
    const sockets = new ClientSockets(parsed, options.tls ?? this.#tlsConnector)
    return new Http2Channel(parsed, sockets, options, this.#scheduler, (reason) =>
      this.#tlsFailures.report({ url: address, reason }),
    )
  }

  refusesConnections(address: string, timeoutMs: number): Promise<boolean> {
    return refusesConnections(address, timeoutMs)
  }
}

/**
 * A channel that has one connection at a time. If there is none, or the server accepts no more calls
 * on it, the next call opens another one.
 */
class Http2Channel implements Channel {
  readonly #sockets: ClientSockets
  readonly #options: ClientConnectionOptions
  readonly #tlsMismatch: TlsMismatch
  readonly #onTlsFailure: (reason: string) => void
  readonly #openCalls = new Set<ClientCall>()
  /** Calls that wait for a connection, oldest first. */
  readonly #waitingCalls = new Set<ClientCall>()
  /** The connection for new calls. It may still be connecting. */
  #connection: ClientConnection | undefined
  /** All connections, including those that accept no more calls. */
  readonly #connections = new Set<ClientConnection>()
  #isClosed = false
  readonly #onCallClosed = (call: ClientCall): void => {
    this.#openCalls.delete(call)
    this.#waitingCalls.delete(call)
  }

  constructor(
    address: GrpcAddress,
    sockets: ClientSockets,
    options: ChannelOptions,
    scheduler: FlushScheduler,
    onTlsFailure: (reason: string) => void,
  ) {
    const { target, secure, name, host } = address
    this.#sockets = sockets
    this.#onTlsFailure = onTlsFailure
    this.#tlsMismatch = new TlsMismatch(target, secure)
    this.#options = {
      scheduler,
      commonHeaders: encodeCommonHeaders(target.startsWith('unix:') ? host : name, secure),
      receiveBytesMax: options.receiveBytesMax ?? RECEIVE_BYTES_MAX,
      connectTimeoutMs: options.connectTimeoutMs,
      keepAliveIntervalMs: options.keepAliveIntervalMs,
      keepAliveTimeoutMs: options.keepAliveTimeoutMs ?? KEEP_ALIVE_TIMEOUT_MS,
    }
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options: CallOptions = {},
  ): Promise<Response> {
    return new Promise<Response>((resolve, reject) => {
      const refusal = this.#findRefusal(options)
      if (refusal !== undefined) {
        reject(refusal)
        return
      }
      const bytes = encodeBytes(method.request, request)
      const result = { resolve: resolve as (response: unknown) => void, reject }
      const untyped = method as Method<unknown, unknown>
      this.#start(new UnaryClientCall(untyped, bytes, options, this.#onCallClosed, result))
    })
  }

  stream<Request, Response>(
    method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
    options: CallOptions = {},
  ): MessageStream<Response, Init<Request>> {
    const refusal = this.#findRefusal(options)
    if (refusal !== undefined) return failedStream(refusal)
    const untyped = method as Method<unknown, unknown>
    const call = new StreamClientCall(untyped, options, this.#onCallClosed)
    this.#start(call)
    return call.stream as MessageStream<never, unknown> as MessageStream<Response, Init<Request>>
  }

  get isConnecting(): boolean {
    return this.#connection?.isConnecting === true
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#tlsMismatch.close()
    for (const call of [...this.#openCalls]) call.cancel(channelClosed(false))
    for (const connection of this.#connections) connection.close()
  }

  #findRefusal(options: CallOptions): RpcError | undefined {
    if (this.#isClosed) return channelClosed(true)
    return options.signal?.aborted ? cancelled(true) : undefined
  }

  #start(call: ClientCall): void {
    this.#openCalls.add(call)
    if (this.#connection?.hasRoom) this.#connection.open(call)
    else if (this.#waitingCalls.size >= WAITING_CALLS_MAX)
      call.close(new RpcError(Status.RESOURCE_EXHAUSTED, 'too many calls wait to be sent', true))
    else {
      this.#waitingCalls.add(call)
      this.#connection ??= this.#connect()
    }
  }

  #connect(): ClientConnection {
    const socket = this.#sockets.open(() => connection.limitConnecting())
    const connection: ClientConnection = new ClientConnection(socket, this.#options, {
      onReady: () => this.#startWaiting(),
      onDraining: () => {
        if (this.#connection !== connection) return
        this.#connection = this.#waitingCalls.size > 0 ? this.#connect() : undefined
      },
      onClose: (reason) => {
        this.#connections.delete(connection)
        if (this.#connection !== connection) return
        this.#connection = undefined
        this.#failWaiting(reason)
      },
    })
    this.#connections.add(connection)
    return connection
  }

  #startWaiting(): void {
    for (const call of this.#waitingCalls) {
      if (!this.#connection?.hasRoom) return
      this.#waitingCalls.delete(call)
      this.#connection.open(call)
    }
  }

  #failWaiting(reason: string): void {
    const calls = [...this.#waitingCalls]
    if (calls.length === 0) return
    // Later calls open a new connection while the reason is being determined.
    this.#waitingCalls.clear()
    const error = new RpcError(Status.UNAVAILABLE, reason, true)
    this.#tlsMismatch.explain(error, (explained) => {
      if (isTlsFailure(explained)) this.#onTlsFailure(explained.details)
      for (const call of calls) call.close(explained)
    })
  }
}

/**
 * Returns whether an address refuses connections, which means that no process listens there.
 *
 * @param address has the same format as in `Transport.connect`. If it is a host name, all of the
 *   host's addresses must refuse.
 * @param timeoutMs time limit for a response. After it, the result is false.
 * @returns false if the connection was accepted, once it is closed or the time limit has passed: a
 *   process that is ending may still accept connections for a moment.
 */
export function refusesConnections(address: string, timeoutMs: number): Promise<boolean> {
  const { target, host, port } = parseAddress(address)
  const isPath = target.startsWith('unix:')
  const socket = connect(isPath ? { path: target.slice('unix:'.length) } : { host, port })
  // Without a reader, the end of the connection would not be noticed.
  socket.resume().unref()
  return new Promise((resolve) => {
    let isRefused = false
    const timer = setTimeout(() => socket.destroy(), timeoutMs)
    socket.once('error', (error) => {
      isRefused = isConnectionRefused(error)
    })
    socket.once('close', () => {
      clearTimeout(timer)
      resolve(isRefused)
    })
  })
}

/** Node combines the errors if a host has several addresses. */
function isConnectionRefused(error: Error): boolean {
  if (error instanceof AggregateError) return error.errors.every(isConnectionRefused)
  return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED'
}
