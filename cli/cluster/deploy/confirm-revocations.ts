/**
 * Asks each member for the revocation list that it uses. An installed file proves nothing: a member
 * of 0.3 reads it too, but accepts other certificates for a revoked key, and keeps open connections.
 */

import { parseSamples } from '../../../client/admin/member-metrics.js'
import type { RevocationList } from '../../../server/host/tls/revocation-list.js'
import type { MemberSettings } from './member-settings.js'
import { formatNames, listFailing, type Platform } from './platform.js'
import { failure } from './shell.js'

/** @throws {CliError} unless all members use the list, for both clients and peers. */
export async function confirmRevocations(platform: Platform, list: RevocationList): Promise<void> {
  const failed = await listFailing(platform.members, async (member) => {
    const text = await platform.runDataStep(member, ['metrics', ...toMetricsArguments(member)])
    const kinds = parseSamples(text, ['conclave_revoked_serials']).flatMap(({ labels }) =>
      labels['digest'] === list.digest ? labels['kind'] : [],
    )
    if (!kinds.includes('client') || !kinds.includes('peer')) throw failure('it has another list')
  })
  if (failed.length > 0)
    throw failure(
      `the members are ready, but revoked keys may still work on ${formatNames(failed)}, which did not confirm the revocation list. Each needs version 0.4 or newer, and /etc/conclave/crl.pem as ETCD_CLIENT_CRL_FILE and ETCD_PEER_CRL_FILE. Upgrade and restart them one at a time, and run deploy.sh again.`,
    )
}

/** Returns a URL at which the member's own machine reaches it, and the files for TLS if it needs any. */
function toMetricsArguments({ config, variables }: MemberSettings): string[] {
  const urls = [
    ...config.listenMetricsUrls,
    ...config.listenClientHttpUrls,
    ...config.listenClientUrls,
  ]
  const base = urls.find((url) => url.startsWith('http')) ?? ''
  const url = `${base.replace('//0.0.0.0', '//127.0.0.1').replace('[::]', '[::1]')}/metrics`
  const { ETCD_CERT_FILE: cert = '', ETCD_KEY_FILE: key = '' } = variables
  return url.startsWith('https') ? [url, cert, key] : [url]
}
