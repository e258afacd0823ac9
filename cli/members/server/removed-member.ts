/** `--idle-after-removal`: keeps the process of a removed member from being restarted. */

import { createServer } from 'node:http'
import type { Log } from '../../../client/host/log.js'
import { parseMemberUrl } from '../../../server/config/urls.js'
import { waitForAnyAbort } from '../../core/interruption.js'

const CONNECTIONS_MAX = 64
const REMINDER_MS = 3_600_000
const MESSAGE = 'this member has been removed from the cluster and is idle: stop it'

/** Waits for the signal. Meanwhile, only `/livez` succeeds on the URLs with the scheme `http`. */
export async function idleUntil(
  signal: AbortSignal,
  metricsUrls: readonly string[],
  log: Log,
): Promise<void> {
  for (const url of metricsUrls.map(parseMemberUrl)) {
    if (url.scheme !== 'http') continue
    const server = createServer((request, response) => {
      response.writeHead(request.url?.startsWith('/livez') ? 200 : 503).end(`${MESSAGE}\n`)
    })
    server.maxConnections = CONNECTIONS_MAX
    server.on('error', ({ message }) => log.warn('cannot serve /livez', { reason: message }))
    server.listen({ host: url.host.replace(/^\[|\]$/g, ''), port: url.port, signal })
  }
  log.warn(MESSAGE)
  const reminder = setInterval(() => log.warn(MESSAGE), REMINDER_MS)
  await waitForAnyAbort(signal)
  clearInterval(reminder)
}
