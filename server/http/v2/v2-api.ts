/** etcd's v2 API: passes the requests below `/v2/` to their handlers, within limits. */

import { isUtf8 } from 'node:buffer'
import { posix } from 'node:path'
import type { ServiceTable } from '../../../client/host/calls/service.js'
import type { Clock } from '../../../client/host/clock.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { RpcError } from '../../../client/wire/status.js'
import type { Member } from '../../member/member.js'
import { V2Error } from '../../v2/v2-error.js'
import { type HttpResponse, send } from '../responses.js'
import { type HttpRoute, selectRoute } from '../router.js'
import { Callers } from './callers.js'
import { decodeEscapes } from './form.js'
import { KeysHandler } from './keys.js'
import { LeaderStats } from './leader-stats.js'
import { serveMachines, serveMembers } from './members.js'
import { OperationCounts, serveSelfStats } from './stats.js'
import { isAuthFailure, sendJson, sendMessage, type V2Exchange } from './v2-exchange.js'

/** Requests in progress on one member, including watches. */
const REQUESTS_MAX = 20_000
/** Total size of their bodies. */
const BODIES_BYTES_MAX = 128 * 1024 * 1024

type V2Route = HttpRoute<V2Exchange>

/** Creates the handler. @param startedAtMs start of the member, in milliseconds since 1970. */
export function createV2Api(
  member: Member,
  clock: Clock,
  services: ServiceTable,
  startedAtMs: number,
): HttpRoute['handle'] {
  const callers = new Callers(member, clock, services)
  const routes = createRoutes(clock, startedAtMs)
  let requestCount = 0
  let totalBytes = 0
  return async (exchange) => {
    const { request, response } = exchange
    if (response.destroyed) return
    const controller = new AbortController()
    const { signal } = controller
    response.once('close', () => controller.abort())
    let bodyBytes = 0
    const readBody = async (bytesMax: number) => {
      const chunks: Buffer[] = []
      for await (const chunk of request.iterator({ destroyOnReturn: false })) {
        bodyBytes += chunk.length
        totalBytes += chunk.length
        if (bodyBytes > bytesMax) throw new V2Error('invalidForm', 'http: POST too large')
        if (totalBytes > BODIES_BYTES_MAX) throw etcdErrors.requestTooManyRequests.error()
        chunks.push(chunk)
      }
      return Buffer.concat(chunks)
    }
    const openStore = () => callers.open(request, signal)
    try {
      if (++requestCount > REQUESTS_MAX) throw etcdErrors.requestTooManyRequests.error()
      const path = decodeEscapes(exchange.path, '+')
      if (!isUtf8(path)) return sendMessage(response, 400, 'the path must be encoded in UTF-8')
      await dispatch(routes, { ...exchange, path: `${path}`, member, signal, openStore, readBody })
    } catch (error) {
      if (!signal.aborted) sendFailure(response, error)
    } finally {
      requestCount--
      totalBytes -= bodyBytes
      request.resume()
    }
  }
}

function createRoutes(clock: Clock, startedAtMs: number): V2Route[] {
  const counts = new OperationCounts()
  const leader = new LeaderStats()
  const keys = new KeysHandler(counts)
  const route = (path: string, methods: string, handle: V2Route['handle']): V2Route => ({
    path: `/v2/${path}`,
    methods: methods.split(','),
    handle,
  })
  return [
    ...['', '/'].flatMap((below) => [
      route(`keys${below}`, 'HEAD,GET,PUT,POST,DELETE', (exchange) => keys.handle(exchange)),
      route(`members${below}`, 'GET,POST,DELETE,PUT', serveMembers),
    ]),
    route('machines', 'GET,HEAD', serveMachines),
    route('stats/self', 'GET', (exchange) => serveSelfStats(exchange, startedAtMs, clock.wall())),
    route('stats/leader', 'GET', (exchange) => leader.serve(exchange)),
    route('stats/store', 'GET', (exchange) => counts.serve(exchange)),
    route('auth/enable', 'GET', ({ member, response }) =>
      sendJson(response, 200, { enabled: member.authentication.isEnabled }),
    ),
  ]
}

function dispatch(routes: readonly V2Route[], exchange: V2Exchange): unknown {
  const { request, response, path, member } = exchange
  const cleaned = posix.normalize(path)
  if (cleaned !== path) {
    const query = /\?.*/s.exec(request.url!)?.[0] ?? ''
    return send(
      response,
      301,
      { Location: cleaned.replace(/[^/]+/g, encodeURIComponent) + query },
      '',
    )
  }
  const route = selectRoute(routes, exchange)
  if (route === undefined) return
  response.setHeader('X-Etcd-Cluster-Id', member.clusterId.toString(16))
  return route.handle(exchange)
}

function sendFailure(response: HttpResponse, error: unknown): void {
  if (error instanceof V2Error) sendMessage(response, error.httpStatus, error.detail)
  else if (!(error instanceof RpcError)) throw error
  else if (isAuthFailure(error)) sendMessage(response, 401, 'Insufficient credentials')
  else sendMessage(response, 500, error.details)
}
