/** The only server is down for longer than the TTL of the recipes, or restored from a backup. */

import { cp, rm } from 'node:fs/promises'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type Client, connect, type Log } from '../../client/index.js'
import { Mutex, PersistentNode, Registry, SessionSource } from '../../recipes/index.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'

let cluster: ProcessCluster
let client: Client
const lines: string[] = []

beforeAll(async () => {
  cluster = await ProcessCluster.start(1)
  const warn = (message: string) => void lines.push(message)
  const log: Log = { debug() {}, info() {}, warn, error: warn, child: () => log }
  client = connect({ endpoints: cluster.endpoints, log })
}, 60_000)
afterAll(async () => {
  client.close()
  await cluster.stop()
})

test('recipes log why they fail, recover, and can be closed while the server is down', async () => {
  const [member] = cluster.members
  const sessions = new SessionSource(client, { ttlSeconds: 2 })
  const mutex = new Mutex(sessions, 'printer')
  const registry = new Registry(client, 'services', { ttlSeconds: 2 })
  const instance = { name: 'orders', address: '127.0.0.1', port: 80 }
  const registration = await registry.register(instance)
  const first = await mutex.acquire()

  await member!.end()
  await waitFor('the lock to be lost', () => first.signal.aborted)
  await waitFor('the reason in the log', () =>
    lines.some((line) => /connection refused/.test(line)),
  )
  expect(lines.join()).toContain(new URL(member!.endpoint).host)
  expect(registration.registered).toBe(false)

  member!.start()
  const second = await mutex.acquire({ waitMs: 25_000 })
  expect(second.fencingToken).toBeGreaterThan(first.fencingToken)
  await waitFor('the new registration', () => registration.registered)
  await waitFor('the recovery in the log', () => lines.some((line) => /recovered after/.test(line)))

  await member!.end()
  await Promise.all([second.release(), registry.close(), sessions.close()])
}, 90_000)

test('recipes re-create their keys after an older backup was restored', async () => {
  const [member] = cluster.members
  const { dataDir } = member!
  member!.start()
  const sessions = new SessionSource(client, { ttlSeconds: 60 })
  const early = new PersistentNode(client, 'nodes/early', 1, { sessions })
  const late = new PersistentNode(client, 'nodes/late', 1, { sessions })
  const mutex = new Mutex(sessions, 'restored')
  await early.start()
  const lock = await mutex.acquire()
  await member!.end('SIGTERM')
  await cp(dataDir, `${dataDir}.backup`, { recursive: true })
  member!.start()
  await late.start()
  await early.update(2)
  for (let i = 0; i < 50; i++) await client.kv.put('filler', String(i))

  await member!.end('SIGTERM')
  await rm(dataDir, { recursive: true })
  await cp(`${dataDir}.backup`, dataDir, { recursive: true })
  member!.start()
  await waitFor('the lock to be lost', () => lock.signal.aborted)
  // The backup contains the key of the lost lock with a lease of one minute. The mutex must not
  // wait until that lease expires.
  const again = await mutex.acquire({ waitMs: 25_000 })
  await waitFor('both keys', async () => {
    const keys = await client.kv.getAll('nodes/')
    return keys.kvs.map((kv) => kv.text()).join() === '2,1'
  })
  expect(lock.signal.reason).toMatchObject({ code: 'lost', reason: 'store-reset' })
  await again.release()
  await Promise.all([early.close(), late.close()])
  await sessions.close()
}, 120_000)
