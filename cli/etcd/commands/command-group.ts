/** Signals the process group of a user's program, and waits for its end. */

import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const POLL_INTERVAL_MS = 50

/** Returns whether the group has a process, even a zombie or one that this user may not signal. */
export function signalGroup(groupId: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-groupId, signal)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** Resolves when nothing in the group runs. A zombie does not run, and may never be collected. */
export async function waitForGroup(groupId: number): Promise<void> {
  let running: string | undefined
  while (signalGroup(groupId, 0)) {
    if (running === undefined || readState(running, groupId) !== 'running') {
      const members = findMembers(groupId)
      running = members.running
      // If /proc shows no member at all, it is missing or hides them.
      if (running === undefined && members.hasZombie) return
    }
    await sleep(POLL_INTERVAL_MS)
  }
}

/** Searches /proc until it lists no new process, since a member may fork and exit during a search. */
function findMembers(groupId: number): { running?: string; hasZombie: boolean } {
  const seen = new Set<string>()
  let hasZombie = false
  for (;;) {
    const pids = listProcesses().filter((pid) => !seen.has(pid))
    if (pids.length === 0) return { hasZombie }
    for (const pid of pids) {
      seen.add(pid)
      const state = readState(pid, groupId)
      if (state === 'running') return { running: pid, hasZombie }
      hasZombie ||= state === 'zombie'
    }
  }
}

function listProcesses(): string[] {
  try {
    return readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  } catch {
    return []
  }
}

/** Returns undefined for a process that is gone or in another group. */
function readState(pid: string, groupId: number): 'running' | 'zombie' | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The name before these fields may contain spaces and parentheses.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const { 0: state, 2: group, 17: threadCount } = fields
    if (Number(group) !== groupId) return undefined
    // A process whose main thread has exited shows as a zombie while its other threads run.
    return state === 'Z' && Number(threadCount) <= 1 ? 'zombie' : 'running'
  } catch {
    return undefined
  }
}
