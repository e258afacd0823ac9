/** Checks that a peer connects from an address that its certificate names. */

import type { X509Certificate } from 'node:crypto'
import { lookup, lookupService, Resolver } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { coversHost, describeHosts, listHosts } from '../../../client/host/tls/names.js'

const HOSTS_FILE =
  process.platform === 'win32'
    ? `${process.env['SystemRoot']}\\System32\\drivers\\etc\\hosts`
    : '/etc/hosts'
/** Time for each name server. A handshake must end within ten seconds. */
const REVERSE_TIMEOUT_MS = 1_000

/** Resolves host names and addresses. Both methods reject if there is no result. */
export interface PeerResolver {
  addressesOf(name: string): Promise<string[]>
  namesOf(address: string): Promise<string[]>
}

const systemResolver: PeerResolver = {
  addressesOf: keepSlowResults(async (name) =>
    (await lookup(name, { all: true })).map(({ address }) => address),
  ),
  // The system's reverse lookup returns only the first of several names.
  namesOf: keepSlowResults(async (address) => {
    const listed = findHostNames(await readFile(HOSTS_FILE, 'utf8').catch(() => ''), address)
    if (listed.length > 0) return listed
    const results = await Promise.allSettled([
      lookupService(address, 0).then(({ hostname }) => [hostname]),
      new Resolver({ timeout: REVERSE_TIMEOUT_MS, tries: 1 }).reverse(address),
    ])
    return results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
  }),
}

/**
 * Shares a lookup while it runs, and for a minute afterwards if it took over a second. While a name server
 * is down, the lookups for one peer can outlast its handshake, and its next one then finds the results.
 */
function keepSlowResults(find: (name: string) => Promise<string[]>): typeof find {
  const results = new Map<string, Promise<string[]>>()
  return (name) => {
    let result = results.get(name)
    if (result === undefined) {
      const startedMs = performance.now()
      result = find(name).finally(() => {
        if (performance.now() - startedMs < 1_000) results.delete(name)
        else setTimeout(() => results.delete(name), 60_000).unref()
      })
      results.set(name, result)
    }
    return result
  }
}

/** Returns all names that the text of a hosts file gives to an address. */
export function findHostNames(hostsFile: string, address: string): string[] {
  return hostsFile.split('\n').flatMap((line) => {
    const [first = '', ...names] = line.replace(/#.*/, '').trim().split(/\s+/)
    return first.toLowerCase() === address ? names : []
  })
}

/**
 * Accepts a certificate that contains the address, one of its host names, or a name that resolves to it.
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
  const names = listHosts(certificate)
  if (address === undefined || names.length === 0 || coversHost(certificate, address)) return
  const hosts = names.flatMap((name) => /^DNS:(.*)/.exec(name)?.[1]?.toLowerCase() ?? [])
  const exact = hosts.filter((each) => !isWildcard(each))
  // If a name server is down, the two kinds of lookup would together outlast the handshake.
  const early = setTimeout(() => {
    for (const name of exact.slice(0, 2)) resolver.addressesOf(name).catch(() => {})
  }, REVERSE_TIMEOUT_MS / 4)
  const found = hosts.length > 0 ? await resolver.namesOf(address).catch(() => []) : []
  clearTimeout(early)
  for (const host of found.map((each) => each.toLowerCase().replace(/\.$/, '')))
    if (hosts.some((name) => (isWildcard(name) ? host.endsWith(name.slice(1)) : name === host)))
      return
  for (const name of exact) {
    if (socket.destroyed) break
    if ((await resolver.addressesOf(name).catch((): string[] => [])).includes(address)) return
  }
  throw new Error(
    `the peer connects from ${address}, but its certificate is valid for ${describeHosts(certificate)}: add the address to the certificate`,
  )
}

function isWildcard(name: string): boolean {
  return name.startsWith('*.')
}
