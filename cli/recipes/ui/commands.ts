/** Name, flags and help text of `conclave ui`. */

import type { Command } from 'commander'
import { GoSyntaxError } from '../../../server/config/go-values.js'
import { prefixFlag, valueFlag } from '../../core/flags/flag-builders.js'
import { parseEndpoints } from '../../core/flags/flag-values.js'
import type { Runner } from '../../etcd/commands/client-commands.js'
import type { UiFlags } from './ui-command.js'

/** The port of the dashboard, unless a flag chooses another. */
export const DEFAULT_UI_PORT = 2390

/** An address to listen on. Port 0 means a free one. */
export interface ListenAddress {
  readonly host: string
  readonly port: number
}

/** Adds the command to the program. Its code loads when it runs. */
export function addUiCommand(program: Command, run: Runner): void {
  const listen = `127.0.0.1:${DEFAULT_UI_PORT}`
  program
    .command('ui')
    .usage('[options]')
    .description('Serve the dashboard')
    .argument('[words...]')
    .addOption(valueFlag('listen', 'host:port', 'Address to listen on', listen, parseListenAddress))
    .option('--read-only', 'Refuse all actions')
    .addOption(prefixFlag())
    .option(
      '--allow-host <names>',
      'Host names under which browsers reach it, besides localhost',
      (text, earlier: string[] = []) => [...earlier, ...parseEndpoints(text)],
    )
    .option('--allow-anonymous', 'Listen beyond loopback although the cluster has no users')
    .action(
      run<UiFlags>(
        async (context, words, flags) =>
          (await import('./ui-command.js')).uiCommand(context, words, flags),
        { skipsPrompt: true },
      ),
    )
}

/** As in etcd's addresses, a missing host means all interfaces. */
function parseListenAddress(text: string): ListenAddress {
  const [, ipv6, name, port] = /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d+)$/i.exec(text) ?? []
  if (port === undefined || Number(port) > 65_535)
    throw new GoSyntaxError(`must be host:port, such as 127.0.0.1:${DEFAULT_UI_PORT}`)
  return { host: ipv6 ?? (name || '0.0.0.0'), port: Number(port) }
}
