/** Prepares the TCP connection of a lifeline, in the same way on both of its ends. */

import type { Socket } from 'node:net'

/** Time without data after which the kernel probes a lifeline's connection, in milliseconds. */
const PROBE_AFTER_MS = 10_000

/**
 * Lets the kernel check a connection that has no HTTP/2 pings. Returns `client>server` with
 * addresses and ports, or '' for a socket without an address.
 */
export function watchSocket(socket: Socket, side: 'client' | 'server'): string {
  const { localAddress, localPort, remoteAddress, remotePort } = socket
  if (!localAddress || !remoteAddress) return ''
  socket.setKeepAlive(true, PROBE_AFTER_MS)
  const ends = [`${localAddress}:${localPort}`, `${remoteAddress}:${remotePort}`]
  if (side === 'server') ends.reverse()
  // A dual-stack listener reports IPv4 addresses as IPv6 ones, and zones differ between machines.
  return ends.map((end) => end.replace(/^::ffff:|%[^:]*/g, '')).join('>')
}
