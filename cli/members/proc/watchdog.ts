/**
 * Stops a process group after the manager has ended, even by SIGKILL.
 *
 * The watchdog is a shell that reads a pipe from the manager. The operating system closes the pipe
 * when the manager ends.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { SHELL } from './shell.js'

const SCRIPT = `
trap '' HUP INT TERM
if read -r signalled; then read -r end; else kill -s TERM -- "-$1"; fi
seconds=$2
command -p sleep "$3"
while kill -s 0 -- "-$1"; do
  if [ "$seconds" -le 0 ]; then kill -s KILL -- "-$1"; exit; fi
  command -p sleep 1
  seconds=$((seconds - 1))
done`

/** The watchdog of one process group. */
export class Watchdog {
  readonly #shell: ChildProcess

  /** @param timeoutMs time from SIGTERM to SIGKILL. */
  constructor(groupId: number, timeoutMs: number, onError: (error: Error) => void) {
    // Where `sleep` takes only whole seconds, it fails for the fraction, and SIGKILL comes earlier.
    const [seconds, fraction] = (timeoutMs / 1000).toFixed(3).split('.')
    const args = ['conclave-watchdog', String(groupId), seconds!, `0.${fraction}`]
    this.#shell = spawn(SHELL, ['-c', SCRIPT, ...args], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    }).on('error', onError)
    this.#shell.stdin?.on('error', () => {})
  }

  /** Omits SIGTERM for a group that is stopping: many servers exit at once on a second signal. */
  skipSignal(): void {
    this.#shell.stdin?.write('\n')
  }

  /** Ends the watchdog without a signal to the group. */
  cancel(): void {
    this.#shell.kill('SIGKILL')
  }
}
