/** Keeps the lookup of a host name out of the time limit for connecting. */

import { isIP, type Socket } from 'node:net'

/**
 * Calls `run` once a new socket has its address, never synchronously. A lookup takes 5 s for each name
 * server that is down, and has the system's own time limit.
 *
 * @param host undefined for a Unix socket.
 */
export function afterLookup(socket: Socket, host: string | undefined, run: () => void): void {
  const runIfOpen = () => socket.destroyed || run()
  if (host === undefined || isIP(host) !== 0) queueMicrotask(runIfOpen)
  else socket.once('lookup', runIfOpen)
}
