/** Opens the connections with which a client probes instances. */

import { connect } from 'node:net'
import { afterLookup } from '../../../client/internal.js'
import type { Dial, LinkListener } from '../presence/probe.js'
import { createProbeLookup } from './probe-lookups.js'

/** Idle time before TCP keepalives begin. Ten more seconds without a reply end the connection. */
export const KEEP_ALIVE_MS = 1_000

/** A {@link Dial} whose connections do not keep the process alive. */
export const dialTcp: Dial = ({ address: host, port }, events) => {
  const { lookup, cancel } = createProbeLookup()
  const socket = connect({
    host,
    port,
    lookup,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_MS,
  })
  const end = (cause: Parameters<LinkListener['onEnd']>[0]) => {
    if (isOver) return
    destroy()
    events.onEnd(cause)
  }
  const destroy = () => {
    isOver = true
    cancel()
    socket.destroy()
  }
  let isOver = false
  afterLookup(socket, host, events.onDial)
  socket
    .on('connect', () => events.onConnect(socket.remoteAddress))
    .once('data', (data: Buffer) => {
      if (!socket.writableEnded && !isHttp(data)) end('foreign')
    })
    .on('end', () => end('closed'))
    .on('error', ({ code = '' }: NodeJS.ErrnoException) =>
      end(/^E(CONNREFUSED|CONNRESET|PIPE|NOTCONN)$/.test(code) ? 'reset' : 'unreachable'),
    )
    .resume()
    .unref()
  return { hangUp: () => void socket.end(), destroy }
}

/** Whether a server's first bytes are a response of HTTP/1, the settings of HTTP/2, or an alert of TLS. */
function isHttp(data: Buffer): boolean {
  return data.toString('latin1', 0, 5) === 'HTTP/' || data[3] === 4 || data[0] === 21
}
