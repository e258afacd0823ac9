/** Reads OpenSSL's verdict on the certificate of the other side of a TLS connection. */

import { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import type { TlsContext } from './context.js'

/** A certificate that a trusted authority has issued. */
export interface VerifiedCertificate {
  readonly leaf: X509Certificate
  /** The common name (CN). Of several, the last one counts, as in etcd. */
  readonly commonName: string | undefined
  /** The context whose authorities have accepted the certificate. */
  readonly context: TlsContext
}

/** Node sets `authorized` from this method, but only on the sockets of its own clients and servers. */
interface VerifyingSocket extends TLSSocket {
  readonly ssl?: { verifyError?(): NodeJS.ErrnoException | string | null } | null
}

/** What an operator can do, by OpenSSL's code. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /ISSUER_CERT|LEAF_SIGNATURE|SELF_SIGNED/,
    'it is signed by an unknown authority, so check the CA file and the intermediate certificates',
  ],
  [/SIGNATURE_FAILURE/, 'if two authorities have one name, certificates need key identifiers'],
  [/HAS_EXPIRED/, 'renew it, or the certificate of its authority'],
  [/NOT_YET_VALID/, 'check the clocks'],
  [
    /INVALID_PURPOSE|INVALID_CA/,
    'it needs the key usage digitalSignature, and the extended key usage serverAuth on a server or clientAuth on a client. Its authorities need CA:TRUE and keyCertSign',
  ],
]

/**
 * Returns the other side's certificate if OpenSSL has accepted its chain, dates and purpose. Does
 * not check its names.
 *
 * @throws {Error} with the reason. Its message contains the word "certificate".
 */
export function verifyCertificate(
  socket: VerifyingSocket,
  context: TlsContext,
): VerifiedCertificate {
  // The verdict of a resumed session is that of an earlier handshake.
  if (socket.isSessionReused()) throw new Error('a resumed session proves no certificate')
  const { raw, subject } = socket.getPeerCertificate() ?? {}
  if (!raw) throw new Error('the other side has sent no certificate')
  const error = socket.authorized ? null : socket.ssl?.verifyError?.()
  if (error !== null) throw new Error(explainRefusal(error) + describeOutdated(context))
  const leaf = new X509Certificate(raw)
  // RFC 5280 forbids them, and a revocation list would name them in another form.
  if (leaf.serialNumber.startsWith('-'))
    throw new Error('the certificate has a negative serial number: issue it again')
  return { leaf, commonName: [subject?.CN].flat().at(-1) || undefined, context }
}

/** @param error on Deno a code, which is empty even for some clients that are not valid. */
function explainRefusal(error: NodeJS.ErrnoException | string | undefined): string {
  if (!error) return 'this runtime cannot verify the certificate: run the program on Node'
  const { code = '', message } = typeof error === 'string' ? { code: error, message: error } : error
  const [, advice = "check it with 'openssl verify'"] = ADVICE.find(([is]) => is.test(code)) ?? []
  // Node appends advice about its own flags.
  return `the certificate was refused (${message.replace(/;.*/, '')}): ${advice}`
}

function describeOutdated({ outdated }: TlsContext): string {
  if (outdated.length === 0) return ''
  const subjects = outdated.slice(0, 3).map((subject) => JSON.stringify(subject))
  return `. The CA file has authorities that are expired or not yet valid: ${subjects.join(', ')}`
}
