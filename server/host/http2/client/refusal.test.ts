/** Which addresses refuse connections. */

import { mkdtemp, rename, rm } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from '@jest/globals'
import { POSIX, testWithTools } from '../../../../test/support/skip.js'
import { refusesConnections } from './transport.js'

const TIMEOUT_MS = 50
const servers: Server[] = []

afterEach(async () => {
  for (const server of servers.splice(0)) await stop(server)
})

/** Listens on loopback, or at a path. Returns the server and its address. */
async function listen(path?: string): Promise<{ server: Server; address: string }> {
  const server = createServer((socket) => socket.on('error', () => {}))
  servers.push(server)
  await new Promise<void>((resolve) =>
    path === undefined ? server.listen(0, '127.0.0.1', resolve) : server.listen(path, resolve),
  )
  const bound = server.address()
  const address = typeof bound === 'string' ? `unix://${bound}` : `http://127.0.0.1:${bound!.port}`
  return { server, address }
}

async function stop(server: Server): Promise<void> {
  await new Promise((resolve) => server.close(resolve))
}

test('an address refuses connections once its server has stopped', async () => {
  const { server, address } = await listen()
  expect(await refusesConnections(address, TIMEOUT_MS)).toBe(false)
  await stop(server)
  expect(await refusesConnections(address, TIMEOUT_MS)).toBe(true)
})

test('a host name refuses connections if all its addresses do', async () => {
  const { server, address } = await listen()
  const byName = address.replace('127.0.0.1', 'localhost')
  expect(await refusesConnections(byName, TIMEOUT_MS)).toBe(false)
  await stop(server)
  expect(await refusesConnections(byName, TIMEOUT_MS)).toBe(true)
})

test('a connection that is accepted and closed is not refused', async () => {
  const { server, address } = await listen()
  server.on('connection', (socket) => socket.destroy())
  expect(await refusesConnections(address, 10_000)).toBe(false)
})

testWithTools(POSIX, 'the Unix socket of a killed process refuses connections', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'refusal-'))
  const { server, address } = await listen(join(directory, 'socket'))
  expect(await refusesConnections(address, TIMEOUT_MS)).toBe(false)
  // A killed process leaves its socket file behind, but a server that closes deletes it.
  const remaining = join(directory, 'remaining')
  await rename(join(directory, 'socket'), remaining)
  await stop(server)
  expect(await refusesConnections(`unix://${remaining}`, TIMEOUT_MS)).toBe(true)
  await rm(directory, { recursive: true })
})
