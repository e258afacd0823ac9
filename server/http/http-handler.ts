/** Combines the HTTP endpoints of a member. */

import type { ServiceTable } from '../../client/host/service.js'
import type { Host } from '../host/host.js'
import type { HttpHandler } from '../host/http.js'
import type { Member } from '../member/member.js'
import { withAccessControl } from './access.js'
import { createMonitoringRoutes } from './monitoring/routes.js'
import { createRouter, type HttpRoute } from './router.js'

/** The handler of each kind of listener. */
export interface HttpHandlers {
  /** For the client port, or `--listen-client-http-urls`. */
  readonly client: HttpHandler
  /** For `--listen-metrics-urls`. */
  readonly metrics: HttpHandler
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
  return { client: toHandler([...client, ...gateway]), metrics: toHandler(metrics) }
}

/** Creates routes that load the JSON gateway on its first request. */
function createGatewayRoutes({ config }: Member, host: Host, services: ServiceTable): HttpRoute[] {
  let loading: Promise<HttpRoute['handle']> | undefined
  const handle: HttpRoute['handle'] = async (exchange) => {
    loading ??= import('./gateway/gateway.js').then(({ createGateway }) =>
      createGateway(services, config, host),
    )
    return (await loading)(exchange)
  }
  return ['/v3/', '/v3beta/'].map((path) => ({ path, handle }))
}
