/** `conclave proc`: a process manager with goreman's commands and flags. */

import { CONCLAVE_VERSION } from '../../../server/config/version.js'
import type { Terminal } from '../../core/cli-context.js'
import { toCliError } from '../../core/cli-error.js'
import { loadProcesses } from './load-processes.js'
import { procError } from './proc-error.js'
import { FLAGS, type ProcOptions, readProcOptions } from './proc-options.js'
import { controlProcesses } from './run.js'
import { startProcesses } from './start.js'

const USAGE = `Usage: conclave proc [flags] <command>

Commands:
  check                             Check the Procfile and list its processes
  start [name...]                   Run processes until Ctrl-C
  run start|stop|restart <name...>  Control processes from another terminal
  run stop-all|restart-all          Stop or restart all processes
  run list|status                   List the processes; status marks running ones with *
  run wait [name...]                Wait until processes are ready
  version                           Print the version

Flags:`

/** Runs the command in the arguments after `proc`. Resolves with the exit code. */
export async function procCommand(args: readonly string[], terminal: Terminal): Promise<number> {
  try {
    const options = await readProcOptions(args, terminal.env)
    if (options.words[0] === 'start')
      return await startProcesses(options.words.slice(1), options, terminal)
    for (const line of await runShortCommand(options, terminal.env))
      terminal.stdout.write(`${line}\n`)
    return 0
  } catch (error) {
    const { message, exitCode } = toCliError(error)
    terminal.stderr.write(`conclave: ${message}\n`)
    return exitCode
  }
}

/** Runs a command other than `start`. Returns the lines to print. */
async function runShortCommand(options: ProcOptions, env: NodeJS.ProcessEnv): Promise<string[]> {
  const [command = 'help', ...words] = options.words
  switch (command) {
    case 'check': {
      if (words.length > 0) throw procError(`check takes no arguments: use -f ${words[0]}`)
      const names = (await loadProcesses(options, env)).map(({ name }) => name)
      return [`valid procfile detected (${names.sort().join(', ')})`]
    }
    case 'run':
      return controlProcesses(words, options)
    case 'version':
      return [CONCLAVE_VERSION]
    case 'help':
      return [
        USAGE,
        ...Object.entries(FLAGS).map(
          ([flag, [value, text]]) => `  -${flag.padEnd(15)}${text} (default ${value})`,
        ),
      ]
    default:
      throw procError(`unknown command '${command}'. See 'conclave proc help'.`)
  }
}
