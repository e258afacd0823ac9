/** `conclave server`: runs a member until a signal arrives or the member fails. */

import { sleep } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { Log } from '../../../client/host/log.js'
import { allowBlockingWrites } from '../../../server/host/disk/node.js'
import { createLog } from '../../../server/host/log/log-pino.js'
import { notifyReady } from '../../../server/host/process/systemd.js'
import { MemberRemoved } from '../../../server/member/membership/removals.js'
import { type Server, startServer } from '../../../server/start-server.js'
import { createShutdownSignal, waitForAnyAbort } from '../../core/interruption.js'
import { toFlagNames } from './server-flags.js'
import { formatHelp, formatVersion } from './server-help.js'
import { CommandLineError, loadServerCommand, type ServerCommand } from './server-options.js'

/** The process exits after this time even if the member has not stopped. */
const STOP_TIMEOUT_MS = 8_000

/** Like the program `etcd`, the command also runs these proxies. */
const PROXIES = ['gateway', 'grpc-proxy']

/**
 * Runs the member, or the proxy that the first argument names.
 *
 * @returns the exit code: 0 after a signal, or if the member has been removed from its cluster; 2
 *   for a flag that cannot be parsed; 1 for any other error.
 */
export async function serverCommand(args: readonly string[]): Promise<number> {
  if (PROXIES.includes(args[0] ?? '')) {
    const { runCommand } = await import('../../run-command.js')
    return runCommand(args, process)
  }
  let command: ServerCommand
  try {
    command = await loadServerCommand(args, process.env)
  } catch (error) {
    if (!(error instanceof CommandLineError)) throw error
    process.stderr.write(`conclave: ${error.message}\n`)
    return error.exitCode
  }
  if (command.wantsHelp || command.wantsVersion) {
    process.stdout.write(command.wantsHelp ? formatHelp() : formatVersion())
    return 0
  }
  const { storage, warnings } = command
  // etcd's default. An embedded server has no gateway unless its program asks for one.
  const options = { enableGrpcGateway: true, ...command.options }
  const shutdown = createShutdownSignal()
  // Until the server has started, a signal ends the process immediately: it may be waiting for
  // another process to release the data directory, and exiting is as safe as a crash.
  const exit = () => process.exit(0)
  try {
    const log = openLog(command)
    for (const warning of warnings) log.warn(warning)
    shutdown.addEventListener('abort', () =>
      log.info('received signal; shutting down', { signal: (shutdown.reason as Error).message }),
    )
    shutdown.addEventListener('abort', exit)
    allowBlockingWrites()
    const server = await startServer({ ...options, storage, log, lockWaitMs: Infinity })
    shutdown.removeEventListener('abort', exit)
    // As in etcd, a member is ready once its cluster has a leader. `server.failed` reports errors.
    server.ready().then(
      () => notifyReady(process.env, log),
      () => {},
    )
    const exitCode = await runUntilStopped(server, shutdown)
    const isRemoved = exitCode === 0 && !shutdown.aborted
    if (isRemoved && command.idleAfterRemoval) {
      const { idleUntil } = await import('./removed-member.js')
      await idleUntil(shutdown, options.listenMetricsUrls ?? [], log)
    }
    return exitCode
  } catch (error) {
    process.stderr.write(`conclave: ${describeStartError(error)}\n`)
    return 1
  }
}

/** @throws {Error} if a log file cannot be opened. */
function openLog({ logLevel, logFormat, logOutputs, logRotation }: ServerCommand): Log {
  try {
    return createLog(logLevel, { format: logFormat, outputs: logOutputs, rotation: logRotation })
  } catch (error) {
    throw new Error(`--log-outputs: ${(error as Error).message}`, { cause: error })
  }
}

/** Waits for a signal or a failure, and stops the server. Resolves with the exit code. */
async function runUntilStopped(server: Server, shutdown: AbortSignal): Promise<number> {
  const reason = await Promise.race([waitForAnyAbort(shutdown), server.failed])
  if (reason instanceof Error) process.stderr.write(`conclave: ${reason.message}\n`)
  const isStopped = await stop(server)
  const isFailure = reason instanceof Error && !(reason instanceof MemberRemoved)
  return isStopped && !isFailure ? 0 : 1
}

/** Stops the server. Resolves with false if that takes longer than {@link STOP_TIMEOUT_MS}. */
async function stop(server: Server): Promise<boolean> {
  const timeout = sleep(nodeClock, STOP_TIMEOUT_MS).then(() => false)
  const isStopped = await Promise.race([server.stop().then(() => true), timeout])
  if (!isStopped)
    process.stderr.write(
      `conclave: the server has not stopped after ${STOP_TIMEOUT_MS / 1000} s, exiting\n`,
    )
  return isStopped
}

function describeStartError(error: unknown): string {
  const { message, code } = error as Error & { code?: string }
  if (code === 'EADDRINUSE')
    return `${message}. Stop the process that is using the port, or choose another port.`
  if (code === 'EACCES') return `${message}: the current user does not have permission`
  return toFlagNames(message)
}
