/** Passes each HTTP request to the handler of its path. */

import type { Log } from '../../client/host/log.js'
import type { HttpHandler } from '../host/network/http.js'
import { type HttpRequest, type HttpResponse, sendError } from './responses.js'

/** A request and its response. */
export interface HttpExchange {
  readonly request: HttpRequest
  readonly response: HttpResponse
  /** The path of the URL, without the query. */
  readonly path: string
  readonly query: URLSearchParams
}

/** The handler of a path. */
export interface HttpRoute<Exchange = HttpExchange> {
  /** A path that ends with a slash also matches all paths below it. */
  readonly path: string
  /** Other methods get status 405. Default: all methods. */
  readonly methods?: readonly string[]
  /** If this throws or rejects, the error is logged and the client gets status 500. */
  handle(exchange: Exchange): void | Promise<void>
}

/** Returns the route with the longest matching path. Without one, responds with 404 or 405. */
export function selectRoute<Exchange>(
  routes: readonly HttpRoute<Exchange>[],
  { request, response, path }: Omit<HttpExchange, 'query'>,
): HttpRoute<Exchange> | undefined {
  let route: HttpRoute<Exchange> | undefined
  for (const each of routes) {
    const matches = each.path.endsWith('/') ? path.startsWith(each.path) : path === each.path
    if (matches && each.path.length > (route?.path.length ?? 0)) route = each
  }
  if (route === undefined) sendError(response, 404, '404 page not found')
  else if (route.methods?.includes(request.method!) === false)
    sendError(response, 405, 'Method Not Allowed', { Allow: route.methods.join() })
  else return route
  return undefined
}

/** Creates a handler that passes each request to the route that {@link selectRoute} returns. */
export function createRouter(routes: readonly HttpRoute[], log: Log): HttpHandler {
  return async (request, response) => {
    const url = request.url ?? ''
    const path = url.split('?', 1)[0]!
    const route = selectRoute(routes, { request, response, path })
    if (route === undefined) return
    try {
      const query = new URLSearchParams(url.slice(path.length))
      await route.handle({ request, response, path, query })
    } catch (error) {
      log.error('an HTTP request failed', { path: route.path, reason: (error as Error).message })
      if (response.headersSent) response.destroy()
      else sendError(response, 500, 'Internal Server Error')
    }
  }
}
