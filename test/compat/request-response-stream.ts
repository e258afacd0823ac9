/** A stream with one response per request, in the same order, such as lease keep-alives. */

import type { MessageStream } from '../../client/host/calls/stream.js'
import { RpcError, Status } from '../../client/wire/status.js'

/** A request that has no response yet. */
interface PendingRequest<In> {
  resolve(message: In): void
  reject(error: RpcError): void
}

/** Sends requests on a stream and matches the responses by their order. */
export class RequestResponseStream<Out, In> {
  readonly #stream: MessageStream<In, Out>
  readonly #pendingRequests: PendingRequest<In>[] = []
  #closeError: RpcError | undefined

  constructor(stream: MessageStream<In, Out>) {
    this.#stream = stream
    stream.receive({
      message: (message) => this.#pendingRequests.shift()?.resolve(message),
      close: (error) => {
        this.#closeError = error ?? new RpcError(Status.OK, 'the server ended the stream')
        for (const waiting of this.#pendingRequests.splice(0)) waiting.reject(this.#closeError)
      },
    })
  }

  /** Sends a request and waits for its response. */
  request(request: Out): Promise<In> {
    return new Promise((resolve, reject) => {
      if (this.#closeError !== undefined) return reject(this.#closeError)
      this.#pendingRequests.push({ resolve, reject })
      this.#stream.send(request)
    })
  }

  close(): void {
    this.#stream.fail(new RpcError(Status.CANCELLED, 'the test has closed the stream'))
  }
}
