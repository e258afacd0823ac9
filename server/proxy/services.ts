/** The gRPC methods and HTTP paths that the gRPC proxy serves. */

import type { ServiceTable } from '../../client/host/calls/service.js'
import type { Log } from '../../client/host/log.js'
import type { MemberListResponse } from '../../client/wire/generated/rpc.js'
import { Cluster, Lifeline, Pipeline } from '../../client/wire/methods.js'
import { RPCS } from '../api/rpc-table.js'
import type { HttpHandler, HttpResponse } from '../host/network/http.js'
import { JSON_HEADERS, send } from '../http/responses.js'
import { createRouter, type HttpExchange } from '../http/router.js'
import { counter } from '../metrics/family.js'
import { createForwardingRoute, type Translation } from './forward.js'
import { createNamespaceTranslations } from './namespace.js'
import type { ProxyList } from './proxy-list.js'
import type { Upstream } from './upstream.js'

/** Creates the handlers of a proxy. An empty `namespace` leaves keys unchanged. */
export function createProxyServices(
  upstream: Upstream,
  proxies: ProxyList,
  namespace: string,
  log: Log,
): { readonly grpc: ServiceTable; readonly http: HttpHandler } {
  const translations =
    namespace === '' ? new Map<unknown, Translation>() : createNamespaceTranslations(namespace)
  translations.set(Cluster.memberList, {
    request: (request) => request,
    async response(response: MemberListResponse) {
      response.members = await proxies.list()
    },
  })
  // The keys in a pipeline are not translated. Without the service, clients use unary calls.
  // A forwarded lifeline would end with the proxy, not with the client.
  const methods = RPCS.map(({ method }) => method).filter(
    ({ path }) => path !== Lifeline.hold.path && (namespace === '' || path !== Pipeline.open.path),
  )
  const calls = new Map<string, number>()
  const grpc = methods.map((method) => {
    const onStart = () => {
      calls.set(method.path, (calls.get(method.path) ?? 0) + 1)
      log.debug('forwarding a call', { method: method.path })
    }
    return createForwardingRoute(method, upstream, onStart, translations.get(method))
  })
  const health = ({ response }: HttpExchange) => sendHealth(response, upstream)
  const metrics = ({ response }: HttpExchange) => sendMetrics(response, upstream, calls)
  const routes = ['', '/proxy'].flatMap((prefix) => [
    { path: `${prefix}/health`, methods: ['GET'], handle: health },
    { path: `${prefix}/metrics`, methods: ['GET'], handle: metrics },
  ])
  return { grpc, http: createRouter(routes, log) }
}

async function sendHealth(response: HttpResponse, upstream: Upstream): Promise<void> {
  const failure = await upstream.checkHealth()
  const isHealthy = failure === undefined
  const body = { health: `${isHealthy}`, reason: isHealthy ? '' : `GET ERROR:${failure}` }
  send(response, isHealthy ? 200 : 503, JSON_HEADERS, JSON.stringify(body))
}

async function sendMetrics(
  response: HttpResponse,
  upstream: Upstream,
  calls: ReadonlyMap<string, number>,
): Promise<void> {
  const { METRICS_CONTENT_TYPE, MetricsRegistry } = await import('../host/prometheus.js')
  const text = await new MetricsRegistry().format([
    counter(
      'conclave_proxy_calls_total',
      'Calls and streams that the proxy has received.',
      [...calls].map(([method, count]) => [{ method }, count] as const),
    ),
    counter('conclave_proxy_failovers_total', 'Changes of the member in use.', upstream.failovers),
  ])
  send(response, 200, { 'Content-Type': METRICS_CONTENT_TYPE }, text)
}
