/**
 * Locks a directory with ticket files, one for each process. This is the only lock that older
 * versions of the server use.
 *
 * A process creates its ticket, lists all tickets, and has the lock if no other living process has
 * a ticket. The name of a ticket contains the process's id and start time, so tickets of dead
 * processes can be recognized and deleted. Processes in different pid namespaces do not see each
 * other, so this lock does not work between containers.
 */

import { readFileSync } from 'node:fs'
import { open, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { removeFileIfExists } from '../../../client/host/files/file-system.js'
import type { Release } from './disk.js'
import { DiskError } from './disk-error.js'

const HELD = 'held\n'

const POLL_INTERVAL_MS = 10
/**
 * After this many polls, any other living process with a ticket counts as the holder of the lock.
 */
const POLLS_MAX = 500

/** Identifies a process even if its pid is reused. */
interface ProcessIdentity {
  readonly pid: number
  /** Start time: `<boot id>-<clock ticks>` on Linux, `t<milliseconds>` elsewhere. */
  readonly start: string
}

/**
 * Locks the directory.
 *
 * @param hasKernelLock whether this process holds the kernel lock. An existing ticket with the same
 *   name then belongs to a process in another pid namespace, and is overwritten. A ticket then
 *   counts only if the start time of its process can be verified, because pids are reused.
 * @throws {DiskError} `ELOCKED`: another living process has a ticket.
 */
export async function takeTicket(directory: string, hasKernelLock: boolean): Promise<Release> {
  const ownTicket = createTicketName()
  const path = join(directory, ownTicket)
  try {
    await (await open(path, hasKernelLock ? 'w' : 'wx', 0o600)).close()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST')
      throw createLockedError(process.pid, directory)
    throw error
  }
  try {
    await waitForOtherProcesses(directory, ownTicket, hasKernelLock)
    await writeFile(path, HELD)
  } catch (error) {
    await removeFileIfExists(path)
    throw error
  }
  return () => removeFileIfExists(path)
}

/**
 * Waits until no other living process has a ticket.
 *
 * Of several processes that start together, the one whose ticket sorts first waits for the others
 * to give up.
 */
async function waitForOtherProcesses(
  directory: string,
  ownTicket: string,
  hasKernelLock: boolean,
): Promise<void> {
  for (let polls = 0; ; polls++) {
    const others = await listLivingTickets(directory, ownTicket, hasKernelLock)
    if (others.length === 0) return
    for (const other of others) {
      const hasPriority = other < ownTicket || polls >= POLLS_MAX
      if (hasPriority || (await readText(join(directory, other))) === HELD)
        throw createLockedError(parseTicketName(other)!.pid, directory)
    }
    await wait(POLL_INTERVAL_MS)
  }
}

/** Lists the tickets of other living processes, and deletes those of dead ones. */
async function listLivingTickets(
  directory: string,
  ownTicket: string,
  hasKernelLock: boolean,
): Promise<string[]> {
  const living: string[] = []
  for (const name of await readdir(directory)) {
    const holder = parseTicketName(name)
    if (holder === undefined || name === ownTicket) continue
    const state = findState(holder)
    if (state === 'dead') await removeFileIfExists(join(directory, name))
    else if (state === 'alive' || !hasKernelLock) living.push(name)
  }
  return living
}

function createLockedError(pid: number, directory: string): DiskError {
  const holder = pid === process.pid ? `this process (pid ${pid})` : `process ${pid}`
  return new DiskError('ELOCKED', directory, `${holder} has the directory in use`)
}

/** Returns the name of this process's ticket. */
export function createTicketName(): string {
  const { pid, start } = readOwnIdentity()
  return `LOCK.${pid}.${start}`
}

/** Parses the name of a ticket. Returns undefined for other files. */
export function parseTicketName(name: string): ProcessIdentity | undefined {
  const match = /^LOCK\.([1-9][0-9]{0,9})\.([0-9a-z-]+)$/.exec(name)
  return match === null ? undefined : { pid: Number(match[1]), start: match[2]! }
}

function readOwnIdentity(): ProcessIdentity {
  const start = readProcess(process.pid)?.start ?? `t${Math.round(performance.timeOrigin)}`
  return { pid: process.pid, start }
}

/** Returns `unknown` if a process has the pid, but its start time cannot be read. */
function findState({ pid, start }: ProcessIdentity): 'alive' | 'dead' | 'unknown' {
  const boot = readBootId()
  if (boot !== undefined && !start.startsWith(boot)) return 'dead'
  const found = readProcess(pid)
  if (found !== undefined) return found.running && found.start === start ? 'alive' : 'dead'
  if (pid === process.pid) return readOwnIdentity().start === start ? 'alive' : 'dead'
  try {
    process.kill(pid, 0)
    return 'unknown'
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM' ? 'unknown' : 'dead'
  }
}

/** Reads an id that changes with each boot. Returns undefined if the system has no /proc. */
function readBootId(): string | undefined {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
  } catch {
    return undefined
  }
}

/**
 * Reads the start time of a process, and whether it is running: a killed process remains in /proc
 * until its parent collects it. Returns undefined if the process is not in /proc.
 */
function readProcess(pid: number): { start: string; running: boolean } | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The second field, in parentheses, may contain spaces and parentheses (proc(5)).
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const running = fields[0] !== 'Z' && fields[0] !== 'X'
    return { start: `${readBootId()}-${fields[19]}`, running }
  } catch {
    return undefined
  }
}

async function readText(path: string): Promise<string> {
  try {
    return await readFile(path, 'latin1')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return ''
    throw error
  }
}
