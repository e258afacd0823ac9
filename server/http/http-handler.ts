/** Combines the HTTP endpoints of a member. */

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

/** Creates the HTTP handlers of a member. */
export function createHttpHandlers(member: Member, host: Host): HttpHandlers {
  const { config } = member
  const toHandler = (routes: readonly HttpRoute[]) =>
    withAccessControl(createRouter(routes, host.log), config, host.log)
  const { client, metrics } = createMonitoringRoutes(member, host)
  return { client: toHandler(client), metrics: toHandler(metrics) }
}
