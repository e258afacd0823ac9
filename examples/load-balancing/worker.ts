/** An HTTP server that registers itself with a weight, and responds with its name. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect } from 'conclave'
import { Registry } from 'conclave/recipes'

const [endpoints = '', name = '', weight] = process.argv.slice(2)
const server = createServer((_, response) => response.end(name)).listen(0, '127.0.0.1')
await once(server, 'listening')
const { port } = server.address() as AddressInfo

const client = connect({ endpoints: endpoints.split(',') })
// A killed worker then stays registered, like one whose host has died.
const registry = new Registry(client, 'example-balancing', { releaseOn: 'expiry' })
await registry.register({
  name: 'web',
  id: name,
  address: '127.0.0.1',
  port,
  weight: Number(weight),
})
process.send?.(`registered with weight ${weight}`)

await once(process, 'disconnect')
await registry.drain({ waitMs: 0, idle: () => new Promise((done) => server.close(done)) })
client.close()
