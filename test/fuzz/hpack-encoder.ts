/** An HPACK encoder that uses every representation of a field, as the clients of others may. */

import { CODE_LENGTHS } from '../../server/host/http2/frames/hpack-huffman.js'

/** A field, and how it is encoded. */
export type EncodedField = {
  readonly name: string
  readonly value: string
  /** `index` refers to a table if the field is in one, and otherwise means `add`. */
  readonly as: 'index' | 'add' | 'literal' | 'never'
  readonly isHuffman: boolean
}

const FIELD_OVERHEAD_BYTES = 32
const STATIC_FIELDS = 61
/** Some fields of the static table, with their indexes. */
const STATIC_INDEXES: Readonly<Record<string, number>> = {
  ':method=GET': 2,
  ':method=POST': 3,
  ':path=/': 4,
  ':scheme=http': 6,
  'accept-encoding=gzip, deflate': 16,
}
const STATIC_NAME_INDEXES: Readonly<Record<string, number>> = {
  ':authority': 1,
  ':path': 4,
  'content-type': 31,
  cookie: 32,
  'user-agent': 58,
  'www-authenticate': 61,
}
const HUFFMAN_CODES = createHuffmanCodes()

/** The codes are consecutive numbers in the order of their length and symbol (RFC 7541, app. B). */
function createHuffmanCodes(): readonly string[] {
  const codes: string[] = []
  const symbols = CODE_LENGTHS.map((length, symbol) => ({ length, symbol }))
  symbols.sort((a, b) => a.length - b.length || a.symbol - b.symbol)
  let code = 0
  let bits = symbols[0]!.length
  for (const { length, symbol } of symbols) {
    code *= 2 ** (length - bits)
    bits = length
    codes[symbol] = code.toString(2).padStart(length, '0')
    code++
  }
  return codes
}

/** Encodes the header blocks of one connection. */
export class HpackEncoder {
  /** Newest entry first. */
  #table: { readonly name: string; readonly value: string }[] = []
  #tableBytes = 0
  #tableBytesMax = 4096

  /** @param tableBytesMax new size of the table, which the block announces; at most 4096. */
  encode(fields: readonly EncodedField[], tableBytesMax?: number): Buffer {
    const parts: Buffer[] = []
    if (tableBytesMax !== undefined) {
      this.#tableBytesMax = tableBytesMax
      this.#evict()
      parts.push(encodeInteger(0x20, 5, tableBytesMax))
    }
    for (const field of fields) parts.push(this.#encodeField(field))
    return Buffer.concat(parts)
  }

  #encodeField({ name, value, as, isHuffman }: EncodedField): Buffer {
    const index = as === 'index' ? this.#findField(name, value) : 0
    if (index > 0) return encodeInteger(0x80, 7, index)
    const isAdded = as === 'index' || as === 'add'
    const [first, bits] = isAdded ? [0x40, 6] : [as === 'never' ? 0x10 : 0, 4]
    const nameIndex = this.#findName(name)
    const parts = [encodeInteger(first!, bits!, nameIndex)]
    if (nameIndex === 0) parts.push(encodeString(name, isHuffman))
    parts.push(encodeString(value, isHuffman))
    if (isAdded) {
      this.#table.unshift({ name, value })
      this.#tableBytes += sizeOf({ name, value })
      this.#evict()
    }
    return Buffer.concat(parts)
  }

  #findField(name: string, value: string): number {
    const at = this.#table.findIndex((each) => each.name === name && each.value === value)
    return at >= 0 ? STATIC_FIELDS + 1 + at : (STATIC_INDEXES[`${name}=${value}`] ?? 0)
  }

  #findName(name: string): number {
    const at = this.#table.findIndex((each) => each.name === name)
    return at >= 0 ? STATIC_FIELDS + 1 + at : (STATIC_NAME_INDEXES[name] ?? 0)
  }

  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax) this.#tableBytes -= sizeOf(this.#table.pop()!)
  }
}

/** Size of a field in the table (section 4.1). */
function sizeOf({ name, value }: { readonly name: string; readonly value: string }): number {
  return name.length + value.length + FIELD_OVERHEAD_BYTES
}

/** Encodes an integer whose first byte shares its highest bits with `first` (section 5.1). */
function encodeInteger(first: number, prefixBits: number, value: number): Buffer {
  const max = 2 ** prefixBits - 1
  if (value < max) return Buffer.from([first | value])
  const bytes = [first | max]
  let rest = value - max
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(128 + (rest % 128))
  return Buffer.from([...bytes, rest])
}

function encodeString(text: string, isHuffman: boolean): Buffer {
  const plain = Buffer.from(text, 'latin1')
  if (!isHuffman) return Buffer.concat([encodeInteger(0, 7, plain.length), plain])
  const bits = [...plain].map((byte) => HUFFMAN_CODES[byte]!).join('')
  const bytes = (bits.match(/.{1,8}/g) ?? []).map((part) => Number.parseInt(part.padEnd(8, '1'), 2))
  return Buffer.concat([encodeInteger(0x80, 7, bytes.length), Buffer.from(bytes)])
}
