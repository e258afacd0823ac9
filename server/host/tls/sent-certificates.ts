/** Finds a revoked certificate among those that the other side has sent after its own. */

import type { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import type { TlsContext } from '../../../client/host/tls/context.js'
import type { VerifiedCertificate } from '../../../client/host/tls/verify.js'
import { parseByExpiry } from './expiry.js'
import { readSerial } from './revocation-list.js'

/** The serial numbers of sent certificates, and when one of them or an authority expires. */
interface Sent {
  readonly serials: readonly string[]
  readonly notAfterMs: number
}

/** Upper bound on the leaves for which one context remembers the sent certificates. */
const LEAVES_MAX = 10_000

const sentBySocket = new WeakMap<TLSSocket, Sent>()
const byContext = new WeakMap<TlsContext, { expiriesMs: number[]; sentByLeaf: Map<string, Sent> }>()

/**
 * Returns the serial number of a sent certificate that is among `revoked`, if there is one.
 *
 * Before Node 24, reading the sent certificates leaks them. A leaf that has come with a valid chain
 * therefore passes without another reading, until a part of that chain expires or is revoked.
 */
export function findRevokedIssuer(
  { leaf, context }: VerifiedCertificate,
  socket: TLSSocket,
  revoked: ReadonlySet<string>,
): string | undefined {
  if (revoked.size === 0) return undefined
  const find = ({ serials }: Sent) => serials.find((serial) => revoked.has(serial))
  const { expiriesMs, sentByLeaf } = byContext.get(context) ?? {
    expiriesMs: parseByExpiry(context.authorities.join('')).map(({ notAfterMs }) => notAfterMs),
    sentByLeaf: new Map<string, Sent>(),
  }
  byContext.set(context, { expiriesMs, sentByLeaf })
  const earlier = sentByLeaf.get(leaf.fingerprint256)
  if (earlier && Date.now() < earlier.notAfterMs && find(earlier) === undefined) return undefined
  // Those versions also remove the certificates from the socket.
  const sent = sentBySocket.get(socket) ?? readSent(socket, expiriesMs)
  sentBySocket.set(socket, sent)
  if (sentByLeaf.size >= LEAVES_MAX) sentByLeaf.clear()
  sentByLeaf.set(leaf.fingerprint256, sent)
  return find(sent)
}

/** `getPeerCertificate(true)` would leave out some, depending on the order that the sender chose. */
function readSent(socket: TLSSocket, expiriesMs: readonly number[]): Sent {
  const sent: X509Certificate[] = []
  let next = socket.getPeerX509Certificate()?.issuerCertificate
  for (; next !== undefined; next = next.issuerCertificate) sent.push(next)
  return {
    serials: sent.map(readSerial),
    notAfterMs: Math.min(
      expiriesMs.find((ms) => ms > Date.now()) ?? Infinity,
      ...sent.map(({ validTo }) => Date.parse(validTo)),
    ),
  }
}
