/** Reads the DER encoding of certificates and revocation lists. Every function checks bounds. */

/** The tags of ASN.1's universal types. */
export const Tag = {
  BOOLEAN: 0x01,
  INTEGER: 0x02,
  BIT_STRING: 0x03,
  OCTET_STRING: 0x04,
  OID: 0x06,
  UTC_TIME: 0x17,
  GENERALIZED_TIME: 0x18,
  SEQUENCE: 0x30,
} as const

const OID_BYTES_MAX = 256

/** An element, with the offsets of its tag and of its content in `der`. */
export interface DerElement {
  readonly der: Buffer
  readonly tag: number
  readonly offset: number
  readonly start: number
  readonly end: number
}

/** Reads the element at an offset. @throws {Error} if it does not end by `limit`. */
export function readElement(der: Buffer, offset = 0, limit = der.length): DerElement {
  // A length of 128 or more is preceded by its number of bytes.
  const first = der[offset + 1] ?? 0
  const lengthBytes = Math.max(0, first - 0x80)
  const start = offset + 2 + lengthBytes
  if (first === 0x80 || lengthBytes > 4 || start > limit) throw invalidDer()
  const end = start + (lengthBytes === 0 ? first : der.readUIntBE(offset + 2, lengthBytes))
  if (end > limit) throw invalidDer()
  return { der, tag: der[offset]!, offset, start, end }
}

/** Returns the elements inside another. @throws {Error} if it is missing or has another tag. */
export function readChildren(
  parent: DerElement | undefined,
  tag: number = Tag.SEQUENCE,
): DerElement[] {
  if (parent?.tag !== tag) throw invalidDer()
  const children: DerElement[] = []
  for (let at = parent.start; at < parent.end; at = children.at(-1)!.end)
    children.push(readElement(parent.der, at, parent.end))
  return children
}

/** Returns the content of an element. @throws {Error} if it is missing or has another tag. */
export function readContent(element: DerElement | undefined, tag: number): Buffer {
  if (element?.tag !== tag) throw invalidDer()
  return element.der.subarray(element.start, element.end)
}

/** Returns a sequence with its tag and length. @throws {Error} if it is something else. */
export function readEncoded(element: DerElement | undefined): Buffer {
  if (element?.tag !== Tag.SEQUENCE) throw invalidDer()
  return element.der.subarray(element.offset, element.end)
}

/** Returns an object identifier in dotted form. @throws {Error} if it is something else. */
export function readOid(element: DerElement | undefined): string {
  const content = readContent(element, Tag.OID)
  const arcs: bigint[] = []
  let arc = 0n
  for (const byte of content.length > OID_BYTES_MAX ? [] : content) {
    arc = (arc << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    arcs.push(arc)
    arc = 0n
  }
  const [first, ...rest] = arcs
  if (first === undefined || arc !== 0n) throw invalidDer()
  return [...(first < 80n ? [first / 40n, first % 40n] : [2n, first - 80n]), ...rest].join('.')
}

/** Returns an integer of up to six bytes. @throws {Error} if it is negative or something else. */
export function readCount(element: DerElement | undefined, tag: number = Tag.INTEGER): number {
  const content = readContent(element, tag)
  if (content.length === 0 || content.length > 6 || content[0]! >= 0x80) throw invalidDer()
  return content.readUIntBE(0, content.length)
}

/** Creates the error for bytes that do not have the expected structure. */
export function invalidDer(): Error {
  return new Error('its encoding is not valid')
}
