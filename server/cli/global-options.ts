/** The flags that all client commands accept. */

import { type Command, Option } from 'commander'
import {
  createFlagParser,
  createSwitch,
  parseEndpoints,
  parsePositiveDurationMs,
} from './flag-values.js'

/** The parsed flags. Times are in milliseconds. */
export interface GlobalOptions {
  readonly endpoints: readonly string[]
  readonly writeOut: string
  readonly hex?: boolean
  readonly dialTimeout: number
  readonly commandTimeout: number
  readonly keepaliveTime?: number
  readonly keepaliveTimeout?: number
  readonly cacert?: string
  readonly cert?: string
  readonly key?: string
  readonly insecureTransport?: boolean
  readonly insecureSkipTlsVerify?: boolean
  readonly user?: string
  readonly password?: string
  readonly authJwtToken?: string
}

const ENDPOINTS = '127.0.0.1:2379'
const DIAL_TIMEOUT_MS = 2_000
const COMMAND_TIMEOUT_MS = 5_000

/** Adds the flags to the program. Each is also read from `ETCDCTL_<FLAG>`, unless that is empty. */
export function addGlobalOptions(program: Command, env: NodeJS.ProcessEnv = {}): void {
  const duration = (name: string) => createFlagParser(name, parsePositiveDurationMs)
  const options = [
    new Option('--endpoints <list>', 'Comma-separated client URLs of members')
      .argParser(parseEndpoints)
      .default([ENDPOINTS], ENDPOINTS),
    new Option('-w, --write-out <format>', 'Output format: simple, fields, json or table').default(
      'simple',
      'simple',
    ),
    createSwitch('--hex', 'Print keys and values as \\xNN'),
    new Option('--dial-timeout <time>', 'Timeout for connecting')
      .argParser(duration('dial-timeout'))
      .default(DIAL_TIMEOUT_MS, '2s'),
    new Option('--command-timeout <time>', 'Timeout for the command')
      .argParser(duration('command-timeout'))
      .default(COMMAND_TIMEOUT_MS, '5s'),
    new Option(
      '--keepalive-time <time>',
      'Interval between keep-alive pings (default 10s)',
    ).argParser(duration('keepalive-time')),
    new Option(
      '--keepalive-timeout <time>',
      'Timeout for a keep-alive ping (default 5s)',
    ).argParser(duration('keepalive-timeout')),
    new Option('--cacert <file>', 'CA certificates to verify servers with'),
    new Option('--cert <file>', 'Client certificate'),
    new Option('--key <file>', 'Private key of the client certificate'),
    createSwitch(
      '--insecure-transport',
      'With =false, use TLS for endpoints without a scheme',
    ).default(true, 'true'),
    createSwitch('--insecure-skip-tls-verify', 'Use TLS, but accept any server certificate'),
    new Option('--user <name[:password]>', 'User to log in as; prompts for a missing password'),
    new Option('--password <password>', 'Password of --user, whose name may then contain colons'),
    new Option('--auth-jwt-token <token>', 'Token to send instead of logging in'),
  ]
  for (const option of options) {
    const variable = `ETCDCTL_${option.name().replaceAll('-', '_').toUpperCase()}`
    if (trimCarriageReturn(env[variable] ?? '') !== '') option.env(variable)
    const parse = option.parseArg ?? String
    program.addOption(option.argParser((text) => parse(trimCarriageReturn(text), undefined)))
  }
}

/** Removes the character that a script or env file with CRLF line breaks leaves after a value. */
function trimCarriageReturn(text: string): string {
  return text.replace(/\r$/, '')
}
