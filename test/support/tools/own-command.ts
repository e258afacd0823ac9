/** Runs the `conclave` command in the test's process, which saves half a second per command. */

import { PassThrough, Readable, Writable } from 'node:stream'
import { runCommand } from '../../../cli/run-command.js'
import { COMMAND } from '../processes/process-cluster.js'
import { type CommandResult, type RunOptions, run, type Tool } from './command-run.js'

/** The `conclave` command as a process. */
export const conclave: Tool = { program: process.execPath, first: [COMMAND] }

/** Words of the commands that use signals, child processes or the output of their process. */
const NEED_PROCESS = ['server', 'proc', 'up', 'watch', 'lock', 'elect', '--debug']

/** Creates a terminal that records its output. */
export function createTerminal() {
  const output = { stdout: '', stderr: '' }
  const record = (name: keyof typeof output) =>
    new Writable({
      write(part, _, done) {
        output[name] += part
        done()
      },
    })
  return {
    output,
    terminal: {
      stdin: Readable.from([]),
      stdout: record('stdout'),
      stderr: record('stderr'),
      env: {},
    },
  }
}

/** Runs the `conclave` command in this process. It sees only the variables in `env`. */
export async function runInProcess(
  args: readonly string[],
  { stdin = '', env = {} }: RunOptions = {},
): Promise<CommandResult> {
  const { output, terminal } = createTerminal()
  const code = await runCommand(args, { ...terminal, stdin: new PassThrough().end(stdin), env })
  return { ...output, code }
}

/** Same as `run`, but starts no process for a command of `conclave` that needs none. */
export function runQuickly(
  tool: Tool,
  args: readonly string[],
  options?: RunOptions,
): Promise<CommandResult> {
  const needsProcess = tool !== conclave || args.some((word) => NEED_PROCESS.includes(word))
  return needsProcess ? run(tool, args, options) : runInProcess(args, options)
}
