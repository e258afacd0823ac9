/** Health checks over TCP and HTTP. */

import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { createInstance } from '../instance.js'
import { httpCheck, tcpCheck } from './probes.js'

let server: Server
let port: number
let closedPort: number

beforeAll(async () => {
  server = createServer((request, response) => {
    if (request.url === '/hangs') return
    response.statusCode = request.url === '/broken' ? 503 : 200
    response.end()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  port = (server.address() as AddressInfo).port
  ;[closedPort] = (await findFreePorts(1)) as [number]
})
afterAll(() => {
  server.closeAllConnections()
  server.close()
})

const at = (where: number) =>
  createInstance({ name: 's', id: 'i', address: '127.0.0.1', port: where }, () => 'x')
const { signal } = new AbortController()

test('tcpCheck() succeeds if the port accepts connections', async () => {
  await tcpCheck()(at(port), signal)
  await expect(tcpCheck()(at(closedPort), signal)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
})

test('httpCheck() succeeds if the status is healthy', async () => {
  await httpCheck()(at(port), signal)
  await expect(httpCheck({ path: '/broken' })(at(port), signal)).rejects.toThrow(/503/)
  await httpCheck({ path: '/broken', isHealthy: (status) => status === 503 })(at(port), signal)
  await expect(httpCheck()(at(closedPort), signal)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
})

test('httpCheck() fails if isHealthy throws or resolves with false', async () => {
  const isHealthy = () => {
    throw new Error('mistake')
  }
  await expect(httpCheck({ isHealthy })(at(port), signal)).rejects.toThrow('mistake')
  const check = httpCheck({ isHealthy: (async () => false) as never })
  await expect(check(at(port), signal)).rejects.toThrow(/200/)
})

test('a check fails when its signal aborts', async () => {
  const abort = new AbortController()
  const hanging = httpCheck({ path: '/hangs' })(at(port), abort.signal)
  abort.abort()
  await expect(hanging).rejects.toMatchObject({ name: 'AbortError' })
})
