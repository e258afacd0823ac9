/** Faults in individual calls to a simulated disk, and a generator for random faults. */

import type { SeededRandom } from '../random.js'

/** Operations of the Disk port. */
export type DiskOperation =
  | 'open'
  | 'create'
  | 'rename'
  | 'remove'
  | 'list'
  | 'makeDirectory'
  | 'syncDirectory'
  | 'lock'
  | 'read'
  | 'write'
  | 'sync'
  | 'truncate'

/** A disk call that is about to be executed. */
export interface DiskCall {
  /** Number of the call on this disk, starting at 1. */
  readonly number: number
  readonly operation: DiskOperation
  readonly path: string
}

/**
 * A fault in a disk call:
 *
 * - `EIO`: the call fails. A failed write may store some of its data; a failed sync drops pending
 *   writes.
 * - `ENOSPC`: the call fails because the disk is full. A write may store some of its data.
 * - `short`: a read returns fewer bytes than available.
 * - `flip`: a read returns one wrong bit, but the stored data is intact.
 * - `misdirect`: a write goes to another sector of the file and reports success.
 * - `lie`: a sync does nothing and reports success.
 *
 * Members need not survive `flip`, `misdirect` and `lie`, but they must shut down rather than
 * return wrong data.
 */
export type DiskFault = 'EIO' | 'ENOSPC' | 'short' | 'flip' | 'misdirect' | 'lie'

/** Decides which fault, if any, affects a call. */
export type ChooseFault = (call: DiskCall) => DiskFault | undefined

/** Probability of each fault per call; default 0. */
export type FaultRates = Readonly<Partial<Record<DiskFault, number>>>

const OPERATIONS_BY_FAULT: Readonly<Record<DiskFault, readonly DiskOperation[]>> = {
  EIO: [
    'open',
    'create',
    'rename',
    'remove',
    'list',
    'makeDirectory',
    'syncDirectory',
    'read',
    'write',
    'sync',
    'truncate',
  ],
  ENOSPC: ['create', 'write', 'makeDirectory', 'rename'],
  short: ['read'],
  flip: ['read'],
  misdirect: ['write'],
  lie: ['sync', 'syncDirectory'],
}

/** Whether the fault can affect the operation. */
export function isPossible(fault: DiskFault, operation: DiskOperation): boolean {
  return OPERATIONS_BY_FAULT[fault].includes(operation)
}

/** Returns a function that draws random faults at these rates. */
export function createRandomFaults(random: SeededRandom, rates: FaultRates): ChooseFault {
  const faults = Object.entries(rates) as [DiskFault, number][]
  return (call) => {
    for (const [fault, rate] of faults)
      if (isPossible(fault, call.operation) && random.chance(rate)) return fault
    return undefined
  }
}
