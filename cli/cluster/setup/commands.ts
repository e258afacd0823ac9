/** Names, flags and help texts of the commands that set up a secured cluster. */

import type { Command } from 'commander'
import type { Runner } from '../../core/cli-context.js'
import { countFlag, listFlag, prefixFlag, valueFlag } from '../../core/flags/flag-builders.js'
import type { CredentialsFlags } from './credentials.js'
import { DEFAULT_FOLDER } from './default-folder.js'
import type { InitFlags } from './init.js'
import type { RenewFlags } from './renew.js'

const OFFLINE = { skipsPrompt: true }

/** Adds the commands to the program. Their code loads when they run. */
export function addSetupCommands(program: Command, run: Runner): void {
  const add = (parent: Command, name: string, usage: string, text: string) =>
    parent
      .command(name)
      .usage(usage)
      .description(text)
      .argument('[words...]')
      .addOption(valueFlag('dir', 'path', "The cluster's folder", DEFAULT_FOLDER))
      .addOption(countFlag('days', 'Days for which new certificates are valid', 365, 1, 3_650))

  program.commandsGroup('Setup:')
  add(program, 'init', '--hosts <a,b,c> --for <platform>', 'Write the files of a secured cluster')
    .addOption(listFlag('hosts', 'a,b,c', 'Machines of the members; on Kubernetes, optional nodes'))
    .option('--for <platform>', 'systemd, compose or kubernetes')
    .option('--image <name>', 'Image of the members, for compose and kubernetes')
    .option('--namespace <name>', 'Namespace of the members, for kubernetes (default conclave)')
    .option('--add <host>', 'Add the files of one more member to an existing folder')
    .action(run<InitFlags>(async (...call) => (await import('./init.js')).init(...call), OFFLINE))

  const credentials = add(
    program,
    'credentials',
    '[options] <service>',
    'Create the user, role and variables of a service',
  )
    .addOption(listFlag('queue', 'names', 'Allow these queues'))
    .addOption(listFlag('topic', 'names', 'Allow these topics'))
    .addOption(listFlag('shared', 'names', 'Allow these names in calls with { shared: true }'))
    .option('--shared-jobs', 'Allow all jobs with { shared: true }')
    .addOption(listFlag('read', 'prefixes', 'Allow reading the keys with these prefixes'))
    .addOption(listFlag('write', 'prefixes', 'Allow reading and writing them'))
    .option('--viewer', 'Allow reading the keys of all services, and nothing else')
    .option('--revoke', 'Take away what the other options name; without any, delete the user')
    .addOption(prefixFlag())
    .option('--mount-path <path>', "Where the service's machine will have the files")
  credentials.action(
    run<CredentialsFlags>(
      async (context, words, flags) =>
        (await import('./credentials.js')).credentials(
          context,
          words,
          flags,
          (name) => credentials.getOptionValueSourceWithGlobals(name) === 'cli',
        ),
      OFFLINE,
    ),
  )

  const certs = program
    .command('certs')
    .usage('<command>')
    .description('Manage the certificates that init has created')
    .helpCommand(false)
  add(certs, 'renew', '[options]', 'Renew all certificates, and keep their keys').action(
    run<RenewFlags>(async (...call) => (await import('./renew.js')).renew(...call), OFFLINE),
  )
}
