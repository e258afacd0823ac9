/** The address of a client, for logs. */

import type { Socket } from 'node:net'

/** Returns `host:port`, or `unix` for a socket without an address. */
export function formatRemoteAddress({ remoteAddress, remotePort }: Socket): string {
  return remoteAddress === undefined ? 'unix' : `${remoteAddress}:${remotePort}`
}
