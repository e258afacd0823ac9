/** Checks the keys and signatures of certificates. Accepts the same algorithms as Go. */

import { constants, createPublicKey, type KeyObject, verify } from 'node:crypto'
import type { Certificate } from './certificate.js'
import {
  type DerElement,
  readChildren,
  readContent,
  readElement,
  readEncoded,
  readOid,
  Tag,
} from './der.js'

const RSA = '1.2.840.113549.1.1.1'
const RSA_PSS = '1.2.840.113549.1.1.10'
const ECDSA = '1.2.840.10045.2.1'
const ED25519 = '1.3.101.112'
/** P-224, P-256, P-384 and P-521. */
const CURVES = ['1.3.132.0.33', '1.2.840.10045.3.1.7', '1.3.132.0.34', '1.3.132.0.35']
const RSA_BITS_MIN = 1024
const RSA_BITS_MAX = 8192

/** The kind of key and the hash function of each signature algorithm. */
const ALGORITHMS = new Map<string, readonly [string, string | null]>([
  ['1.2.840.113549.1.1.11', [RSA, 'sha256']],
  ['1.2.840.113549.1.1.12', [RSA, 'sha384']],
  ['1.2.840.113549.1.1.13', [RSA, 'sha512']],
  ['1.2.840.10045.4.3.2', [ECDSA, 'sha256']],
  ['1.2.840.10045.4.3.3', [ECDSA, 'sha384']],
  ['1.2.840.10045.4.3.4', [ECDSA, 'sha512']],
  [ED25519, [ED25519, null]],
])
/** The same for RSA-PSS, by the hash function in its parameters. */
const PSS_ALGORITHMS = new Map<string, readonly [string, string]>([
  ['2.16.840.1.101.3.4.2.1', [RSA, 'sha256']],
  ['2.16.840.1.101.3.4.2.2', [RSA, 'sha384']],
  ['2.16.840.1.101.3.4.2.3', [RSA, 'sha512']],
])
const PSS_OPTIONS = {
  padding: constants.RSA_PKCS1_PSS_PADDING,
  saltLength: constants.RSA_PSS_SALTLEN_DIGEST,
}
const PSS_HASH_TAG = 0xa0

/** Importing a key takes longer than checking a signature. */
const keys = new WeakMap<Certificate, KeyObject>()

/**
 * Whether the key is RSA of at least 1024 bits, ECDSA on a NIST curve, or Ed25519. The RSA key of a
 * leaf has at most 8192 bits.
 */
export function hasSupportedKey({ publicKey }: Certificate, isLeaf: boolean): boolean {
  const [algorithm, key] = readChildren(publicKey)
  const [id, curve] = readChildren(algorithm)
  if (readOid(id) === ECDSA) return curve?.tag === Tag.OID && CURVES.includes(readOid(curve))
  if (readOid(id) !== RSA) return readOid(id) === ED25519
  const [first] = readChildren(readElement(readContent(key, Tag.BIT_STRING), 1))
  const modulus = readContent(first, Tag.INTEGER)
  const bits = 8 * modulus.length - (Math.clz32(modulus[0] ?? 0) - 24)
  return bits >= RSA_BITS_MIN && (!isLeaf || bits <= RSA_BITS_MAX)
}

/** Whether the signature uses SHA-256, SHA-384, SHA-512 or Ed25519. */
export function hasSupportedSignature(certificate: Certificate): boolean {
  return readAlgorithm(certificate.signatureAlgorithm) !== undefined
}

/** Whether the key of `issuer` has signed a certificate, with a supported algorithm. */
export function isSignedBy(certificate: Certificate, issuer: Certificate): boolean {
  const algorithm = readAlgorithm(certificate.signatureAlgorithm)
  const keyKind = readOid(readChildren(readChildren(issuer.publicKey)[0])[0])
  if (algorithm?.keyKind !== keyKind) return false
  const key =
    keys.get(issuer) ??
    createPublicKey({ key: readEncoded(issuer.publicKey), format: 'der', type: 'spki' })
  keys.set(issuer, key)
  const options = { key, ...(algorithm.isPss && PSS_OPTIONS) }
  return verify(algorithm.hash, certificate.signed, options, certificate.signature)
}

function readAlgorithm(element: DerElement) {
  const [id, parameters] = readChildren(element)
  const isPss = readOid(id) === RSA_PSS
  const found = isPss ? PSS_ALGORITHMS.get(readPssHash(parameters)) : ALGORITHMS.get(readOid(id))
  return found && { keyKind: found[0], hash: found[1], isPss }
}

function readPssHash(parameters: DerElement | undefined): string {
  const [hash] = readChildren(parameters)
  // The default is SHA-1.
  if (hash?.tag !== PSS_HASH_TAG) return ''
  return readOid(readChildren(readChildren(hash, PSS_HASH_TAG)[0])[0])
}
