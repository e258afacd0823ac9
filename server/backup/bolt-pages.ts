/** Numbers and encodes the leaf and branch pages of a new bbolt file. */

import { ELEMENT_BYTES, META_PAGES, PAGE_HEADER_BYTES, PageKind, type Pair } from './bolt-format.js'

/** Page size of the files that conclave writes, in bytes. */
export const PAGE_BYTES = 4096

/** Pages are collected in buffers of this many bytes. A larger page gets its own buffer. */
const BUFFER_BYTES = 256 * 1024

/** An element of a branch: the first key of a child, and its page number. */
export type Child = readonly [key: string, page: number]

/** Assigns page numbers without encoding the pages, to compute the size of a file. */
export class PageCounter {
  /** Number of pages so far, including the meta pages. */
  pageCount: number = META_PAGES

  /** Adds a leaf of `bytes` bytes whose elements have `flags`. Returns its page number. */
  addLeaf(bytes: number, _pairs: readonly Pair[], _flags: number): number {
    return this.#allocate(bytes)
  }

  /** Adds a branch of `bytes` bytes. Returns its page number. */
  addBranch(bytes: number, _children: readonly Child[]): number {
    return this.#allocate(bytes)
  }

  #allocate(bytes: number): number {
    const page = this.pageCount
    this.pageCount += Math.ceil(bytes / PAGE_BYTES)
    return page
  }
}

/** Assigns page numbers and encodes the pages. */
export class PageEncoder extends PageCounter {
  readonly #full: Buffer[] = []
  #buffer = Buffer.alloc(0)
  #usedBytes = 0

  override addLeaf(bytes: number, pairs: readonly Pair[], flags: number): number {
    let element = this.#startPage(PageKind.LEAF, bytes, pairs.length)
    let data = element + pairs.length * ELEMENT_BYTES
    const buffer = this.#buffer
    for (const [key, value] of pairs) {
      buffer[element] = flags
      buffer.writeUInt32LE(data - element, element + 4)
      buffer.writeUInt32LE(key.length, element + 8)
      buffer.writeUInt32LE(value.length, element + 12)
      // For short keys a loop is faster than a native call.
      for (let i = 0; i < key.length; i++) buffer[data++] = key.charCodeAt(i)
      buffer.set(value, data)
      data += value.length
      element += ELEMENT_BYTES
    }
    return super.addLeaf(bytes, pairs, flags)
  }

  override addBranch(bytes: number, children: readonly Child[]): number {
    let element = this.#startPage(PageKind.BRANCH, bytes, children.length)
    let data = element + children.length * ELEMENT_BYTES
    const buffer = this.#buffer
    for (const [key, page] of children) {
      buffer.writeUInt32LE(data - element, element)
      buffer.writeUInt32LE(key.length, element + 4)
      buffer.writeUInt32LE(page, element + 8)
      data += buffer.write(key, data, 'latin1')
      element += ELEMENT_BYTES
    }
    return super.addBranch(bytes, children)
  }

  /** Removes and returns the buffers that are full. */
  takeFull(): Buffer[] {
    return this.#full.splice(0)
  }

  /** Removes and returns all encoded pages. */
  takeAll(): Buffer[] {
    this.#replaceBuffer(0)
    return this.takeFull()
  }

  /** Writes a page header. Returns the offset of the first element in the current buffer. */
  #startPage(kind: number, bytes: number, elements: number): number {
    const pages = Math.ceil(bytes / PAGE_BYTES)
    if (this.#usedBytes + bytes > this.#buffer.length)
      this.#replaceBuffer(Math.max(BUFFER_BYTES, pages * PAGE_BYTES))
    const start = this.#usedBytes
    this.#usedBytes += pages * PAGE_BYTES
    this.#buffer.writeUInt32LE(this.pageCount, start)
    this.#buffer.writeUInt16LE(kind, start + 8)
    this.#buffer.writeUInt16LE(elements, start + 10)
    this.#buffer.writeUInt32LE(pages - 1, start + 12)
    return start + PAGE_HEADER_BYTES
  }

  #replaceBuffer(bytes: number): void {
    if (this.#usedBytes > 0) this.#full.push(this.#buffer.subarray(0, this.#usedBytes))
    this.#buffer = Buffer.alloc(bytes)
    this.#usedBytes = 0
  }
}
