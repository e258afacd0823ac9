/** The group of commands that load, mirror or proxy a cluster. */

import type { Command } from 'commander'
import { addBenchmarkCommands } from './benchmark/commands.js'
import { addCheckCommands } from './check/commands.js'
import type { Runner } from './commands/client-commands.js'
import { addMirrorCommand } from './mirror/commands.js'
import { addProxyCommands } from './proxy/commands.js'

/** Adds the commands to the program. Their code loads when they run. */
export function addToolCommands(program: Command, run: Runner): void {
  program.commandsGroup('Tools:')
  addBenchmarkCommands(program, run)
  addCheckCommands(program, run)
  addMirrorCommand(program, run)
  addProxyCommands(program, run)
}
