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
export interface HttpRoute {
  /** A path that ends with a slash also matches all paths below it. */
  readonly path: string
  /** Other methods get status 405. Default: all methods. */
  readonly method?: string
  /** If this throws or rejects, the error is logged and the client gets status 500. */
  handle(exchange: HttpExchange): void | Promise<void>
}

/** Creates a handler that uses the route with the longest matching path, or responds with 404. */
export function createRouter(routes: readonly HttpRoute[], log: Log): HttpHandler {
  const longestFirst = [...routes].sort((a, b) => b.path.length - a.path.length)
  return async (request, response) => {
    const url = request.url ?? ''
    const path = url.split('?', 1)[0]!
    const route = longestFirst.find((each) =>
      each.path.endsWith('/') ? path.startsWith(each.path) : path === each.path,
    )
    if (route === undefined) return sendError(response, 404, '404 page not found')
    if (route.method !== undefined && request.method !== route.method)
      return sendError(response, 405, 'Method Not Allowed', { Allow: route.method })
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
