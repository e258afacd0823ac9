/** Names, flags and help texts of etcdutl's `hashkv` and `migrate`, which need no running member. */

import type { Command } from 'commander'
import { parseCount } from '../../../server/config/go-values.js'
import type { Runner } from '../../core/cli-context.js'
import { createLockTimeout } from '../../core/flags/flag-builders.js'
import { createFlagParser } from '../../core/flags/flag-values.js'
import type { HashKvFlags } from './hashkv.js'
import type { MigrateFlags } from './migrate.js'

const OFFLINE = { skipsPrompt: true }

/** Adds the commands to the program. Their code is loaded when they run. */
export function addOfflineCommands(program: Command, run: Runner): void {
  program.commandsGroup('Backup:')
  program
    .command('hashkv')
    .usage('[options] <file>')
    .description('Hash the keys and history in a snapshot or data directory')
    .argument('[words...]')
    .option('--rev <n>', 'Hash up to this revision', createFlagParser('rev', parseCount))
    .addOption(createLockTimeout())
    .action(
      run<HashKvFlags>(async (...call) => (await import('./hashkv.js')).hashKv(...call), OFFLINE),
    )
  program
    .command('migrate')
    .usage('[options]')
    .description('No effect: the data format does not depend on the etcd version')
    .argument('[words...]')
    .option('--data-dir <path>', 'Data directory of a member')
    .option('--target-version <X.Y>', 'etcd version, 3.5 or later')
    .option('--force', 'No effect')
    .addOption(createLockTimeout().hideHelp())
    .action(
      run<MigrateFlags>(
        async (...call) => (await import('./migrate.js')).migrate(...call),
        OFFLINE,
      ),
    )
}
