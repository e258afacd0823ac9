/** Tests `maintenance.memberMetrics()` against a local HTTP server. */

import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from '@jest/globals'
import { cleanups } from '../../test/support/cleanups.js'
import { connect } from '../client.js'

async function serve(listener: RequestListener) {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const client = connect({ endpoints: endpoint, env: {}, timeoutMs: 60_000 })
  cleanups.push(() => {
    client.close()
    server.close().closeAllConnections()
  })
  const read = () => client.maintenance.memberMetrics(endpoint, ['a', 'b', 'absent'])
  return { server, client, endpoint, read }
}

test('sums the named metrics over their labels', async () => {
  const text = '# HELP a 7\na{x="1 2"} 1\na{x="}"} 2\na_total 9\nb 2.5e+09\n'
  const { read } = await serve((_, response) => response.end(text))
  expect(await read()).toEqual({ a: 3, b: 2.5e9 })
})

test('fails if the path does not exist', async () => {
  const { read } = await serve((_, response) => response.writeHead(404).end())
  await expect(read()).rejects.toMatchObject({ code: 'unimplemented' })
})

test('fails if the response is too large', async () => {
  const { read } = await serve((_, response) => response.end(Buffer.alloc(9 * 1024 * 1024)))
  await expect(read()).rejects.toThrow(/more than \d+ bytes/)
})

test('fails after its timeout', async () => {
  const { client, endpoint } = await serve(() => {})
  const reading = client.maintenance.memberMetrics(endpoint, [], { timeoutMs: 50 })
  await expect(reading).rejects.toMatchObject({ code: 'deadline-exceeded' })
})

test('closes its connection when the client closes', async () => {
  const { server, client, read } = await serve(() => {})
  const reading = read()
  const [, response] = await once(server, 'request')
  client.close()
  await Promise.all([
    expect(reading).rejects.toMatchObject({ code: 'closed' }),
    once(response, 'close'),
  ])
})
