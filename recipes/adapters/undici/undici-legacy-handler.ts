/**
 * Adapts handlers with undici's older interface, which Node's own `fetch` uses up to Node 24.
 * undici 8 no longer converts them, and the conversion in undici 7 merges repeated headers.
 */

import type { IncomingHttpHeaders } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Dispatcher } from 'undici'

type Controller = Dispatcher.DispatchController
type Handler = Dispatcher.DispatchHandler

/** A handler with the current interface, which calls one with the older interface. */
export class LegacyHandlerAdapter implements Handler {
  readonly #handler: Handler

  constructor(handler: Handler) {
    this.#handler = handler
  }

  onRequestStart(controller: Controller, context: unknown): void {
    const onConnect: ((abort: (reason?: Error) => void, context: unknown) => void) | undefined =
      this.#handler.onConnect
    onConnect?.call(this.#handler, (reason) => controller.abort(reason!), context)
  }

  onRequestUpgrade(
    _: Controller,
    status: number,
    headers: IncomingHttpHeaders,
    socket: Duplex,
  ): void {
    this.#handler.onUpgrade?.(status, toRawHeaders(headers), socket)
  }

  onResponseStarted(): void {
    this.#handler.onResponseStarted?.()
  }

  onResponseStart(
    controller: Controller,
    status: number,
    headers: IncomingHttpHeaders,
    statusMessage = '',
  ): void {
    const resume = () => controller.resume()
    if (this.#handler.onHeaders?.(status, toRawHeaders(headers), resume, statusMessage) === false)
      controller.pause()
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    if (this.#handler.onData?.(chunk) === false) controller.pause()
  }

  onResponseEnd(_: Controller, trailers: IncomingHttpHeaders): void {
    this.#handler.onComplete?.(toRawHeaders(trailers) as never)
  }

  onResponseError(_: Controller, error: Error): void {
    if (this.#handler.onError === undefined) throw error
    this.#handler.onError(error)
  }
}

/** Lists names and values in turn. A header with several values is repeated. */
function toRawHeaders(headers: IncomingHttpHeaders): Buffer[] {
  const raw: Buffer[] = []
  for (const [name, values = []] of Object.entries(headers ?? {}))
    for (const value of Array.isArray(values) ? values : [values])
      raw.push(Buffer.from(name, 'latin1'), Buffer.from(String(value), 'latin1'))
  return raw
}
