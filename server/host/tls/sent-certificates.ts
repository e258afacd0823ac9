/** Finds a revoked certificate among those that the other side has sent after its own. */

import type { TLSSocket } from 'node:tls'
import { readSerial } from './revocation-list.js'

/** Returns the serial number of a sent certificate that is among `revoked`, if there is one. */
export function findRevokedIssuer(
  socket: TLSSocket,
  revoked: ReadonlySet<string>,
): string | undefined {
  if (revoked.size === 0) return undefined
  // `getPeerCertificate(true)` would leave out some, depending on the order that the sender chose.
  let next = socket.getPeerX509Certificate()?.issuerCertificate
  for (; next !== undefined; next = next.issuerCertificate)
    if (revoked.has(readSerial(next))) return readSerial(next)
  return undefined
}
