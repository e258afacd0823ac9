/**
 * Asks each member for the revocation list that it uses. An installed file proves nothing: a member
 * of 0.3 reads it too, but accepts other certificates for a revoked key, and keeps open connections.
 */

import { parseSamples } from '../../../client/admin/member-metrics.js'
import type { RevocationList } from '../../../server/host/tls/revocation-list.js'
import { readPage } from './member-pages.js'
import { formatNames, listFailing, type Platform } from './platform.js'
import { failure } from './shell.js'

/** @throws {CliError} unless all members use the list, for both clients and peers. */
export async function confirmRevocations(platform: Platform, list: RevocationList): Promise<void> {
  const failed = await listFailing(platform.members, async (member) => {
    const text = await readPage(platform, member, '/metrics')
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
