/** Runs programs on the platform or runtime under test. */

import { type SpawnOptions, spawn } from 'node:child_process'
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

/** Creates a directory that is removed after the tests. */
export function createDirectory(): string {
  return mkdtempSync(join(root, 'd'))
}

/** Runs a program to its end. */
export async function run(
  [program, ...args]: readonly string[],
  options: SpawnOptions = {},
): Promise<Result> {
  const path = join(createDirectory(), 'output')
  const output = openSync(path, 'a')
  const child = spawn(program!, args, { ...options, stdio: ['ignore', output, output] })
  closeSync(output)
  endWithParent(child)
  const [code, signal] = await once(child, 'exit')
  return { status: code ?? signal, output: readFileSync(path, 'utf8') }
}

/** Runs a command that starts {@link DISK_PROGRAM}, in a new directory unless `cwd` is set. */
export async function runDiskProgram(
  argv: readonly string[],
  options: SpawnOptions = {},
): Promise<Result> {
  const ports = (await findFreePorts(4)).map(String)
  return run([...argv, '.', ...ports], { cwd: createDirectory(), ...options })
}
