/**
 * Reads a bbolt file that may be damaged. Walks down from the root, because unreachable pages
 * contain old data. Checks every offset, the order of the keys, and that no page is used twice.
 */

import { readKey } from '../host/database/key.js'
import { SnapshotDamaged } from '../storage/snapshot-format.js'
import {
  type BoltMeta,
  BUCKET_BYTES,
  BUCKET_FLAG,
  decodeMetaPage,
  ELEMENT_BYTES,
  META_BYTES,
  META_PAGES,
  PAGE_HEADER_BYTES,
  PageKind,
  type Pair,
  readUint64,
} from './bolt-format.js'

/** Page sizes in bytes. bbolt uses that of the operating system. */
const PAGE_SIZES = [4096, 8192, 16_384, 32_768, 65_536]
/** Upper bound on the height of a tree. Each level at least doubles the number of pages. */
const DEPTH_MAX = 40
/** Upper bound on a page together with its further pages, in bytes. */
const NODE_BYTES_MAX = 2 ** 30
/** Upper bound on the length of a key in bytes. The longest keys are names of users and roles. */
const KEY_BYTES_MAX = 2 ** 24
/** Upper bound on the number of buckets. etcd has ten. */
const BUCKETS_MAX = 1000

/** The bytes of a file. */
export interface ByteSource {
  readonly size: number
  /** Reads `length` bytes, or fewer at the end of the file. */
  view(offset: number, length: number): Promise<Buffer>
}

/** An open bbolt file. All methods throw {@link SnapshotDamaged} if the file is not valid. */
export class BoltReader {
  readonly #source: ByteSource
  readonly #meta: BoltMeta
  readonly #buckets = new Map<string, Buffer>()

  private constructor(source: ByteSource, meta: BoltMeta) {
    this.#source = source
    this.#meta = meta
  }

  /** Reads the meta pages and the list of buckets. */
  static async open(source: ByteSource): Promise<BoltReader> {
    const meta = await readMeta(source)
    const reader = new BoltReader(source, meta)
    if (reader.totalBytes > source.size)
      throw new SnapshotDamaged(`it ends after ${source.size} of ${reader.totalBytes} bytes`)
    for await (const leaf of reader.#walk(meta.rootPage, BUCKET_FLAG)) {
      for (const [name, value] of leaf) reader.#buckets.set(name, Buffer.from(value))
      if (reader.#buckets.size > BUCKETS_MAX)
        throw new SnapshotDamaged(`it has more than ${BUCKETS_MAX} buckets`)
    }
    return reader
  }

  /** Size of the database in bytes. The file may be longer. */
  get totalBytes(): number {
    return this.#meta.pageCount * this.#meta.pageBytes
  }

  /** Names of the buckets, in order. */
  get bucketNames(): string[] {
    return [...this.#buckets.keys()]
  }

  /** Reads the pairs of a bucket in order, one leaf at a time. A missing bucket has none. */
  async *leaves(name: string): AsyncGenerator<readonly Pair[]> {
    const bucket = this.#buckets.get(name)
    if (bucket === undefined) return
    if (bucket.length < BUCKET_BYTES) throw new SnapshotDamaged('a bucket header is truncated')
    const rootPage = readUint64(bucket, 0)
    if (rootPage === 0) yield decodeLeaf(bucket.subarray(BUCKET_BYTES), 0, '')
    else yield* this.#walk(rootPage, 0)
  }

  /** Finds the value of a key by scanning its bucket. Returns undefined if there is none. */
  async find(name: string, key: string): Promise<Buffer | undefined> {
    for await (const leaf of this.leaves(name))
      for (const pair of leaf) if (pair[0] === key) return Buffer.from(pair[1])
    return undefined
  }

  async *#walk(rootPage: number, flags: number): AsyncGenerator<readonly Pair[]> {
    const isUsed = new Uint8Array(this.#meta.pageCount)
    /** For each level, the pages that have not been visited yet, last one first. */
    const levels = [[rootPage]]
    let lastKey = ''
    while (levels.length > 0) {
      const number = levels.at(-1)!.pop()
      if (number === undefined) {
        levels.pop()
        continue
      }
      const page = await this.#readPage(number, isUsed)
      if (page.readUInt16LE(8) === PageKind.BRANCH) {
        if (levels.push(decodeChildren(page).reverse()) > DEPTH_MAX)
          throw new SnapshotDamaged(`a tree has more than ${DEPTH_MAX} levels`)
        continue
      }
      const pairs = decodeLeaf(page, flags, lastKey)
      lastKey = pairs.at(-1)?.[0] ?? lastKey
      yield pairs
    }
  }

  async #readPage(number: number, isUsed: Uint8Array): Promise<Buffer> {
    const { pageBytes, pageCount } = this.#meta
    if (number < META_PAGES || number >= pageCount)
      throw new SnapshotDamaged(`it refers to page ${number}, but has ${pageCount} pages`)
    const first = await this.#source.view(number * pageBytes, pageBytes)
    if (first.length < pageBytes || readUint64(first, 0) !== number)
      throw new SnapshotDamaged(`page ${number} has an invalid header`)
    const pages = 1 + first.readUInt32LE(12)
    if (number + pages > pageCount || pages * pageBytes > NODE_BYTES_MAX)
      throw new SnapshotDamaged(`page ${number} has an invalid length of ${pages} pages`)
    for (let page = number; page < number + pages; page++) {
      if (isUsed[page]) throw new SnapshotDamaged(`page ${page} is used twice`)
      isUsed[page] = 1
    }
    return pages === 1 ? first : this.#source.view(number * pageBytes, pages * pageBytes)
  }
}

async function readMeta(source: ByteSource): Promise<BoltMeta> {
  const start = await source.view(0, META_BYTES)
  let newest = decodeMetaPage(start)
  for (const pageBytes of newest === undefined ? PAGE_SIZES : [newest.pageBytes]) {
    const second = decodeMetaPage(await source.view(pageBytes, META_BYTES))
    if (second?.pageBytes !== pageBytes) continue
    if (newest === undefined || second.transaction > newest.transaction) newest = second
    break
  }
  if (newest === undefined) throw new SnapshotDamaged(describeOtherFile(start))
  if (!PAGE_SIZES.includes(newest.pageBytes))
    throw new SnapshotDamaged(`its page size of ${newest.pageBytes} bytes is not supported`)
  return newest
}

function describeOtherFile(start: Buffer): string {
  if (start.length === 0) return 'it is empty'
  const magic = start.toString('hex', 0, 2)
  if (['1f8b', '504b', '28b5', 'fd37', '425a'].includes(magic))
    return 'it is compressed, and must be unpacked first'
  if (['fffe', 'feff', 'efbb'].includes(magic))
    return 'it starts with a byte order mark, so it has been copied as text'
  return 'it does not start with the header of an etcd database'
}

function countElements(page: Buffer, kind: number): number {
  if (page.length < PAGE_HEADER_BYTES || page.readUInt16LE(8) !== kind)
    throw new SnapshotDamaged('a page of a tree is neither a branch nor a leaf')
  const count = page.readUInt16LE(10)
  const fits = PAGE_HEADER_BYTES + count * ELEMENT_BYTES <= page.length
  if (!fits || (count === 0 && kind === PageKind.BRANCH))
    throw new SnapshotDamaged(`page ${readUint64(page, 0)} cannot have ${count} elements`)
  return count
}

function decodeChildren(page: Buffer): number[] {
  return Array.from({ length: countElements(page, PageKind.BRANCH) }, (_, i) =>
    readUint64(page, PAGE_HEADER_BYTES + i * ELEMENT_BYTES + 8),
  )
}

function decodeLeaf(page: Buffer, flags: number, previousKey: string): Pair[] {
  const elementsEnd = PAGE_HEADER_BYTES + countElements(page, PageKind.LEAF) * ELEMENT_BYTES
  const { buffer, byteOffset } = page
  const pairs: Pair[] = []
  let lastKey = previousKey
  let end = elementsEnd
  for (let element = PAGE_HEADER_BYTES; element < elementsEnd; element += ELEMENT_BYTES) {
    const keyAt = element + page.readUInt32LE(element + 4)
    const valueAt = keyAt + page.readUInt32LE(element + 8)
    const isKeyValid = keyAt === end && valueAt - keyAt <= KEY_BYTES_MAX
    end = valueAt + page.readUInt32LE(element + 12)
    if (!isKeyValid || end > page.length || page.readUInt32LE(element) !== flags)
      throw new SnapshotDamaged(`page ${readUint64(page, 0)} has an invalid element`)
    const key = readKey(page, keyAt, valueAt)
    if (key <= lastKey)
      throw new SnapshotDamaged(`the keys in page ${readUint64(page, 0)} are not in order`)
    lastKey = key
    pairs.push([key, new Uint8Array(buffer, byteOffset + valueAt, end - valueAt)])
  }
  return pairs
}
