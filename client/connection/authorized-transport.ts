/** A transport that adds the client's auth token to every call and stream. */

import type { MessageStream } from '../host/calls/stream.js'
import type { Clock } from '../host/clock.js'
import type { Random } from '../host/random.js'
import type { CallOptions, Channel, ChannelOptions, Transport } from '../host/transport.js'
import type { Init } from '../wire/codec.js'
import { findEtcdErrorName, isPasswordRefusal, isTokenRefusal } from '../wire/etcd-errors.js'
import type { Method, MethodKind } from '../wire/method.js'
import { Auth } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { AuthorizedStream } from './authorized-stream.js'
import type { Token, Tokens } from './tokens.js'
import type { Waits } from './waits.js'

/**
 * Time limit for a token request, in milliseconds. A server takes a few hundred milliseconds to
 * check a password.
 */
const AUTHENTICATE_TIMEOUT_MS = 4_000
/**
 * How many times a call may be retried with a new token. Even a new token is rejected if users or
 * roles change while it is being requested.
 */
const FRESH_TOKENS_MAX = 3

/** Dependencies of an {@link AuthorizedTransport}. */
export interface AuthorizationDependencies {
  readonly tokens: Tokens
  readonly clock: Clock
  readonly random: Random
  readonly waits: Waits
}

/**
 * Transport that authenticates a client. Calls wait until the client has a token. A call that is
 * rejected because of its token has had no effect, so it is retried with a new one.
 */
export class AuthorizedTransport implements Transport {
  readonly #inner: Transport
  readonly #deps: AuthorizationDependencies

  constructor(inner: Transport, deps: AuthorizationDependencies) {
    this.#inner = inner
    this.#deps = deps
  }

  connect(address: string, options?: ChannelOptions): Channel {
    return new AuthorizedChannel(this.#inner.connect(address, options), this.#deps)
  }
}

/** Channel whose calls carry the client's auth token. */
export class AuthorizedChannel implements Channel {
  readonly #inner: Channel
  readonly #deps: AuthorizationDependencies
  #pendingToken: Promise<Token> | undefined
  /** The refusal after which the pending token request has waited, if any. */
  #delayedBy: RpcError | undefined

  constructor(inner: Channel, deps: AuthorizationDependencies) {
    this.#inner = inner
    this.#deps = deps
  }

  get isConnecting(): boolean | undefined {
    return this.#inner.isConnecting
  }

  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options: CallOptions = {},
  ): Promise<Response> {
    const { tokens, clock } = this.#deps
    const endsAtMs = clock.now() + (options.timeoutMs ?? Number.POSITIVE_INFINITY)
    const getOptions = (): CallOptions =>
      options.timeoutMs === undefined
        ? options
        : { ...options, timeoutMs: Math.max(1, endsAtMs - clock.now()) }
    for (let fresh = 0; ; fresh++) {
      const token = tokens.current ?? (await this.#requestToken(getOptions()))
      try {
        return await this.#inner.call(method, request, withToken(getOptions(), token))
      } catch (error) {
        if (!(error instanceof RpcError && isTokenRefusal(error))) throw error
        tokens.invalidate(token)
        if (fresh === FRESH_TOKENS_MAX) throw error
      }
    }
  }

  stream<Request, Response>(
    method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
    options: CallOptions = {},
  ): MessageStream<Response, Init<Request>> {
    const { tokens } = this.#deps
    return new AuthorizedStream({
      tokens,
      requestToken: () => this.#requestToken(options),
      open: (token) => this.#inner.stream(method, withToken(options, token)),
      encode: (message) => method.request.encode(message).finish(),
    })
  }

  close(): void {
    this.#inner.close()
  }

  /** Requests a token. Callers share one request, each with its own time limit. */
  #requestToken({ timeoutMs = AUTHENTICATE_TIMEOUT_MS, signal }: CallOptions): Promise<Token> {
    this.#pendingToken ??= this.#authenticate()
    return this.#deps.waits.withTimeout(
      this.#pendingToken,
      timeoutMs,
      signal,
      // The back-off may have used up the time, and the password is the likely cause.
      () => this.#delayedBy ?? createTokenTimeoutError(),
    )
  }

  async #authenticate(): Promise<Token> {
    const { tokens, clock, random, waits } = this.#deps
    const { username, password } = tokens.credentials
    const { refusedLogin } = tokens
    const delayMs = (refusedLogin?.retryAtMs ?? 0) - clock.now()
    try {
      // Calls wait instead of failing, because the password may be right by now.
      if (refusedLogin !== undefined && delayMs > 0) {
        this.#delayedBy = refusedLogin.error
        await waits.sleep(delayMs)
      }
      const request = { name: username, password }
      const options = { timeoutMs: AUTHENTICATE_TIMEOUT_MS }
      const { token } = await this.#inner.call(Auth.authenticate, request, options)
      return tokens.setCurrent(token)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      const name = findEtcdErrorName(error.details)
      if (isPasswordRefusal(error)) tokens.recordRefusal(error, clock.now(), random)
      if (name !== 'authNotEnabled') throw toNeverSentError(error)
      return tokens.setCurrent(undefined)
    } finally {
      this.#pendingToken = undefined
      this.#delayedBy = undefined
    }
  }
}

/**
 * Marks the error of a failed token request as `neverSent`: the call that waited for the token was
 * not sent, so it may be retried on another endpoint.
 */
function toNeverSentError(error: RpcError): RpcError {
  const { code, details } = error
  const mayRetry = code === Status.UNAVAILABLE || code === Status.DEADLINE_EXCEEDED
  return mayRetry ? new RpcError(code, details, true, { cause: error.cause ?? error }) : error
}

function createTokenTimeoutError(): RpcError {
  return new RpcError(Status.DEADLINE_EXCEEDED, 'the token request timed out', true)
}

/** Adds a token to the metadata of a call. */
export function withToken(options: CallOptions, { text }: Token): CallOptions {
  return text === undefined
    ? options
    : { ...options, metadata: { ...options.metadata, token: text } }
}
