/** Interface for listening on an address. */

import type { TLSSocket } from 'node:tls'
import type { ServiceTable } from '../../../client/host/calls/service.js'
import type { TlsContext } from '../../../client/host/tls/context.js'
import type { VerifiedCertificate } from '../../../client/host/tls/verify.js'
import type { RpcError } from '../../../client/wire/status.js'
import type { HttpHandler } from './http.js'

/** A server's certificate and the authorities that it trusts, in PEM format. */
export interface ServerCertificate {
  /** The certificate, followed by those of intermediate authorities. */
  readonly cert: string | Uint8Array
  /** The private key of `cert`. */
  readonly key: string | Uint8Array
  /** Authorities of client certificates. Default: those that Node trusts. */
  readonly clientCa?: string | Uint8Array | undefined
}

/** TLS settings of a listener. */
export interface ListenTlsOptions {
  /**
   * The certificate, or a function that returns a context with it for each connection, so that
   * a renewed certificate takes effect without a restart.
   */
  readonly certificate: ServerCertificate | (() => TlsContext)
  /**
   * Whether clients must present a certificate of an authority that the server trusts. Default:
   * whether `clientCa` is set.
   */
  readonly requireClientCertificate?: boolean | undefined
  /**
   * Checks a required certificate after its authority and dates have been verified. Resolves with
   * the `commonName` of the connection's calls. If it rejects, the connection is closed.
   */
  readonly verifyClient?:
    | ((certificate: VerifiedCertificate, socket: TLSSocket) => Promise<string | undefined>)
    | undefined
}

/** Limits for each HTTP/2 connection. */
export interface ConnectionLimits {
  /** Maximum number of open calls. Default and maximum 10,000. */
  readonly maxConcurrentStreams?: number | undefined
  /** Milliseconds between pings to a silent client; 0 for no pings. Default 20,000. */
  readonly grpcKeepaliveIntervalMs?: number | undefined
  /** Milliseconds that a client has to answer a ping; 0 for no pings. Default 20,000. */
  readonly grpcKeepaliveTimeoutMs?: number | undefined
}

/** Options for {@link Listener.listen}. */
export interface ListenOptions {
  /**
   * `http://host:port` or `unix:///path`, and with TLS `https://host:port` or `unixs:///path`. Port
   * 0 selects a free port.
   */
  readonly url: string
  /** Required for a URL with TLS, and ignored for others. */
  readonly tls?: ListenTlsOptions | undefined
  /** Whether a URL with TLS also serves clients without it. Default false. */
  readonly allowsPlainText?: boolean | undefined
  /**
   * Maximum size of a request in bytes. Larger ones fail with RESOURCE_EXHAUSTED before they are
   * read.
   */
  readonly requestBytesMax: number
  /**
   * Number of file descriptors to keep free for other purposes. Connections are rejected while
   * fewer are free. Default 0.
   */
  readonly filesKept?: number | undefined
  /** Maximum number of connections. Further ones are refused. Default 10,000. */
  readonly connectionsMax?: number | undefined
  /**
   * Counts the memory of a new connection, which `close` can end. Returns the error for its first call if the
   * connection is refused, and otherwise a function to call when it has closed.
   */
  readonly holdConnection?:
    | ((peer: string, close: () => void) => RpcError | (() => void))
    | undefined
  readonly limits?: ConnectionLimits | undefined
  /** Handles requests other than gRPC calls: HTTP/1, and HTTP/2 with TLS. Default: rejects them. */
  readonly http?: HttpHandler | undefined
  /** Whether other processes may listen on the same port, if Node.js supports it. Default false. */
  readonly reusePort?: boolean | undefined
}

/** An open listener. */
export interface ListeningServer {
  /** The URL with the actual port. */
  readonly url: string
  /**
   * Rejects new calls. Closes all connections when the open calls have finished, at the latest
   * after `graceMs`.
   */
  close(graceMs: number): Promise<void>
  /**
   * After {@link close}: resolves when the requests that clients had already sent have arrived, at
   * the latest after a second. Absent if requests are never in transit.
   */
  waitForLastRequests?(): Promise<void>
}

/** Opens listeners. */
export interface Listener {
  /**
   * Listens on an address. While `services` is pending, connections are closed immediately.
   *
   * @throws {Error} with code `EADDRINUSE` if the address is in use.
   * @throws {TypeError} if the certificate is missing or not valid.
   */
  listen(
    options: ListenOptions,
    services: ServiceTable | Promise<ServiceTable>,
  ): Promise<ListeningServer>
}
