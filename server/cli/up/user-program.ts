/** The program after `conclave up --`, and the signals that this process receives on its behalf. */

import type { ChildProcess } from 'node:child_process'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import spawn from 'cross-spawn'
import { terminate } from '../commands/child.js'
import { onShutdownSignals } from '../interruption.js'

/** Signals within this many milliseconds count as one: `npx` repeats the terminal's Ctrl-C. */
const SAME_SIGNAL_MS = 1_000

/** The shell's exit codes for a program that is missing, and for one that cannot be executed. */
const NOT_FOUND = 127
const NOT_EXECUTABLE = 126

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
    const [file = '', ...args] = this.#argv
    return new Promise<number>((resolve, reject) => {
      this.#child = spawn(file, args, { stdio: 'inherit', env: { ...process.env, ...env } })
        .on('error', reject)
        .once('exit', (code, signal) => resolve(code ?? toExitCode(signal!)))
    })
      .catch(({ code, message }: NodeJS.ErrnoException) => {
        const reason = code === 'ENOENT' ? 'no such program. Check its name and the PATH.' : message
        process.stderr.write(`conclave: cannot run ${JSON.stringify(file)}: ${reason}\n`)
        return code === 'ENOENT' ? NOT_FOUND : NOT_EXECUTABLE
      })
      .finally(() => {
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
  return IS_WINDOWS || (name === 'SIGINT' && [0, 1, 2].some(isatty))
}

function toExitCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}
