/** Combines the HTTP endpoints of a member. */

import type { ServiceTable } from '../../client/host/calls/service.js'
import { parseMemberUrl } from '../config/urls.js'
import type { Host } from '../host/host.js'
import type { HttpHandler } from '../host/network/http.js'
import type { Member } from '../member/member.js'
import type { MetricFamily } from '../metrics/family.js'
import { withHostCheck } from './host-whitelist.js'
import { createMonitoringRoutes } from './monitoring/routes.js'
import { JSON_HEADERS, send } from './responses.js'
import { createRouter, type HttpRoute } from './router.js'
import { withOriginCheck } from './web-pages.js'

/** The handler of each kind of listener. */
export interface HttpHandlers {
  /** For the client port, or `--listen-client-http-urls`. */
  readonly client: HttpHandler
  /** For `--listen-metrics-urls`. */
  readonly metrics: HttpHandler
  /** For the peer port. */
  readonly peer: HttpHandler
}

/**
 * Creates the HTTP handlers of a member.
 *
 * @param services its gRPC routes for clients.
 * @param collectMetrics returns the metrics of the parts that run beside the member.
 */
export function createHttpHandlers(
  member: Member,
  host: Host,
  services: ServiceTable,
  collectMetrics: () => MetricFamily[],
): HttpHandlers {
  const { config } = member
  const { cors, hostWhitelist, advertiseClientUrls, initialAdvertisePeerUrls } = config
  const advertised = [...advertiseClientUrls, ...initialAdvertisePeerUrls]
    .map(parseMemberUrl)
    .flatMap((url) => ('host' in url ? url.host : []))
  const ownNames = [...advertised, ...hostWhitelist]
  const toHandler = (routes: readonly HttpRoute[]) => {
    const handle = withOriginCheck(createRouter(routes, host.log), { cors, ownNames })
    return withHostCheck(handle, hostWhitelist, host.log)
  }
  const { client, metrics } = createMonitoringRoutes(member, host, collectMetrics)
  const gateway = config.enableGrpcGateway ? createGatewayRoutes(member, host, services) : []
  const v2 = config.enableV2 ? createV2Routes(member, host, services) : []
  return {
    client: toHandler([...client, ...gateway, ...v2]),
    metrics: toHandler(metrics),
    peer: withOriginCheck(createRouter(createPeerRoutes(member, client), host.log), { ownNames }),
  }
}

function createGatewayRoutes({ config }: Member, host: Host, services: ServiceTable): HttpRoute[] {
  return createLazyRoutes(['/v3/', '/v3beta/'], async () =>
    (await import('./gateway/gateway.js')).createGateway(services, config, host),
  )
}

function createV2Routes(member: Member, { clock }: Host, services: ServiceTable): HttpRoute[] {
  const startedAtMs = clock.wall()
  return createLazyRoutes(['/v2/'], async () =>
    (await import('./v2/v2-api.js')).createV2Api(member, clock, services, startedAtMs),
  )
}

/** Creates routes that load their handler on the first request. */
function createLazyRoutes(paths: string[], load: () => Promise<HttpRoute['handle']>): HttpRoute[] {
  let loading: Promise<HttpRoute['handle']> | undefined
  const handle: HttpRoute['handle'] = async (exchange) => {
    loading ??= load()
    return (await loading)(exchange)
  }
  return paths.map((path) => ({ path, handle }))
}

/** Creates `/members` and `/version` for the peer port. As in etcd, they need no user. */
function createPeerRoutes(member: Member, clientRoutes: readonly HttpRoute[]): HttpRoute[] {
  const members: HttpRoute = {
    path: '/members',
    methods: ['GET'],
    handle({ response }) {
      const headers = { ...JSON_HEADERS, 'X-Etcd-Cluster-ID': member.clusterId.toString(16) }
      send(response, 200, headers, formatMembers(member))
    },
  }
  return [members, ...clientRoutes.filter(({ path }) => path === '/version')]
}

function formatMembers(member: Member): string {
  const records = member.machine.members.list().map((record) => {
    const fields = JSON.stringify({
      peerURLs: record.peerUrls,
      isLearner: record.isLearner || undefined,
      name: record.name || undefined,
      clientURLs: record.clientUrls.length > 0 ? record.clientUrls : undefined,
    })
    // JSON.stringify cannot write a 64-bit id as a number.
    return `{"id":${record.ID},${fields.slice(1)}`
  })
  return `[${records.join(',')}]\n`
}
