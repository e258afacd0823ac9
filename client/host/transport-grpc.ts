/**
 * The gRPC transport, on grpc-js.
 *
 * Uses the `Channel` of grpc-js rather than its `Client`, which adds an event emitter and an Error
 * to each call.
 */

import './bundled-require.js'

import { isIP, type Socket } from 'node:net'
import {
  connectivityState,
  Channel as GrpcJsChannel,
  type ChannelOptions as GrpcJsOptions,
} from '@grpc/grpc-js'
import { encodeBytes, type Init } from '../wire/codec.js'
import type { Method, MethodKind } from '../wire/method.js'
import type { RpcError } from '../wire/status.js'
import { failedStream } from './calls/failed-stream.js'
import { cancelled, channelClosed } from './calls/failure.js'
import type { MessageStream } from './calls/stream.js'
import { parseAddress } from './grpc/address.js'
import {
  type CancellableCall,
  type GrpcCall,
  GrpcClientCall,
  GrpcClientStream,
  OpenCalls,
} from './grpc/calls.js'
import { backgroundRunningClock } from './grpc/clocks.js'
import { recordConnection } from './grpc/connected-hosts.js'
import { PlainCredentials, TlsCredentials } from './grpc/credentials.js'
import { watchSocket } from './grpc/lifeline-socket.js'
import { destroyWhenSilent } from './grpc/ping-timeout.js'
import { RenewingChannel, type SingleChannel } from './grpc/renewing-channel.js'
import { IS_NODE } from './runtime/is-node.js'
import { TlsMismatch } from './tls/mismatch.js'
import type { CallOptions, Channel, ChannelOptions, Transport } from './transport.js'

/**
 * Shortest and longest pause between two connection attempts of a channel, in milliseconds. The
 * client has its own back-off for each endpoint.
 */
const RECONNECT_MS_MIN = 100
const RECONNECT_MS_MAX = 2_000
/** Shortest interval between two DNS lookups of a host, in milliseconds. */
const RESOLVE_INTERVAL_MS = 1_000
/** Flow-control window of a stream, in bytes. */
const WINDOW_BYTES = 256 * 1024
/** Longest delay that a timer supports, in milliseconds. */
const TIMER_MS_MAX = 2_147_483_647
/** Largest response that is accepted, in bytes: 2^31 - 1, as in etcd's clients. */
const RECEIVE_BYTES_MAX = 2_147_483_647

/** Makes each new channel try the addresses of its host in another order. */
const RANDOM_ADDRESS = JSON.stringify({
  loadBalancingConfig: [{ pick_first: { shuffleAddressList: true } }],
})

/** Transport over gRPC. */
export class GrpcTransport implements Transport {
  /** Opens a channel. @throws {ConclaveError} `invalid-argument` if the address is not valid. */
  connect(address: string, options: ChannelOptions = {}): Channel {
    return new RenewingChannel(() => openChannel(address, options))
  }
}

function openChannel(address: string, options: ChannelOptions): GrpcChannel {
  const { target, secure, host, port } = parseAddress(address)
  const { keepAliveIntervalMs: intervalMs, keepAliveTimeoutMs: timeoutMs } = options
  const onSocket = (socket: Socket, secured = socket) => {
    recordConnection(host, socket.remoteAddress)
    options.onConnected?.(watchSocket(socket, 'client'))
    if (IS_NODE && intervalMs !== undefined && timeoutMs !== undefined)
      destroyWhenSilent(secured, intervalMs + timeoutMs, () => opened.hasCalls)
  }
  const isName = host !== 'localhost' && isIP(host) === 0
  const credentials = secure
    ? new TlsCredentials(options.tls ?? {}, host, port, onSocket)
    : new PlainCredentials(port, onSocket)
  const channel = new GrpcJsChannel(target, credentials, toGrpcOptions(options, isName))
  const mutualTls = credentials instanceof TlsCredentials ? credentials.mutualTls : undefined
  const tlsMismatch = new TlsMismatch(channel.getTarget(), secure, mutualTls)
  const opened: GrpcChannel = new GrpcChannel(
    channel,
    tlsMismatch,
    options.connectTimeoutMs,
    isName ? credentials : undefined,
  )
  return opened
}

/** @param isName whether the host may have the addresses of several members. */
function toGrpcOptions(options: ChannelOptions, isName: boolean): GrpcJsOptions {
  const chosen: GrpcJsOptions = {
    'grpc.enable_retries': 0,
    'grpc.per_rpc_retry_buffer_size': 0,
    'grpc.enable_channelz': 0,
    'grpc.enable_http_proxy': 0,
    'grpc.service_config_disable_resolution': 1,
    'grpc.use_local_subchannel_pool': 1,
    'grpc.initial_reconnect_backoff_ms': RECONNECT_MS_MIN,
    'grpc.max_reconnect_backoff_ms': RECONNECT_MS_MAX,
    'grpc.dns_min_time_between_resolutions_ms': RESOLVE_INTERVAL_MS,
    'grpc.max_receive_message_length': options.receiveBytesMax ?? RECEIVE_BYTES_MAX,
    'grpc.max_send_message_length': -1,
    'grpc-node.flow_control_window': WINDOW_BYTES,
  }
  if (isName) chosen['grpc.service_config'] = RANDOM_ADDRESS
  if (options.keepAliveIntervalMs !== undefined) {
    chosen['grpc.keepalive_time_ms'] = Math.min(options.keepAliveIntervalMs, TIMER_MS_MAX)
    // On Node, `destroyWhenSilent` applies the time limit.
    if (options.keepAliveTimeoutMs !== undefined)
      chosen['grpc.keepalive_timeout_ms'] = IS_NODE
        ? TIMER_MS_MAX
        : Math.min(options.keepAliveTimeoutMs, TIMER_MS_MAX)
  }
  return chosen
}

/** When the first lookup of a host name has ended; undefined before. */
interface Lookup {
  readonly lookedUpAtMs: number | undefined
}

class GrpcChannel implements SingleChannel {
  readonly #channel: GrpcJsChannel
  readonly #connectTimeoutMs: number | undefined
  readonly #openCalls = new OpenCalls()
  readonly #tlsMismatch: TlsMismatch
  readonly #lookup: Lookup | undefined
  #isClosed = false

  constructor(
    channel: GrpcJsChannel,
    tlsMismatch: TlsMismatch,
    connectTimeoutMs: number | undefined,
    lookup: Lookup | undefined,
  ) {
    this.#lookup = lookup
    this.#channel = channel
    this.#tlsMismatch = tlsMismatch
    this.#connectTimeoutMs = connectTimeoutMs
  }

  get isConnecting(): boolean {
    if (this.#lookup === undefined) return false
    const { lookedUpAtMs = Number.POSITIVE_INFINITY } = this.#lookup
    return (
      this.#channel.getConnectivityState(false) === connectivityState.CONNECTING &&
      performance.now() < lookedUpAtMs + (this.#connectTimeoutMs ?? 0)
    )
  }

  get hasCalls(): boolean {
    return this.#openCalls.size > 0
  }

  get isExhausted(): boolean {
    return this.#openCalls.isExhausted
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options: CallOptions = {},
  ): Promise<Response> {
    return new Promise<Response>((resolve, reject) => {
      const startError = this.#findStartError(options)
      if (startError !== undefined) return reject(startError)
      const bytes = encodeBytes(method.request, request)
      const call = new GrpcClientCall(
        this.#create(method.path),
        this.#openCalls,
        this.#tlsMismatch,
        resolve,
        reject,
      )
      call.start(method, bytes, this.#channel.getTarget(), options)
      this.#startConnectTimeout(call)
    })
  }

  stream<Request, Response>(
    method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
    options: CallOptions = {},
  ): MessageStream<Response, Init<Request>> {
    const startError = this.#findStartError(options)
    if (startError !== undefined) return failedStream(startError)
    const call = this.#create(method.path)
    const target = this.#channel.getTarget()
    const stream = new GrpcClientStream(
      method,
      call,
      this.#openCalls,
      this.#tlsMismatch,
      target,
      options,
    )
    this.#startConnectTimeout(stream)
    return stream
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#tlsMismatch.close()
    for (const open of [...this.#openCalls]) open.cancel(channelClosed(false))
    // Calls are cancelled in the next turn of the event loop, so the channel must be closed later.
    setImmediate(() => this.#channel.close())
  }

  /** Returns why a call cannot start; undefined if it can. */
  #findStartError(options: CallOptions): RpcError | undefined {
    if (this.#isClosed) return channelClosed(true)
    return options.signal?.aborted ? cancelled(true) : undefined
  }

  /** Cancels a call that still has no connection when the time limit for connecting has passed. */
  #startConnectTimeout(open: CancellableCall): void {
    if (this.#connectTimeoutMs === undefined) return
    if (this.#channel.getConnectivityState(false) === connectivityState.READY) return
    const timeoutMs = this.#connectTimeoutMs
    backgroundRunningClock.after(timeoutMs, () => {
      if (this.#channel.getConnectivityState(false) === connectivityState.READY) return
      open.onConnectTimeout(timeoutMs, this.isConnecting && !this.#lookup?.lookedUpAtMs)
    })
  }

  #create(path: string): GrpcCall {
    return this.#channel.createCall(path, Number.POSITIVE_INFINITY, null, null, null)
  }
}
