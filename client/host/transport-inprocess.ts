/** A transport that calls handlers in the same process, for embedded servers and tests. */

import type { Init } from '../wire/codec.js'
import { encodeAnswer } from '../wire/encoded-message.js'
import type { Method, MethodKind } from '../wire/method.js'
import { RpcError, Status } from '../wire/status.js'
import { getRunningClock } from './blocked-time.js'
import { failedStream } from './calls/failed-stream.js'
import {
  cancelled,
  channelClosed,
  deadlineExceeded,
  toRpcError,
  unimplemented,
} from './calls/failure.js'
import type { CallContext, Route, ServiceTable } from './calls/service.js'
import type { MessageStream } from './calls/stream.js'
import { createStreamPair } from './calls/stream-pair.js'
import type { Clock, Timer } from './clock.js'
import { queueMicrotask } from './runtime/real-timers.js'
import type { CallOptions, Channel, Transport } from './transport.js'

/** Options for an {@link InProcessTransport}. */
export interface InProcessOptions {
  readonly clock: Clock
  /** Returns the handlers at an address; undefined if there is no server. Runs for every call. */
  readonly services: (address: string) => ServiceTable | undefined
}

/**
 * Transport to handlers in this process. Messages are encoded and decoded, so client and server
 * never share an object.
 */
export class InProcessTransport implements Transport {
  readonly #options: InProcessOptions

  constructor(options: InProcessOptions) {
    this.#options = options
  }

  connect(address: string): Channel {
    const { clock, services } = this.#options
    const find = (path: string) => findRoute(services(address), path, address)
    return new InProcessChannel(clock, find)
  }

  async refusesConnections(address: string): Promise<boolean> {
    return this.#options.services(address) === undefined
  }
}

const routesByTable = new WeakMap<ServiceTable, Map<string, Route>>()

function findRoute(table: ServiceTable | undefined, path: string, address: string): Route {
  if (table === undefined) throw new RpcError(Status.UNAVAILABLE, `no server at ${address}`, true)
  let routes = routesByTable.get(table)
  if (routes === undefined) {
    routes = new Map(table.map((route) => [route.method.path, route]))
    routesByTable.set(table, routes)
  }
  const route = routes.get(path)
  if (route === undefined) throw unimplemented(path)
  return route
}

class InProcessChannel implements Channel {
  readonly #clock: Clock
  readonly #find: (path: string) => Route
  readonly #openCalls = new Set<OpenCall>()
  #isClosed = false

  constructor(clock: Clock, find: (path: string) => Route) {
    this.#clock = clock
    this.#find = find
  }

  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options: CallOptions = {},
  ): Promise<Response> {
    const bytes = method.request.encode(request).finish()
    this.#assertCallable(options)
    const route = this.#find(method.path)
    if (route.unary === undefined) throw unimplemented(method.path)
    const handler = route.unary
    return new Promise<Response>((resolve, reject) => {
      const open = new OpenCall(this.#clock, this.#openCalls, options, reject)
      const run = async () => {
        const response = await handler(method.request.decode(bytes), open.context)
        return method.response.decode(encodeAnswer(method.response, response as Init<Response>))
      }
      // Starts in a later microtask, unless the call has been cancelled by then.
      queueMicrotask(() => {
        if (open.isDone) return
        run().then(
          (response) => open.finish() && resolve(response),
          (error) => open.finish() && reject(toRpcError(error)),
        )
      })
    })
  }

  stream<Request, Response>(
    method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
    options: CallOptions = {},
  ): MessageStream<Response, Init<Request>> {
    let route: Route
    try {
      this.#assertCallable(options)
      route = this.#find(method.path)
    } catch (error) {
      return failedStream(toRpcError(error))
    }
    const handler = route.streaming
    if (handler === undefined) return failedStream(unimplemented(method.path))
    const pair = createStreamPair(method.request, method.response)
    const open = new OpenCall(this.#clock, this.#openCalls, options, (error) => pair.end(error))
    pair.onEnd = () => open.end()
    queueMicrotask(() => {
      if (open.isDone) return
      try {
        handler(pair.server as never, open.context)
      } catch (error) {
        pair.server.fail(toRpcError(error))
      }
    })
    return pair.client
  }

  close(): void {
    this.#isClosed = true
    for (const open of [...this.#openCalls]) open.cancel(channelClosed(false))
  }

  #assertCallable(options: CallOptions): void {
    if (this.#isClosed) throw channelClosed(true)
    if (options.signal?.aborted) throw cancelled(true)
  }
}

/** Call in progress: its timeout, its signal and the context of its handler. */
class OpenCall {
  readonly #openCalls: Set<OpenCall>
  readonly #options: CallOptions
  readonly #onStopped: (error: RpcError) => void
  readonly #handlerAbort = new AbortController()
  readonly #onAbort = () => this.cancel(cancelled())
  #timer: Timer | undefined
  #isDone = false
  readonly context: CallContext

  constructor(
    clock: Clock,
    set: Set<OpenCall>,
    options: CallOptions,
    onStopped: (error: RpcError) => void,
  ) {
    this.#openCalls = set
    this.#options = options
    this.#onStopped = onStopped
    this.context = {
      metadata: { ...options.metadata },
      peer: 'in-process',
      signal: this.#handlerAbort.signal,
    }
    set.add(this)
    options.signal?.addEventListener('abort', this.#onAbort, { once: true })
    if (options.timeoutMs !== undefined)
      this.#timer = getRunningClock(clock).after(options.timeoutMs, () =>
        this.cancel(deadlineExceeded()),
      )
  }

  /** Whether the call has finished. */
  get isDone(): boolean {
    return this.#isDone
  }

  /** Makes the call fail, and aborts the handler's signal. */
  cancel(error: RpcError): void {
    if (!this.finish()) return
    this.#handlerAbort.abort()
    this.#onStopped(error)
  }

  /** Called when a stream has closed. */
  end(): void {
    if (this.finish()) this.#handlerAbort.abort()
  }

  /** Marks the call as finished. Returns false if it already was. */
  finish(): boolean {
    if (this.#isDone) return false
    this.#isDone = true
    this.#timer?.cancel()
    this.#options.signal?.removeEventListener('abort', this.#onAbort)
    this.#openCalls.delete(this)
    return true
  }
}
