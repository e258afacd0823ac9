/** Creates the TLS contexts in which OpenSSL verifies the other side. */

import { X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { RealDate } from '../runtime/real-timers.js'

/** The own certificate and protocol settings, and the authorities for the other side. */
export interface TlsContext {
  /** Read it for each connection: it changes when an authority expires. */
  readonly secureContext: SecureContext
  /** The trusted certificates, in PEM format. Empty if the context trusts those that Node trusts. */
  readonly authorities: readonly string[]
  /** The subjects of the given certificates that are left out because of their dates. */
  readonly outdated: readonly string[]
}

/**
 * Creates a context that trusts each certificate in `ca`, even one that is not self-signed. Without
 * `ca`, it trusts the authorities that Node trusts.
 *
 * OpenSSL ends a chain at the first trusted certificate, even if that has expired and the other side
 * has sent its renewal. It therefore gets only the certificates that are valid now, unless none is.
 *
 * @throws {Error} if the own certificate or its key is not valid.
 */
export function createVerifyingContext(
  options: SecureContextOptions,
  ca: string | Uint8Array | undefined,
): TlsContext {
  const all = splitCertificates(ca ?? '').map(readAuthority)
  let last: (TlsContext & { readonly key: string }) | undefined
  const getCurrent = () => {
    // OpenSSL uses the real clock too.
    const nowMs = RealDate.now()
    const valid = all.filter(({ fromMs, toMs }) => fromMs <= nowMs && nowMs < toMs)
    const trusted = valid.length > 0 ? valid : all
    const key = trusted.map(({ index }) => index).join()
    if (last?.key === key) return last
    const authorities = trusted.map(({ pem }) => pem)
    const trust = ca ? { ca: authorities, allowPartialTrustChain: true } : {}
    const outdated = all.filter((one) => !trusted.includes(one)).map(({ subject }) => subject)
    last = {
      key,
      authorities,
      outdated,
      secureContext: createSecureContext({ ...options, ...trust }),
    }
    return last
  }
  getCurrent()
  return {
    get secureContext() {
      return getCurrent().secureContext
    },
    get authorities() {
      return getCurrent().authorities
    },
    get outdated() {
      return getCurrent().outdated
    },
  }
}

function readAuthority(pem: string, index: number) {
  try {
    const { subject = '', validFrom, validTo } = new X509Certificate(pem)
    return { pem, index, subject, fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) }
  } catch {
    // OpenSSL ignores a damaged certificate.
    return { pem, index, subject: '', fromMs: 0, toMs: Number.POSITIVE_INFINITY }
  }
}

/** Returns each certificate of a PEM text on its own, so that a damaged one hides no other. */
export function splitCertificates(pem: string | Uint8Array): string[] {
  const text = Buffer.from(pem).toString()
  return [...text.matchAll(/-----BEGIN (?:X509 )?CERTIFICATE-----([^-]*)-----END /g)]
    .map(([, base64]) => base64!.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n'))
    .map((lines) => `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`)
}
