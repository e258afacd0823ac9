/** Finds the address under which other machines can reach this one. */

import { createSocket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { networkInterfaces } from 'node:os'
import { parseEndpoint } from '../../../client/internal.js'

const LOOPBACK = '127.0.0.1'

/**
 * Returns the local address of connections to the first endpoint that has a route. The cluster need
 * not be running. If no name resolves, returns the first address of a network interface.
 */
export async function findLocalAddress(endpoints: readonly string[]): Promise<string> {
  for (const endpoint of endpoints) {
    const address = await findSourceAddress(endpoint).catch(() => undefined)
    if (address !== undefined) return address
  }
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  return all.find(({ internal, family }) => !internal && family === 'IPv4')?.address ?? LOOPBACK
}

/** Connecting a UDP socket sends nothing, but makes the system choose the route. */
async function findSourceAddress(endpoint: string): Promise<string> {
  const { host, port } = parseEndpoint(endpoint)
  if (host === 'localhost' || host === LOOPBACK) return LOOPBACK
  const { address, family } = await lookup(host)
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4')
  try {
    socket.connect(port, address)
    await once(socket, 'connect')
    return socket.address().address
  } finally {
    socket.close()
  }
}
