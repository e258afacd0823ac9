/** Keeps other sites in the visitor's browser from reading or acting. */

import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { SESSION_HEADER } from '../api/protocol.js'
import { Refusal } from './responses.js'

/** Refuses a host name that another site could have pointed at this machine (DNS rebinding). */
export function checkHost(request: IncomingMessage, hosts: readonly string[]): void {
  const host = readHost(request)
  const name = toName(host)
  if (isIP(name) !== 0 || /^([\w-]+\.)*localhost$/.test(name)) return
  if (hosts.some((listed) => toName(listed) === name)) return
  throw new Refusal(
    403,
    `The host ${JSON.stringify(host)} is not allowed. Add its name to the option hosts, or to --allow-host.`,
  )
}

/**
 * Refuses a call of the API that the dashboard's own page has not made. A browser lets no other
 * origin set our header, because the dashboard never approves a preflight request. The other checks
 * still hold if an application's middleware approves it.
 */
export function checkOrigin(request: IncomingMessage, hosts: readonly string[]): void {
  const { origin, 'sec-fetch-site': site } = request.headers
  const url = origin !== undefined && URL.canParse(origin) ? new URL(origin) : undefined
  // A proxy may have replaced the header Host.
  const isOwn = url !== undefined && (url.host === readHost(request) || isListed(url, hosts))
  // Browsers send Sec-Fetch-Site only over TLS and to loopback.
  if (site === undefined ? origin !== undefined && !isOwn : site !== 'same-origin')
    throw new Refusal(
      403,
      `Requests from ${JSON.stringify(origin ?? site)} are not allowed. If that is your proxy, add ${url ? JSON.stringify(url.host) : 'its public name and port'} to the option hosts, or to --allow-host.`,
    )
  if (request.headers[SESSION_HEADER] === undefined)
    throw new Refusal(403, `The header ${SESSION_HEADER} is missing. Use the dashboard's page.`)
}

/** The port must match too, because another port of the same machine may serve another site. */
function isListed({ host, hostname, port, protocol }: URL, hosts: readonly string[]): boolean {
  const defaultPort = protocol === 'https:' ? 443 : 80
  return hosts.includes(host) || hosts.includes(`${hostname}:${port || defaultPort}`)
}

/** Removes the port, and the brackets of an IPv6 address. */
function toName(host: string): string {
  return /^(?:\[(.*)\]|([^:]*))(?::\d*)?$/.exec(host)?.slice(1).join('') ?? ''
}

function readHost({ headers }: IncomingMessage): string {
  return String(headers[':authority'] ?? headers.host ?? '').toLowerCase()
}
