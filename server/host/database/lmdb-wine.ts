/**
 * Lets LMDB run under Wine, which unlike Windows cannot map more of a file than its current length.
 * There, LMDB maps a file in chunks, and the file is long and sparse while it is open.
 */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { MemoryMap } from './lmdb-map.js'

const FILE_BYTES_MIN = 4 * 2 ** 30

/** Returns the map for a database of `dataBytes` under Wine, and undefined elsewhere. */
export function planWineMap(dataBytes: number): MemoryMap | undefined {
  if (process.platform !== 'win32') return undefined
  if (!existsSync(join(process.env['SystemRoot'] ?? '', 'system32', 'wineboot.exe')))
    return undefined
  return { bytes: Math.max(FILE_BYTES_MIN, 2 * dataBytes), canGrow: false, isChunked: true }
}
