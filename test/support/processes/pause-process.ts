/**
 * Pauses a process and waits until it has stopped.
 *
 * SIGSTOP takes effect when the kernel next runs the thread that received it. On a busy machine,
 * the other threads of the process can answer requests until then.
 */

import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { promisify } from 'node:util'

/**
 * Sends SIGSTOP, and resolves when every thread of the process has stopped or exited.
 *
 * @throws if no process has this id.
 */
export async function pauseProcess(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP')
  while (/[^TtZX]/.test(await readThreadStates(pid))) await nextTurn()
}

/** @returns the state letters of `ps`: one for each thread on Linux, one for the process elsewhere. */
async function readThreadStates(pid: number): Promise<string> {
  if (process.platform !== 'linux') {
    const { stdout } = await promisify(execFile)('ps', ['-o', 'state=', '-p', String(pid)])
    return stdout.trim().slice(0, 1)
  }
  const threads = `/proc/${pid}/task`
  if (!existsSync(threads)) return ''
  return readdirSync(threads)
    .map((thread) => readThreadState(`${threads}/${thread}/stat`))
    .join('')
}

function readThreadState(path: string): string {
  try {
    const stat = readFileSync(path, 'latin1')
    return stat.charAt(stat.lastIndexOf(')') + 2)
  } catch {
    // The thread has exited since the directory was read.
    return 'X'
  }
}
