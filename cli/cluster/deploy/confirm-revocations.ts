/**
 * Asks each member for the revocation list that it uses. An installed file proves nothing: the
 * member's settings may name another file, or none.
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
      `the members are ready, but revoked keys may still work on ${formatNames(failed)}, which did not confirm the revocation list. Each needs /etc/conclave/crl.pem as ETCD_CLIENT_CRL_FILE and ETCD_PEER_CRL_FILE. Set both, restart the members one at a time, and run deploy.sh again.`,
    )
}
