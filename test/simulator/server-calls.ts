/**
 * The server side of a simulated call: runs the handler in its process and sends the response,
 * unless the caller has disconnected.
 *
 * If a handler throws something other than a gRPC status, the caller gets UNKNOWN, as in
 * production. The simulation also fails with the error, so that no checker takes it for a valid
 * outcome.
 */

import { cancelled, toRpcError, unimplemented } from '../../client/host/calls/failure.js'
import type { CallContext } from '../../client/host/calls/service.js'
import type { Metadata } from '../../client/host/transport.js'
import { encodeAnswer } from '../../client/wire/encoded-message.js'
import type { Method } from '../../client/wire/method.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { ServerSideCall, SimConnection } from './connection.js'
import { StreamEnd } from './stream-end.js'

/** Receives the response to a unary call. */
export interface AnswerListener {
  answered(bytes: Uint8Array): void
  failed(error: RpcError): void
}

/** The context of a handler. Its signal is created on first use. */
class SimCallContext implements CallContext {
  readonly metadata: Metadata
  readonly peer: string
  hangUp: CallContext['hangUp']
  readonly #connection: SimConnection
  #controller: AbortController | undefined
  #isOver = false

  constructor(connection: SimConnection, metadata: Metadata | undefined) {
    this.#connection = connection
    this.peer = connection.client.name
    this.metadata = { ...metadata }
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#isOver) this.#controller.abort()
    }
    return this.#controller.signal
  }

  watchHangUp(): string {
    return this.#connection.describeEnds('server')
  }

  end(): void {
    this.#isOver = true
    this.#controller?.abort()
  }
}

/** A unary call on the server. */
export class SimServerCall implements ServerSideCall {
  readonly #connection: SimConnection
  readonly #context: SimCallContext
  readonly #to: AnswerListener
  #isOver = false

  constructor(
    connection: SimConnection,
    path: string,
    metadata: Metadata | undefined,
    request: Uint8Array,
    to: AnswerListener,
  ) {
    this.#connection = connection
    this.#context = new SimCallContext(connection, metadata)
    this.#to = to
    connection.serverCalls.add(this)
    connection.server!.clock.run(() => this.#serve(path, request))
  }

  onCallerLost(): void {
    this.#connection.server?.clock.run(() => {
      if (this.#finish()) this.#context.end()
    })
  }

  #serve(path: string, request: Uint8Array): void {
    const server = this.#connection.server!
    const route = server.route(path)
    if (server.isClosing || route?.unary === undefined) {
      this.#fail(server.isClosing ? createClosingError() : unimplemented(path))
      return
    }
    const { unary, method } = route
    server.callsOpen++
    const handle = async () =>
      encodeAnswer(
        method.response,
        (await unary(method.request.decode(request), this.#context)) as never,
      )
    handle().then(
      (bytes) => {
        server.callEnded()
        if (this.#finish()) this.#send(() => this.#to.answered(bytes))
      },
      (error) => {
        server.callEnded()
        this.#fail(toStatusError(error, this.#connection))
      },
    )
  }

  #fail(error: RpcError): void {
    const { code, details } = error
    if (this.#finish()) this.#send(() => this.#to.failed(new RpcError(code, details)))
  }

  /** Sends something to the caller, unless this process has ended. */
  #send(arrive: () => void): void {
    if (!this.#connection.server!.clock.hasEnded) this.#connection.down.send(arrive)
  }

  #finish(): boolean {
    if (this.#isOver) return false
    this.#isOver = true
    this.#connection.serverCalls.delete(this)
    return true
  }
}

/**
 * A stream on the server. It is created as soon as the client opens it, before the server knows of
 * it, so that the client can already send messages.
 */
export class SimServerStream<Request, Response> implements ServerSideCall {
  readonly end: StreamEnd<Request, Response>
  readonly #connection: SimConnection
  readonly #method: Method<Request, Response>
  readonly #metadata: Metadata | undefined
  #context: SimCallContext | undefined

  constructor(
    connection: SimConnection,
    method: Method<Request, Response>,
    metadata: Metadata | undefined,
    client: StreamEnd<Response, Request>,
  ) {
    this.#connection = connection
    this.#method = method
    this.#metadata = metadata
    this.end = new StreamEnd<Request, Response>({
      role: 'server',
      // Nothing is delivered before the stream has arrived. After that, `server` is always defined.
      process: { isPaused: false, run: (work) => connection.server?.clock.run(work) },
      incoming: method.request,
      outgoing: method.response,
      onOver: () => this.#over(),
    })
    this.end.peer = client
    client.peer = this.end
    this.end.wire = {
      post: (arrive) => this.#send(arrive),
      message: (bytes) => this.#send(() => client.arrive(bytes)),
    }
  }

  /** Called when the stream has arrived at the server. */
  start(): void {
    const connection = this.#connection
    const server = connection.server!
    this.#context = new SimCallContext(connection, this.#metadata)
    connection.serverCalls.add(this)
    server.clock.run(() => {
      const handler = server.route(this.#method.path)?.streaming
      if (server.isClosing) this.end.fail(createClosingError())
      else if (handler === undefined) this.end.fail(unimplemented(this.#method.path))
      else
        try {
          handler(this.end as never, this.#context!)
        } catch (error) {
          this.end.fail(toStatusError(error, connection))
        }
    })
  }

  onCallerLost(hangUp?: CallContext['hangUp']): void {
    if (this.#context && !this.end.isOver && !this.end.hasHalfCloseArrived)
      this.#context.hangUp = hangUp
    this.end.finish(cancelled())
  }

  #over(): void {
    this.#connection.serverCalls.delete(this)
    this.#connection.server?.clock.run(() => this.#context?.end())
  }

  #send(arrive: () => void): void {
    if (!this.#connection.server!.clock.hasEnded) this.#connection.down.send(arrive)
  }
}

/**
 * Converts an error to the status that the caller gets. If it is a bug, the simulation fails,
 * unless the process has ended.
 */
function toStatusError(error: unknown, { server, network }: SimConnection): RpcError {
  if (!(error instanceof RpcError) && !server!.clock.hasEnded) network.crashed(error)
  return toRpcError(error)
}

function createClosingError(): RpcError {
  return new RpcError(Status.UNAVAILABLE, 'the server is closing')
}
