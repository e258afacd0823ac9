/** A stream that carries the client's auth token. */

import { ConclaveError } from '../errors.js'
import type { MessageStream, Receiver } from '../host/calls/stream.js'
import { queueMicrotask } from '../host/runtime/real-timers.js'
import { messageOf } from '../thrown-value.js'
import type { Init } from '../wire/codec.js'
import { isTokenRefusal } from '../wire/etcd-errors.js'
import { RpcError, Status } from '../wire/status.js'
import type { Token, Tokens } from './tokens.js'

/**
 * Maximum number of sent messages that are kept, so that they can be sent again with a new token.
 * If more were sent before the server rejected the token, the stream fails.
 */
const KEPT_MESSAGES_MAX = 64
/** How many times a stream may be reopened with a new token. */
const FRESH_TOKENS_MAX = 3

/** Dependencies of an {@link AuthorizedStream}. */
export interface AuthorizedStreamDependencies<In, Out> {
  readonly tokens: Tokens
  /** Requests a token from the cluster. */
  requestToken(): Promise<Token>
  open(token: Token): MessageStream<In, Init<Out>>
  encode(message: Init<Out>): Uint8Array
}

/**
 * Stream with an auth token. Messages wait until the client has a token. If the server rejects the
 * token before sending its first message, the stream is reopened with a new token and all messages
 * are sent again. If it rejects the token later, the stream fails with UNAVAILABLE.
 */
export class AuthorizedStream<In, Out> implements MessageStream<In, Init<Out>> {
  readonly #deps: AuthorizedStreamDependencies<In, Out>
  #inner: MessageStream<In, Init<Out>> | undefined
  #token: Token | undefined
  #receiver: Receiver<In> | undefined
  /** Sent messages. Undefined once the server has accepted the token, or there are too many. */
  #keptMessages: Uint8Array[] | undefined = []
  #freshTokenCount = 0
  #isPaused = false
  #isEnded = false
  #outcome: { readonly error: RpcError | undefined } | undefined

  constructor(deps: AuthorizedStreamDependencies<In, Out>) {
    this.#deps = deps
    this.#begin()
  }

  send(message: Init<Out>): boolean {
    return this.sendBytes(this.#deps.encode(message))
  }

  sendBytes(bytes: Uint8Array): boolean {
    if (this.#isEnded || this.#outcome !== undefined) return false
    this.#keptMessages?.push(bytes)
    if (this.#inner === undefined) return true
    if (this.#keptMessages !== undefined && this.#keptMessages.length > KEPT_MESSAGES_MAX)
      this.#keptMessages = undefined
    return this.#inner.sendBytes(bytes)
  }

  end(): void {
    this.#isEnded = true
    this.#inner?.end()
  }

  fail(error: RpcError): void {
    // Without kept messages, the stream is not reopened.
    this.#keptMessages = undefined
    if (this.#inner !== undefined) this.#inner.fail(error)
    else this.#finish(error)
  }

  receive(receiver: Receiver<In>): void {
    if (this.#receiver !== undefined)
      throw new ConclaveError('internal', 'receive() has already been called')
    this.#receiver = receiver
    if (this.#inner !== undefined) this.#listen(this.#inner, receiver)
    else if (this.#outcome !== undefined) this.#notifyClose()
  }

  pause(): void {
    this.#isPaused = true
    this.#inner?.pause()
  }

  resume(): void {
    this.#isPaused = false
    this.#inner?.resume()
  }

  #begin(): void {
    const token = this.#deps.tokens.current
    if (token !== undefined) this.#open(token)
    else
      this.#deps.requestToken().then(
        (obtained) => this.#open(obtained),
        (error) => this.#finish(asRpcError(error)),
      )
  }

  #open(token: Token): void {
    if (this.#outcome !== undefined) return
    const inner = this.#deps.open(token)
    this.#token = token
    this.#inner = inner
    if (this.#isPaused) inner.pause()
    if (this.#receiver !== undefined) this.#listen(inner, this.#receiver)
    for (const bytes of this.#keptMessages ?? []) inner.sendBytes(bytes)
    if (this.#isEnded) inner.end()
  }

  #listen(inner: MessageStream<In, Init<Out>>, receiver: Receiver<In>): void {
    inner.receive({
      message: (message) => {
        this.#keptMessages = undefined
        receiver.message(message)
      },
      end: () => receiver.end?.(),
      drain: () => receiver.drain?.(),
      close: (error) => this.#handleClose(error),
    })
  }

  #handleClose(error: RpcError | undefined): void {
    if (error === undefined || !isTokenRefusal(error)) {
      this.#finish(error)
      return
    }
    this.#deps.tokens.invalidate(this.#token)
    if (this.#keptMessages === undefined)
      this.#finish(new RpcError(Status.UNAVAILABLE, error.details))
    else if (this.#freshTokenCount === FRESH_TOKENS_MAX) this.#finish(error)
    else {
      this.#freshTokenCount++
      this.#inner = undefined
      this.#begin()
    }
  }

  #finish(error: RpcError | undefined): void {
    if (this.#outcome !== undefined) return
    this.#outcome = { error }
    this.#keptMessages = undefined
    if (this.#receiver !== undefined) this.#notifyClose()
  }

  /** Notifies the receiver in a microtask, so never during a call that the receiver makes. */
  #notifyClose(): void {
    queueMicrotask(() => this.#receiver!.close(this.#outcome!.error))
  }
}

function asRpcError(error: unknown): RpcError {
  if (error instanceof RpcError) return error
  const text = messageOf(error)
  return new RpcError(Status.CANCELLED, text, true, { cause: error })
}
