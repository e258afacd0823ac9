/**
 * Kills child processes when this process ends, for whatever reason.
 *
 * A shell in its own session reads the ids of the running children from a pipe. The pipe closes
 * when this process ends, even after SIGKILL, and the shell kills the children that are left. This
 * works even for children that are paused with SIGSTOP, which could not react to a closed pipe
 * themselves.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import type { Socket } from 'node:net'

/** Each line contains the ids of all running children; only the last line counts. */
const SHELL_SCRIPT = 'while read -r line; do pids=$line; done; [ -z "$pids" ] || kill -KILL $pids'

const running = new Set<number>()
let shell: ChildProcess | undefined

/** Registers a child that must not outlive this process. Call it right after `spawn` or `fork`. */
export function endWithParent(child: ChildProcess): void {
  const { pid } = child
  // The program could not be started; the child emits `error`.
  if (pid === undefined) return
  running.add(pid)
  reportChildren()
  child.once('exit', () => {
    running.delete(pid)
    reportChildren()
  })
}

function reportChildren(): void {
  shell ??= startShell()
  shell.stdin?.write(`${[...running].join(' ')}\n`)
  if (running.size > 0) return
  shell.stdin?.end()
  shell = undefined
}

function startShell(): ChildProcess {
  const started = spawn('sh', ['-c', SHELL_SCRIPT], {
    stdio: ['pipe', 'ignore', 'ignore'],
    // Ctrl-C signals the whole process group; the shell has to outlive this process.
    detached: true,
  })
  started.unref()
  const stdin = started.stdin as Socket
  stdin.on('error', () => {})
  stdin.unref()
  return started
}
