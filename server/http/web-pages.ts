/** Keeps web pages away from an HTTP listener, unless `--cors` lists their origin. */

import type { HttpHandler, HttpRequest } from '../host/network/http.js'
import { send, sendError } from './responses.js'

/** The pages that a listener admits. */
export interface PagePolicy {
  /** Origins, or `*` for all. Default: none. */
  readonly cors?: readonly string[]
  /** Host names that belong to the operator, besides `localhost`. Default: none. */
  readonly ownNames?: readonly string[]
}

/** Wraps a handler: responds to other pages with 403, adds CORS headers and answers preflights. */
export function withOriginCheck(
  handle: HttpHandler,
  { cors = [], ownNames = [] }: PagePolicy = {},
): HttpHandler {
  return (request, response) => {
    const origin = findPageOrigin(request, ownNames)
    const allowed = cors.includes('*') ? '*' : cors.find((listed) => listed === origin)
    if (allowed !== undefined) {
      response.setHeader('Access-Control-Allow-Headers', 'accept, content-type, authorization')
      response.setHeader('Access-Control-Allow-Methods', 'POST, GET, OPTIONS, PUT, DELETE')
      response.setHeader('Access-Control-Allow-Origin', allowed)
    } else if (origin !== undefined) {
      const text = `a web page of the origin ${JSON.stringify(origin)} may not use this port: a member admits the origins in --cors`
      return sendError(response, 403, text)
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

/**
 * Returns the origin of the page that may have sent a request, or `null` as text if the browser
 * hides it. Returns undefined for a program, and for an address that a person has typed.
 */
function findPageOrigin(request: HttpRequest, ownNames: readonly string[]): string | undefined {
  const { origin, host, 'sec-fetch-site': site } = request.headers
  // Any site can point its name at this machine, but cannot give the listener a certificate for it.
  const name = readHostName(request)
  const mayBeRebound =
    !request.caller.isSecure && !/^(localhost|[\d.]+|.*:.*)$/.test(name) && !ownNames.includes(name)
  // The listener serves no pages. Some WebSocket libraries send its address as their origin.
  if (origin !== undefined) return isSameOrigin(request) && !mayBeRebound ? undefined : origin
  if (site === 'cross-site' || site === 'same-site') return 'null'
  return mayBeRebound && mayBeBrowserRead(request) ? `http://${host}` : undefined
}

function isSameOrigin({ headers: { origin, host }, caller }: HttpRequest): boolean {
  return origin === `https://${host}` || (!caller.isSecure && origin === `http://${host}`)
}

/** Without TLS, a page's GET to its own name has neither `Origin` nor a `Sec-Fetch-` header. */
function mayBeBrowserRead({ method, headers, rawHeaders }: HttpRequest): boolean {
  if (method !== 'GET' && method !== 'HEAD') return false
  // Some programs send only the mode, and a browser both or neither. A page cannot set them.
  if (headers['sec-fetch-mode'] !== undefined) return headers['sec-fetch-site'] !== undefined
  if (/^Mozilla\//.test(headers['user-agent'] ?? '')) return true
  // A page may replace the user agent. It cannot remove the language, or begin as Node's fetch does.
  return headers['accept-language'] !== undefined && rawHeaders?.[0] !== 'host'
}
