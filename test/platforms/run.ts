/** Runs programs on the platform or runtime under test. */

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll } from '@jest/globals'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { endWithParent } from '../support/processes/end-with-parent.js'

/** The compiled `disk-program.ts`. */
export const DISK_PROGRAM = resolve('dist/test/platforms/disk-program.js')

const root = mkdtempSync(join(tmpdir(), 'platforms-'))
afterAll(() => rmSync(root, { recursive: true, force: true, maxRetries: 5 }))

/** How a program has ended. */
export interface Result {
  /** The exit code, or the signal. */
  readonly status: number | string
  /** Standard output and standard error. */
  readonly output: string
}

/** A running program. */
export interface Running {
  readonly child: ChildProcess
  readonly ended: Promise<Result>
  readOutput(): string
}

/** Creates a directory that is removed after the tests. */
export function createDirectory(): string {
  return mkdtempSync(join(root, 'd'))
}

/** Starts a program. Its streams are files. */
export function start([program, ...args]: readonly string[], options: SpawnOptions = {}): Running {
  const directory = createDirectory()
  const path = join(directory, 'output')
  const [input, output] = [openSync(join(directory, 'input'), 'w+'), openSync(path, 'a')]
  const child = spawn(program!, args, { ...options, stdio: [input, output, output] })
  for (const fd of [input, output]) closeSync(fd)
  endWithParent(child)
  const readOutput = () => readFileSync(path, 'utf8')
  const ended = once(child, 'exit').then(([code, signal]) => ({
    status: code ?? signal,
    output: readOutput(),
  }))
  return { child, ended, readOutput }
}

/** Runs a program to its end. */
export function run(argv: readonly string[], options: SpawnOptions = {}): Promise<Result> {
  return start(argv, options).ended
}

/** Runs a command that starts {@link DISK_PROGRAM}, in a new directory unless `cwd` is set. */
export async function runDiskProgram(
  argv: readonly string[],
  options: SpawnOptions = {},
): Promise<Result> {
  const ports = (await findFreePorts(4)).map(String)
  return run([...argv, '.', ...ports], { cwd: createDirectory(), ...options })
}
