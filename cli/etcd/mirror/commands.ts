/** Flags and help text of `conclave make-mirror`. */

import type { Command } from 'commander'
import type { Runner } from '../../core/cli-context.js'
import { countFlag } from '../../core/flags/flag-builders.js'
import { createSwitch } from '../../core/flags/flag-values.js'
import type { MirrorFlags } from './make-mirror.js'

/** Adds `make-mirror` to the program. */
export function addMirrorCommand(program: Command, run: Runner): void {
  program
    .command('make-mirror')
    .usage('[options] <destination>')
    .description('Copy keys to another cluster, and keep them up to date')
    .argument('[words...]')
    .option('--prefix <prefix>', 'Copy only the keys with this prefix')
    .addOption(
      countFlag(
        'rev',
        'Copy only the changes from this revision on',
        0,
        0,
        Number.MAX_SAFE_INTEGER,
      ),
    )
    .addOption(countFlag('max-txn-ops', 'Changes in one transaction', 128, 1))
    .option('--dest-prefix <prefix>', 'Replace --prefix with this one')
    .addOption(createSwitch('--no-dest-prefix', 'Remove --prefix from the keys'))
    .option('--dest-cacert <file>', 'CA certificates to verify the destination with')
    .option('--dest-cert <file>', 'Client certificate for the destination')
    .option('--dest-key <file>', 'Private key of --dest-cert')
    .addOption(
      createSwitch('--dest-insecure-transport', 'With =false, use TLS').default(true, 'true'),
    )
    .option('--dest-user <name[:password]>', 'User at the destination')
    .option('--dest-password <password>', 'Password of --dest-user')
    .action(
      run<MirrorFlags>(async (...call) => (await import('./make-mirror.js')).makeMirror(...call)),
    )
}
