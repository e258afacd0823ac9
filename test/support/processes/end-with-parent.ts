/**
 * Kills child processes and removes temporary files when this process ends, for whatever reason.
 *
 * A shell in its own session reads the ids of the running children from a pipe. The pipe closes
 * when this process ends, even after SIGKILL, and the shell kills the children that are left. This
 * works even for children that are paused with SIGSTOP, which could not react to a closed pipe
 * themselves.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { chmodSync, mkdtempSync } from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Each line contains the ids of all running children; only the last line counts. */
const KILL_SCRIPT = 'while read -r line; do pids=$line; done; [ -z "$pids" ] || kill -KILL $pids'
/** Runs twice, because children can create files until they have been killed. */
const REMOVE_SCRIPT = 'read -r line; rm -rf -- "$1"; sleep 1; rm -rf -- "$1"'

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

/** Sets `TMPDIR`, also for children, to a new directory that is removed when this process ends. */
export function useOwnTemporaryDirectory(): void {
  if (process.platform === 'win32') return
  const directory = mkdtempSync(join(tmpdir(), 'conclave-'))
  // A child may run as another user, as PostgreSQL does.
  chmodSync(directory, 0o755)
  startShell(REMOVE_SCRIPT, directory)
  process.env['TMPDIR'] = directory
}

function reportChildren(): void {
  shell ??= startShell(KILL_SCRIPT)
  shell.stdin?.write(`${[...running].join(' ')}\n`)
  if (running.size > 0) return
  shell.stdin?.end()
  shell = undefined
}

function startShell(script: string, ...args: string[]): ChildProcess {
  const started = spawn('sh', ['-c', script, 'sh', ...args], {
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
