/**
 * Decodes header blocks (HPACK, RFC 7541).
 *
 * A connection has one decoder and passes it every block in the order of arrival, including those
 * of rejected requests, because each block may change the table that later ones refer to.
 */

import { ConnectionError, ErrorCode } from './frames.js'
import { decodeHuffman } from './hpack-huffman.js'

/** A header field. The same object is returned as long as the field stays in the table. */
export interface HeaderField {
  readonly name: string
  readonly value: string
}

/** Bytes that each field counts in addition to its name and value (section 4.1). */
const FIELD_OVERHEAD_BYTES = 32

/** Maximum size of the dynamic table in bytes: the protocol's default. */
const TABLE_BYTES_MAX = 4096

/**
 * Maximum size of a request's headers in bytes, including 32 bytes of overhead for each field.
 * Further fields are dropped.
 */
export const HEADER_LIST_BYTES_MAX = 16_384
/** Maximum number of header fields in a request. Further fields are dropped. */
const HEADER_FIELDS_MAX = 128

const STATIC_ROWS = `:authority|:method=GET|:method=POST|:path=/|:path=/index.html|:scheme=http
|:scheme=https|:status=200|:status=204|:status=206|:status=304|:status=400|:status=404|:status=500
|accept-charset|accept-encoding=gzip, deflate|accept-language|accept-ranges|accept
|access-control-allow-origin|age|allow|authorization|cache-control|content-disposition
|content-encoding|content-language|content-length|content-location|content-range|content-type
|cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range
|if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate
|proxy-authorization|range|referer|refresh|retry-after|server|set-cookie|strict-transport-security
|transfer-encoding|user-agent|vary|via|www-authenticate`

/** The static table of appendix A. Its first entry has index 1. */
const STATIC_TABLE: readonly HeaderField[] = STATIC_ROWS.replaceAll('\n', '')
  .split('|')
  .map((row) => {
    const [name, value = ''] = row.split('=')
    return { name: name!, value }
  })

/** Decodes the header blocks of one connection. */
export class HpackDecoder {
  /** Oldest entry first. */
  #table: HeaderField[] = []
  #tableBytes = 0
  #tableBytesMax = TABLE_BYTES_MAX
  #block: Buffer = Buffer.alloc(0)
  #at = 0
  #end = 0
  /** Increases with each change to the table. */
  version = 0
  /** Whether the last block exceeded a limit, so that fields are missing. */
  isTruncated = false

  /**
   * Decodes a complete block.
   *
   * @throws {ConnectionError} if it is invalid. The decoder must not be used afterwards.
   */
  decode(block: Buffer): HeaderField[] {
    this.#block = block
    this.#at = 0
    this.#end = block.length
    this.isTruncated = false
    const fields: HeaderField[] = []
    let bytes = 0
    while (this.#at < this.#end) {
      const first = block[this.#at]!
      if (first >= 0x20 && first < 0x40) {
        if (fields.length > 0) throw invalidBlock('a table size update after a field')
        this.#resize(this.#readInteger(5))
        continue
      }
      const field = first >= 0x80 ? this.#findField(this.#readInteger(7)) : this.#readLiteral(first)
      bytes += sizeOf(field)
      if (bytes <= HEADER_LIST_BYTES_MAX && fields.length < HEADER_FIELDS_MAX) fields.push(field)
      else this.isTruncated = true
    }
    return fields
  }

  #readLiteral(first: number): HeaderField {
    const isIndexed = first >= 0x40
    const nameIndex = this.#readInteger(isIndexed ? 6 : 4)
    const name = nameIndex === 0 ? this.#readString() : this.#findField(nameIndex).name
    const field = { name, value: this.#readString() }
    if (isIndexed) this.#insert(field)
    return field
  }

  #findField(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.#table[this.#table.length - (index - STATIC_TABLE.length)]
    if (field === undefined) throw invalidBlock('an index beyond the table')
    return field
  }

  #insert(field: HeaderField): void {
    this.version++
    this.#table.push(field)
    this.#tableBytes += sizeOf(field)
    this.#evict()
  }

  #resize(bytes: number): void {
    if (bytes > TABLE_BYTES_MAX) throw invalidBlock('a table larger than allowed')
    this.version++
    this.#tableBytesMax = bytes
    this.#evict()
  }

  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax) this.#tableBytes -= sizeOf(this.#table.shift()!)
  }

  /** Reads an integer whose first byte uses only its lowest `prefixBits` bits (section 5.1). */
  #readInteger(prefixBits: number): number {
    const max = (1 << prefixBits) - 1
    let value = this.#readByte() & max
    if (value < max) return value
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#readByte()
      value += (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    throw invalidBlock('an integer beyond 2^28')
  }

  #readString(): string {
    const isHuffman = this.#at < this.#end && this.#block[this.#at]! >= 0x80
    const length = this.#readInteger(7)
    const from = this.#at
    this.#at += length
    if (this.#at > this.#end) throw invalidBlock('a string beyond its end')
    if (!isHuffman) return this.#block.toString('latin1', from, this.#at)
    const text = decodeHuffman(this.#block, from, this.#at)
    if (text === undefined) throw invalidBlock('an invalid Huffman code')
    return text
  }

  #readByte(): number {
    if (this.#at >= this.#end) throw invalidBlock('no end')
    return this.#block[this.#at++]!
  }
}

function sizeOf({ name, value }: HeaderField): number {
  return name.length + value.length + FIELD_OVERHEAD_BYTES
}

function invalidBlock(defect: string): ConnectionError {
  return new ConnectionError(ErrorCode.COMPRESSION_ERROR, `the header block has ${defect}`)
}
