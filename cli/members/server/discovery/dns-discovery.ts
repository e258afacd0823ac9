/**
 * Finds the members of a cluster in DNS SRV records. All members must arrive at the same list, or
 * they found separate clusters, so no failed lookup shortens it.
 */

import { resolveSrv } from 'node:dns/promises'
import { nodeClock } from '../../../../client/host/clock-node.js'
import { toLog } from '../../../../client/host/log.js'
import { PeerUrlComparer } from '../../../../server/cluster/peer-url-comparer.js'
import { ConfigError } from '../../../../server/config/config.js'
import type {
  DiscoveringMember,
  InitialCluster,
} from '../../../../server/config/initial-cluster.js'
import type { HostNames } from '../../../../server/host/network/host-names.js'
import { nodeHostNames } from '../../../../server/host/network/host-names-node.js'

/** The records to look up. */
export interface SrvQuery {
  readonly domain: string
  /** Distinguishes clusters in the same domain. */
  readonly serviceName?: string | undefined
  /** Whether peers may have certificates of public authorities. Default false. */
  readonly trustsPublicAuthorities?: boolean
}

/** Resolves SRV records and host names. */
export interface SrvResolver extends HostNames {
  resolveSrv(name: string): Promise<readonly { name: string; port: number }[]>
}

/**
 * Returns the members. The others are named by their URLs until they publish their names.
 *
 * @throws {ConfigError} if a lookup fails, or if not exactly one record is that of this member.
 */
export async function discoverInDns(
  member: DiscoveringMember,
  query: SrvQuery,
  resolver: SrvResolver = { ...nodeHostNames, resolveSrv },
): Promise<InitialCluster> {
  const found = await Promise.all([
    lookUp('https', query, resolver),
    lookUp('http', query, resolver),
  ])
  const urls = [...new Set(found.flat())].sort()
  if (urls.length === 0)
    throw new ConfigError(
      `--discovery-srv: neither ${getRecordName('https', query)} nor ${getRecordName('http', query)} has SRV records`,
    )
  const own = await findOwnUrls(member, urls, resolver)
  if (own.length === 0)
    throw new ConfigError(
      `cannot find local etcd member "${member.name}" in SRV records: --initial-advertise-peer-urls must be one of ${urls.join(', ')}, not ${member.peerUrls.join()}`,
    )
  if (own.length > 1)
    throw new ConfigError(
      `--discovery-srv: the records for ${own.join(' and ')} lead to this member; keep one record for each member`,
    )
  return Object.fromEntries(urls.map((url) => [url === own[0] ? member.name : url, [url]]))
}

function getRecordName(scheme: 'http' | 'https', { domain, serviceName }: SrvQuery): string {
  const service = scheme === 'https' ? 'etcd-server-ssl' : 'etcd-server'
  return `_${service}${serviceName ? `-${serviceName}` : ''}._tcp.${domain}`
}

/** Returns the peer URLs with this scheme. */
async function lookUp(
  scheme: 'http' | 'https',
  query: SrvQuery,
  resolver: SrvResolver,
): Promise<string[]> {
  const recordName = getRecordName(scheme, query)
  const records = await resolver.resolveSrv(recordName).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === 'ENOTFOUND' || cause.code === 'ENODATA') return []
    throw new ConfigError(`error querying DNS SRV records for ${recordName}: ${cause.message}`, {
      cause,
    })
  })
  return records.flatMap(({ name, port }) => {
    const host = normalize(name)
    // The target "." says that the service does not exist (RFC 2782).
    if (host === '') return []
    // A forged record could name any host that has a valid public certificate.
    const isOutside = !`.${host}`.endsWith(`.${normalize(query.domain)}`)
    if (scheme === 'https' && query.trustsPublicAuthorities && isOutside)
      throw new ConfigError(
        `--discovery-srv: ${host} is outside the domain ${query.domain}; to allow this, set --peer-trusted-ca-file`,
      )
    return [`${scheme}://${host}:${port}`]
  })
}

function normalize(hostname: string): string {
  return hostname.toLowerCase().replace(/\.$/, '')
}

async function findOwnUrls(
  { peerUrls, log }: DiscoveringMember,
  urls: readonly string[],
  names: HostNames,
): Promise<string[]> {
  const comparer = new PeerUrlComparer({ clock: nodeClock, names, log: toLog(log) })
  const asWritten = urls.filter((url) => comparer.areSameAsWritten([url], peerUrls))
  if (asWritten.length > 0) return asWritten
  const matches = await Promise.all(urls.map((url) => comparer.areSame([url], peerUrls)))
  return urls.filter((_, i) => matches[i])
}
