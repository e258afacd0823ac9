/**
 * The keys of one table in order, each with a checksum of its record and the length of its value.
 *
 * The entries are kept outside the JavaScript heap, in pages that a fork shares until it changes them.
 * A page starts with the offsets of its entries, and the entries fill it from its end.
 */

import { crc32 } from 'node:zlib'
import { readKey, writeKey } from './key.js'

/** Has room for two entries with the longest key. */
const PAGE_BYTES = 4096
/** An entry has its checksum, the length of its value and that of its key in front of the key. */
const ENTRY_HEADER_BYTES = 10
const VALUE_LENGTH_AT = 4
const KEY_LENGTH_AT = 8
const SLOT_BYTES = 2

/** Computes the checksum of a record, as a signed 32-bit number. It is part of the data format. */
export function sumRecord(key: string, value: Uint8Array): number {
  // FNV-1a
  let seed = 0x811c9dc5 | 0
  for (let i = 0; i < key.length; i++) seed = Math.imul(seed ^ key.charCodeAt(i), 0x01000193)
  // Node ignores the seed for some empty arrays.
  return value.length === 0 ? seed : crc32(value, seed >>> 0) | 0
}

class Page {
  readonly bytes = Buffer.allocUnsafeSlow(PAGE_BYTES)
  count = 0
  /** Offset of the last entry that was written. */
  top = PAGE_BYTES
  /** Size of the entries and their slots, without deleted ones. */
  liveBytes = 0

  /** @param owner stands for the only table that may change the page. */
  constructor(readonly owner: symbol) {}

  readSum(slot: number): number {
    return this.bytes.readInt32LE(this.#findEntry(slot))
  }

  readValueLength(slot: number): number {
    return this.bytes.readUInt32LE(this.#findEntry(slot) + VALUE_LENGTH_AT)
  }

  readKey(slot: number): string {
    const at = this.#findEntry(slot)
    return readKey(this.bytes, at + ENTRY_HEADER_BYTES, at + this.#measure(slot))
  }

  update(slot: number, sum: number, valueLength: number): void {
    const at = this.#findEntry(slot)
    this.bytes.writeInt32LE(sum, at)
    this.bytes.writeUInt32LE(valueLength, at + VALUE_LENGTH_AT)
  }

  #findEntry(slot: number): number {
    return this.#readUint16(SLOT_BYTES * slot)
  }

  /** Returns a negative number if the key comes before that of a slot, and 0 if they are equal. */
  compare(key: string, slot: number): number {
    const { bytes } = this
    const at = this.#findEntry(slot) + ENTRY_HEADER_BYTES
    const length = this.#readUint16(at - 2)
    for (let i = 0, end = Math.min(length, key.length); i < end; i++) {
      const difference = key.charCodeAt(i) - bytes[at + i]!
      if (difference !== 0) return difference
    }
    return key.length - length
  }

  /** Returns the first slot whose key is not less than this one. */
  findSlot(key: string): number {
    let [low, high] = [0, this.count]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.compare(key, middle) > 0) low = middle + 1
      else high = middle
    }
    return low
  }

  hasRoomFor(key: string): boolean {
    return SLOT_BYTES * (this.count + 1) + ENTRY_HEADER_BYTES + key.length <= this.top
  }

  insert(slot: number, key: string, sum: number, valueLength: number): void {
    const at = this.#addSlot(slot, ENTRY_HEADER_BYTES + key.length)
    this.update(slot, sum, valueLength)
    this.bytes.writeUInt16LE(key.length, at + KEY_LENGTH_AT)
    writeKey(this.bytes, at + ENTRY_HEADER_BYTES, key)
  }

  remove(slot: number): void {
    this.liveBytes -= SLOT_BYTES + this.#measure(slot)
    this.bytes.copyWithin(SLOT_BYTES * slot, SLOT_BYTES * (slot + 1), SLOT_BYTES * this.count--)
  }

  /** Appends the entries of a range of another page's slots. */
  append(other: Page, from = 0, to = other.count): this {
    for (let slot = from; slot < to; slot++) {
      const [source, length] = [other.#findEntry(slot), other.#measure(slot)]
      const target = this.#addSlot(this.count, length)
      for (let i = 0; i < length; i++) this.bytes[target + i] = other.bytes[source + i]!
    }
    return this
  }

  copy(owner: symbol): Page {
    const { count, top, liveBytes } = this
    const page = Object.assign(new Page(owner), { count, top, liveBytes })
    page.bytes.set(this.bytes)
    return page
  }

  /** Returns the offset for the new entry. */
  #addSlot(slot: number, entryBytes: number): number {
    const at = SLOT_BYTES * slot
    if (slot < this.count) this.bytes.copyWithin(at + SLOT_BYTES, at, SLOT_BYTES * this.count)
    this.count++
    this.top -= entryBytes
    this.liveBytes += SLOT_BYTES + entryBytes
    this.bytes.writeUInt16LE(this.top, at)
    return this.top
  }

  #measure(slot: number): number {
    return ENTRY_HEADER_BYTES + this.#readUint16(this.#findEntry(slot) + KEY_LENGTH_AT)
  }

  #readUint16(at: number): number {
    return this.bytes[at]! | (this.bytes[at + 1]! << 8)
  }
}

/** A position among the entries of a table that no longer changes. */
export class SumCursor {
  readonly #pages: readonly Page[]
  #index: number
  #slot: number

  constructor(pages: readonly Page[], index: number, slot: number) {
    this.#pages = pages
    this.#index = index
    this.#slot = slot - 1
    this.move(1)
  }

  /** Like {@link Page.compare}. Undefined beyond either end. */
  compare(key: string): number | undefined {
    return this.#pages[this.#index]?.compare(key, this.#slot)
  }

  get sum(): number | undefined {
    return this.#pages[this.#index]?.readSum(this.#slot)
  }

  /** Returns the key and the length of the value. The position must be that of an entry. */
  read(): [key: string, valueLength: number] {
    const page = this.#pages[this.#index]!
    return [page.readKey(this.#slot), page.readValueLength(this.#slot)]
  }

  move(step: 1 | -1): void {
    this.#slot += step
    if (this.#slot < 0) this.#slot = (this.#pages[--this.#index]?.count ?? 0) - 1
    else if (this.#slot === this.#pages[this.#index]?.count) {
      this.#index++
      this.#slot = 0
    }
  }
}

/** The checksums of one table. */
export class RecordSums {
  /** Number of records. */
  count = 0
  /** Sum of all checksums, as a signed 32-bit number. */
  total = 0
  readonly #owner = Symbol()
  /** None is empty. */
  #pages: Page[] = []

  /** Returns a copy. This table must not change afterwards. */
  fork(): RecordSums {
    const fork = Object.assign(new RecordSums(), { count: this.count, total: this.total })
    fork.#pages = this.#pages.slice()
    return fork
  }

  get(key: string): number | undefined {
    const cursor = this.seek(key)
    return cursor.compare(key) === 0 ? cursor.sum : undefined
  }

  /** Returns the position of the first key that is not less than this one. Default: the end. */
  seek(key?: string): SumCursor {
    const index = key === undefined ? this.#pages.length : this.#findPage(key)
    return new SumCursor(this.#pages, index, this.#pages[index]?.findSlot(key!) ?? 0)
  }

  set(key: string, sum: number, valueLength: number): void {
    const last = this.#pages.at(-1)
    if (last === undefined || last.compare(key, last.count - 1) > 0)
      this.append(key, sum, valueLength)
    else this.#insert(key, sum, valueLength)
  }

  delete(key: string): void {
    const index = this.#findPage(key)
    const slot = this.#pages[index]?.findSlot(key)
    if (slot === undefined || !this.#has(index, slot, key)) return
    const page = this.#own(index)
    this.count--
    this.total = (this.total - page.readSum(slot)) | 0
    page.remove(slot)
    if (page.count === 0) this.#pages.splice(index, 1)
    else if (page.liveBytes < PAGE_BYTES / 4 && !this.#merge(index - 1)) this.#merge(index)
  }

  /** Adds a key that is greater than all others. */
  append(key: string, sum: number, valueLength: number): void {
    if (!this.#pages.at(-1)?.hasRoomFor(key)) this.#pages.push(new Page(this.#owner))
    const page = this.#own(this.#pages.length - 1)
    page.insert(page.count, key, sum, valueLength)
    this.total = (this.total + sum) | 0
    this.count++
  }

  #insert(key: string, sum: number, valueLength: number): void {
    this.total = (this.total + sum) | 0
    for (;;) {
      const index = this.#findPage(key)
      const page = this.#own(index)
      const slot = page.findSlot(key)
      if (this.#has(index, slot, key)) {
        this.total = (this.total - page.readSum(slot)) | 0
        page.update(slot, sum, valueLength)
        return
      }
      if (page.hasRoomFor(key)) {
        page.insert(slot, key, sum, valueLength)
        this.count++
        return
      }
      // Rewriting a page frees the room of its deleted entries.
      const isFull = page.liveBytes + key.length > 0.75 * PAGE_BYTES && page.count > 1
      const ends = isFull ? [page.count >>> 1, page.count] : [page.count]
      const parts = ends.map((end, i) => new Page(this.#owner).append(page, ends[i - 1], end))
      this.#pages.splice(index, 1, ...parts)
    }
  }

  /** Merges a page with the next one if both fit into one. */
  #merge(index: number): boolean {
    const [first, second] = [this.#pages[index], this.#pages[index + 1]]
    if (!first || !second || first.liveBytes + second.liveBytes > 0.75 * PAGE_BYTES) return false
    this.#pages.splice(index, 2, new Page(this.#owner).append(first).append(second))
    return true
  }

  #has(index: number, slot: number, key: string): boolean {
    const page = this.#pages[index]!
    return slot < page.count && page.compare(key, slot) === 0
  }

  /** Returns the last page whose first key is not greater than this one, or else 0. */
  #findPage(key: string): number {
    let [low, high] = [0, this.#pages.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.#pages[middle]!.compare(key, 0) >= 0) low = middle
      else high = middle - 1
    }
    return low
  }

  #own(index: number): Page {
    const page = this.#pages[index]!
    if (page.owner !== this.#owner) this.#pages[index] = page.copy(this.#owner)
    return this.#pages[index]!
  }
}
