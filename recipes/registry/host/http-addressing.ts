/** Addresses an HTTP request to an instance: its origin, its `Host` header and its name for TLS. */

import { isIP } from 'node:net'
import { hostPort, type Instance } from '../instance.js'

/** The options of undici's `dispatch` that are read here. Others are passed on. */
export interface DispatchOptions {
  readonly origin?: string | URL
  readonly method: string
  /** An object, or a list of names and values in turn. */
  readonly headers?: object | null
  readonly body?: unknown
  readonly servername?: string
}

/** Returns the instance's origin. It has TLS if the instance or the requested origin asks for it. */
export function createOrigin(instance: Instance, requested: string | URL | undefined): string {
  const isSecure =
    instance.protocol.toLowerCase() === 'https' || String(requested).startsWith('https:')
  return `${isSecure ? 'https' : 'http'}://${hostPort(instance)}`
}

/**
 * Lists the ways to send a request, the preferred one first. With TLS, there is one for each name
 * that the certificate may have: the requested host, the service, and the registered address.
 *
 * @param host the requested host; undefined if the service's name is not valid in one.
 */
export function listAddressings(
  options: DispatchOptions,
  instance: Instance,
  host: string | undefined,
): DispatchOptions[] {
  const origin = createOrigin(instance, options.origin)
  const byAddress = { ...options, origin }
  const headers = options.headers ?? {}
  if (host === undefined || hasHost(headers)) return [byAddress]
  const byHost = {
    ...byAddress,
    headers: Array.isArray(headers) ? [...headers, 'host', host] : { ...headers, host },
  }
  const servername = instance.name.toLowerCase()
  const hasOtherName = host.startsWith(`${servername}.`) && options.servername === undefined
  const byName = hasOtherName ? [byHost, { ...byHost, servername }] : [byHost]
  const all = mayBeVirtualHost(instance) ? [byAddress, ...byName] : [...byName, byAddress]
  return origin.startsWith('https:') ? all : all.slice(0, 1)
}

/** Whether the address looks like that of an ingress or a hosting platform, which routes by `Host`. */
export function mayBeVirtualHost({ address, port }: Instance): boolean {
  return (port === 80 || port === 443) && isIP(address) === 0
}

function hasHost(headers: object): boolean {
  const names = Array.isArray(headers)
    ? headers.filter((_, i) => i % 2 === 0)
    : Object.keys(headers)
  return names.some((name) => String(name).toLowerCase() === 'host')
}
