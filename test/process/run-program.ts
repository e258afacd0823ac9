/** Runs compiled programs from this repository. */

import { spawn } from 'node:child_process'
import { endWithParent } from '../support/processes/end-with-parent.js'

/** Output and exit code of a program. */
export interface ProgramResult {
  readonly stdout: string
  readonly stderr: string
  /** Exit code; null after a signal. */
  readonly code: number | null
}

/**
 * Runs a program with Node and waits until it exits.
 *
 * @param program path in the repository, such as `dist/examples/main.js`.
 */
export async function runProgram(
  program: string,
  args: readonly string[] = [],
  env: NodeJS.ProcessEnv = {},
): Promise<ProgramResult> {
  const child = spawn(process.execPath, [program, ...args], { env: { ...process.env, ...env } })
  endWithParent(child)
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text) => {
    stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text) => {
    stderr += text
  })
  const code = await new Promise<number | null>((done) => child.once('close', done))
  return { stdout, stderr, code }
}
