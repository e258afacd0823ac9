/** Reads the CPU time and memory of processes from /proc. Linux only. */

import { readdirSync, readFileSync } from 'node:fs'

/** Linux counts the CPU time of processes in ticks of 10 ms. */
const TICK_MS = 10
/** Positions of the user time in `stat`, after the name. The system time follows each. */
const OWN_TIME_FIELD = 11
const CHILDREN_TIME_FIELD = 13

/** Total usage of several processes. */
export interface Usage {
  /** User and system time in milliseconds. */
  readonly cpuMs: number
  /** Resident memory in bytes. */
  readonly memoryBytes: number
}

/** Returns the usage so far; undefined on systems without /proc. */
export function readUsage(pids: readonly number[]): Usage | undefined {
  try {
    let cpuMs = 0
    let memoryBytes = 0
    for (const pid of pids) {
      cpuMs += readTicksMs(pid, OWN_TIME_FIELD)
      const resident = /VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
      memoryBytes += Number(resident?.[1] ?? 0) * 1024
    }
    return { cpuMs, memoryBytes }
  } catch {
    return undefined
  }
}

/**
 * Returns the CPU time so far, in milliseconds, of this process, its ended children and other
 * processes. Only the children's time is rounded to ticks.
 */
export function readProcessorMs(pids: readonly number[]): number {
  const { user, system } = process.cpuUsage()
  let ms = (user + system) / 1e3 + readTicksMs(process.pid, CHILDREN_TIME_FIELD)
  for (const pid of pids)
    for (const thread of readdirSync(`/proc/${pid}/task`))
      ms += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10) / 1e6
  return ms
}

function readTicksMs(pid: number, field: number): number {
  // The name in field 2 may contain spaces, so split after its closing parenthesis.
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
  return (Number(fields[field]) + Number(fields[field + 1])) * TICK_MS
}
