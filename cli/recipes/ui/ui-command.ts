/** `conclave ui`: serves the dashboard until a signal arrives. */

import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { type Client, ConclaveError, type Credentials } from '../../../client/index.js'
import { isAuthEnabled } from '../../../dashboard/internal.js'
import { hostPort } from '../../../recipes/internal.js'
import type { CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { createClient } from '../../core/connection/create-client.js'
import { findEndpoints } from '../../core/connection/find-endpoints.js'
import { createInterruptSignal, waitForAnyAbort } from '../../core/interruption.js'
import type { ListenAddress } from './listen-address.js'
import { listenDashboard } from './listen-dashboard.js'

/** The flags of the command. */
export interface UiFlags {
  readonly listen: ListenAddress
  readonly readOnly?: boolean
  readonly prefix: string
  readonly allowHost?: readonly string[]
  readonly allowAnonymous?: boolean
}

/** Runs the command. The cluster need not be up. */
export async function uiCommand(context: CliContext, words: readonly string[], flags: UiFlags) {
  if (words.length > 0) throw badArguments('ui takes no arguments: use --endpoints and --listen')
  const { options } = context
  if (options.user || options.authJwtToken)
    context.printError([
      'Warning: --user and --auth-jwt-token have no effect: each visitor logs in.',
    ])
  const endpoints = await findEndpoints(options)
  const connectAs = (auth: Credentials | false) => createClient(options, endpoints, { auth })
  const client = connectAs(false)
  const finished = new AbortController()
  try {
    const { host, port } = flags.listen
    // The address is checked, and then used, because a name may resolve to another one next time.
    const { address } = await lookup(host)
    const isExposed = !/^(127\.|::1$|::ffff:127\.)/.test(address)
    const allowAnonymous = !isExposed || flags.allowAnonymous === true
    if (!allowAnonymous) await checkAuthEnabled(client, host)
    const interrupted = createInterruptSignal(finished.signal)
    const dashboard = await listenDashboard(
      {
        client,
        login: connectAs,
        allowAnonymous,
        readOnly: flags.readOnly,
        prefix: flags.prefix,
        hosts: [...(flags.allowHost ?? []), ...(isIP(host) ? [] : [host])],
      },
      { host: address, port },
      options.cert === undefined && allowAnonymous,
    )
    if (isExposed)
      context.printError([
        'Warning: the dashboard listens beyond loopback without TLS. Put a TLS proxy in front, or passwords and data cross the network as plain text.',
      ])
    context.print([`dashboard: ${dashboard.url}`])
    await waitForAnyAbort(interrupted)
    await dashboard.stop()
    return ExitCode.SUCCESS
  } catch (error) {
    throw explain(error as NodeJS.ErrnoException, flags.listen)
  } finally {
    finished.abort()
    client.close()
  }
}

/** Passes if the cluster does not respond: the dashboard then checks before each call. */
async function checkAuthEnabled(client: Client, host: string): Promise<void> {
  if (await isAuthEnabled(client).catch(() => true)) return
  throw new CliError(
    ExitCode.ERROR,
    `the cluster has no authentication, so anyone who reaches ${host} could use the dashboard. Enable authentication, listen on 127.0.0.1, or pass --allow-anonymous.`,
  )
}

function explain(error: NodeJS.ErrnoException, { host, port }: ListenAddress): Error {
  if (error instanceof ConclaveError)
    return badArguments(error.message.replace(/^hosts/, '--allow-host').replace(/^prefix/, '--$&'))
  if (error.syscall === undefined) return error
  const reason = error.code === 'EADDRINUSE' ? 'it is already in use' : error.code
  return new CliError(
    ExitCode.ERROR,
    `cannot listen on ${hostPort({ address: host, port })}: ${reason}. Choose another address with --listen.`,
  )
}
