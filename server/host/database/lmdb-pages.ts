/**
 * Reads the pages of an LMDB file with system calls, and checks their structure; see mdb.c.
 *
 * LMDB reads through a memory map and trusts what it finds, so an invalid page or a bad sector would end
 * the process without a message.
 */

import { readSync } from 'node:fs'
import { DatabaseDamaged } from './database-damaged.js'
import { readKey } from './key.js'
import { IS_32_BIT } from './lmdb-map.js'

/** Size of page numbers, transaction ids and pointers. */
export const WORD_BYTES = IS_32_BIT ? 4 : 8
/** A page header has the page's number and transaction, then padding, flags, and the bounds of the free space. */
export const FLAGS_AT = 2 * WORD_BYTES + 2
export const HEADER_BYTES = FLAGS_AT + 6
/** Size of `MDB_db`, which describes a B-tree and ends with its root page. */
export const TREE_BYTES = 8 + 5 * WORD_BYTES
export const PAGE_FLAGS = { branch: 0x01, leaf: 0x02, overflow: 0x04, meta: 0x08, kinds: 0x6f }
const NODE_FLAGS = { big: 0x01, table: 0x02 }
const NODE_HEADER_BYTES = 8
const DEPTH_MAX = 32
/** The first read of a page loads this many bytes around it into the page cache, as a memory map would. */
const EXTENT_BYTES = 128 * 1024

/** The description of a B-tree. */
export interface Tree {
  readonly flags: number
  readonly depth: number
  readonly pageCount: number
  readonly root: number
}

/** What the current meta page says about a file. */
export interface FileLayout {
  readonly pageBytes: number
  readonly lastPage: number
  readonly transaction: number
}

/** Receives a record. The value is valid only during the call. */
export type Visit = (key: string, value: Buffer, isTable: boolean) => void

/** Reads a word. Numbers above 2^53 are inexact, which no valid one is. */
export function readWord(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + (IS_32_BIT ? 0 : bytes.readUInt32LE(at + 4) * 2 ** 32)
}

export function parseTree(bytes: Buffer, at = 0): Tree {
  const [branches, leaves, overflows, , root] = [0, 1, 2, 3, 4].map((i) =>
    readWord(bytes, at + 8 + i * WORD_BYTES),
  )
  const [flags, depth] = [bytes.readUInt16LE(at + 4), bytes.readUInt16LE(at + 6)]
  return { flags, depth, pageCount: branches! + leaves! + overflows!, root: root! }
}

/** One walk through a B-tree. */
interface Walk {
  readonly visit: Visit
  readonly isSorted: boolean
  /** The last key of a leaf or a branch. */
  previous: string
  /** Whether it is that of a branch, which the next one may repeat. */
  mayRepeat: boolean
}

/** The pages of one file. Its methods throw {@link DatabaseDamaged}. */
export class PageReader {
  readonly #path: string
  readonly #descriptor: number
  readonly #fileBytes: number
  readonly #layout: FileLayout
  /** A buffer for each level of a B-tree. */
  readonly #buffers: Buffer[] = []
  /** Has a 1 for each page that a B-tree or the list of free pages has claimed. */
  readonly #claimed: Uint8Array
  readonly #extents = new Set<number>()
  #scratch = Buffer.allocUnsafeSlow(EXTENT_BYTES)

  constructor(path: string, descriptor: number, fileBytes: number, layout: FileLayout) {
    this.#path = path
    this.#descriptor = descriptor
    this.#fileBytes = fileBytes
    this.#layout = layout
    this.#claimed = new Uint8Array(layout.lastPage + 1)
  }

  /** Records that a run of pages is in use, or is free. No page may be claimed twice. */
  claim(first: number, count: number): void {
    for (let number = first; number < first + count; number++) {
      if (this.#claimed[number] !== 0)
        throw new DatabaseDamaged(this.#path, `it has an invalid reference to its page ${number}`)
      this.#claimed[number] = 1
    }
  }

  /** Checks that the last transaction has written the root of a B-tree, if the tree has one. */
  assertCurrent({ depth, root }: Tree): void {
    if (depth === 0) return
    const header = Buffer.alloc(HEADER_BYTES)
    this.#read(root, depth === 1 ? PAGE_FLAGS.leaf : PAGE_FLAGS.branch, header)
    if (readWord(header, WORD_BYTES) !== this.#layout.transaction)
      throw new DatabaseDamaged(this.#path, `the last write of its page ${root} is lost`)
  }

  /**
   * Visits the records of a B-tree in order. Yields the number of bytes that it has read since it last did.
   *
   * @param isSorted whether the keys must be in the order of their bytes.
   */
  *walk({ depth, pageCount, root }: Tree, isSorted: boolean, visit: Visit): Generator<number> {
    const isEmpty = root >= 2 ** (8 * WORD_BYTES) - 1
    if (isEmpty !== (depth === 0) || depth > DEPTH_MAX || pageCount > this.#layout.lastPage)
      throw new DatabaseDamaged(this.#path, 'the description of a table is invalid')
    if (!isEmpty)
      yield* this.#walkPage(root, depth, { visit, isSorted, previous: '', mayRepeat: true })
  }

  /** @param height 1 for a leaf. */
  *#walkPage(number: number, height: number, walk: Walk): Generator<number> {
    const { pageBytes } = this.#layout
    this.#buffers[height] ??= Buffer.allocUnsafeSlow(pageBytes)
    const page = this.#buffers[height]
    this.#read(number, height === 1 ? PAGE_FLAGS.leaf : PAGE_FLAGS.branch, page)
    this.claim(number, 1)
    const [lower, upper] = [page.readUInt16LE(FLAGS_AT + 2), page.readUInt16LE(FLAGS_AT + 4)]
    if (lower === 0 || lower > upper || HEADER_BYTES + upper > pageBytes)
      throw this.#invalid(number)
    for (let pointer = 0; pointer < lower; pointer += 2) {
      const node = HEADER_BYTES + page.readUInt16LE(HEADER_BYTES + pointer)
      const keyAt = node + NODE_HEADER_BYTES
      if (node < HEADER_BYTES + upper || keyAt > pageBytes) throw this.#invalid(number)
      const dataAt = keyAt + page.readUInt16LE(node + 6)
      if (dataAt > pageBytes) throw this.#invalid(number)
      const [low, flags] = [page.readUInt32LE(node), page.readUInt16LE(node + 4)]
      const key = readKey(page, keyAt, dataAt)
      // LMDB ignores the first key of a branch.
      if (height === 1 || pointer > 0) this.#checkOrder(number, key, height > 1, walk)
      if (height > 1)
        yield* this.#walkPage(low + (IS_32_BIT ? 0 : flags * 2 ** 32), height - 1, walk)
      else if (flags === NODE_FLAGS.big && dataAt + 3 * WORD_BYTES <= pageBytes) {
        const [first, count] = [readWord(page, dataAt), readWord(page, dataAt + 2 * WORD_BYTES)]
        walk.visit(key, this.#readLargeValue(first, count, low), false)
        yield low
      } else if ((flags & ~NODE_FLAGS.table) === 0 && dataAt + low <= pageBytes)
        walk.visit(key, page.subarray(dataAt, dataAt + low), flags !== 0)
      else throw this.#invalid(number)
    }
    yield pageBytes
  }

  #checkOrder(number: number, key: string, isBranch: boolean, walk: Walk): void {
    if (walk.isSorted && (walk.mayRepeat ? key < walk.previous : key <= walk.previous))
      throw new DatabaseDamaged(this.#path, `the keys of its page ${number} are out of order`)
    walk.previous = key
    walk.mayRepeat = isBranch
  }

  #readLargeValue(first: number, count: number, valueBytes: number): Buffer {
    const { pageBytes, lastPage } = this.#layout
    const bytes = HEADER_BYTES + valueBytes
    if (bytes > count * pageBytes || first + count - 1 > lastPage) throw this.#invalid(first)
    if (bytes > this.#scratch.length) this.#scratch = Buffer.allocUnsafeSlow(bytes)
    this.#read(first, PAGE_FLAGS.overflow, this.#scratch.subarray(0, bytes))
    this.claim(first, count)
    return this.#scratch.subarray(HEADER_BYTES, bytes)
  }

  /** Fills a buffer from the start of a page on, and checks the page's header. */
  #read(number: number, kind: number, buffer: Buffer): void {
    const { pageBytes, lastPage, transaction } = this.#layout
    if (number > lastPage) throw this.#invalid(number)
    const position = number * pageBytes
    if (position + buffer.length > this.#fileBytes)
      throw new DatabaseDamaged(
        this.#path,
        `it has only ${this.#fileBytes} of ${(lastPage + 1) * pageBytes} bytes, and missing pages are in use`,
      )
    this.#loadExtent(Math.floor(position / EXTENT_BYTES))
    for (let at = 0; at < buffer.length;) {
      const count = readBytes(this.#path, this.#descriptor, buffer.subarray(at), position + at)
      if (count === 0) throw this.#invalid(number)
      at += count
    }
    const isValid =
      readWord(buffer, 0) === number &&
      readWord(buffer, WORD_BYTES) <= transaction &&
      (buffer.readUInt16LE(FLAGS_AT) & PAGE_FLAGS.kinds) === kind
    if (!isValid) throw this.#invalid(number)
  }

  #loadExtent(extent: number): void {
    if (this.#extents.has(extent)) return
    this.#extents.add(extent)
    try {
      readSync(this.#descriptor, this.#scratch, 0, EXTENT_BYTES, extent * EXTENT_BYTES)
    } catch {
      // A bad sector may be in a page that is not in use.
    }
  }

  #invalid(number: number): DatabaseDamaged {
    return new DatabaseDamaged(this.#path, `its page ${number} is in use, but has invalid contents`)
  }
}

/** What Linux reports for a bad sector, and for a block whose checksum the file system rejects. */
const DAMAGE_ERRNOS = /^(EIO|EBADMSG|ENODATA|EUCLEAN|Unknown system error -(74|117))$/

/** Reads from a file. Returns the number of bytes. @throws {DatabaseDamaged} for a bad sector. */
export function readBytes(
  path: string,
  descriptor: number,
  buffer: Buffer,
  position: number,
): number {
  try {
    return readSync(descriptor, buffer, 0, buffer.length, position)
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    if (!DAMAGE_ERRNOS.test(code)) throw error
    throw new DatabaseDamaged(path, `the disk cannot read it at byte ${position} (${code})`)
  }
}
