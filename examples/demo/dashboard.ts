/** The dashboard of the demo. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import type { Client } from 'conclave'
import { createDashboard } from 'conclave/dashboard'

/** Serves the dashboard on a free loopback port. */
export async function serveDashboard(client: Client): Promise<{ url: string; stop(): void }> {
  const server = createServer(createDashboard({ client, allowAnonymous: true })).listen(
    0,
    '127.0.0.1',
  )
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  return { url, stop: () => server.close().closeAllConnections() }
}

/** On a terminal, waits for Enter or Ctrl-C, so that there is time to look at the dashboard. */
export async function waitForVisitor(url: string): Promise<void> {
  if (!process.stdin.isTTY || !process.stdout.isTTY || process.env['CI']) return
  process.stdout.write(`\nThe time slider at ${url} shows what happened.\n`)
  const lines = createInterface(process.stdin, process.stdout)
  lines.question('Press Enter to stop the cluster. ', () => lines.close())
  await once(lines, 'close')
}
