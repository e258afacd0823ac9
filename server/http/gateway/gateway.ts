/**
 * The JSON gateway: etcd's API as JSON over HTTP and WebSocket. It calls the same routes as the gRPC
 * listener, so the same validation and authorization apply.
 */

import { unimplemented } from '../../../client/host/calls/failure.js'
import type { ServiceTable } from '../../../client/host/calls/service.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { GATEWAY_METHODS, getRpc } from '../../api/rpc-table.js'
import type { MemberConfig } from '../../config/config.js'
import { REQUEST_OVERHEAD_BYTES } from '../../config/limits.js'
import type { Host } from '../../host/host.js'
import { parseTimeout } from '../../host/http2/server/request-headers.js'
import type { HttpExchange, HttpRoute } from '../router.js'
import { readCaller } from './caller.js'
import { GatewayCall } from './gateway-call.js'
import { JsonResponder } from './json-responder.js'

/** Total size in bytes of all incomplete requests, in addition to one of the largest size. */
const INCOMPLETE_BYTES_MAX = 256 * 1024 * 1024

/** Creates the handler for the paths below `/v3/` and `/v3beta/`. */
export function createGateway(
  services: ServiceTable,
  config: Pick<MemberConfig, 'maxRequestBytes' | 'cors'>,
  { clock, log }: Pick<Host, 'clock' | 'log'>,
): HttpRoute['handle'] {
  const messageBytesMax = config.maxRequestBytes + REQUEST_OVERHEAD_BYTES
  // Leaves room for base64, field names and indentation.
  const jsonBytesMax = 2 * messageBytesMax
  const limits = { messageBytesMax, jsonBytesMax, freeBytes: INCOMPLETE_BYTES_MAX + jsonBytesMax }
  return async (exchange) => {
    const { request, response } = exchange
    const socket = await request.acceptWebSocket?.({
      protocol: 'Bearer',
      messageBytesMax: jsonBytesMax,
    })
    const output = request.acceptWebSocket === undefined ? response : socket
    if (output === undefined || output.destroyed) return
    const target = findTarget(services, exchange)
    if (target instanceof RpcError) return new JsonResponder(output, clock).sendError(target)
    const call = new GatewayCall({ clock, log, limits }, target.route, socket ?? request, output)
    if (getRpc(target.route.method).acquires) request.onHalfClose?.(() => call.cancel())
    await call.start(readCaller(request, config.cors), target.timeoutMs)
  }
}

/** Returns the route and the timeout of a request, or the reason to reject it. */
function findTarget(services: ServiceTable, { request, path }: HttpExchange) {
  const method = GATEWAY_METHODS.get(path.replace(/^\/v3beta\//, '/v3/'))
  if (method === undefined) return new RpcError(Status.NOT_FOUND, 'Not Found')
  if (request.method !== 'POST' && request.acceptWebSocket === undefined)
    return new RpcError(Status.UNIMPLEMENTED, 'Method Not Allowed')
  const timeout = request.headers['grpc-timeout'] || undefined
  const timeoutMs = parseTimeout(timeout) ?? 0
  if (Number.isNaN(timeoutMs))
    return new RpcError(Status.INVALID_ARGUMENT, `invalid grpc-timeout: ${timeout}`)
  const route = services.find((each) => each.method.path === method.path)
  return route === undefined ? unimplemented(method.path) : { route, timeoutMs }
}
