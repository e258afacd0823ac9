/** Serves a dashboard on a free port of the loopback interface. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createDashboard, type DashboardOptions } from '../../dashboard/index.js'

/** A dashboard that listens. */
export interface ServedDashboard {
  /** Ends with `/`. */
  readonly url: string
  stop(): Promise<void>
}

export async function serveDashboard(options: DashboardOptions): Promise<ServedDashboard> {
  const dashboard = createDashboard(options)
  const server = createServer(dashboard).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const stop = async () => {
    dashboard.close()
    server.close().closeAllConnections()
    await once(server, 'close')
  }
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`, stop }
}
