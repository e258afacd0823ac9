/** The program after `conclave up --`, and the signals that this process receives on its behalf. */

import type { ChildProcess } from 'node:child_process'
import { isatty } from 'node:tty'
import { onShutdownSignals } from '../../core/interruption.js'
import { SAME_SIGNAL_MS, startProgram, terminate, toExitCode } from '../../etcd/commands/child.js'
import { mustLeaveTerminal } from '../../etcd/commands/terminal.js'

const IS_WINDOWS = process.platform === 'win32'

/**
 * Handles the signals of this process from its creation on. The first one goes to the program,
 * which can take its time to close. A later one kills the program.
 */
export class UserProgram {
  readonly #argv: readonly string[]
  readonly #interrupted = new AbortController()
  #child: ChildProcess | undefined
  #firstSignal: { readonly name: NodeJS.Signals; readonly atMs: number } | undefined

  constructor(argv: readonly string[]) {
    this.#argv = argv
    onShutdownSignals((name) => this.#onSignal(name))
  }

  /** Aborts at the first signal. */
  get interrupted(): AbortSignal {
    return this.#interrupted.signal
  }

  /** The exit code if the program has never been started. */
  get exitCodeWithoutRun(): number {
    return this.#firstSignal === undefined ? 1 : toExitCode(this.#firstSignal.name)
  }

  /**
   * Runs the program with the standard streams of this process. On Windows, it may be a batch file.
   * Resolves with its exit code as a shell would report it.
   */
  run(env: Readonly<Record<string, string>>): Promise<number> {
    const { child, exited } = startProgram(this.#argv, { env: { ...process.env, ...env } })
    this.#child = child
    return exited.finally(() => {
      this.#child = undefined
    })
  }

  #onSignal(name: NodeJS.Signals): void {
    const child = this.#child
    if (this.#firstSignal === undefined) {
      this.#firstSignal = { name, atMs: performance.now() }
      this.#interrupted.abort()
      if (!isFromTerminal(name)) child?.kill(name)
    } else if (performance.now() - this.#firstSignal.atMs >= SAME_SIGNAL_MS) {
      // The members stop by themselves when this process is gone.
      if (child === undefined) process.exit(toExitCode(name))
      terminate(child, 'SIGKILL')
    }
  }
}

/** Whether the program has received the signal too. Many programs exit at once on a second one. */
function isFromTerminal(name: NodeJS.Signals): boolean {
  return IS_WINDOWS || (name === 'SIGINT' && ([0, 1, 2].some(isatty) || mustLeaveTerminal()))
}
