/** The interface to the network: channels to endpoints, with calls and streams. */

import type { Init } from '../wire/codec.js'
import type { Method, MethodKind } from '../wire/method.js'
import type { MessageStream } from './calls/stream.js'
import type { OpenRenewer } from './renewal/renewal-thread.js'

/** gRPC metadata. Names are in lower case. */
export type Metadata = Readonly<Record<string, string>>

/** Options for a call or stream. */
export interface CallOptions {
  /**
   * Time limit in milliseconds, after which the call fails with DEADLINE_EXCEEDED. Default: none.
   */
  readonly timeoutMs?: number | undefined
  /** Aborts the call with CANCELLED. */
  readonly signal?: AbortSignal | undefined
  readonly metadata?: Metadata | undefined
}

/** TLS options for a channel. Certificates and keys are in PEM format. */
export interface TlsOptions {
  /** Trusted CA certificates. Default: those that Node trusts. */
  readonly ca?: string | Uint8Array | undefined
  /** Client certificate, for servers that require one. */
  readonly cert?: string | Uint8Array | undefined
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array | undefined
  /** Host name in the server's certificate, if it differs from the address. */
  readonly serverName?: string | undefined
  /** Whether to accept any certificate, which allows man-in-the-middle attacks. Default false. */
  readonly insecureSkipVerify?: boolean | undefined
}

/** Options for a channel. */
export interface ChannelOptions {
  readonly tls?: TlsOptions | undefined
  /** Interval between pings while calls are open, in milliseconds. Default: no pings. */
  readonly keepAliveIntervalMs?: number | undefined
  /**
   * Time limit for the response to a ping, in milliseconds. After it, the connection is closed.
   */
  readonly keepAliveTimeoutMs?: number | undefined
  /**
   * Time limit for connecting, in milliseconds. After it, waiting calls fail with UNAVAILABLE and
   * `neverSent`. Default: the call's timeout.
   */
  readonly connectTimeoutMs?: number | undefined
  /** Largest message that is accepted, in bytes. Default 2^31 - 1. */
  readonly receiveBytesMax?: number | undefined
  /**
   * For lifelines: called with the addresses and ports of both ends of each new connection. A
   * transport that never calls it counts as a proxy.
   */
  readonly onConnected?: ((ends: string) => void) | undefined
}

/**
 * Connection to one endpoint, opened on first use and reopened if it breaks.
 *
 * Every failure is an `RpcError`. `neverSent` is set only if the request was provably not sent.
 */
export interface Channel {
  /** @internal Whether its connection is on its way, which takes long if a name server is down. */
  readonly isConnecting?: boolean | undefined
  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options?: CallOptions,
  ): Promise<Response>
  /** Opens a stream. A server-streaming method receives its request through `send` and `end`. */
  stream<Request, Response>(
    method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
    options?: CallOptions,
  ): MessageStream<Response, Init<Request>>
  /** Closes the channel. Open calls fail with CANCELLED. Idempotent. */
  close(): void
}

/** Opens channels: over gRPC, in the same process, or in the simulator. */
export interface Transport {
  /** @param address `http://host:port`, `https://host:port`, `unix:///path`, or `host:port`. */
  connect(address: string, options?: ChannelOptions): Channel
  /**
   * Returns whether an address refuses connections, because no process listens there. False if it
   * accepts one or does not respond within `timeoutMs`. Servers use this to detect that a peer's
   * process has ended; without it, they wait for the election timeout.
   */
  refusesConnections?(address: string, timeoutMs: number): Promise<boolean>
  /** @internal The renewal thread of a simulated process. */
  readonly openRenewer?: OpenRenewer | undefined
  /** @internal Makes HTTP requests to the endpoints. */
  readonly getText?: (
    address: string,
    path: string,
    tls: TlsOptions | undefined,
    signal: AbortSignal,
  ) => Promise<string>
  /** @internal Whether it uses an operator's forwarded ports, which no service takes. */
  readonly isForwarded?: boolean
}
