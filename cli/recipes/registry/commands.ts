/** Names, flags and help texts of `conclave register` and `conclave services export`. */

import type { EventEmitter } from 'node:events'
import { type Command, Option } from 'commander'
import { GoSyntaxError } from '../../../server/config/go-values.js'
import type { Runner } from '../../core/cli-context.js'
import { badArguments } from '../../core/cli-error.js'
import { countFlag, durationFlag, prefixFlag, valueFlag } from '../../core/flags/flag-builders.js'
import { createFlagParser } from '../../core/flags/flag-values.js'
import type { RegisterFlags } from './register-command.js'

/** The flags of `services export`. Durations are in milliseconds. */
export interface ExportFlags {
  readonly prefix: string
  readonly coredns?: string
  readonly corednsPath: string
  /** In seconds. */
  readonly corednsTtl: number
  readonly traefik?: boolean
  readonly traefikRootKey: string
  readonly prometheus?: string
  readonly protect?: number | undefined
}

const DAY_SECONDS = 86_400

/** Adds `register` to the program. Its code loads when it runs. */
export function addRegisterCommand(program: Command, run: Runner): void {
  program
    .command('register')
    .usage('[options] --service=name --port=n [-- <command...>]')
    .description('Run a program, and keep it in the registry while it is healthy')
    .argument('[words...]')
    .option('--service <name>', 'Name of the service')
    .addOption(countFlag('port', 'Port that clients connect to', 1, 1, 65_535).default(undefined))
    .option(
      '--address <host>',
      'Address that clients connect to (default: the route to the cluster)',
    )
    .option('--instance <name>', 'Name of the instance (default <host name>-<pid>-<random>)')
    .option('--service-version <text>', 'Version of the program')
    .addOption(valueFlag('protocol', 'name', 'Such as http, https, grpc or tcp', 'http'))
    .addOption(valueFlag('weight', 'n', 'Relative share of the requests', '1', parseWeight))
    .addOption(
      new Option('--metadata <name=value>', 'Entry of the metadata; can be repeated').argParser(
        (text, earlier?: object) => ({
          ...earlier,
          ...createFlagParser('metadata', parseEntry)(text),
        }),
      ),
    )
    .addOption(countFlag('ttl', 'Lease TTL in seconds', 10, 1, DAY_SECONDS))
    .option('--health-path <url-path>', 'Check with a GET request, not with a TCP connection')
    .addOption(durationFlag('health-interval', 'Pause between checks', '2s'))
    .addOption(durationFlag('health-timeout', 'Time limit for a check', '1s'))
    .addOption(durationFlag('drain', 'Time for clients to notice a shutdown', '5s'))
    .addOption(prefixFlag())
    .action(
      run<RegisterFlags>(async (...call) =>
        (await import('./register-command.js')).registerCommand(...call),
      ),
    )
  rejectVersionFlag(program)
}

/** Adds the flags of the exporter to the command `services`. */
export function addExportFlags(services: Command): void {
  services
    .optionsGroup('Options of export:')
    .option('--coredns <zone>', "Write records for CoreDNS's etcd plugin, as <service>.<zone>")
    .addOption(valueFlag('coredns-path', 'prefix', 'The path in the Corefile', '/skydns'))
    .addOption(countFlag('coredns-ttl', 'TTL of the records in seconds', 5, 1, DAY_SECONDS))
    .option('--traefik', "Write services for Traefik's etcd provider, as <service>@etcd")
    .addOption(valueFlag('traefik-root-key', 'prefix', "The provider's rootKey", 'traefik'))
    .option('--prometheus <file>', "Write a .json file for Prometheus's file_sd_configs")
    .addOption(
      durationFlag(
        'protect',
        'Time to keep vanished instances as a last resort (default: 1h for HTTP and gRPC, otherwise 1m)',
      ).default(undefined),
    )
}

/** Whether a flag names a format to export. */
export function hasExportTarget({ coredns, traefik, prometheus }: ExportFlags): boolean {
  return (coredns ?? traefik ?? prometheus) !== undefined
}

/** The global `--version` would end `register` with exit code 0, without running the program. */
function rejectVersionFlag(program: Command): void {
  const parser = program as Command & EventEmitter & { readonly rawArgs: readonly string[] }
  parser.prependListener('option:version', () => {
    if (parser.rawArgs.some((word) => /^--service(=|$)/.test(word)))
      throw badArguments("pass the program's version as --service-version, not --version")
  })
}

function parseWeight(text: string): number {
  if (!/^\d+(\.\d+)?$/.test(text)) throw new GoSyntaxError('must be a number such as 2 or 0.5')
  return Number(text)
}

function parseEntry(text: string): Record<string, string> {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? []
  if (name === undefined) throw new GoSyntaxError('must be name=value, such as zone=a')
  return { [name]: value! }
}
