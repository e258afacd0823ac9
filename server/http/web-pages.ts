/**
 * Keeps web pages away from an HTTP listener, unless `--cors` lists their origin.
 *
 * A page cannot hide its `Origin`, except in a GET. It can read the response to such a GET only after
 * its site has pointed its own name at this machine (DNS rebinding), and `Host` then has that name.
 */

import type { HttpHandler, HttpRequest } from '../host/network/http.js'
import { send, sendError } from './responses.js'

/** Paths whose GET responds with no stored data. */
const PUBLIC_PATH = /^\/(health|livez|readyz|version|metrics|debug\/vars)($|[/?])/

/** The pages that a listener admits. */
export interface PagePolicy {
  /** Origins, or `*` for all. Default: none. */
  readonly cors?: readonly string[]
  /** Host names that belong to the operator, besides `localhost` and those in `cors`. */
  readonly ownNames: readonly string[]
}

/** Wraps a handler: responds to other pages with 403, adds CORS headers and answers preflights. */
export function withOriginCheck(
  handle: HttpHandler,
  { cors = [], ownNames }: PagePolicy,
): HttpHandler {
  const listedNames = cors.flatMap((origin) => URL.parse(origin)?.hostname ?? [])
  const names = new Set(['localhost', ...ownNames, ...listedNames].map((one) => one.toLowerCase()))
  return (request, response) => {
    const allowed = cors.includes('*') ? '*' : cors.find((one) => one === request.headers['origin'])
    if (allowed !== undefined) {
      response.setHeader('Access-Control-Allow-Headers', 'accept, content-type, authorization')
      response.setHeader('Access-Control-Allow-Methods', 'POST, GET, OPTIONS, PUT, DELETE')
      response.setHeader('Access-Control-Allow-Origin', allowed)
    } else {
      const refusal = findRefusal(request, names)
      if (refusal !== undefined) return sendError(response, 403, refusal)
    }
    if (request.method === 'OPTIONS') return send(response, 200, {}, '')
    handle(request, response)
  }
}

/**
 * Whether a request comes from no web page, from a page of the same host, or from an origin that
 * `cors` lists by name. Other pages must not use what a browser adds by itself: its client
 * certificate and its cookies.
 */
export function hasTrustedOrigin(request: HttpRequest, cors: readonly string[]): boolean {
  const { origin } = request.headers
  return origin === undefined || cors.includes(origin) || isSameOrigin(request)
}

/** Returns the host of a request, without its port and brackets. */
export function readHostName({ headers }: HttpRequest): string {
  return (headers['host'] ?? '').replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1')
}

/** Returns the reason to refuse a request whose origin is not listed, if there is one. */
function findRefusal(request: HttpRequest, names: ReadonlySet<string>): string | undefined {
  const { method, url = '', headers, caller, acceptWebSocket } = request
  const { origin, host } = headers
  const isRead = (method === 'GET' || method === 'HEAD') && acceptWebSocket === undefined
  if (isRead && PUBLIC_PATH.test(url)) return undefined
  // The listener serves no pages. Some WebSocket libraries send its address as their origin.
  if (origin !== undefined && !isSameOrigin(request))
    return `a web page of the origin ${JSON.stringify(origin)} may not use this port: a member admits the origins in --cors`
  const needsKnownHost = origin !== undefined || isRead || url.startsWith('/v2/')
  const name = readHostName(request).toLowerCase()
  // A site cannot give the listener a certificate for its name, or point an IP address at it.
  const isKnown = caller.isSecure || /^[\d.]*$|:/.test(name) || names.has(name)
  if (isKnown || !needsKnownHost) return undefined
  return `this member does not know the host name ${JSON.stringify(name)}, which a web page may have pointed at it: use an IP address or a name that the member advertises, or start it with --cors ${JSON.stringify(`http://${host}`)}`
}

function isSameOrigin({ headers: { origin, host }, caller }: HttpRequest): boolean {
  return origin === `https://${host}` || (!caller.isSecure && origin === `http://${host}`)
}
