/** Runs the program that a user passes to `conclave lock`, `watch`, `up` or `register`. */

import { type ChildProcess, execFile, type SpawnOptions } from 'node:child_process'
import { constants } from 'node:os'
import { join } from 'node:path'
import { spawn } from 'cross-spawn'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { inheritNohup } from '../../core/nohup.js'
import { hasShell } from '../../members/proc/shell.js'
import { Watchdog } from '../../members/proc/watchdog.js'
import { signalGroup } from './command-group.js'
import { mustLeaveTerminal, relayTerminalKeys } from './terminal.js'

/** Signals within this many milliseconds count as one: `npx` repeats the terminal's Ctrl-C. */
export const SAME_SIGNAL_MS = 1_000

/** Time from SIGTERM to SIGKILL for a program that must end, in milliseconds. */
export const STOP_TIMEOUT_MS = 10_000

/** The shell's exit codes for a program that is missing, and for one that cannot be executed. */
const NOT_FOUND = 127
const NOT_EXECUTABLE = 126

/**
 * Runs a command that inherits the standard streams. Resolves with its exit code. On Windows, it may
 * be a batch file, as `npm` is.
 *
 * @param options `detached` gives the process its own group, and `onStart` receives the process.
 * @throws {CliError} if the command cannot be started or is killed by a signal.
 */
export function runChild(
  command: readonly string[],
  env: Readonly<Record<string, string>>,
  options: { readonly detached?: boolean; readonly onStart?: (child: ChildProcess) => void } = {},
): Promise<number> {
  const [program] = command
  const { detached = false, onStart } = options
  return new Promise((resolve, reject) => {
    const child = spawnProgram(command, { detached, env: { ...process.env, ...env } })
    onStart?.(child)
    child.once('error', (error: NodeJS.ErrnoException) => {
      const reason = error.code === 'ENOENT' ? 'executable file not found in $PATH' : error.message
      reject(new CliError(ExitCode.ERROR, `exec: "${program}": ${reason}`))
    })
    child.once('close', (code, killSignal) => {
      if (code === null)
        reject(new CliError(ExitCode.ERROR, `signal: ${SIGNALS[killSignal!] ?? killSignal}`))
      else resolve(code)
    })
  })
}

/**
 * Starts a program with the standard streams of this process. On Windows, it may be a batch file.
 *
 * @returns the process, and its exit code as a shell would report it. If the program cannot be
 *   started, standard error says why.
 */
export function startProgram(
  argv: readonly string[],
  options: SpawnOptions,
): { child: ChildProcess | undefined; exited: Promise<number> } {
  const [file] = argv
  let child: ChildProcess | undefined
  const exited = new Promise<number>((resolve, reject) => {
    child = spawnProgram(argv, options)
      .on('error', reject)
      .once('exit', (code, signal) => resolve(code ?? toExitCode(signal!)))
  }).catch(({ code, message }: NodeJS.ErrnoException) => {
    const reason = code === 'ENOENT' ? 'no such program. Check its name and the PATH.' : message
    process.stderr.write(`conclave: cannot run ${JSON.stringify(file)}: ${reason}\n`)
    return code === 'ENOENT' ? NOT_FOUND : NOT_EXECUTABLE
  })
  return { child, exited }
}

/** Under `nohup`, the program outlasts a hangup, but still gets the terminal's other signals. */
function spawnProgram(argv: readonly string[], options: SpawnOptions): ChildProcess {
  const isMoved = !options.detached && mustLeaveTerminal()
  const child = spawn(...inheritNohup(argv), {
    stdio: 'inherit',
    ...options,
    ...(isMoved && { detached: true }),
  })
  const { pid } = child
  if (isMoved && pid !== undefined) {
    const exited = new AbortController()
    // A signal to the shell's job reaches neither the program nor its children.
    startWatchdog(pid, STOP_TIMEOUT_MS, exited.signal)
    relayTerminalKeys(pid, exited.signal)
    child.once('exit', () => {
      if (child.killed) signalGroup(pid, 'SIGTERM')
      exited.abort()
    })
  }
  return child
}

/** Ends a group if this process ends before `until` aborts. Does nothing without a shell. */
export function startWatchdog(groupId: number, timeoutMs: number, until: AbortSignal): void {
  if (!hasShell()) return
  const watchdog = new Watchdog(groupId, timeoutMs, ({ message }) =>
    process.stderr.write(
      `Warning: could not start the watchdog (${message}). If conclave is killed, end the command yourself.\n`,
    ),
  )
  until.addEventListener('abort', () => watchdog.cancel())
}

/** Returns a shell's exit code for a program that a signal has ended. */
export function toExitCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}

/** Sends a signal to a command. On Windows, kills it and the programs that it has started. */
export function terminate(child: ChildProcess, signal: NodeJS.Signals = 'SIGTERM'): void {
  if (process.platform !== 'win32') return void child.kill(signal)
  // Killing only the interpreter of a batch file would leave its programs running.
  const taskkill = join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32', 'taskkill.exe')
  execFile(taskkill, ['/pid', String(child.pid), '/t', '/f'], () => child.kill())
}

/** Go's names for signals. */
const SIGNALS: Readonly<Record<string, string>> = {
  SIGINT: 'interrupt',
  SIGTERM: 'terminated',
  SIGKILL: 'killed',
  SIGHUP: 'hangup',
}
