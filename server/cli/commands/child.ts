/** Runs the command that a user passes to `conclave lock` or `conclave watch`. */

import { type ChildProcess, execFile } from 'node:child_process'
import { join } from 'node:path'
import spawn from 'cross-spawn'
import { CliError, ExitCode } from '../cli-error.js'

/**
 * Runs a command that inherits the standard streams. Resolves with its exit code. On Windows, it may
 * be a batch file, as `npm` is.
 *
 * @param signal sends SIGTERM to the command when it aborts. On Windows, kills it.
 * @throws {CliError} if the command cannot be started or is killed by a signal.
 */
export function runChild(
  command: readonly string[],
  env: Readonly<Record<string, string>>,
  signal?: AbortSignal,
): Promise<number> {
  const [program = '', ...args] = command
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: 'inherit', env: { ...process.env, ...env } })
    const onAbort = () => terminate(child)
    const removeListener = () => signal?.removeEventListener('abort', onAbort)
    signal?.addEventListener('abort', onAbort, { once: true })
    child.once('error', (error: NodeJS.ErrnoException) => {
      removeListener()
      const reason = error.code === 'ENOENT' ? 'executable file not found in $PATH' : error.message
      reject(new CliError(ExitCode.ERROR, `exec: "${program}": ${reason}`))
    })
    child.once('close', (code, killSignal) => {
      removeListener()
      if (code === null)
        reject(new CliError(ExitCode.ERROR, `signal: ${SIGNALS[killSignal!] ?? killSignal}`))
      else resolve(code)
    })
  })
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
