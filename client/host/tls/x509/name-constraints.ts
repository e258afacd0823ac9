/** Checks the names in a chain against the name constraints of its authorities, as Go does. */

import { isIP } from 'node:net'
import type { Certificate } from './certificate.js'
import { formatAddress, type Names } from './names.js'

/** Labels of printable characters, or nothing. */
const DOMAIN = /^([!-\-/-~]+(\.[!-\-/-~]+)*)?$/

/**
 * Returns a name that an authority above its certificate must not issue, if there is one.
 *
 * @param chain starts with the leaf.
 */
export function findForbiddenName(chain: readonly Certificate[]): string | undefined {
  for (const [index, { permittedNames, excludedNames }] of chain.entries()) {
    if (permittedNames === undefined || excludedNames === undefined) continue
    for (const { names } of chain.slice(0, index)) {
      const name = names && findViolation(names, permittedNames, excludedNames)
      if (name !== undefined) return name
    }
  }
  return undefined
}

function findViolation(names: Names, permitted: Names, excluded: Names): string | undefined {
  const violates = <T>(select: (list: Names) => readonly T[], matches: (limit: T) => boolean) =>
    (select(permitted).length > 0 && !select(permitted).some(matches)) ||
    select(excluded).some(matches)
  const isForbiddenHost = (host: string) =>
    !DOMAIN.test(host) ||
    violates(
      ({ hosts }) => hosts,
      (domain) => isInDomain(host, domain),
    ) ||
    // A wildcard must not cover an excluded host.
    (host.startsWith('*') && excluded.hosts.some((other) => haveSameParent(host, other)))
  const isForbiddenUri = (uri: string) => {
    const host = /^[^:/?#]*:\/\/(?:[^/?#]*@)?([^/?#:[%]+)(?::\d*)?(?:[/?#]|$)/.exec(uri)?.[1]
    if (host === undefined || isIP(host) !== 0 || !DOMAIN.test(host)) return true
    return violates(
      ({ uris }) => uris,
      (domain) => isInDomain(host, domain),
    )
  }
  const isForbiddenEmail = (email: string) => {
    const [user, host] = splitEmail(email)
    if (user === undefined || !DOMAIN.test(host)) return true
    return violates(
      ({ emails }) => emails.map(splitEmail),
      ([only, domain]) =>
        only === undefined ? isInDomain(host, domain) : only === user && domain === host,
    )
  }
  const address = names.addresses.find((each) =>
    violates(
      ({ addresses }) => addresses,
      (network) => isInNetwork(each, network),
    ),
  )
  if (address !== undefined) return formatAddress(address)
  return (
    names.hosts.find(isForbiddenHost) ??
    names.uris.find(isForbiddenUri) ??
    names.emails.find(isForbiddenEmail)
  )
}

/** A domain with a leading dot contains only its subdomains, and an empty one contains all. */
function isInDomain(host: string, domain: string): boolean {
  const suffix = domain.startsWith('.') ? domain : `.${domain}`
  const subject = domain.startsWith('.') ? host : `.${host}`
  return domain === '' || subject.toLowerCase().endsWith(suffix.toLowerCase())
}

function haveSameParent(host: string, other: string): boolean {
  return host.includes('.') && host.replace(/^[^.]*/, '') === other.replace(/^[^.]*/, '')
}

/** Returns the user without quoting, if there is one, and the domain in lowercase. */
function splitEmail(email: string): [string | undefined, string] {
  const at = email.lastIndexOf('@')
  const user = at > 0 ? email.slice(0, at).replace(/^"|"$|\\(.)/g, '$1') : undefined
  return [user, email.slice(at + 1).toLowerCase()]
}

function isInNetwork(address: Buffer, network: Buffer): boolean {
  const { length } = address
  return (
    network.length === 2 * length &&
    address.every((byte, i) => ((byte ^ network[i]!) & network[length + i]!) === 0)
  )
}
