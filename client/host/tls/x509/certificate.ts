/** Parses the fields of an X.509 certificate (RFC 5280) that verification needs and Node hides. */

import {
  type DerElement,
  invalidDer,
  readChildren,
  readContent,
  readCount,
  readElement,
  readEncoded,
  readOid,
  Tag,
} from './der.js'
import { type Names, readNames } from './names.js'

/** The extensions of a certificate. Each is absent unless the certificate has it. */
export interface Extensions {
  keyId?: string
  issuerKeyId?: string
  /** False if the key usage lists purposes, but not the signing of certificates. */
  allowsSigning?: boolean
  isAuthority?: boolean
  /** Upper bound on the intermediate certificates below this one. */
  intermediatesMax?: number
  /** Subject alternative names. */
  names?: Names
  permittedNames?: Names
  excludedNames?: Names
  /** Extended key usage, as object identifiers. */
  purposes?: readonly string[]
  policies?: readonly string[]
  /** Pairs of an issuer's policy and the equivalent policy of its subjects. */
  policyMappings?: readonly (readonly [string, string])[]
  /** The next three count the certificates below this one, after which the rule applies. */
  requirePolicyAfter?: number
  inhibitMappingAfter?: number
  inhibitAnyPolicyAfter?: number
  /** Identifier of a critical extension that is not understood. */
  unsupported?: string
}

/** A parsed certificate. Its signature has not been checked. */
export interface Certificate extends Readonly<Extensions> {
  readonly der: Buffer
  readonly version: number
  /** Hexadecimal, without leading zeros. */
  readonly serial: string
  /** Names are compared in their encoded form. */
  readonly issuer: string
  readonly subject: string
  readonly notBeforeMs: number
  readonly notAfterMs: number
  /** The key with its algorithm (SPKI). */
  readonly publicKey: DerElement
  readonly signed: Buffer
  readonly signatureAlgorithm: DerElement
  readonly signature: Buffer
}

/** Tags of optional fields, by their position in the specification. */
const [FIRST, SECOND, EXPLICIT_FIRST, EXPLICIT_SECOND, EXTENSIONS] = [0x80, 0x81, 0xa0, 0xa1, 0xa3]
const KEY_CERT_SIGN = 0x04

/** Parses a certificate. @throws {Error} if it is not valid. */
export function parseCertificate(der: Buffer): Certificate {
  const [body, signatureAlgorithm, signature] = readChildren(readElement(der))
  const fields = readChildren(body)
  const hasVersion = fields[0]?.tag === EXPLICIT_FIRST
  const version = hasVersion ? readCount(readChildren(fields.shift(), EXPLICIT_FIRST)[0]) + 1 : 1
  const [serial, algorithm, issuer, validity, subject, publicKey, ...rest] = fields
  const isConsistent = readEncoded(algorithm).equals(readEncoded(signatureAlgorithm))
  if (version > 3 || !isConsistent || publicKey === undefined) throw invalidDer()
  if (readContent(serial, Tag.INTEGER)[0]! >= 0x80) throw new Error('its serial number is negative')
  const [notBefore, notAfter] = readChildren(validity)
  const extensions = rest.find(({ tag }) => tag === EXTENSIONS)
  return {
    ...(version === 3 && extensions && readExtensions(readChildren(extensions, EXTENSIONS)[0])),
    der,
    version,
    serial: readSerial(serial),
    issuer: readEncoded(issuer).toString('latin1'),
    subject: readEncoded(subject).toString('latin1'),
    notBeforeMs: readTimeMs(notBefore),
    notAfterMs: readTimeMs(notAfter),
    publicKey,
    signed: readEncoded(body),
    signatureAlgorithm: signatureAlgorithm!,
    signature: readContent(signature, Tag.BIT_STRING).subarray(1),
  }
}

/** Returns a serial number in hexadecimal, without leading zeros. */
export function readSerial(element: DerElement | undefined): string {
  if (element?.tag !== Tag.INTEGER) throw invalidDer()
  return element.der.toString('hex', element.start, element.end).replace(/^0+(?=.)/, '')
}

function readTimeMs(element: DerElement | undefined): number {
  const isShort = element?.tag === Tag.UTC_TIME
  const text = readContent(element, isShort ? Tag.UTC_TIME : Tag.GENERALIZED_TIME).toString()
  const century = isShort ? (text < '50' ? '20' : '19') : ''
  const parts = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)?(Z|[+-]\d{4})$/.exec(century + text) ?? []
  const [, year, month, day, hour, minute, second = '00', zone] = parts
  const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone}`)
  if (year === undefined || Number.isNaN(ms)) throw invalidDer()
  return ms
}

function readExtensions(list: DerElement | undefined): Extensions {
  const extensions: Extensions = {}
  const seen = new Set<string>()
  for (const extension of readChildren(list)) {
    const [id, ...rest] = readChildren(extension)
    const oid = readOid(id)
    if (seen.has(oid)) throw new Error(`it has the extension ${oid} twice`)
    seen.add(oid)
    const isCritical = takeFlag(rest)
    const value = readContent(rest[0], Tag.OCTET_STRING)
    const read = READERS.get(oid)
    const { isUnderstood = true, ...fields } = read?.(readElement(value)) ?? { isUnderstood: false }
    Object.assign(extensions, fields)
    if (isCritical && !isUnderstood) extensions.unsupported = oid
  }
  return extensions
}

/** Removes and returns a leading boolean, which is false by default. */
function takeFlag(fields: DerElement[]): boolean {
  return fields[0]?.tag === Tag.BOOLEAN && readContent(fields.shift(), Tag.BOOLEAN)[0] !== 0
}

/** `isUnderstood` is false if the extension must not be critical. */
type Reader = (value: DerElement) => Extensions & { readonly isUnderstood?: boolean }

const READERS = new Map<string, Reader>([
  ['2.5.29.14', readKeyId],
  ['2.5.29.15', readKeyUsage],
  ['2.5.29.17', readAlternativeNames],
  ['2.5.29.19', readBasicConstraints],
  ['2.5.29.30', readNameConstraints],
  // Distribution points of revocation lists, which are never fetched.
  ['2.5.29.31', () => ({})],
  ['2.5.29.32', (value) => ({ policies: readFirstChildren(value).map(readOid) })],
  ['2.5.29.33', readPolicyMappings],
  ['2.5.29.35', readIssuerKeyId],
  ['2.5.29.36', readPolicyConstraints],
  ['2.5.29.37', (value) => ({ purposes: readChildren(value).map(readOid) })],
  ['2.5.29.54', (value) => ({ inhibitAnyPolicyAfter: readCount(value) })],
])

function readKeyId(value: DerElement) {
  return { keyId: readContent(value, Tag.OCTET_STRING).toString('hex'), isUnderstood: false }
}

function readIssuerKeyId(value: DerElement) {
  const id = readChildren(value).find(({ tag }) => tag === FIRST)
  return { ...(id && { issuerKeyId: readContent(id, FIRST).toString('hex') }), isUnderstood: false }
}

function readKeyUsage(value: DerElement) {
  const bits = readContent(value, Tag.BIT_STRING).subarray(1)
  return { allowsSigning: bits.every((byte) => byte === 0) || (bits[0]! & KEY_CERT_SIGN) !== 0 }
}

function readAlternativeNames(value: DerElement) {
  const entries = readChildren(value)
  const names = readNames(entries)
  if (names.addresses.some(({ length }) => length !== 4 && length !== 16)) throw invalidDer()
  return { names, isUnderstood: names.otherCount < entries.length }
}

function readBasicConstraints(value: DerElement) {
  const fields = readChildren(value)
  const isAuthority = takeFlag(fields)
  return { isAuthority, ...(fields[0] && { intermediatesMax: readCount(fields[0]) }) }
}

function readNameConstraints(value: DerElement) {
  const lists = readChildren(value)
  const [permittedNames, excludedNames] = [EXPLICIT_FIRST, EXPLICIT_SECOND].map((tag) =>
    readNames(lists.flatMap((list) => (list.tag === tag ? readFirstChildren(list, tag) : []))),
  ) as [Names, Names]
  const networks = [...permittedNames.addresses, ...excludedNames.addresses]
  if (lists.length === 0 || networks.some(({ length }) => length !== 8 && length !== 32))
    throw invalidDer()
  const isUnderstood = permittedNames.otherCount + excludedNames.otherCount === 0
  return { permittedNames, excludedNames, isUnderstood }
}

function readPolicyMappings(value: DerElement) {
  const pairs = readChildren(value).map((pair) => readChildren(pair))
  return { policyMappings: pairs.map(([from, to]) => [readOid(from), readOid(to)] as const) }
}

function readPolicyConstraints(value: DerElement) {
  const found: Extensions = {}
  for (const field of readChildren(value))
    if (field.tag === FIRST) found.requirePolicyAfter = readCount(field, FIRST)
    else found.inhibitMappingAfter = readCount(field, SECOND)
  return found
}

/** Returns the first element of each sequence in a list. */
function readFirstChildren(list: DerElement, tag?: number): DerElement[] {
  return readChildren(list, tag).map((entry) => readElement(entry.der, entry.start, entry.end))
}
