/** Uses each gRPC service once, through the client and real sockets. `test/client` has the details. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type Client, compare, op } from '../../client/index.js'
import { Election, Lock } from '../../client/wire/methods.js'
import { type Server, startServer } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'

const TTL_SECONDS = 600
const FREE_PORT = ['http://127.0.0.1:0']

let server: Server
let client: Client

beforeAll(async () => {
  server = await startServer({
    name: 'only',
    storage: 'memory',
    listenClientUrls: FREE_PORT,
    advertiseClientUrls: FREE_PORT,
    listenPeerUrls: FREE_PORT,
  })
  await server.ready()
  client = connectPatiently({ endpoints: server.clientUrls })
})
afterAll(async () => {
  client.close()
  await server.stop()
})

test('KV: a transaction writes only if its condition holds', async () => {
  for (const value of ['first', 'second'])
    await client.txn().if(compare('key').missing()).then(op.put('key', value)).commit()
  expect((await client.kv.get('key'))?.text()).toBe('first')
})

test('Watch: a watcher receives a later write', async () => {
  const watcher = client.watch('watched')
  cleanups.push(() => watcher.close())
  const received = new Promise((resolve) => watcher.on('put', ({ kv }) => resolve(kv.text())))
  await watcher.created
  await client.kv.put('watched', 'new')
  expect(await received).toBe('new')
})

test('Lease: a key lives until its lease is revoked', async () => {
  const lease = await client.lease.grant(TTL_SECONDS)
  await client.kv.put('leased', 'here', { lease })
  expect(await client.lease.keepAliveOnce(lease)).toBe(TTL_SECONDS)
  await client.lease.revoke(lease)
  expect(await client.kv.get('leased')).toBeNull()
})

test('Cluster and Maintenance: the only member is the leader', async () => {
  const { leader } = await client.maintenance.status()
  expect(await client.cluster.list()).toMatchObject([{ name: 'only', id: leader }])
})

test('Lock: the key of a lock exists until it is unlocked', async () => {
  const { id: lease } = await client.lease.grant(TTL_SECONDS)
  const { key } = await client.rpc(Lock.lock, { name: Buffer.from('lock'), lease })
  expect(await client.kv.count('lock/')).toBe(1)
  await client.rpc(Lock.unlock, { key })
  expect(await client.kv.count('lock/')).toBe(0)
})

test('Election: the only candidate leads', async () => {
  const { id: lease } = await client.lease.grant(TTL_SECONDS)
  const name = Buffer.from('election')
  await client.rpc(Election.campaign, { name, lease, value: Buffer.from('a') })
  expect((await client.rpc(Election.leader, { name })).kv?.lease).toBe(lease)
})

test('Auth: once it is enabled, only a client that logs in can read', async () => {
  await client.auth.users.add('root', 'secret')
  await client.auth.users.grantRole('root', 'root')
  await client.auth.enable()
  const auth = { username: 'root', password: 'secret' }
  const root = connectPatiently({ endpoints: server.clientUrls, auth })
  cleanups.push(
    () => root.close(),
    () => root.auth.disable(),
  )
  await expect(client.kv.get('missing')).rejects.toMatchObject({ code: 'unauthenticated' })
  expect(await root.kv.get('missing')).toBeNull()
})
