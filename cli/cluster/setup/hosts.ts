/** Checks the hosts of a new cluster, whose names end up in certificates, URLs and scripts. */

import { isIP } from 'node:net'
import { badArguments } from '../../core/cli-error.js'
import { isDnsLabel } from '../../core/input/dns-label.js'

const SIZES = [1, 3, 5, 7]

/** Whether a result of {@link parseHost} is closed to other machines. */
export function isLoopbackHost(host: string): boolean {
  return /^(localhost|127\.[\d.]+|::1)$/.test(host)
}

/** Returns a host name in lower case, or an IP address without brackets. @throws {CliError} */
export function parseHost(text: string): string {
  const host = text.toLowerCase().replace(/^\[(.*:.*)\]$/, '$1')
  const refuse = (reason: string) =>
    badArguments(`cannot use the host ${JSON.stringify(text)}: ${reason}`)
  if (isIP(host) !== 0) {
    if (/^[0.:]+$|%/.test(host)) throw refuse('other machines cannot connect to that address')
    return isIP(host) === 4 ? host : new URL(`https://[${host}]`).hostname.slice(1, -1)
  }
  if (/[:/@]/.test(host))
    throw refuse('give only the name or address, without a scheme, user or port')
  const labels = host.split('.')
  // URL parsers take a name that ends in a number for an IPv4 address.
  if (/^(\d+|0x[\da-f]*)$/.test(labels.at(-1)!)) throw refuse('it is not a valid IP address')
  if (host.length > 253 || !labels.every(isDnsLabel))
    throw refuse(
      "a name has parts of up to 63 letters from a to z, digits and inner '-', with dots between them",
    )
  return host
}

/** Checks that the hosts are different machines. @throws {CliError} */
export function checkDistinct(hosts: readonly string[]): void {
  const twice = hosts.find((host, i) => hosts.indexOf(host) < i)
  if (twice !== undefined)
    throw badArguments(`the host ${twice} occurs twice: each member needs its own machine`)
  const local = hosts.find(isLoopbackHost)
  if (local !== undefined && hosts.length > 1)
    throw badArguments(
      `other machines cannot connect to ${local}: give the names or addresses of the machines, or --hosts localhost for a single member`,
    )
}

/** Parses the hosts of a new cluster. @throws {CliError} */
export function parseHosts(texts: readonly string[]): string[] {
  const hosts = texts.map(parseHost)
  checkDistinct(hosts)
  if (!SIZES.includes(hosts.length))
    throw badArguments(
      `--hosts needs 1, 3, 5 or 7 hosts, not ${hosts.length}: three members survive the loss of one, and five the loss of two`,
    )
  return hosts
}

/** Returns the URL of a member's port. */
export function toUrl(host: string, port: 2379 | 2380): string {
  return `https://${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** Returns the host of a URL from {@link toUrl}. */
export function toHost(url: string): string {
  return url.replace(/^https:\/\/\[?|\]?:\d+$/g, '')
}

/** Returns the name of the member on a host, which is also that of its folder. */
export function toMemberName(host: string): string {
  return host.includes(':') ? `ip-${host.replaceAll(':', '-')}` : host
}
