/** Sends requests with the global `fetch` to the instances of the service that a URL names. */

import { finished } from 'node:stream/promises'
import { checkObject, describeValue, invalidArgument, nextTurn } from '../../../client/internal.js'
import type { Scope } from '../../core/scope/scope.js'
import { HTTP_PROTOCOLS, HttpServices } from '../../registry/http-services.js'
import { LOAD_MS } from '../../registry/instance-picker.js'
import type { Registry } from '../../registry/registry.js'
import type { DiscoveryOptions } from '../options.js'
import type { RouteOptions, ServiceLookup } from '../service-lookup.js'
import { readArguments } from './fetch-arguments.js'
import { fetchFromService, needsRequest } from './fetch-transports.js'
import { ServiceCall } from './service-call.js'

/** Options for `Coordinator.fetch`: those of the global `fetch`, and those that choose an instance. */
export interface FetchOptions extends RequestInit, RouteOptions {}

/** The `fetch` of one coordinator. */
export class ServiceFetch {
  readonly #scope: Scope
  readonly #lookup: ServiceLookup
  readonly #services: HttpServices

  constructor(
    scope: Scope,
    registry: Registry,
    discovery: DiscoveryOptions,
    lookup: ServiceLookup,
  ) {
    const { prefer: _, ...options } = discovery
    this.#lookup = lookup
    this.#scope = scope
    this.#services = new HttpServices(registry, options, LOAD_MS, HTTP_PROTOCOLS)
  }

  /** See `Coordinator.fetch`. */
  async fetch(input: string | URL | Request, options: FetchOptions): Promise<Response> {
    const url = parseUrl(input instanceof Request ? input.url : input)
    const response = this.#request(input instanceof Request ? input : url.href, options ?? {})
    // The caller gets the errors, from the response or from its body.
    const entry = this.#scope.work.add({ type: 'fetch', name: url.hostname })
    const end = () => entry.end()
    this.#waitUntilRead(response).then(end, end)
    return response
  }

  close(): void {
    this.#services.close()
  }

  /** Does not wait for a body that the caller leaves unread, since that may never end. */
  async #waitUntilRead(response: Promise<Response>): Promise<void> {
    const { body } = await response
    await nextTurn(this.#scope.client.clock)
    // Node accepts web streams here, but its types do not.
    if (body?.locked) await finished(body as never)
  }

  #request(input: string | Request, options: FetchOptions): Promise<Response> {
    checkObject(options, 'The options of fetch()', "{ method: 'POST' }")
    const route = this.#lookup.createRoute(options)
    const request = readArguments(input, options, needsRequest())
    return fetchFromService(new ServiceCall(this.#services, request, route))
  }
}

function parseUrl(target: string | URL): URL {
  const url = URL.parse(String(target))
  if (url === null || !/^https?:$/.test(url.protocol) || url.port !== '')
    throw invalidArgument(
      `The URL must have the name of a service as its host, and no port, like 'http://billing/invoices', not ${describeValue(target)}.`,
    )
  // Where the global `fetch` refuses a login, this throws its error without the password.
  if (url.username !== '' || url.password !== '') new Request(`${url.protocol}//***@${url.host}`)
  return url
}
