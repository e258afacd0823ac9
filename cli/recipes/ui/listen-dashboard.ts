/** Serves the dashboard on a port of its own, for `conclave ui` and `conclave up`. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buildDashboard, type DashboardOptions } from '../../../dashboard/internal.js'
import { hostPort } from '../../../recipes/internal.js'
import type { ListenAddress } from './listen-address.js'

const CONNECTIONS_MAX = 1_000
/** A connection that neither sends nor takes data for this long is closed. */
const IDLE_MS_MAX = 60_000

/** A dashboard that listens. */
export interface ListeningDashboard {
  /** Ends with `/`. */
  readonly url: string
  /** Closes all connections, and logs all visitors out. */
  stop(): Promise<void>
}

/**
 * Starts to listen.
 *
 * @param isAnonymous whether the client has neither a user nor a certificate.
 * @throws a ConclaveError for an option, or Node's error for the address.
 */
export async function listenDashboard(
  options: DashboardOptions,
  { host, port }: ListenAddress,
  isAnonymous = false,
): Promise<ListeningDashboard> {
  const dashboard = buildDashboard(options, isAnonymous)
  const server = createServer(dashboard).setTimeout(IDLE_MS_MAX)
  server.maxConnections = CONNECTIONS_MAX
  await once(server.listen(port, host), 'listening')
  const bound = server.address() as AddressInfo
  const address = ['0.0.0.0', '::'].includes(bound.address) ? 'localhost' : bound.address
  const stop = async () => {
    dashboard.close()
    server.close().closeAllConnections()
    await once(server, 'close')
  }
  return { url: `http://${hostPort({ address, port: bound.port })}/`, stop }
}
