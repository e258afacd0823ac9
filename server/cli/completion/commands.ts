/** `conclave completion` and `conclave options`: the commands that describe the command line. */

import type { Command } from 'commander'
import type { Terminal } from '../cli-context.js'
import { CliError, ExitCode } from '../cli-error.js'

/** Adds the commands to the program. */
export function addHelpCommands(program: Command, { stdout }: Terminal): void {
  program.commandsGroup('Shell:')
  program
    .command('completion')
    .usage('<bash|zsh|fish>')
    .description('Print a script that completes commands, flags and keys')
    .argument('[words...]')
    .action(async (words: string[]) => {
      const shell = words.join(' ')
      const script = (await import('./scripts.js')).SCRIPTS.get(shell)
      if (script === undefined)
        throw new CliError(ExitCode.ERROR, `the shell must be bash, zsh or fish, not '${shell}'`)
      stdout.write(script)
    })
  program
    .command('options')
    .description('List the flags that all client commands accept')
    .action(() => {
      const help = program.createHelp()
      const width = help.longestOptionTermLength(program, help)
      const lines = program.options.map(
        (option) => `  ${option.flags.padEnd(width)}  ${help.optionDescription(option)}\n`,
      )
      stdout.write(lines.join(''))
    })
}
