/**
 * Verifies the certificate of the other side of a TLS connection. OpenSSL has only proved that the
 * other side holds its key: Node's verdict follows other rules than etcd's, and names only one of
 * several errors.
 */

import type { TLSSocket } from 'node:tls'
import type { TlsContext } from './context.js'
import { getDefaultAuthorities } from './x509/authorities.js'
import { type Certificate, parseCertificate } from './x509/certificate.js'
import {
  type Chain,
  checkLeaf,
  findChain,
  type Purpose,
  UnknownAuthorityError,
} from './x509/chain.js'

/** A certificate that a trusted authority has issued. */
export interface VerifiedCertificate {
  readonly chain: Chain
  /** The common name (CN). Of several, the last one counts, as in etcd. */
  readonly commonName: string | undefined
  /** Returns the certificates that the other side has sent. Leaks memory before Node 24. */
  readonly listSent: () => Chain
}

/**
 * Before Node 24, listing the sent certificates never frees them. Connections that are then refused
 * may leak this much in total. After that, only the chain that OpenSSL links is tried.
 */
const LEAKED_BYTES_MAX = 32 * 2 ** 20
/** Memory of a parsed certificate in OpenSSL, besides two copies of its encoding. */
const CERTIFICATE_OVERHEAD_BYTES = 4096

let leakedBytes = 0

/**
 * Verifies the dates, purpose and authority of the other side's certificate, but not its names.
 *
 * @param isTrustedByNode Node's verdict. It counts only without configured authorities, for those
 *   that Node trusts but cannot list.
 * @throws {Error} with the reason. Its message contains the word "certificate".
 */
export function verifyCertificate(
  socket: TLSSocket,
  { authorities }: TlsContext,
  purpose: Purpose,
  isTrustedByNode: boolean,
): VerifiedCertificate {
  const nowMs = Date.now()
  const { ders, commonName } = readLinked(socket)
  const linked = parseChain(ders)
  checkLeaf(linked[0], purpose, nowMs)
  let sent: Buffer[] | undefined
  const listSent = () => {
    sent ??= readSent(socket)
    return parseChain([linked[0].der, ...sent])
  }
  const verify = (candidates: Chain) => {
    const chain = findChain(candidates, authorities ?? getDefaultAuthorities(), purpose, nowMs)
    return { chain, commonName, listSent }
  }
  try {
    return verify(linked)
  } catch (error) {
    if (authorities === undefined && isTrustedByNode && error instanceof UnknownAuthorityError)
      return { chain: linked, commonName, listSent }
    if (leakedBytes > LEAKED_BYTES_MAX) throw error
  }
  try {
    return verify(listSent())
  } catch (error) {
    // The versions that leak the certificates also remove them from the socket.
    if (socket.getPeerX509Certificate()?.issuerCertificate === undefined)
      for (const { length } of sent ?? []) leakedBytes += CERTIFICATE_OVERHEAD_BYTES + 2 * length
    throw error
  }
}

/** Returns the leaf, and for each certificate the first that OpenSSL takes for its issuer. */
function readLinked(socket: TLSSocket) {
  const leaf = socket.getPeerCertificate(true)
  if (!leaf?.raw) throw new Error('the other side has sent no certificate')
  const linked = new Set([leaf])
  for (const { issuerCertificate } of linked) if (issuerCertificate) linked.add(issuerCertificate)
  const commonName = [leaf.subject?.CN].flat().at(-1) || undefined
  // On Deno, `raw` is a plain Uint8Array.
  return { ders: [...linked].map(({ raw }) => Buffer.from(raw)), commonName }
}

/** Returns all certificates that came after the leaf. */
function readSent(socket: TLSSocket): Buffer[] {
  const ders: Buffer[] = []
  let next = socket.getPeerX509Certificate()?.issuerCertificate
  for (; next !== undefined; next = next.issuerCertificate) ders.push(Buffer.from(next.raw))
  return ders
}

function parseChain(ders: readonly Buffer[]): Chain {
  try {
    return ders.map(parseCertificate) as [Certificate, ...Certificate[]]
  } catch (error) {
    throw new Error(`cannot read the certificate: ${(error as Error).message}`, { cause: error })
  }
}
