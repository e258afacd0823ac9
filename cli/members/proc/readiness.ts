/** Finds out whether a process is ready to serve. */

import { once } from 'node:events'
import { connect } from 'node:net'
import { findFlagValue } from './resolve-command.js'

const PROBE_TIMEOUT_MS = 2000

/** Chooses the URL to probe: a member's client URL, or the port of a command that uses `$PORT`. */
export function findReadyUrl(command: string, env: NodeJS.ProcessEnv): string | undefined {
  const [clientUrl = ''] = findFlagValue(command, 'listen-client-urls', env)?.split(',') ?? []
  if (/^https?:/.test(clientUrl) && URL.canParse(clientUrl)) {
    const { protocol, host } = new URL(
      clientUrl.replace('//0.0.0.0', '//127.0.0.1').replace('[::]', '[::1]'),
    )
    // The manager has no certificates for a member that uses TLS.
    return protocol === 'http:' ? `http://${host}/health` : `tcp://${host}`
  }
  return /\$\{?PORT\b/.test(command) && env['PORT'] ? `tcp://localhost:${env['PORT']}` : undefined
}

/** Probes a URL from {@link findReadyUrl} once, for up to 2 s. */
export async function isReady(url: string): Promise<boolean> {
  const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS)
  try {
    const { protocol, hostname, port } = new URL(url)
    if (protocol === 'http:') {
      const response = await fetch(url, { signal, redirect: 'manual' })
      await response.body?.cancel()
      return response.ok
    }
    const socket = connect(Number(port), hostname.replace(/[[\]]/g, ''))
    await once(socket, 'connect', { signal }).finally(() => socket.destroy())
    return true
  } catch {
    return false
  }
}
