/**
 * The file format of bbolt, etcd's database: an array of pages that form one B+ tree for each
 * bucket, and one for the list of buckets. Integers are little-endian.
 *
 *     page header      u64 page number, u16 kind, u16 elements, u32 further pages
 *     leaf element     u32 flags, u32 distance to the key, u32 key length, u32 value length
 *     branch element   u32 distance to the key, u32 key length, u64 child page
 *     bucket           u64 root page, u64 sequence; with root page 0, a leaf page follows
 */

/** Size of a page header in bytes. */
export const PAGE_HEADER_BYTES = 16
/** Size of a leaf or branch element in bytes, without its key and value. */
export const ELEMENT_BYTES = 16
/** Size of the value that describes a bucket, in bytes. */
export const BUCKET_BYTES = 16
/** Number of meta pages at the start of the file. */
export const META_PAGES = 2
/** Number of bytes that are used in a meta page. */
export const META_BYTES = 80
/** Flag of a leaf element whose value is a bucket. */
export const BUCKET_FLAG = 1
/** Kinds of pages. */
export const PageKind = { BRANCH: 1, LEAF: 2, META: 4 } as const

const MAGIC = 0xed0cdaed
const FORMAT_VERSION = 2
const NO_FREELIST = 0xffff_ffff_ffff_ffffn
const CHECKSUM_OFFSET = 72

/** A key, as a latin1 string, and its value. */
export type Pair = readonly [key: string, value: Uint8Array]

/** Contents of a meta page. */
export interface BoltMeta {
  readonly pageBytes: number
  /** Root page of the tree that lists the buckets. */
  readonly rootPage: number
  readonly pageCount: number
  /** Of two valid meta pages, the one with the higher number counts. */
  readonly transaction: number
}

/** Encodes a meta page. It names no list of free pages, so bbolt computes that list itself. */
export function encodeMetaPage(pageNumber: number, meta: BoltMeta): Buffer {
  const page = Buffer.alloc(meta.pageBytes)
  page.writeUInt32LE(pageNumber, 0)
  page.writeUInt16LE(PageKind.META, 8)
  page.writeUInt32LE(MAGIC, 16)
  page.writeUInt32LE(FORMAT_VERSION, 20)
  page.writeUInt32LE(meta.pageBytes, 24)
  page.writeUInt32LE(meta.rootPage, 32)
  page.writeBigUInt64LE(NO_FREELIST, 48)
  page.writeUInt32LE(meta.pageCount, 56)
  page.writeUInt32LE(meta.transaction, 64)
  page.writeBigUInt64LE(computeChecksum(page), CHECKSUM_OFFSET)
  return page
}

/** Decodes a meta page. Returns undefined if the bytes are not a valid one. */
export function decodeMetaPage(page: Buffer): BoltMeta | undefined {
  const isValid =
    page.length >= META_BYTES &&
    page.readUInt32LE(16) === MAGIC &&
    page.readUInt32LE(20) === FORMAT_VERSION &&
    page.readBigUInt64LE(CHECKSUM_OFFSET) === computeChecksum(page)
  if (!isValid) return undefined
  return {
    pageBytes: page.readUInt32LE(24),
    rootPage: readUint64(page, 32),
    pageCount: readUint64(page, 56),
    transaction: readUint64(page, 64),
  }
}

/** Reads a little-endian integer. Values above 2^53 are rounded. */
export function readUint64(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset) + bytes.readUInt32LE(offset + 4) * 2 ** 32
}

/** FNV-1a with 64 bits. */
function computeChecksum(page: Buffer): bigint {
  let hash = 0xcbf29ce484222325n
  for (const byte of page.subarray(PAGE_HEADER_BYTES, CHECKSUM_OFFSET))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n)
  return hash
}
