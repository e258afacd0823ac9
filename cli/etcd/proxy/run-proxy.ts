/** Runs either proxy: finds and checks the endpoints, starts it, and stops it on a signal. */

import { type Command, Option } from 'commander'
import { parseAddress } from '../../../client/host/grpc/address.js'
import { type Log, type LogFields, toLog } from '../../../client/host/log.js'
import { notifyReady } from '../../../server/host/process/systemd.js'
import { checkNoLoop } from '../../../server/proxy/host/own-address.js'
import type { CliContext } from '../../core/cli-context.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { findEndpoints } from '../../core/connection/find-endpoints.js'
import type { GlobalOptions } from '../../core/flags/global-options.js'
import { createInterruptSignal, waitForAnyAbort } from '../../core/interruption.js'

/** The flags of both proxies. */
export interface ProxyFlags extends GlobalOptions {
  readonly listenAddr: string
  readonly trustedCaFile?: string
}

/** Registers a function to run when the proxy stops or fails to start. The last runs first. */
export type OnStop = (stop: () => unknown) => void

/** Starts a proxy. Resolves with the address on which it listens. */
export type StartProxy<Flags> = (flags: Flags, log: Log, onStop: OnStop) => Promise<string>

/**
 * Runs a proxy until SIGINT or SIGTERM. Returns the exit code.
 *
 * @param ignored for each flag without effect, the reason.
 */
export async function runProxy(
  context: CliContext,
  command: Command,
  ignored: Readonly<Record<string, string>>,
  start: StartProxy<never>,
): Promise<number> {
  const log = createProxyLog(context)
  for (const [flag, reason] of Object.entries(ignored)) {
    const option = new Option(flag)
    if (command.optsWithGlobals()[option.attributeName()])
      log.warn(`${option.long} has no effect: ${reason}`)
  }
  const finished = new AbortController()
  const interrupted = createInterruptSignal(finished.signal)
  const stops: (() => unknown)[] = []
  try {
    const flags = await resolveFlags(command)
    const address = await start(flags as never, log, (stop) => stops.unshift(stop))
    log.info('ready to proxy client requests', { address, endpoints: flags.endpoints })
    void notifyReady(context.terminal.env, log)
    await waitForAnyAbort(interrupted)
    return ExitCode.SUCCESS
  } catch (error) {
    throw new CliError(ExitCode.ERROR, withFlagNames((error as Error).message))
  } finally {
    finished.abort()
    for (const stop of stops) await stop()
  }
}

async function resolveFlags(command: Command): Promise<ProxyFlags> {
  if (command.args.length > 0) throw new Error('start takes no arguments: use --endpoints')
  const flags = command.optsWithGlobals<ProxyFlags>()
  // Unlike the client commands, proxies use only the SRV records for TLS by default.
  const isDefault = command.getOptionValueSourceWithGlobals('insecureDiscovery') === 'default'
  const endpoints = await findEndpoints(isDefault ? { ...flags, insecureDiscovery: false } : flags)
  if (endpoints.length === 0) throw new Error('no endpoints found: set --endpoints')
  const listenAddr = withListenHost(flags.listenAddr)
  if (parseAddress(listenAddr).secure)
    throw new Error(`--listen-addr must be host:port, not ${listenAddr}`)
  await checkNoLoop(listenAddr, endpoints)
  return { ...flags, endpoints, listenAddr }
}

/** In an address to listen on, a missing host means all interfaces. */
export function withListenHost(address: string): string {
  return address.replace(/^(https?:\/\/)?(?=:\d)/, (scheme) => `${scheme}0.0.0.0`)
}

/** Replaces the names of server options, such as `certFile`, with those of their flags. */
function withFlagNames(message: string): string {
  return message
    .replace('`cipherSuites`', '`listenCipherSuites`')
    .replace(
      /`([a-z]\w+)`/g,
      (_, name: string) => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`,
    )
}

function createProxyLog(context: CliContext): Log {
  const write = (level: string) => (msg: string, fields?: LogFields) => {
    const time = new Date().toISOString()
    context.printError([JSON.stringify({ level, time, ts: time, msg, ...fields })])
  }
  const debug = context.options.debug ? write('debug') : () => {}
  return toLog({ debug, info: write('info'), warn: write('warn'), error: write('error') })
}
