/**
 * The content of one file on a disk that can lose power.
 *
 * There are two versions: the cached one, which readers see, and the durable one. Changes since the
 * last sync are pending. Like a page cache, a pending write holds whole sectors, so a sector that
 * reaches the disk includes all earlier writes to it.
 *
 * `crash` draws for each pending change whether it has reached the disk completely, not at all, or,
 * for a write, in part. A partial write stores a random selection of its sectors. If the new size
 * is stored without the data, the missing bytes are zeros.
 */

import type { SeededRandom } from '../random.js'

/** Number of bytes that a disk writes atomically. */
export const SECTOR_BYTES = 512

/** A pending write. */
export interface Write {
  readonly kind: 'write'
  readonly sector: number
  readonly images: Uint8Array
  readonly end: number
}

type Change = Write | { readonly kind: 'truncate'; readonly size: number }

/** Takes the place of a change that became durable before earlier changes. */
const COMMITTED: Write = { kind: 'write', sector: 0, images: new Uint8Array(0), end: 0 }

/** A growing buffer. The bytes between `size` and the end of its last sector are zeros. */
class Content {
  bytes: Uint8Array = new Uint8Array(0)
  size = 0

  /** Reserves capacity without changing the size. */
  reserve(length: number): void {
    if (length <= this.bytes.length) return
    const grown = new Uint8Array(Math.max(sectorEnd(length), this.bytes.length * 2))
    grown.set(this.bytes)
    this.bytes = grown
  }

  truncate(size: number): void {
    this.reserve(size)
    this.bytes.fill(0, size)
    this.size = size
  }

  clone(): Content {
    const copy = new Content()
    copy.bytes = this.bytes.slice(0, sectorEnd(this.size))
    copy.size = this.size
    return copy
  }
}

/** The content of a file, independent of its names. */
export class FaultFile {
  #cached = new Content()
  #durable = new Content()
  #pending: Change[] = []
  /** Number of changes that are no longer pending. */
  #settled = 0
  /** Changes that failed syncs have dropped. */
  readonly #dropped = new WeakSet<Change>()

  get size(): number {
    return this.#cached.size
  }

  /** Number of changes that a crash can undo. */
  get pendingCount(): number {
    return this.#pending.length
  }

  /** Reads from the cached version. */
  read(offset: number, length: number): Uint8Array {
    const { bytes, size } = this.#cached
    return bytes.slice(Math.min(offset, size), Math.min(offset + length, size))
  }

  /** Writes to the cached version. `commit` or `commitOnly` makes the returned write durable. */
  write(offset: number, bytes: Uint8Array): Write | undefined {
    if (bytes.length === 0) return undefined
    const seen = this.#cached
    const end = offset + bytes.length
    seen.reserve(sectorEnd(end))
    seen.bytes.set(bytes, offset)
    seen.size = Math.max(seen.size, end)
    const sector = Math.floor(offset / SECTOR_BYTES)
    // Copy to Node's buffer pool, because allocating many small, short-lived arrays is expensive.
    const touched = seen.bytes.subarray(sector * SECTOR_BYTES, sectorEnd(end))
    const images = Buffer.allocUnsafe(touched.length)
    images.set(touched)
    const change = { kind: 'write', sector, images, end } as const
    this.#pending.push(change)
    return change
  }

  /** Changes the size of the cached version. `commit` makes the change durable. */
  truncate(size: number): void {
    this.#cached.truncate(size)
    this.#pending.push({ kind: 'truncate', size })
  }

  /** Returns a marker that tells `commit` to cover all changes so far. */
  getMarker(): number {
    return this.#settled + this.#pending.length
  }

  /** Makes the changes up to the marker durable. */
  commit(marker: number): void {
    const covered = this.#pending.splice(0, Math.max(0, marker - this.#settled))
    for (const change of covered) apply(this.#durable, change)
    this.#settled += covered.length
  }

  /**
   * Makes one write durable, but not the ones before it. Returns false if a failed sync has dropped
   * it.
   */
  commitOnly(change: Write): boolean {
    const at = this.#pending.indexOf(change)
    if (at < 0) return !this.#dropped.has(change)
    apply(this.#durable, change)
    // A page cache writes the newest version of a sector, whichever write made it dirty.
    for (const earlier of this.#pending.slice(0, at))
      if (earlier.kind === 'write') overlay(earlier, change)
    // Markers count changes, so the place in the list stays.
    this.#pending[at] = COMMITTED
    return true
  }

  /**
   * Drops pending changes after a failed sync. Whether readers still see them in the cache depends
   * on the file system: they do on ext4, but not on XFS.
   */
  dropPending(keepInCache: boolean): void {
    this.#settled += this.#pending.length
    for (const change of this.#pending) this.#dropped.add(change)
    this.#pending = []
    if (!keepInCache) this.#cached = this.#durable.clone()
  }

  /** Applies a random part of the pending changes and drops the rest. */
  crash(random: SeededRandom): void {
    const durable = this.#durable
    for (const change of this.#pending) {
      const fate = random.weighted({ kept: 1, lost: 1, torn: change.kind === 'write' ? 1 : 0 })
      if (fate === 'kept') apply(durable, change)
      else if (fate === 'torn' && change.kind === 'write') tear(durable, change, random)
    }
    this.#settled += this.#pending.length
    this.#pending = []
    this.#cached = durable.clone()
  }

  /** Flips a bit permanently in both versions. */
  flipBit(offset: number, bit: number): void {
    for (const content of [this.#cached, this.#durable])
      if (offset < content.size) content.bytes[offset]! ^= 1 << bit
  }
}

function apply(content: Content, change: Change): void {
  if (change.kind === 'truncate') {
    content.truncate(change.size)
    return
  }
  const at = change.sector * SECTOR_BYTES
  content.reserve(at + change.images.length)
  content.bytes.set(change.images, at)
  content.size = Math.max(content.size, change.end)
}

/** Replaces the sectors of `target` that `source` also contains. */
function overlay(target: Write, source: Write): void {
  const from = Math.max(target.sector, source.sector) * SECTOR_BYTES
  const targetStart = target.sector * SECTOR_BYTES
  const sourceStart = source.sector * SECTOR_BYTES
  const end = Math.min(targetStart + target.images.length, sourceStart + source.images.length)
  if (from < end)
    target.images.set(
      source.images.subarray(from - sourceStart, end - sourceStart),
      from - targetStart,
    )
}

function tear(content: Content, change: Write, random: SeededRandom): void {
  const at = change.sector * SECTOR_BYTES
  content.reserve(at + change.images.length)
  let end = 0
  for (let from = 0; from < change.images.length; from += SECTOR_BYTES) {
    if (random.chance(0.5)) continue
    content.bytes.set(change.images.subarray(from, from + SECTOR_BYTES), at + from)
    end = Math.min(at + from + SECTOR_BYTES, change.end)
  }
  if (random.chance(0.5)) end = change.end
  content.size = Math.max(content.size, end)
}

function sectorEnd(length: number): number {
  return Math.ceil(length / SECTOR_BYTES) * SECTOR_BYTES
}
