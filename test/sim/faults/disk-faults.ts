/**
 * Disk faults: errors, full disks, stalls and wrong bits.
 *
 * A member must tolerate short reads and stalls. After any other error, it must shut down rather
 * than continue in an uncertain state; the supervisor restarts it. Faults that can destroy a
 * member's data are limited to a minority (see {@link Fleet.mayDamage}).
 */

import { type ChooseFault, type DiskFault, isPossible } from '../../support/disk/disk-faults.js'
import type { DISK_FAULTS } from '../plans/fault-kinds.js'
import type { Fleet } from '../runs/fleet.js'
import type { ManagedMachine } from '../runs/managed-machine.js'
import type { Episode, EpisodeContext } from './episodes.js'
import { flipStoredBit } from './flip-stored-bit.js'
import { pickMachine } from './process-faults.js'

/** Maximum number of free bytes on a full disk. */
const FREE_BYTES_MAX = 4_000
/**
 * Probability that a read fault restarts the member. Running members rarely read from disk, but
 * they read everything when they start.
 */
const RESTART_PROBABILITY = 0.8

/** Returns the episode that injects each kind of fault. */
export function diskFaults(fleet: Fleet): Readonly<Record<(typeof DISK_FAULTS)[number], Episode>> {
  const managed = (context: EpisodeContext) => pickMachine(fleet, context)[0]
  return {
    readError: (context) =>
      failReads(fleet, context, managed(context), 'EIO', ['read', 'open', 'list']),
    writeError: (context) =>
      failCalls(context, managed(context), 'EIO', [
        'write',
        'create',
        'rename',
        'truncate',
        'remove',
      ]),
    syncError: (context) => failCalls(context, managed(context), 'EIO', ['sync', 'syncDirectory']),
    noSpace: (context) =>
      failCalls(context, managed(context), 'ENOSPC', [
        'create',
        'write',
        'makeDirectory',
        'rename',
      ]),
    shortRead: (context) => failReads(fleet, context, managed(context), 'short', ['read']),
    diskFull: (context) => fillDisk(context, managed(context)),
    commitError: (context) => failCommits(context, managed(context)),
    diskStall: (context) => stallDisk(fleet, context, managed(context)),
    flip: (context) => failReads(fleet, context, managed(context), 'flip', ['read']),
    rot: (context) => corruptStoredFile(fleet, context, managed(context)),
  }
}

/** Injects the fault into some of the calls to these operations. */
async function failCalls(
  context: EpisodeContext,
  managed: ManagedMachine | undefined,
  fault: DiskFault,
  operations: readonly string[],
  onStart: (managed: ManagedMachine) => Promise<void> = async () => {},
): Promise<void> {
  if (managed === undefined) return
  const { kind, random, settings } = context
  let hits = 0
  const chooseFault: ChooseFault = ({ operation, path }) => {
    if (!isPossible(fault, operation) || !operations.includes(operation)) return undefined
    if (fault === 'flip' && isLastSegment(managed, path)) return undefined
    if (!random.chance(settings.rate)) return undefined
    hits++
    return fault
  }
  if (!managed.beginFault(kind, chooseFault)) return
  context.log(managed.name, `${fault} at ${settings.rate}`)
  await onStart(managed)
  await context.waitDuration()
  managed.endFault(kind)
  context.recordHits(managed.name, hits)
}

/** Same as {@link failCalls}, but usually restarts the member, so that it reads from its disk. */
function failReads(
  fleet: Fleet,
  context: EpisodeContext,
  managed: ManagedMachine | undefined,
  fault: DiskFault,
  operations: readonly string[],
): Promise<void> {
  return failCalls(context, managed, fault, operations, async (it) => {
    if (context.random.chance(RESTART_PROBABILITY)) await restartMember(fleet, context, it)
  })
}

async function restartMember(
  fleet: Fleet,
  { kind, random }: EpisodeContext,
  managed: ManagedMachine,
): Promise<void> {
  const hold = managed.isUp ? managed.reserve(kind) : undefined
  if (hold === undefined) return
  await (random.chance(0.5) ? managed.machine.kill() : managed.machine.stop())
  hold.release()
  fleet.startNow(managed)
}

/** Makes some database commits fail. */
async function failCommits(
  context: EpisodeContext,
  managed: ManagedMachine | undefined,
): Promise<void> {
  if (!managed?.beginHarm(context.kind)) return
  const { random, settings } = context
  let hits = 0
  managed.machine.commitFaults = () => {
    if (!random.chance(settings.rate)) return undefined
    hits++
    return random.pick(['EIO', 'ENOSPC'])
  }
  context.log(managed.name, `commits fail at ${settings.rate}`)
  await context.waitDuration()
  managed.machine.commitFaults = () => undefined
  managed.endHarm(context.kind)
  context.recordHits(managed.name, hits)
}

async function fillDisk(
  context: EpisodeContext,
  managed: ManagedMachine | undefined,
): Promise<void> {
  if (!managed?.beginHarm(context.kind)) return
  const { machine } = managed
  const { disk } = machine
  const before = disk.writesBeyondCapacity
  disk.capacityBytes = disk.usedBytes + context.random.between(0, FREE_BYTES_MAX)
  context.log(managed.name, `${disk.capacityBytes - disk.usedBytes} bytes free`)
  await context.waitDuration()
  // Do not use `disk` here: the machine may have got a new disk in the meantime.
  machine.disk.capacityBytes = Number.POSITIVE_INFINITY
  managed.endHarm(context.kind)
  context.recordHits(managed.name, disk.writesBeyondCapacity - before)
}

/** Delays all storage operations until the end of the stall. */
function stallDisk(
  fleet: Fleet,
  context: EpisodeContext,
  managed: ManagedMachine | undefined,
): void {
  if (managed === undefined) return
  const { clock } = fleet.simulation
  const { device } = managed.machine
  const ms = context.drawMs(context.settings.forMs)
  if (clock.now() < device.stallUntilMs || ms <= 0) return
  device.stallUntilMs = clock.now() + ms
  context.recordFault(managed.name, `disk stalls for ${ms.toFixed(0)} ms`)
}

/**
 * Whether a file is the last segment of the log, which is excluded from bit flips: a damaged record
 * there looks like an incomplete write after a crash, and members need not detect it.
 */
function isLastSegment({ machine }: ManagedMachine, path: string): boolean {
  if (!path.endsWith('.log')) return false
  const directory = path.slice(0, path.lastIndexOf('/'))
  const segments = machine.disk.names.list(directory).filter((name) => name.endsWith('.log'))
  return path.endsWith(`/${segments.at(-1)}`)
}

/** Flips a stored bit permanently while the machine is down. */
async function corruptStoredFile(
  fleet: Fleet,
  context: EpisodeContext,
  managed: ManagedMachine | undefined,
): Promise<void> {
  if (managed === undefined || !managed.isUp || !fleet.mayDamage(managed)) return
  const hold = managed.reserve(context.kind)
  if (hold === undefined) return
  await (context.random.chance(0.5) ? managed.machine.kill() : managed.machine.stop())
  // Check again, because another member may have been damaged during the shutdown.
  const where = fleet.mayDamage(managed) ? await flipStoredBit(managed, context.random) : undefined
  if (where !== undefined) {
    managed.isSuspect = true
    context.recordFault(managed.name, `corrupted ${where}`)
  }
  await context.waitDuration()
  managed.restartAtMs = 0
  hold.release()
}
