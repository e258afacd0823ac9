/** Checks a trusted certificate against the allowed names and the revocation list. */

import { cacheUntilChanged } from '../../../client/host/tls/file-cache.js'
import type { VerifiedCertificate } from '../../../client/host/tls/verify.js'
import { type Certificate, readSerial } from '../../../client/host/tls/x509/certificate.js'
import { invalidDer, readChildren, readElement, Tag } from '../../../client/host/tls/x509/der.js'
import { coversHost } from '../../../client/host/tls/x509/names.js'
import type { TlsSideConfig } from './config.js'
import { readTlsFile } from './files.js'
import { parsePem } from './pem.js'

/** The rules for the certificates of either clients or peers. */
export class CertificateRules {
  readonly #config: TlsSideConfig
  readonly #getRevokedSerials: (() => ReadonlySet<string>) | undefined

  /** @throws {ConfigError} if the revocation list is invalid. */
  constructor(config: TlsSideConfig) {
    const { crl } = config
    this.#config = config
    this.#getRevokedSerials =
      crl && cacheUntilChanged([crl], () => readTlsFile(crl, parseRevokedSerials))
    this.#getRevokedSerials?.()
  }

  /**
   * Checks a certificate, and the intermediate certificates that came with it.
   *
   * @throws {Error} if it is not allowed or is revoked, or the revocation list is unreadable.
   */
  check({ chain, commonName = '', listSent }: VerifiedCertificate): void {
    const { allowedCommonNames: names, allowedHosts: hosts } = this.#config
    const failure = 'client certificate authentication failed'
    if (names.length > 0 && !names.includes(commonName))
      throw new Error(
        `${failure}: the common name ${JSON.stringify(commonName)} is not one of ${names.join(', ')}`,
      )
    if (hosts.length > 0 && !hosts.some((host) => coversHost(chain[0].names, host)))
      throw new Error(`${failure}: the certificate is not valid for any of ${hosts.join(', ')}`)
    const revoked = this.#getRevokedSerials?.()
    const isRevoked = ({ serial }: Certificate) => revoked?.has(serial)
    if (!chain.some(isRevoked)) return
    // As in etcd, an authority that was not sent does not count: its serial may be that of a leaf.
    const found = isRevoked(chain[0]) ? chain[0] : listSent().find(isRevoked)
    if (found !== undefined) throw new Error(`certificate serial ${found.serial} revoked`)
  }
}

/**
 * Returns the revoked serial numbers in one DER list or any number of PEM lists. Like etcd, checks
 * neither the signature nor the dates of a list (RFC 5280, section 5.1). A general ASN.1 parser
 * would block the event loop for too long on a large list.
 *
 * @throws {Error} if the file is incomplete or contains something else.
 */
export function parseRevokedSerials(bytes: Buffer): Set<string> {
  const blocks = parsePem(bytes).filter(({ label }) => label === 'X509 CRL')
  try {
    return new Set(blocks.length > 0 ? blocks.flatMap(({ der }) => readList(der)) : readList(bytes))
  } catch (cause) {
    throw new Error('the file is not a complete revocation list in PEM or DER format', { cause })
  }
}

function readList(der: Buffer): string[] {
  const list = readElement(der)
  const fields = readChildren(readChildren(list)[0])
  // The entries follow the dates of the list. A certificate has no dates at this level.
  const dateIndex = fields.findIndex(
    ({ tag }) => tag === Tag.UTC_TIME || tag === Tag.GENERALIZED_TIME,
  )
  if (dateIndex < 0 || list.end !== der.length) throw invalidDer()
  const entries = fields.slice(dateIndex).find(({ tag }) => tag === Tag.SEQUENCE)
  if (entries === undefined) return []
  return readChildren(entries).map(({ start, end }) => readSerial(readElement(der, start, end)))
}
