/**
 * Adapts handlers with undici's older interface, which the calls of undici 7 use.
 * undici 8 no longer converts them, and the conversion in undici 7 merges repeated headers.
 */

import type { IncomingHttpHeaders } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Dispatcher } from 'undici'

type Controller = Dispatcher.DispatchController

/** A handler with the older interface. */
interface Handler {
  onConnect?(abort: (reason?: Error) => void, context: unknown): void
  onUpgrade?(status: number, headers: Buffer[], socket: Duplex): void
  onResponseStarted?(): void
  onHeaders?(status: number, headers: Buffer[], resume: () => void, statusMessage: string): boolean
  onData?(chunk: Buffer): boolean
  onComplete?(trailers: Buffer[]): void
  onError?(error: Error): void
}

/** A handler with the current interface, which calls one with the older interface. */
export class LegacyHandlerAdapter implements Dispatcher.DispatchHandler {
  readonly #handler: Handler

  constructor(handler: Handler) {
    this.#handler = handler
  }

  onRequestStart(controller: Controller, context: unknown): void {
    this.#handler.onConnect?.((reason) => controller.abort(reason!), context)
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
    this.#handler.onComplete?.(toRawHeaders(trailers))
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
