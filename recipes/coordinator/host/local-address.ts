/** Finds the address under which other machines can reach this one. */

import { createSocket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { parseEndpoint } from '../../../client/internal.js'

const LOOPBACK = '127.0.0.1'
const LOCALHOST_NAME = /(^|\.)localhost\.?$/i
const LOOPBACK_ADDRESS = /^((::ffff:)?127(\.\d+){3}|::1)$/i
const LINK_LOCAL_ADDRESS = /^(169\.254\.|fe80:)/i
/** Interfaces that usually lead only to this machine's containers and virtual machines. */
const BRIDGE_NAME = /^(docker|podman|br-|bridge|veth|virbr|lx[cd]br|cni|flannel|vmnet|vboxnet)/i

/**
 * Returns the local address of connections to the first endpoint that is not reached over loopback.
 * The cluster need not be running.
 *
 * Without such an endpoint, returns a loopback address only if an endpoint spells one out, and else
 * the address of a network interface: Debian resolves a machine's own name to 127.0.1.1.
 *
 * @param network override in tests.
 */
export async function findLocalAddress(
  endpoints: readonly string[],
  network = { findSourceAddress, networkInterfaces },
): Promise<string> {
  let loopback: string | undefined
  for (const endpoint of endpoints) {
    try {
      const { host, port } = parseEndpoint(endpoint)
      const address = await network.findSourceAddress(host, port)
      if (!LOOPBACK_ADDRESS.test(address)) return address
      if (LOCALHOST_NAME.test(host) || isIP(host)) loopback ??= address
    } catch {
      // The name does not resolve, or has no route.
    }
  }
  return loopback ?? chooseAddress(network.networkInterfaces()) ?? LOOPBACK
}

/** Prefers interfaces that are not bridges, and then IPv4. */
function chooseAddress(interfaces: ReturnType<typeof networkInterfaces>): string | undefined {
  const ranked = Object.entries(interfaces).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ internal, address }) => !internal && !LINK_LOCAL_ADDRESS.test(address))
      .map(({ address, family }) => ({
        address,
        rank: (BRIDGE_NAME.test(name) ? 2 : 0) + (family === 'IPv4' ? 0 : 1),
      })),
  )
  return ranked.sort((a, b) => a.rank - b.rank)[0]?.address
}

/** Connecting a UDP socket sends nothing, but makes the system choose the route. */
async function findSourceAddress(host: string, port: number): Promise<string> {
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
