/** Combines the HTTP endpoints of a member. */

import type { Host } from '../host/host.js'
import type { HttpHandler } from '../host/listener.js'
import type { Member } from '../member/member.js'
import { createMonitoringRoutes } from './monitoring/routes.js'
import { createRouter } from './router.js'

/** Creates the handler for a member's client port. */
export function createHttpHandler(member: Member, host: Host): HttpHandler {
  const route = createRouter(createMonitoringRoutes(member, host).client, host.log)
  return (request, response) => {
    response.setHeader('Access-Control-Allow-Headers', 'accept, content-type, authorization')
    response.setHeader('Access-Control-Allow-Methods', 'POST, GET, OPTIONS, PUT, DELETE')
    response.setHeader('Access-Control-Allow-Origin', '*')
    route(request, response)
  }
}
