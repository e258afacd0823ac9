/** Sends requests with the global `fetch` to the instances of the service that a URL names. */

import { finished } from 'node:stream/promises'
import {
  checkNotNegative,
  checkObject,
  describeValue,
  invalidArgument,
  nextTurn,
} from '../../../client/internal.js'
import type { Scope } from '../../core/scope/scope.js'
import { HTTP_PROTOCOLS, HttpServices } from '../../registry/http-services.js'
import { LOAD_MS } from '../../registry/instance-picker.js'
import type { Registry } from '../../registry/registry.js'
import type { Service } from '../../registry/service.js'
import type { DiscoveryOptions } from '../options.js'
import { chooseKey, WAIT_MS } from '../service-lookup.js'
import { readArguments } from './fetch-arguments.js'
import { fetchFromService, needsRequest } from './fetch-transports.js'
import { ServiceCall } from './service-call.js'

/** Options for `Coordinator.fetch`: those of the global `fetch`, and two more. */
export interface FetchOptions extends RequestInit {
  /** How long to wait for an instance that accepts the connection, in milliseconds. Default: 10,000. */
  readonly waitMs?: number | undefined
  /** With the policy `consistent-hash`, requests with one key go to the same instance. Default: any instance. */
  readonly key?: string | undefined
}

/** The `fetch` of one coordinator. */
export class ServiceFetch {
  readonly #scope: Scope
  readonly #options: DiscoveryOptions
  readonly #services: HttpServices

  constructor(scope: Scope, registry: Registry, options: DiscoveryOptions) {
    this.#options = options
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
    const { waitMs = WAIT_MS, key } = options
    checkNotNegative(waitMs, 'waitMs')
    const request = readArguments(input, options, needsRequest())
    const getKey = (service: Service) => chooseKey(service, this.#options, key)
    return fetchFromService(new ServiceCall(this.#services, request, waitMs, getKey))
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
