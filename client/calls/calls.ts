/** Interfaces for calls and streams. The connection, the pipeline and namespaces implement them. */

import type { Intent } from '../errors.js'
import type { MessageStream } from '../host/calls/stream.js'
import type { Clock } from '../host/clock.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Init } from '../wire/codec.js'
import type { Method } from '../wire/method.js'
import type { CallTrace } from './call-trace.js'

/**
 * Request options, including internal ones. An implementation of {@link Calls} that wraps another
 * one must pass them on unchanged.
 */
export interface InternalRequestOptions extends RequestOptions {
  /** Sends the call only to this endpoint, without retries. It must be one of the client's. */
  readonly endpoint?: string | undefined
  /** Trace of the call. The code that sends the call updates it. */
  readonly trace?: CallTrace | undefined
}

/** Sends unary calls. */
export interface Calls {
  /**
   * Sends a request, and resolves with its response.
   *
   * @param intent `read` if the request can safely be retried, otherwise `write`.
   * @throws {ConclaveError} for every failure.
   */
  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options?: InternalRequestOptions,
  ): Promise<Response>
}

/** Opens server streams. */
export interface Streams {
  readonly clock: Clock
  /** Default time limit for a response, in milliseconds. */
  readonly timeoutMs: number
  /** Opens a stream on the endpoint in use. A broken stream is not reopened. */
  stream<Request, Response>(
    method: Method<Request, Response, 'serverStream'>,
    options?: RequestOptions,
  ): MessageStream<Response, Init<Request>>
}
