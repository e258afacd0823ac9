/** The program after `conclave register --`. */

import type { ChildProcess } from 'node:child_process'
import { STOP_TIMEOUT_MS, startProgram, terminate } from '../../etcd/commands/child.js'
import { signalGroup } from '../../etcd/commands/command-group.js'
import { hasShell } from '../../members/proc/shell.js'
import { Watchdog } from '../../members/proc/watchdog.js'

/**
 * Runs a program. Where there is a shell, the program has its own process group, so that Ctrl-C
 * reaches it only after the drain, and a watchdog stops that group if this process is killed.
 */
export class RegisteredProgram {
  /** Resolves with the exit code, as a shell would report it. */
  readonly exited: Promise<number>
  #child: ChildProcess | undefined
  readonly #watchdog: Watchdog | undefined

  /** @param onError receives the error if the watchdog cannot be started. */
  constructor(argv: readonly string[], onError: (error: Error) => void) {
    const hasGroup = hasShell()
    const { child, exited } = startProgram(argv, { detached: hasGroup })
    const groupId = hasGroup ? child?.pid : undefined
    this.#child = child
    if (groupId !== undefined) this.#watchdog = new Watchdog(groupId, STOP_TIMEOUT_MS, onError)
    this.exited = exited.finally(() => {
      this.#child = undefined
      // A shell script may have left its server behind.
      if (groupId !== undefined) signalGroup(groupId, 'SIGTERM')
      this.#watchdog?.cancel()
    })
  }

  /** Sends a signal, unless the program has ended. On Windows, kills the program. */
  signal(name: NodeJS.Signals): void {
    if (this.#child !== undefined) terminate(this.#child, name)
  }

  /** Sends SIGTERM, and SIGKILL after 10 s. Resolves when the program has ended. */
  async stop(): Promise<void> {
    this.signal('SIGTERM')
    const timer = setTimeout(() => this.signal('SIGKILL'), STOP_TIMEOUT_MS)
    await this.exited
    clearTimeout(timer)
  }
}
