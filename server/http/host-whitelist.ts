/** Decides which host names a request without TLS may name: `--host-whitelist`. */

import type { Log } from '../../client/host/log.js'
import { RepeatedWarning } from '../host/log/repeated-warning.js'
import type { HttpHandler } from '../host/network/http.js'
import { sendError } from './responses.js'
import { readHostName } from './web-pages.js'

/** Wraps a handler: responds to other names with 421. An empty list or `*` allows all names. */
export function withHostCheck(
  handle: HttpHandler,
  names: readonly string[],
  log: Log,
): HttpHandler {
  if (names.length === 0 || names.includes('*')) return handle
  const unknownHosts = new RepeatedWarning(log, 'rejected an HTTP request for an unknown host name')
  return (request, response) => {
    const host = readHostName(request)
    // With TLS, the client has already compared the name with the certificate.
    if (request.caller.isSecure || names.includes(host)) return handle(request, response)
    unknownHosts.report({ host, peer: request.caller.peer })
    sendError(response, 421, describeUnknownHost(host))
  }
}

/** etcd's text. */
function describeUnknownHost(host: string): string {
  return `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${JSON.stringify(host)}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`
}
