/** Combines the HTTP endpoints of a member. */

import type { ServiceTable } from '../../client/host/service.js'
import type { Host } from '../host/host.js'
import type { HttpHandler } from '../host/network/http.js'
import type { Member } from '../member/member.js'
import { withAccessControl } from './access.js'
import { createMonitoringRoutes } from './monitoring/routes.js'
import { createPeerRoutes } from './peer-routes.js'
import { createRouter, type HttpRoute } from './router.js'

/** The handler of each kind of listener. */
export interface HttpHandlers {
  /** For the client port, or `--listen-client-http-urls`. */
  readonly client: HttpHandler
  /** For `--listen-metrics-urls`. */
  readonly metrics: HttpHandler
  /** For the peer port. */
  readonly peer: HttpHandler
}

/** Creates the HTTP handlers of a member. @param services its gRPC routes for clients. */
export function createHttpHandlers(
  member: Member,
  host: Host,
  services: ServiceTable,
): HttpHandlers {
  const { config } = member
  const toHandler = (routes: readonly HttpRoute[]) =>
    withAccessControl(createRouter(routes, host.log), config, host.log)
  const { client, metrics } = createMonitoringRoutes(member, host)
  const gateway = config.enableGrpcGateway ? createGatewayRoutes(member, host, services) : []
  const v2 = config.enableV2 ? createV2Routes(member, host, services) : []
  return {
    client: toHandler([...client, ...gateway, ...v2]),
    metrics: toHandler(metrics),
    peer: createRouter(createPeerRoutes(member, client), host.log),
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
