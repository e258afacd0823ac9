/** The group of commands that load, mirror or proxy a cluster. */

import type { Command } from 'commander'
import type { Runner } from '../core/cli-context.js'
import { valueFlag } from '../core/flags/flag-builders.js'
import { addBenchmarkCommands } from './benchmark/commands.js'
import type { CheckFlags } from './check/check-load.js'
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

/** Adds `check perf` and `check datascale` to the program. */
function addCheckCommands(program: Command, run: Runner): void {
  const group = program
    .command('check')
    .usage('<command>')
    .description('Check the cluster under load')
    .helpCommand(false)
  const add = (name: string, text: string) =>
    group
      .command(name)
      .usage('[options]')
      .description(text)
      .argument('[words...]')
      .addOption(valueFlag('load', 's|m|l|xl', 'Size of the load', 's'))
      .addOption(
        valueFlag('prefix', 'prefix', 'Prefix of the temporary keys', `/etcdctl-check-${name}/`),
      )
      .option('--auto-compact', 'Afterwards, remove the history of all keys')
      .option('--auto-defrag', 'Afterwards, defragment the endpoints')
  add('perf', 'Write for 60 seconds, and judge throughput and latency').action(
    run<CheckFlags>(async (context, _, flags) =>
      (await import('./check/perf.js')).checkPerf(context, flags),
    ),
  )
  add('datascale', 'Write keys, and print the memory that the first endpoint needs').action(
    run<CheckFlags>(async (context, _, flags) =>
      (await import('./check/datascale.js')).checkDatascale(context, flags),
    ),
  )
}
