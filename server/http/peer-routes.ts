/** The HTTP endpoints on the peer port. As in etcd, only peer TLS restricts access to them. */

import type { Member } from '../member/member.js'
import { JSON_HEADERS, send } from './responses.js'
import type { HttpRoute } from './router.js'

/** Creates `/members`, and adds `/version` from the routes for clients. */
export function createPeerRoutes(member: Member, clientRoutes: readonly HttpRoute[]): HttpRoute[] {
  const members: HttpRoute = {
    path: '/members',
    method: 'GET',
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
