/** Checks a trusted certificate against the allowed names and the revocation list. */

import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import type { TlsSideConfig } from './config.js'
import { cacheUntilChanged } from './file-cache.js'
import { readTlsFile } from './files.js'
import { normalizeSerial, parseRevokedSerials } from './revocation-list.js'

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
  check(certificate: X509Certificate): void {
    const { allowedCommonNames: names, allowedHosts: hosts } = this.#config
    const failure = 'client certificate authentication failed'
    if (names.length > 0 && !names.some((name) => name === readCommonName(certificate)))
      throw new Error(
        `${failure}: the common name ${JSON.stringify(readCommonName(certificate) ?? '')} is not one of ${names.join(', ')}`,
      )
    if (hosts.length > 0 && !hosts.some((host) => isValidForHost(certificate, host)))
      throw new Error(`${failure}: the certificate is not valid for any of ${hosts.join(', ')}`)
    const revoked = this.#getRevokedSerials?.()
    if (revoked === undefined) return
    for (let each: X509Certificate | undefined = certificate; each; each = each.issuerCertificate) {
      const serial = normalizeSerial(each.serialNumber)
      if (revoked.has(serial)) throw new Error(`certificate serial ${serial} revoked`)
    }
  }
}

/** Returns the common name (CN) of a certificate. Of several, the last one counts, as in etcd. */
export function readCommonName(certificate: X509Certificate): string | undefined {
  return [certificate.toLegacyObject().subject?.CN].flat().at(-1) || undefined
}

/** Whether the subject alternative names of a certificate cover a host name or an address. */
export function isValidForHost(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined
  const name = host.replace(/\.$/, '')
  // OpenSSL would match a leading dot with every subdomain.
  if (name === '' || name.startsWith('.')) return false
  return certificate.checkHost(name, { subject: 'never', partialWildcards: false }) !== undefined
}
