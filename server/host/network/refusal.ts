/** Checks over plain sockets whether an address refuses connections. */

import { connect } from 'node:net'
import { parseAddress } from '../../../client/host/address-grpc.js'

/**
 * Returns whether an address refuses connections, which means that no process listens there.
 *
 * @param address has the same format as in `Transport.connect`. If it is a host name, all of the
 *   host's addresses must refuse.
 * @param timeoutMs time limit for a response. After it, the result is false.
 * @returns false if the connection was accepted, once it is closed or the time limit has passed: a
 *   process that is ending may still accept connections for a moment.
 */
export function refusesConnections(address: string, timeoutMs: number): Promise<boolean> {
  const { target, host, port } = parseAddress(address)
  const isPath = target.startsWith('unix:')
  const socket = connect(isPath ? { path: target.slice('unix:'.length) } : { host, port })
  // Without a reader, the end of the connection would not be noticed.
  socket.resume().unref()
  return new Promise((resolve) => {
    let isRefused = false
    const timer = setTimeout(() => socket.destroy(), timeoutMs)
    socket.once('error', (error) => {
      isRefused = isRefusal(error)
    })
    socket.once('close', () => {
      clearTimeout(timer)
      resolve(isRefused)
    })
  })
}

/** Node combines the errors if a host has several addresses. */
function isRefusal(error: Error): boolean {
  if (error instanceof AggregateError) return error.errors.every(isRefusal)
  return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED'
}
