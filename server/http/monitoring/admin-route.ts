/** Restricts HTTP routes to the role root. */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { authorizeRead } from '../../api/authorize-read.js'
import { findUsername } from '../../api/metering/audit-calls.js'
import type { Member } from '../../member/member.js'
import { ADMIN } from '../../state/auth/effects.js'
import { sendError } from '../responses.js'
import type { HttpExchange, HttpRoute } from '../router.js'
import { hasTrustedOrigin } from '../web-pages.js'

const HTTP_STATUSES: Partial<Record<Status, number>> = {
  [Status.INVALID_ARGUMENT]: 400,
  [Status.UNAUTHENTICATED]: 401,
  [Status.PERMISSION_DENIED]: 403,
  [Status.FAILED_PRECONDITION]: 403,
  [Status.ABORTED]: 409,
  [Status.UNIMPLEMENTED]: 501,
}

/**
 * Returns a route that needs the role root once authentication is enabled, and that appears in the
 * audit log. Its handler may throw an `RpcError` to reject a request.
 */
export function createAdminRoute(member: Member, route: Required<HttpRoute>): HttpRoute {
  const handle = async (exchange: HttpExchange): Promise<void> => {
    const { headers, caller } = exchange.request
    const token = headers['authorization']
    const metadata: Record<string, string> = token === undefined ? {} : { token }
    const credentials = { metadata, commonName: caller.commonName }
    const { audit } = member.monitor
    const user = audit === undefined ? '' : await findUsername(member, credentials)
    let outcome: unknown
    try {
      assertNotCrossSite(member, exchange)
      // Without a state, the member does not know whether the cluster has users.
      member.assertReadable()
      await authorizeRead(member, credentials, ADMIN)
      await route.handle(exchange)
    } catch (error) {
      outcome = error
      if (!(error instanceof RpcError)) throw error
      const code = error.details === etcdErrors.userEmpty.text ? Status.UNAUTHENTICATED : error.code
      sendError(exchange.response, HTTP_STATUSES[code] ?? 503, error.details)
    } finally {
      const operation = `${route.methods} ${route.path}`
      audit?.record({ user, operation, request: {}, outcome, remote: caller.peer })
    }
  }
  return { ...route, handle }
}

/** `--cors=*` must not let every page in the operator's browser read a heap snapshot. */
function assertNotCrossSite({ config }: Member, { request }: HttpExchange): void {
  const { origin, 'sec-fetch-site': site } = request.headers
  const isOtherSite = site === 'cross-site' || site === 'same-site'
  if (origin === undefined ? !isOtherSite : hasTrustedOrigin(request, config.cors)) return
  const text = 'a web page may use this path only if --cors lists its origin by name'
  throw new RpcError(Status.PERMISSION_DENIED, text)
}
