/** Decides which host names and web pages may use HTTP: `--host-whitelist` and `--cors`. */

import type { Log } from '../../client/host/log.js'
import type { MemberConfig } from '../config/config.js'
import { RepeatedWarning } from '../host/log/repeated-warning.js'
import type { HttpHandler, HttpRequest } from '../host/network/http.js'
import { send, sendError } from './responses.js'

/** Wraps a handler: checks the host and the origin, adds CORS headers and answers preflights. */
export function withAccessControl(
  handle: HttpHandler,
  { cors, hostWhitelist }: Pick<MemberConfig, 'cors' | 'hostWhitelist'>,
  log: Log,
): HttpHandler {
  const unknownHosts = new RepeatedWarning(log, 'rejected an HTTP request for an unknown host name')
  return (request, response) => {
    const host = removePort(request.headers['host'] ?? '')
    // With TLS, the client has already compared the name with the certificate.
    if (!request.caller.isSecure && !allowsAll(hostWhitelist) && !hostWhitelist.includes(host)) {
      unknownHosts.report({ host, peer: request.caller.peer })
      return sendError(response, 421, describeUnknownHost(host))
    }
    const origin = allowsAll(cors) ? '*' : (request.headers['origin'] ?? '')
    const isAllowed = allowsAll(cors) || cors.includes(origin)
    if (isAllowed) {
      response.setHeader('Access-Control-Allow-Headers', 'accept, content-type, authorization')
      response.setHeader('Access-Control-Allow-Methods', 'POST, GET, OPTIONS, PUT, DELETE')
      response.setHeader('Access-Control-Allow-Origin', origin)
    }
    if (request.method === 'OPTIONS') return send(response, 200, {}, '')
    // Browsers post forms and open WebSockets without a preflight.
    const canWrite = request.method !== 'GET' || request.acceptWebSocket !== undefined
    if (canWrite && !isAllowed && !hasTrustedOrigin(request, cors))
      return sendError(response, 403, `origin ${JSON.stringify(origin)} is not listed in --cors`)
    handle(request, response)
  }
}

/**
 * Whether a request comes from no web page, from a page of the same host, or from an origin that
 * `cors` lists by name. Other pages must not use what a browser adds by itself: its client
 * certificate and its cookies.
 */
export function hasTrustedOrigin(request: HttpRequest, cors: readonly string[]): boolean {
  const { origin, host } = request.headers
  if (origin === undefined || cors.includes(origin)) return true
  return origin === `https://${host}` || (!request.caller.isSecure && origin === `http://${host}`)
}

function allowsAll(list: readonly string[]): boolean {
  return list.length === 0 || list.includes('*')
}

function removePort(host: string): string {
  return host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1')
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
