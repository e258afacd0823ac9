/** Creates P-256 keys and signs certificates and revocation lists. Load it only when needed. */

import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto'
import { isIP } from 'node:net'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import type { KeyPair } from './files.js'
import { formatPem } from './pem.js'
import { SERIAL_DIGITS, toKeyPrefix } from './revocation-list.js'

const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2'
const NAME_TYPES = { O: '2.5.4.10', OU: '2.5.4.11', CN: '2.5.4.3' } as const
const PURPOSES = { server: x509.id_kp_serverAuth, client: x509.id_kp_clientAuth } as const
/** A new certificate is also valid on machines whose clock is behind by this much. */
const CLOCK_SKEW_MS = 3_600_000

/** What a certificate says. */
export interface CertificateSpec {
  readonly subject: { readonly [Type in keyof typeof NAME_TYPES]?: string }
  readonly usage: 'authority' | readonly (keyof typeof PURPOSES)[]
  /** Host names and addresses. Default: none. */
  readonly hosts?: readonly string[]
  /** Milliseconds from now until it expires. */
  readonly validMs: number
}

/** Creates a key and its certificate. Without `issuer`, the certificate is self-signed. */
export function issueCertificate(spec: CertificateSpec, issuer?: KeyPair): KeyPair {
  const { key, subjectPublicKeyInfo, keyId } = createKey()
  const subject = new x509.Name(
    Object.entries(spec.subject).map(([type, utf8String]) => {
      const value = new x509.AttributeValue({ utf8String })
      const part = { type: NAME_TYPES[type as keyof typeof NAME_TYPES], value }
      return new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue(part)])
    }),
  )
  const content = new x509.TBSCertificate({
    version: x509.Version.v3,
    issuer: issuer ? readContent(issuer.cert).subject : subject,
    subject,
    subjectPublicKeyInfo,
    extensions: new x509.Extensions([
      ...createUsageExtensions(spec),
      keyId,
      toIssuerKeyId(issuer?.key ?? key),
    ]),
  })
  return { cert: signContent(content, spec.validMs, issuer?.key ?? key), key }
}

/**
 * Returns a certificate for the same key and names, which expires `validMs` from now.
 *
 * @param addedHosts further host names and addresses. Default: none.
 */
export function renewCertificate(
  cert: string,
  validMs: number,
  issuer: KeyPair,
  addedHosts: readonly string[] = [],
): string {
  const content = readContent(cert)
  if (addedHosts.length > 0) {
    const stored = content.extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectAltName)
    const names = stored ? AsnConvert.parse(stored.extnValue, x509.SubjectAlternativeName) : []
    const all = [...names, ...addedHosts.map(toGeneralName)]
    const distinct = new Map(all.map((name) => [encode(name).toString('hex'), name]))
    const value = new x509.SubjectAlternativeName([...distinct.values()])
    setExtension(content, toExtension(x509.id_ce_subjectAltName, value))
  }
  return signContent(content, validMs, issuer.key)
}

/** Creates a key, and a certificate with the names of `cert` that expires `validMs` from now. */
export function replaceKey(cert: string, validMs: number, issuer: KeyPair): KeyPair {
  const { key, subjectPublicKeyInfo, keyId } = createKey()
  const content = Object.assign(readContent(cert), { subjectPublicKeyInfo })
  setExtension(content, keyId)
  return { cert: signContent(content, validMs, issuer.key), key }
}

/** Returns the `validMs` with which a new certificate lasts as long as this one; at least an hour. */
export function readLifetimeMs(cert: string): number {
  const { validFrom, validTo } = new X509Certificate(cert)
  return Math.max(CLOCK_SKEW_MS, Date.parse(validTo) - Date.parse(validFrom) - CLOCK_SKEW_MS)
}

/** Returns a list of hexadecimal serial numbers in PEM format. It lasts as long as its issuer. */
export function issueRevocationList(serials: readonly string[], issuer: KeyPair): string {
  const { subject, validity } = readContent(issuer.cert)
  const thisUpdate = new x509.Time(new Date(readWholeSecondMs() - CLOCK_SKEW_MS))
  const entries = serials.map(
    (serial) =>
      new x509.RevokedCertificate({
        userCertificate: toInteger(serial),
        revocationDate: thisUpdate,
      }),
  )
  const tbsCertList = new x509.TBSCertList({
    version: x509.Version.v2,
    signature: new x509.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 }),
    issuer: subject,
    thisUpdate,
    nextUpdate: validity.notAfter,
    ...(entries.length > 0 && { revokedCertificates: entries }),
    // Entries are only added, so their number orders the lists.
    crlExtensions: [
      toIssuerKeyId(issuer.key),
      toExtension(x509.id_ce_cRLNumber, new x509.CRLNumber(entries.length)),
    ],
  })
  const list = new x509.CertificateList({
    tbsCertList,
    signatureAlgorithm: tbsCertList.signature,
    signature: createSignature(tbsCertList, issuer.key),
  })
  return formatPem({ label: 'X509 CRL', der: encode(list) })
}

function createKey() {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  const der = publicKey.export({ type: 'spki', format: 'der' })
  return {
    key,
    subjectPublicKeyInfo: AsnConvert.parse(der, x509.SubjectPublicKeyInfo),
    keyId: toExtension(
      x509.id_ce_subjectKeyIdentifier,
      new x509.SubjectKeyIdentifier(toKeyId(key)),
    ),
  }
}

function createUsageExtensions({ usage, hosts = [] }: CertificateSpec): x509.Extension[] {
  const cA = usage === 'authority'
  const constraints = toExtension(
    x509.id_ce_basicConstraints,
    new x509.BasicConstraints({ cA }),
    cA,
  )
  if (cA) {
    const flags = x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign
    return [constraints, toExtension(x509.id_ce_keyUsage, new x509.KeyUsage(flags), true)]
  }
  const purposes = new x509.ExtendedKeyUsage(usage.map((purpose) => PURPOSES[purpose]))
  const names = new x509.SubjectAlternativeName(hosts.map(toGeneralName))
  return [
    constraints,
    toExtension(x509.id_ce_extKeyUsage, purposes),
    ...(hosts.length > 0 ? [toExtension(x509.id_ce_subjectAltName, names)] : []),
  ]
}

/** Sets a new serial number and the validity, and signs the result. */
function signContent(content: x509.TBSCertificate, validMs: number, issuerKey: string): string {
  const nowMs = readWholeSecondMs()
  const keyPrefix = toKeyPrefix(encode(content.subjectPublicKeyInfo))
  content.serialNumber = toInteger(keyPrefix.padEnd(SERIAL_DIGITS, randomBytes(16).toString('hex')))
  content.signature = new x509.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 })
  content.validity = new x509.Validity({
    notBefore: new Date(nowMs - CLOCK_SKEW_MS),
    notAfter: new Date(nowMs + validMs),
  })
  const certificate = new x509.Certificate({
    tbsCertificate: content,
    signatureAlgorithm: content.signature,
    signatureValue: createSignature(content, issuerKey),
  })
  return formatPem({ label: 'CERTIFICATE', der: encode(certificate) })
}

function readContent(cert: string): x509.TBSCertificate {
  return AsnConvert.parse(new X509Certificate(cert).raw, x509.Certificate).tbsCertificate
}

function toKeyId(privateKey: string): Uint8Array {
  const der = createPublicKey(privateKey).export({ type: 'spki', format: 'der' })
  return Uint8Array.from(createHash('sha256').update(der).digest().subarray(0, 20))
}

function toExtension(extnID: string, value: unknown, critical = false): x509.Extension {
  const extnValue = new OctetString(AsnConvert.serialize(value))
  return new x509.Extension({ extnID, critical, extnValue })
}

function setExtension(content: x509.TBSCertificate, extension: x509.Extension): void {
  const others = [...(content.extensions ?? [])].filter(({ extnID }) => extnID !== extension.extnID)
  content.extensions = new x509.Extensions([...others, extension])
}

function toIssuerKeyId(issuerKey: string): x509.Extension {
  const keyIdentifier = new x509.KeyIdentifier(toKeyId(issuerKey))
  return toExtension(
    x509.id_ce_authorityKeyIdentifier,
    new x509.AuthorityKeyIdentifier({ keyIdentifier }),
  )
}

function toGeneralName(host: string): x509.GeneralName {
  return new x509.GeneralName(isIP(host) ? { iPAddress: host } : { dNSName: host })
}

/** A first byte of 0x80 or more would make the number negative. */
function toInteger(hex: string): ArrayBuffer {
  const bytes = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex')
  return Uint8Array.from(bytes[0]! < 0x80 ? bytes : [0, ...bytes]).buffer
}

function createSignature(content: unknown, issuerKey: string): ArrayBuffer {
  return Uint8Array.from(sign('sha256', encode(content), issuerKey)).buffer
}

function encode(value: unknown): Buffer {
  return Buffer.from(AsnConvert.serialize(value))
}

function readWholeSecondMs(): number {
  return Math.floor(Date.now() / 1000) * 1000
}
