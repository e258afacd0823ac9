/** Creates the certificates of `autoTls` and `peerAutoTls`. Load this module only when needed. */

import { generateKeyPairSync, randomBytes, sign } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { isIP } from 'node:net'
import { dirname } from 'node:path'
import { Readable } from 'node:stream'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import { writeFileAtomically } from '../../../client/host/write-file-atomically.js'
import { hasExpired, type KeyPair, type KeyPairFiles, readKeyPair } from './files.js'
import { formatPem } from './pem.js'

const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2'
const ORGANIZATION = '2.5.4.10'
const ORGANIZATIONAL_UNIT = '2.5.4.11'
const YEAR_MS = 365 * 24 * 3_600_000
/** A new certificate is also valid on machines whose clock is behind by this much. */
const CLOCK_SKEW_MS = 3_600_000

/** Creates a P-256 key and a self-signed certificate for host names and addresses. */
export function createSelfSigned(hosts: readonly string[], years: number): KeyPair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const algorithm = new x509.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 })
  // The first byte keeps the number positive.
  const serial = Buffer.concat([Buffer.of(1), randomBytes(16)])
  // Unique, so that a client can trust the certificates of several members.
  const name = new x509.Name([
    toNamePart(ORGANIZATION, 'conclave'),
    toNamePart(ORGANIZATIONAL_UNIT, serial.toString('hex')),
  ])
  const nowMs = Math.floor(Date.now() / 1000) * 1000
  const alternativeNames = hosts.map(
    (host) => new x509.GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: host }),
  )
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: Uint8Array.from(serial).buffer,
    signature: algorithm,
    issuer: name,
    subject: name,
    validity: new x509.Validity({
      notBefore: new Date(nowMs - CLOCK_SKEW_MS),
      notAfter: new Date(nowMs + years * YEAR_MS),
    }),
    subjectPublicKeyInfo: AsnConvert.parse(
      publicKey.export({ type: 'spki', format: 'der' }),
      x509.SubjectPublicKeyInfo,
    ),
    extensions: new x509.Extensions([
      toExtension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: false })),
      toExtension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([x509.id_kp_serverAuth])),
      toExtension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(alternativeNames)),
    ]),
  })
  const signature = sign('sha256', Buffer.from(AsnConvert.serialize(tbsCertificate)), privateKey)
  const certificate = new x509.Certificate({
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: Uint8Array.from(signature).buffer,
  })
  return {
    cert: formatPem({ label: 'CERTIFICATE', der: Buffer.from(AsnConvert.serialize(certificate)) }),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}

/**
 * Writes a new self-signed certificate, unless the files contain one that has not expired.
 *
 * @throws {ConfigError} if the existing files are invalid; file system errors.
 */
export async function ensureSelfSignedFiles(
  files: KeyPairFiles,
  hosts: readonly string[],
  years: number,
): Promise<void> {
  const exist = existsSync(files.cert.path) && existsSync(files.key.path)
  if (exist && !hasExpired(readKeyPair(files))) return
  const keyPair = createSelfSigned(hosts, years)
  await mkdir(dirname(files.cert.path), { recursive: true, mode: 0o700 })
  // A crash must not leave the old certificate with the new key.
  await rm(files.cert.path, { force: true })
  for (const part of ['key', 'cert'] as const)
    await writeFileAtomically(files[part].path, Readable.from([Buffer.from(keyPair[part])]))
}

function toNamePart(type: string, utf8String: string): x509.RelativeDistinguishedName {
  const value = new x509.AttributeValue({ utf8String })
  return new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type, value })])
}

function toExtension(extnID: string, value: unknown): x509.Extension {
  return new x509.Extension({ extnID, extnValue: new OctetString(AsnConvert.serialize(value)) })
}
