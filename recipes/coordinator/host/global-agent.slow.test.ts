/** `app.fetch` keeps nothing for the addresses of instances that are gone. */

import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { runInThisContext } from 'node:vm'
import { afterEach, expect, test } from '@jest/globals'
import { MockAgent } from 'undici'
import type { Client } from '../../../client/index.js'
import { useSingleMember } from '../../../test/support/client/use-single-member.js'
import { Coordinator } from '../coordinator.js'
import { getGlobalAgent } from './global-agent.js'

const COUNT = 80
const GLOBAL_AGENT = Symbol.for('undici.globalDispatcher.2')

let client: Client
const apps: Coordinator[] = []
afterEach(() => Promise.all(apps.splice(0).map((app) => app.close())))
useSingleMember((one) => {
  client = one
})

function create(service: string): Coordinator {
  apps.push(new Coordinator({ service, client }))
  return apps.at(-1)!
}

async function serve(service: string): Promise<Server> {
  const server = createServer((_, reply) => reply.end(service)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  await create(service).register({ server })
  return server
}

test('the global agent loses the pools of departed instances, and keeps connections in use', async () => {
  const app = create('gateway')
  const call = async (name: string) => (await app.fetch(`http://${name}`)).text()
  const slow = (await serve('slow')).removeAllListeners('request')
  const pending = call('slow')
  const [, reply] = await once(slow, 'request')
  const agent = getGlobalAgent(2)
  const symbol = Object.getOwnPropertySymbols(agent).find((one) => one.description === 'clients')!
  // Earlier test files in this process may have left pools.
  const before: number = Reflect.get(agent, symbol).size
  for (let i = 0; i < COUNT; i++) {
    const server = await serve(`s${i}`)
    expect(await call(`s${i}`)).toBe(`s${i}`)
    server.close().closeAllConnections()
  }
  reply.end('late')
  expect(await pending).toBe('late')
  expect(Reflect.get(agent, symbol).size - before).toBeLessThan(COUNT / 2)
})

test('a global mock keeps its replies for any number of instances', async () => {
  const [app, mock, main] = [create('gateway'), new MockAgent(), runInThisContext('globalThis')]
  new Headers()
  const own = main[GLOBAL_AGENT]
  main[GLOBAL_AGENT] = mock
  try {
    const names = Array.from({ length: COUNT / 2 }, (_, i) => `m${i}`)
    for (const name of names) {
      const { port } = (await serve(name)).address() as AddressInfo
      mock.get(`http://127.0.0.1:${port}`).intercept({ path: '/' }).reply(200, 'mock').persist()
    }
    for (const name of [...names, ...names])
      expect(await (await app.fetch(`http://${name}`)).text()).toBe('mock')
  } finally {
    main[GLOBAL_AGENT] = own
  }
})
