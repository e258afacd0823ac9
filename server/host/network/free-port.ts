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
/** Number of parallel test workers that get separate ranges of ports. */
const WORKER_RANGES = 8
const RECENT_PORTS_MAX = 1_000

/** Ports that this process has handed out, oldest first. Their members may be restarting. */
const recentPorts = new Set<number>()

/**
 * Finds `count` distinct free ports. Another process may take one of them before it is used.
 *
 * @throws {ConclaveError} `EADDRINUSE` if too few ports are free.
 */
export async function findFreePorts(count: number, env = process.env): Promise<number[]> {
  const { first, size } = chooseRange(env)
  const servers = new Map<number, Server>()
  for (let attempts = 0; servers.size < count; attempts++) {
    if (attempts === count * ATTEMPTS_PER_PORT_MAX)
      throw new ConclaveError('EADDRINUSE', `Could not find ${count} free loopback ports`)
    const port = first + Math.floor(Math.random() * size)
    const server = recentPorts.has(port) ? undefined : await listen(port)
    if (server === undefined) continue
    servers.set(port, server)
    recentPorts.add(port)
    if (recentPorts.size > RECENT_PORTS_MAX) recentPorts.delete(recentPorts.values().next().value!)
  }
  await Promise.all([...servers.values()].map(close))
  return [...servers.keys()]
}

/** Keeps the workers of Jest and Vitest from taking the port of another's starting member. */
function chooseRange(env: NodeJS.ProcessEnv): { first: number; size: number } {
  const worker = Number.parseInt(env['JEST_WORKER_ID'] ?? env['VITEST_POOL_ID'] ?? '', 10)
  const total = LAST_PORT - FIRST_PORT + 1
  if (!(worker >= 1)) return { first: FIRST_PORT, size: total }
  const size = Math.floor(total / WORKER_RANGES)
  return { first: FIRST_PORT + ((worker - 1) % WORKER_RANGES) * size, size }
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
