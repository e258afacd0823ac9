/** Reads a gRPC server stream as an async iterable. The server waits if the reader is slow. */

import { getRunningClock } from '../host/blocked-time.js'
import type { MessageStream } from '../host/calls/stream.js'
import type { Clock, Timer } from '../host/clock.js'
import type { Init } from '../wire/codec.js'
import { RpcError, Status } from '../wire/status.js'

/** Options for {@link readResponses}. */
export interface ResponsesOptions {
  readonly clock: Clock
  /**
   * Time limit for each message, in milliseconds. After it, the stream fails with
   * DEADLINE_EXCEEDED.
   */
  readonly silenceMs: number
}

/**
 * Sends the request and yields the responses.
 *
 * @throws {RpcError} if the stream closes with a status other than OK.
 */
export async function* readResponses<Request, Response>(
  stream: MessageStream<Response, Init<Request>>,
  request: Init<Request>,
  options: ResponsesOptions,
): AsyncGenerator<Response, void, undefined> {
  const buffer = new ResponseBuffer(stream, options)
  stream.send(request)
  stream.end()
  try {
    for (;;) {
      const message = await buffer.next()
      if (message === undefined) return
      yield message
    }
  } finally {
    buffer.close()
  }
}

/** Buffer between a stream and its reader. */
class ResponseBuffer<In, Out> {
  readonly #stream: MessageStream<In, Out>
  readonly #options: ResponsesOptions
  /** Bounded, since the stream is paused after each message. */
  readonly #messages: In[] = []
  #outcome: { readonly error: RpcError | undefined } | undefined
  #wake: (() => void) | undefined
  #silenceTimer: Timer | undefined

  constructor(stream: MessageStream<In, Out>, options: ResponsesOptions) {
    this.#stream = stream
    this.#options = options
    stream.receive({
      message: (message) => {
        this.#messages.push(message)
        stream.pause()
        this.#wakeUp()
      },
      close: (error) => this.#end(error),
    })
  }

  /** Returns the next message, or undefined if the stream has closed with status OK. */
  async next(): Promise<In | undefined> {
    for (;;) {
      const message = this.#messages.shift()
      if (message !== undefined) return message
      if (this.#outcome?.error !== undefined) throw this.#outcome.error
      if (this.#outcome !== undefined) return undefined
      await new Promise<void>((resolve) => {
        this.#wake = resolve
        this.#silenceTimer = getRunningClock(this.#options.clock).after(
          this.#options.silenceMs,
          () => this.#onSilence(),
        )
        this.#stream.resume()
      })
    }
  }

  /** Cancels the stream if it is still open. */
  close(): void {
    this.#silenceTimer?.cancel()
    if (this.#outcome === undefined)
      this.#stream.fail(new RpcError(Status.CANCELLED, 'the reader has stopped'))
  }

  #onSilence(): void {
    const { silenceMs } = this.#options
    const error = new RpcError(
      Status.DEADLINE_EXCEEDED,
      `the server has sent nothing for ${silenceMs} ms`,
    )
    this.#end(error)
    this.#stream.fail(error)
  }

  #end(error: RpcError | undefined): void {
    this.#outcome ??= { error }
    this.#wakeUp()
  }

  #wakeUp(): void {
    this.#silenceTimer?.cancel()
    const wake = this.#wake
    this.#wake = undefined
    wake?.()
  }
}
