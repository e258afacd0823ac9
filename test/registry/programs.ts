/** Starts the processes of these tests, and ends them after each test. */

import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cleanups } from '../support/cleanups.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { getChildEnvironment } from '../support/processes/environment.js'
import { COMMAND, waitFor } from '../support/processes/process-cluster.js'

/** A running process. */
export class Program {
  /** Standard output and standard error so far. */
  output = ''
  /** Resolves with the exit code once the process, and all that share its output, have ended. */
  readonly ended: Promise<number | null>
  readonly #child

  constructor([file, ...args]: readonly string[], env: NodeJS.ProcessEnv = {}) {
    const child = spawn(file!, args, { env: { ...getChildEnvironment(), ...env } })
    endWithParent(child)
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => (this.output += text))
    this.#child = child
    this.ended = new Promise((resolve) => child.once('close', resolve))
    cleanups.push(() => this.end('SIGKILL'))
  }

  get pid(): number {
    return this.#child.pid!
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name)
  }

  /** Sends a signal, and resolves like {@link ended}. */
  end(name: NodeJS.Signals): Promise<number | null> {
    this.signal(name)
    return this.ended
  }

  /** Waits until the output contains a text. */
  async waitForOutput(text: string): Promise<void> {
    await waitFor(`'${text}'`, () => this.output.includes(text)).catch(({ message }) => {
      throw new Error(`${message} in: ${this.output}`)
    })
  }
}

/** Starts `conclave` with the words of `line`, followed by `more`. */
export function startConclave(line: string, env: NodeJS.ProcessEnv, ...more: string[]): Program {
  return new Program([process.execPath, COMMAND, ...line.split(' '), ...more], env)
}

/** Creates a folder that is removed after the test. */
export function createFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-registry-'))
  cleanups.push(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}
