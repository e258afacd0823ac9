/** Types for the handlers of a server's methods, independent of the transport. */

import type { Init } from '../../wire/codec.js'
import type { Method, MethodKind } from '../../wire/method.js'
import type { Metadata } from '../transport.js'
import type { MessageStream } from './stream.js'

/** Context of a call. */
export interface CallContext {
  readonly metadata: Metadata
  /** Address of the caller, for logs. */
  readonly peer: string
  /**
   * Common name (CN) of the caller's verified TLS certificate. Set only if the server treats it as
   * the name of a user: on a client listener with `clientCertAuth`.
   */
  readonly commonName?: string | undefined
  /** Aborted when the caller disconnects, the call's deadline passes, or the stream closes. */
  readonly signal: AbortSignal
  /**
   * Waits until the caller has read some of its responses, or the call has ended. Returns undefined
   * unless many responses are unread. Only for unary calls, and not on every transport.
   */
  waitForReader?(): Promise<void> | undefined
  /**
   * Reports how many pieces of a stream's messages wait for the caller to read, when more are added
   * and when none is left. Not on every transport.
   */
  watchUnsent?(listener: (count: number) => void): void
  /** Heap in bytes that the transport needs for the call, beyond that of a gRPC call. Default 0. */
  readonly extraHeapBytes?: number
  /**
   * Stops the pings on the caller's connection, and sets {@link hangUp} when it ends. Returns both
   * ends of the connection, or '' if they have no address. Not on every transport.
   */
  watchHangUp?(): string
  /**
   * How the caller ended a stream that it had not half-closed: `connection` for a TCP FIN that
   * nothing had announced, `stream` for a reset of the stream. Undefined for all other ends.
   */
  readonly hangUp?: 'connection' | 'stream' | undefined
}

/** Handles one request. Errors other than `RpcError` become UNKNOWN. */
export type UnaryHandler<Request, Response> = (
  request: Request,
  context: CallContext,
) => Init<Response> | Promise<Init<Response>>

/** Handles a stream. For a server-streaming method, the request is the only message received. */
export type StreamHandler<Request, Response> = (
  stream: MessageStream<Request, Init<Response>>,
  context: CallContext,
) => void

/**
 * Handler of a method. Create it with {@link unary} or {@link streaming}, which check the types.
 */
export interface Route {
  readonly method: Method<unknown, unknown, MethodKind>
  readonly unary?: UnaryHandler<unknown, unknown> | undefined
  readonly streaming?: StreamHandler<unknown, unknown> | undefined
}

/** All handlers of a server. Calls to other paths fail with UNIMPLEMENTED. */
export type ServiceTable = readonly Route[]

/** Creates the route for a unary method. */
export function unary<Request, Response>(
  method: Method<Request, Response, 'unary'>,
  handler: UnaryHandler<Request, Response>,
): Route {
  return { method, unary: handler as UnaryHandler<unknown, unknown> } as Route
}

/** Creates the route for a streaming method. */
export function streaming<Request, Response>(
  method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
  handler: StreamHandler<Request, Response>,
): Route {
  return { method, streaming: handler as StreamHandler<unknown, unknown> } as Route
}
