/** Opens the connections with which a client probes instances. */

import { connect } from 'node:net'
import { afterLookup } from '../../../client/internal.js'
import type { Dial } from '../presence/probe.js'
import { createProbeLookup } from './probe-lookups.js'

/** A {@link Dial} whose connections do not keep the process alive. */
export const dialTcp: Dial = ({ address: host, port }, onDial, onResult) => {
  const { lookup, cancel } = createProbeLookup()
  const socket = connect({ host, port, lookup })
  let isPending = true
  afterLookup(socket, host, () => isPending && onDial())
  socket
    .on('connect', () => {
      isPending = false
      socket.end()
      onResult('listening')
    })
    .once('data', (data: Buffer) => isHttp(data) || onResult('foreign'))
    .on('error', ({ code }: NodeJS.ErrnoException) => {
      if (isPending) onResult(code === 'ECONNREFUSED' ? 'refused' : 'unreachable')
    })
    .unref()
  return () => {
    isPending = false
    cancel()
    socket.destroy()
  }
}

/** Whether a server's first bytes are a response of HTTP/1, the settings of HTTP/2, or an alert of TLS. */
function isHttp(data: Buffer): boolean {
  return data.toString('latin1', 0, 5) === 'HTTP/' || data[3] === 4 || data[0] === 21
}
