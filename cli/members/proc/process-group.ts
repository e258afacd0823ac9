/** One run of a program, with all processes that it starts. */

import { type ChildProcess, spawn } from 'node:child_process'
import type { Writable } from 'node:stream'
import { sleep } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { STOP_AT_END_OF_INPUT } from '../../core/interruption.js'
import { inheritNohup } from '../../core/nohup.js'
import { forwardLines } from './output-lines.js'
import { hasShell, SHELL } from './shell.js'
import { Watchdog } from './watchdog.js'

/** A program to run. */
export interface Program {
  /** Path of the program, and its arguments. */
  readonly argv: readonly string[]
  /** Default: the manager's environment. */
  readonly env?: NodeJS.ProcessEnv
  /** Default: the manager's working directory. */
  readonly cwd?: string
}

/** How a program has ended. */
export interface ProcessExit {
  /** The exit code, or the signal that has ended the program. */
  readonly status: number | NodeJS.Signals
  /** Whether the manager had asked the program to stop. */
  readonly wasRequested: boolean
  /** Whether the manager had to kill the program. */
  readonly wasKilled: boolean
}

/** Options for {@link ProcessGroup}. */
export interface ProcessGroupOptions {
  /** Time from the signal to stop until SIGKILL. */
  readonly stopTimeoutMs: number
  /** The stream that `onLine` writes to. */
  readonly output: Writable
  readonly onLine: (line: string) => void
}

const HAS_GROUPS = process.platform !== 'win32'
const POLL_INTERVAL_MS = 20
/**
 * Time from the start until the earliest signal. A shell loses a signal that arrives just before it
 * starts its command, and a second signal would make many servers exit without cleaning up.
 */
const START_MS = 250
/** The shell's exit code for a program that cannot be started. */
const CANNOT_START = 127
/** Starts the program only once its watchdog exists. One pipe keeps stdout and stderr in order. */
const LAUNCHER = [SHELL, '-c', 'read -r _ && exec "$@" </dev/null 2>&1', 'sh']

/** Formats an exit as `exit code 3` or `SIGKILL`. */
export function describeExit({ status }: ProcessExit): string {
  return typeof status === 'number' ? `exit code ${status}` : status
}

/**
 * Starts a program in its own process group, or on Windows with its own hidden console, so that it
 * does not receive the terminal's Ctrl-C.
 *
 * Without a shell, the program must be `conclave server`. It stops when its input ends, which takes
 * the place of the watchdog, and of signals on Windows.
 */
export class ProcessGroup {
  /** Resolves when the whole group has ended and its output has been read. */
  readonly ended: Promise<ProcessExit>
  readonly #child: ChildProcess
  readonly #watchdog: Watchdog | undefined
  readonly #stopTimeoutMs: number
  readonly #startedAtMs: number
  #stopTimer: NodeJS.Timeout | undefined
  #wasKilled = false

  constructor({ argv, env, cwd }: Program, { stopTimeoutMs, output, onLine }: ProcessGroupOptions) {
    const usesShell = hasShell()
    const [file, args] = inheritNohup(usesShell ? [...LAUNCHER, ...argv] : argv)
    const onError = (error: Error) => {
      onLine(`cannot start: ${error.message}`)
      this.kill()
    }
    this.#stopTimeoutMs = stopTimeoutMs
    this.#child = spawn(file, args, {
      env: usesShell ? env : { ...(env ?? process.env), [STOP_AT_END_OF_INPUT]: '1' },
      cwd,
      detached: HAS_GROUPS,
      windowsHide: true,
    }).on('error', onError)
    if (usesShell && this.id !== undefined)
      this.#watchdog = new Watchdog(this.id, stopTimeoutMs, onError)
    this.#child.stdin?.on('error', () => {})
    if (usesShell) this.#child.stdin?.end('\n')
    for (const stream of [this.#child.stdout, this.#child.stderr])
      if (stream) forwardLines(stream, output, onLine)
    this.#startedAtMs = performance.now()
    this.ended = this.#waitForEnd()
  }

  /** ID of the group and of its first process. Undefined if the program could not be started. */
  get id(): number | undefined {
    return this.#child.pid
  }

  /** Time since the start. */
  get uptimeMs(): number {
    return performance.now() - this.#startedAtMs
  }

  /** Sends a signal to the group, and SIGKILL after the timeout. Later calls do nothing. */
  stop(signal: NodeJS.Signals): void {
    if (this.#stopTimer !== undefined) return
    const send = () => {
      if (HAS_GROUPS) this.#signal(signal)
      else this.#child.stdin?.end()
      this.#watchdog?.skipSignal()
      this.#stopTimer = setTimeout(() => this.kill(), this.#stopTimeoutMs)
    }
    const delayMs = START_MS - this.uptimeMs
    if (delayMs > 0) this.#stopTimer = setTimeout(send, delayMs)
    else send()
  }

  /** Kills the group. */
  kill(): void {
    this.#wasKilled = true
    this.#signal('SIGKILL')
    // A process that has left the group may keep the pipe open.
    this.#child.stdout?.destroy()
  }

  async #waitForEnd(): Promise<ProcessExit> {
    const status = await new Promise<ProcessExit['status']>((resolve) =>
      this.#child.once('close', (code, signal) =>
        resolve(signal ?? (code! < 0 ? CANNOT_START : code!)),
      ),
    )
    const exit = { status, wasRequested: this.#stopTimer !== undefined, wasKilled: this.#wasKilled }
    // The program may have left processes in the background.
    this.stop('SIGTERM')
    while (!this.#wasKilled && this.#signal(0)) await sleep(nodeClock, POLL_INTERVAL_MS)
    clearTimeout(this.#stopTimer)
    this.#watchdog?.cancel()
    return exit
  }

  /** Returns whether the group exists. */
  #signal(signal: NodeJS.Signals | 0): boolean {
    if (this.id === undefined) return false
    try {
      return HAS_GROUPS ? process.kill(-this.id, signal) : this.#child.kill(signal)
    } catch {
      return false
    }
  }
}
