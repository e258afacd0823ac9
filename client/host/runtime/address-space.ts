/** Reads the limit on address space (`ulimit -v`). Only Linux has one in /proc. */

import { readFileSync } from 'node:fs'

/** Returns the limit in bytes, or Infinity. */
export function readAddressSpaceLimit(): number {
  return readNumber('/proc/self/limits', /^Max address space\s+(\d+)/m) ?? Number.POSITIVE_INFINITY
}

/** Returns the bytes that the process may still map, or Infinity. */
export function readFreeAddressSpace(): number {
  const usedKib = readNumber('/proc/self/status', /^VmSize:\s+(\d+)/m) ?? 0
  return readAddressSpaceLimit() - 1024 * usedKib
}

function readNumber(path: string, pattern: RegExp): number | undefined {
  try {
    const [, digits] = pattern.exec(readFileSync(path, 'latin1')) ?? []
    return digits === undefined ? undefined : Number(digits)
  } catch {
    return undefined
  }
}
