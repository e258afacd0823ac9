/** Routes that pass calls and streams to a member. */

import { cancelled, toRpcError } from '../../client/host/calls/failure.js'
import type { CallContext, Route } from '../../client/host/calls/service.js'
import type { MessageStream, Receiver } from '../../client/host/calls/stream.js'
import type { Method } from '../../client/wire/method.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { Upstream } from './upstream.js'

/** Changes the messages of a method on their way through the proxy. */
export interface Translation {
  /** Returns the request for the member. */
  request(request: never): unknown
  /** Changes a response in place. Only unary methods may return a promise. */
  response(response: never): unknown
}

type AnyStream = MessageStream<unknown, unknown>

const UNCHANGED: Translation = { request: (request) => request, response() {} }

/** Creates the route for a method. `onStart` is called for each call. */
export function createForwardingRoute(
  method: Route['method'],
  upstream: Upstream,
  onStart: () => void,
  translation = UNCHANGED,
): Route {
  const toOptions = ({ metadata, signal }: CallContext) => {
    onStart()
    return { metadata: upstream.createMetadata(metadata), signal }
  }
  const call = async (request: unknown, context: CallContext) => {
    const response = await upstream
      .call(
        method as Method<never, never, 'unary'>,
        translation.request(request as never) as never,
        toOptions(context),
      )
      .catch((error) => Promise.reject(toCallerError(error)))
    await translation.response(response)
    return response
  }
  const open = async (caller: AnyStream, context: CallContext) => {
    const options = toOptions(context)
    const channel = await upstream.findChannel(options.metadata)
    const member = channel.stream(method as Method<unknown, unknown, 'bidi'>, options)
    relay(caller, member, translation, (error) => upstream.onFailure(error))
  }
  if (method.kind === 'unary') return { method, unary: call }
  return {
    method,
    streaming: (caller, context) =>
      void open(caller, context).catch((error) => caller.fail(toRpcError(error))),
  }
}

/** Connects two streams. Each is read only as fast as the other accepts its messages. */
function relay(
  caller: AnyStream,
  member: AnyStream,
  translation: Translation,
  onFailure: (error: RpcError) => void,
): void {
  const copy = (
    from: AnyStream,
    to: AnyStream,
    translate: (message: never) => unknown,
  ): Omit<Receiver<unknown>, 'close'> => ({
    message(message) {
      try {
        if (!to.send(translate(message as never))) from.pause()
      } catch (error) {
        caller.fail(toRpcError(error))
      }
    },
    drain: () => to.resume(),
  })
  caller.receive({
    ...copy(caller, member, translation.request),
    end: () => member.end(),
    close: () => member.fail(cancelled()),
  })
  member.receive({
    ...copy(member, caller, (response) => {
      translation.response(response)
      return response
    }),
    close(error) {
      if (error === undefined) return caller.end()
      if (error.code !== Status.CANCELLED) onFailure(error)
      caller.fail(toCallerError(error))
    },
  })
}

/** A caller that still waits has not cancelled its call: the proxy has closed the connection. */
function toCallerError(error: RpcError): RpcError {
  return error.code === Status.CANCELLED ? new RpcError(Status.UNAVAILABLE, error.details) : error
}
