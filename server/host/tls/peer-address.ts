/** Checks that a peer connects from an address that its certificate names. */

import type { X509Certificate } from 'node:crypto'
import { lookup, lookupService } from 'node:dns/promises'

/** Resolves host names and addresses. Both methods reject if there is no result. */
export interface PeerResolver {
  addressesOf(name: string): Promise<string[]>
  nameOf(address: string): Promise<string>
}

const systemResolver: PeerResolver = {
  addressesOf: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  nameOf: async (address) => (await lookupService(address, 0)).hostname,
}

/**
 * Accepts a certificate that contains the address, its host name, or a name that resolves to it.
 * Like etcd, also accepts a certificate without any addresses and host names.
 *
 * @param socket the peer's connection. Lookups stop when it is destroyed. Unix sockets always pass.
 * @throws {Error} if the certificate does not match.
 */
export async function checkPeerAddress(
  certificate: X509Certificate,
  socket: { readonly remoteAddress?: string | undefined; readonly destroyed: boolean },
  resolver = systemResolver,
): Promise<void> {
  // Removes the IPv6 prefix of an IPv4 address, and the zone of an IPv6 address.
  const address = socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)|%.*$/g, '')
  // Node escapes commas within an entry.
  const entries = (certificate.subjectAltName ?? '')
    .split(', ')
    .filter((entry) => /^(DNS|IP Address):/.test(entry))
  if (address === undefined || entries.length === 0 || certificate.checkIP(address)) return
  const names = entries.flatMap((entry) => /^DNS:(.+)/.exec(entry)?.[1]?.toLowerCase() ?? [])
  if (names.length > 0) {
    const host = (await resolver.nameOf(address).catch(() => '')).toLowerCase()
    if (names.some((name) => (isWildcard(name) ? host.endsWith(name.slice(1)) : name === host)))
      return
  }
  for (const name of names.filter((each) => !isWildcard(each))) {
    if (socket.destroyed) break
    if ((await resolver.addressesOf(name).catch((): string[] => [])).includes(address)) return
  }
  throw new Error(
    `the peer connects from ${address}, but its certificate is valid for ${entries.join(', ')}: add the address to the certificate`,
  )
}

function isWildcard(name: string): boolean {
  return name.startsWith('*.')
}
