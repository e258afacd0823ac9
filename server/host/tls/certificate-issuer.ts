/** Creates P-256 keys and signs certificates for them. Load this module only when needed. */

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
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  const subject = new x509.Name(
    Object.entries(spec.subject).map(([type, utf8String]) => {
      const value = new x509.AttributeValue({ utf8String })
      const part = { type: NAME_TYPES[type as keyof typeof NAME_TYPES], value }
      return new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue(part)])
    }),
  )
  const der = publicKey.export({ type: 'spki', format: 'der' })
  const content = new x509.TBSCertificate({
    version: x509.Version.v3,
    issuer: issuer ? readContent(issuer.cert).subject : subject,
    subject,
    subjectPublicKeyInfo: AsnConvert.parse(der, x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions([
      ...createUsageExtensions(spec),
      toExtension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(toKeyId(key))),
      toExtension(
        x509.id_ce_authorityKeyIdentifier,
        new x509.AuthorityKeyIdentifier({
          keyIdentifier: new x509.KeyIdentifier(toKeyId(issuer?.key ?? key)),
        }),
      ),
    ]),
  })
  return { cert: signContent(content, spec.validMs, issuer?.key ?? key), key }
}

/** Returns a certificate for the same key and names, which expires `validMs` from now. */
export function renewCertificate(cert: string, validMs: number, issuer: KeyPair): string {
  return signContent(readContent(cert), validMs, issuer.key)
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
  const names = new x509.SubjectAlternativeName(
    hosts.map((host) => new x509.GeneralName(isIP(host) ? { iPAddress: host } : { dNSName: host })),
  )
  return [
    constraints,
    toExtension(x509.id_ce_extKeyUsage, purposes),
    ...(hosts.length > 0 ? [toExtension(x509.id_ce_subjectAltName, names)] : []),
  ]
}

/** Sets a new serial number and the validity, and signs the result. */
function signContent(content: x509.TBSCertificate, validMs: number, issuerKey: string): string {
  const nowMs = Math.floor(Date.now() / 1000) * 1000
  // The first byte keeps the number positive.
  content.serialNumber = Uint8Array.of(1, ...randomBytes(16)).buffer
  content.signature = new x509.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 })
  content.validity = new x509.Validity({
    notBefore: new Date(nowMs - CLOCK_SKEW_MS),
    notAfter: new Date(nowMs + validMs),
  })
  const signature = sign('sha256', Buffer.from(AsnConvert.serialize(content)), issuerKey)
  const certificate = new x509.Certificate({
    tbsCertificate: content,
    signatureAlgorithm: content.signature,
    signatureValue: Uint8Array.from(signature).buffer,
  })
  return formatPem({ label: 'CERTIFICATE', der: Buffer.from(AsnConvert.serialize(certificate)) })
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
