/**
 * Finds free loopback ports, for clusters whose members must know all ports before they start.
 *
 * The ports are below the range for outgoing connections (from 32768 on Linux, from 49152
 * elsewhere), so that no client takes the port of a member that is not listening.
 */

import { createServer, type Server } from 'node:net'
import { ConclaveError } from '../../../client/errors.js'

const FIRST_PORT = 10_240
const LAST_PORT = 32_767
/** Number of random ports to try for each port that is needed. */
const ATTEMPTS_PER_PORT_MAX = 1_000

/**
 * Finds `count` distinct free ports. Another process may take one of them before it is used.
 *
 * @throws {ConclaveError} `EADDRINUSE` if too few ports are free.
 */
export async function findFreePorts(count: number): Promise<number[]> {
  const servers = new Map<number, Server>()
  for (let attempts = 0; servers.size < count; attempts++) {
    if (attempts === count * ATTEMPTS_PER_PORT_MAX)
      throw new ConclaveError('EADDRINUSE', `Could not find ${count} free loopback ports`)
    const port = FIRST_PORT + Math.floor(Math.random() * (LAST_PORT - FIRST_PORT + 1))
    const server = servers.has(port) ? undefined : await listen(port)
    if (server !== undefined) servers.set(port, server)
  }
  await Promise.all([...servers.values()].map(close))
  return [...servers.keys()]
}

/** Whether a loopback port is free. */
export async function isPortFree(port: number): Promise<boolean> {
  const server = await listen(port)
  if (server !== undefined) await close(server)
  return server !== undefined
}

/** Listens on a port. Returns undefined if it is in use. */
function listen(port: number): Promise<Server | undefined> {
  const server = createServer()
  return new Promise((resolve) => {
    server.once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => resolve(server))
  })
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()))
}
