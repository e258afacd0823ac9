/** Names, flags and help texts of `conclave gateway` and `conclave grpc-proxy`. */

import type { Command } from 'commander'
import type { Runner } from '../../core/cli-context.js'
import { countFlag, durationFlag, valueFlag } from '../../core/flags/flag-builders.js'
import { parseEndpoints } from '../../core/flags/flag-values.js'
import type { StartProxy } from './run-proxy.js'

/** Reasons by flag. */
type Reasons = Readonly<Record<string, string>>

const withReason = (reason: string, ...flags: string[]): Reasons =>
  Object.fromEntries(flags.map((flag) => [flag, reason]))

const CREDENTIALS = withReason(
  'each caller logs in itself',
  '--user',
  '--password',
  '--auth-jwt-token',
)
const GATEWAY_IGNORES = {
  ...CREDENTIALS,
  ...withReason(
    'the gateway passes TLS through; see --trusted-ca-file',
    '--cacert',
    '--cert',
    '--key',
    '--insecure-skip-tls-verify',
  ),
}
const GRPC_PROXY_IGNORES: Reasons = {
  '--enable-pprof': "use Node's --cpu-prof",
  '--experimental-enable-grpc-logging': 'messages may contain secrets; --debug logs each method',
  '--experimental-leasing-prefix <prefix>': 'the proxy has no cache',
  '--experimental-serializable-ordering': 'serializable reads may be older after a failover',
  '--grpc-keepalive-min-time <time>': 'there is no minimum interval between pings',
  '--permit-without-stream': 'the proxy pings members only while calls are open',
}

/** Adds both proxies to the program. */
export function addProxyCommands(program: Command, run: Runner): void {
  const add = (
    name: string,
    text: string,
    ignored: Reasons,
    load: () => Promise<StartProxy<never>>,
  ) => {
    const group = program.command(name).usage('<command>').description(text).helpCommand(false)
    const command: Command = group
      .command('start')
      .usage('[options]')
      .description(text)
      .argument('[words...]')
      .addOption(valueFlag('listen-addr', 'host:port', 'Address to listen on', '127.0.0.1:23790'))
    return command.action(
      run(
        async (context) => {
          const { runProxy } = await import('./run-proxy.js')
          return runProxy(context, command, ignored, await load())
        },
        { skipsPrompt: true },
      ),
    )
  }
  add(
    'gateway',
    'Forward TCP connections to the members',
    GATEWAY_IGNORES,
    async () => (await import('./gateway.js')).startGateway,
  )
    .addOption(durationFlag('retry-delay', 'Time for which a failed endpoint is avoided', '1m'))
    .option('--trusted-ca-file <file>', 'Use only endpoints with a certificate of these CAs')
  addGrpcProxyFlags(
    add(
      'grpc-proxy',
      'Forward gRPC calls to the members',
      { ...CREDENTIALS, ...GRPC_PROXY_IGNORES },
      async () => (await import('./grpc-proxy.js')).startGrpcProxy,
    ),
  )
}

function addGrpcProxyFlags(command: Command): void {
  command
    .option('--namespace <prefix>', 'Prefix for all keys')
    .option('--advertise-client-url <url>', 'Address in the member list (default --listen-addr)')
    .option('--resolver-prefix <prefix>', 'List the proxies that are registered under this prefix')
    .addOption(countFlag('resolver-ttl', 'Register this proxy with this TTL in seconds', 0))
    .addOption(durationFlag('endpoints-auto-sync-interval', 'Interval for updating the endpoints'))
    .option('--metrics-addr <url>', 'Another URL for /metrics and /health')
    .addOption(countFlag('max-send-bytes', 'Largest request', 1_572_864, 1, 2 ** 31 - 1))
    .addOption(
      countFlag('max-concurrent-streams', 'Open calls per connection', 10_000, 1, 2 ** 32 - 1),
    )
    .addOption(durationFlag('dial-keepalive-time', 'Interval between pings to members', '10s'))
    .addOption(durationFlag('dial-keepalive-timeout', 'Timeout for a ping to a member', '20s'))
    .addOption(durationFlag('grpc-keepalive-interval', 'Interval between pings to clients', '2h'))
    .addOption(durationFlag('grpc-keepalive-timeout', 'Timeout for a ping to a client', '20s'))
    .option('--cert-file <file>', 'Certificate to serve clients with')
    .option('--key-file <file>', 'Private key of --cert-file')
    .option('--trusted-ca-file <file>', 'Require client certificates of these CAs')
    .option('--client-crl-file <file>', 'Revoked client certificates')
    .option('--auto-tls', 'Serve clients with a self-signed certificate')
    .addOption(countFlag('self-signed-cert-validity', 'Years for which it is valid', 1, 1, 1000))
    .addOption(valueFlag('data-dir', 'path', 'Directory for that certificate', 'default.proxy'))
    .option('--listen-cipher-suites <list>', 'Cipher suites for TLS 1.2', parseEndpoints)
    .option('--tls-min-version <version>', 'TLS1.2 or TLS1.3')
    .option('--tls-max-version <version>', 'TLS1.2 or TLS1.3')
  for (const [flag, reason] of Object.entries(GRPC_PROXY_IGNORES))
    command.option(flag, `No effect: ${reason}`)
}
