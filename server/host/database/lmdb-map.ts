/**
 * Fits the memory map of an LMDB file into the address space of the process.
 *
 * LMDB maps a file again when it outgrows its map, and crashes if that fails. So where address
 * space is scarce, the map is as large as possible from the start, and never grows.
 */

import { getHeapStatistics } from 'node:v8'
import {
  readAddressSpaceLimit,
  readFreeAddressSpace,
} from '../../../client/host/runtime/address-space.js'
import type { DatabaseWrite } from './database.js'

const MIB = 2 ** 20

/** Room for writes that a map has at least. */
const MARGIN_BYTES = 64 * MIB

/** Address space that a map leaves at least, for the heap, buffers and threads. */
const RESERVED_BYTES_MIN = 384 * MIB

/** Address space that a 32-bit process can count on, besides Node itself. */
const FREE_BYTES_32_BIT = 1536 * MIB

/** Whether pointers, and the page numbers in LMDB's files, have 32 bits. */
export const IS_32_BIT = process.arch === 'arm' || process.arch === 'ia32'

/** The memory map of a file. */
export interface MemoryMap {
  readonly bytes: number
  readonly canGrow: boolean
}

/** What {@link planMaps} has to know. Sizes in bytes. */
export interface MapRequest {
  /** Size of the file up to its last page. */
  readonly dataBytes: number
  /** Size of the map if address space is plentiful. */
  readonly wantedBytes: number
  /** Whether the file is going to replace an open one, so that it needs no room for a copy. */
  readonly isReplacement: boolean
}

/** Returns the maps to try, largest first: the free address space may be in several pieces. */
export function planMaps({ dataBytes, wantedBytes, isReplacement }: MapRequest): MemoryMap[] {
  const freeBytes = Math.min(readFreeAddressSpace(), IS_32_BIT ? FREE_BYTES_32_BIT : Infinity)
  const bytesMin = dataBytes + MARGIN_BYTES
  if (bytesMin + RESERVED_BYTES_MIN > freeBytes) return []
  const heapBytes = Math.min(getHeapStatistics().heap_size_limit, freeBytes / 3)
  const spareBytes = freeBytes - Math.max(RESERVED_BYTES_MIN, heapBytes)
  const shareBytes = Math.min(wantedBytes, isReplacement ? spareBytes : spareBytes / 2)
  const maps = Number.isFinite(freeBytes) ? [] : [{ bytes: wantedBytes, canGrow: true }]
  let bytes = Math.max(shareBytes, Math.min(2 * dataBytes, spareBytes))
  for (; bytes > bytesMin; bytes /= 2)
    maps.push({ bytes: Math.floor(bytes / MIB) * MIB, canGrow: false })
  return [...maps, { bytes: Math.ceil(bytesMin / MIB) * MIB, canGrow: false }]
}

/** Returns an upper bound on the bytes by which a batch extends a file of `fileBytes`. */
export function estimateGrowth(
  batch: readonly DatabaseWrite[],
  fileBytes: number,
  pageBytes: number,
): number {
  let recordBytes = 0
  for (const { key, value } of batch) recordBytes += 16 + key.length + (value?.length ?? 0)
  // A write copies a path of the tree, but no page is copied twice.
  const copiedBytes = Math.min(fileBytes, 8 * pageBytes * batch.length)
  // Pages may be half empty, and the list of free pages grows with the file.
  return 3 * recordBytes + copiedBytes + fileBytes / 128 + 64 * pageBytes
}

/** Creates the error for a database of `bytes` that does not fit, or cannot grow. */
export function createAddressSpaceError(path: string, bytes: number): Error {
  const limitBytes = readAddressSpaceLimit()
  const limit = Number.isFinite(limitBytes) ? ` (limit: ${Math.floor(limitBytes / MIB)} MiB)` : ''
  const remedy = IS_32_BIT
    ? 'Use a 64-bit build of Node'
    : 'Raise the limit on address space (ulimit -v, or LimitAS= in systemd)'
  const message = `ENOMEM: too little address space${limit} for ${path} (${Math.ceil(bytes / MIB)} MiB) and further writes. ${remedy}`
  return Object.assign(new Error(message), { code: 'ENOMEM', path })
}
