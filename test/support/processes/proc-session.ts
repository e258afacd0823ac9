/** Runs a process manager for a test, in a temporary directory and on a free control port. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { procCommand } from '../../../cli/members/proc/proc-command.js'
import { runCommand } from '../../../cli/run-command.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { cleanups } from '../cleanups.js'
import type { CommandResult } from '../tools/command-run.js'
import { endWithParent } from './end-with-parent.js'
import { COMMAND, waitFor } from './process-cluster.js'

/** Creates a directory with these files, and the functions that run commands on it. */
export async function createProcSession(files: Readonly<Record<string, string | Buffer>>) {
  const directory = await mkdtemp(join(tmpdir(), 'conclave-proc-'))
  cleanups.push(() => rm(directory, { recursive: true }))
  for (const [name, contents] of Object.entries(files))
    await writeFile(join(directory, name), contents, { mode: 0o755 })
  const [port] = await findFreePorts(1)
  const env = { GOREMAN_RPC_PORT: String(port), PATH: process.env['PATH'] }

  /** Runs a `conclave` command in this process. */
  async function capture(command: typeof runCommand, args: string[]): Promise<CommandResult> {
    const [stdout, stderr] = [new PassThrough(), new PassThrough()]
    const code = await command(args, { stdin: Readable.from([]), stdout, stderr, env })
    return { code, stdout: await text(stdout.end()), stderr: await text(stderr.end()) }
  }

  /** Starts a `conclave` command as a process. */
  function start(line: string, variables: NodeJS.ProcessEnv = {}) {
    const options = { cwd: directory, env: { ...env, ...variables } }
    const child = spawn(process.execPath, [COMMAND, ...line.split(' ')], options)
    endWithParent(child)
    const output = { stdout: '', stderr: '' }
    for (const name of ['stdout', 'stderr'] as const)
      child[name].setEncoding('utf8').on('data', (chunk) => {
        output[name] += chunk
      })
    const ended = once(child, 'close').then(([code]): CommandResult => ({ ...output, code }))
    const end = (signal: NodeJS.Signals) => {
      child.kill(signal)
      return ended
    }
    cleanups.push(() => end('SIGTERM'))
    const waitForOutput = async (pattern: RegExp) => {
      const match = () => pattern.exec(output.stdout + output.stderr)
      await waitFor(`the output ${pattern}`, () => match() !== null)
      return match()!
    }
    return { child, ended, end, waitForOutput }
  }

  const proc = (line: string) => capture(procCommand, ['-basedir', directory, ...line.split(' ')])
  const conclave = (...args: string[]) => capture(runCommand, args)
  return { directory, port: port!, conclave, proc, start }
}
