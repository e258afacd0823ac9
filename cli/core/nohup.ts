/**
 * Makes `nohup` work for this process and its children.
 *
 * Node.js resets an ignored SIGHUP before any script runs, and again in each child. So this process
 * looks for the other traces of `nohup`, and starts its children through `nohup` again.
 */

import { accessSync, constants, fstatSync, lstatSync, readFileSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { isatty } from 'node:tty'

const NOHUP = '/usr/bin/nohup'
/** The streams that `nohup` takes away from a terminal. That of macOS leaves the input. */
const REDIRECTED_STREAMS = process.platform === 'linux' ? [0, 1, 2] : [1, 2]

let isIgnored = false

/** Ignores SIGHUP from now on, if the process was started with `nohup`. Call it first. */
export function honorNohup(): void {
  isIgnored = process.platform !== 'win32' && findTrace()
  if (!isIgnored) return
  process.on('SIGHUP', () => {})
  // A `conclave` among the children may have no other trace.
  process.env['_'] = NOHUP
}

/** Whether {@link honorNohup} has made this process ignore SIGHUP. */
export function isHangupIgnored(): boolean {
  return isIgnored
}

/** Whether SIGHUP is ignored and no stream is a terminal. A shell's `trap '' HUP` does only the first. */
export function isUnderNohup(): boolean {
  return isIgnored && !REDIRECTED_STREAMS.some(isatty)
}

/** Returns the program and the arguments to spawn, so that a child ignores SIGHUP under `nohup`. */
export function inheritNohup([program = '', ...args]: readonly string[]): [string, string[]] {
  // A program that cannot start must fail as it does without `nohup`.
  const isWrapped = isUnderNohup() && canRun(NOHUP) && canRun(program)
  return isWrapped ? [NOHUP, [program, ...args]] : [program, args]
}

function canRun(program: string): boolean {
  const folders = program.includes('/') ? ['.'] : (process.env['PATH'] ?? '').split(':')
  return folders.some((folder) => {
    try {
      accessSync(resolve(folder, program), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

function findTrace(): boolean {
  // Most shells put the path of the program that they start into `_`.
  if (basename(process.env['_'] ?? '') === 'nohup') return true
  try {
    return (
      // GNU's `nohup` replaces a terminal's input with a file that is open only for writing.
      (lstatSync('/proc/self/fd/0').mode & constants.S_IRUSR) === 0 ||
      hasLeftTerminal() ||
      // SIGHUP is the lowest bit of the signals that the parent ignores, and its children inherit.
      /^SigIgn:.*[13579bdf]$/m.test(readFileSync(`/proc/${process.ppid}/status`, 'latin1'))
    )
  } catch {
    // There is no /proc, or the parent is outside of this container.
    return false
  }
}

/**
 * Whether the process has a terminal, but only files as its streams. A script's background job shows
 * no more of `nohup`. If it has none, outlasting a hangup loses no work.
 */
function hasLeftTerminal(): boolean {
  const terminal = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1)!.split(' ')[4]
  const isFile = (fd: number) => !isatty(fd) && !fstatSync(fd).isFIFO() && !fstatSync(fd).isSocket()
  return terminal !== '0' && [0, 1, 2].every(isFile)
}
