/** A user's first tests, for Jest and Vitest. They reach every package that is loaded on demand. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, ConclaveError, connect } from 'conclave'
import { registerConclaveResolver } from 'conclave/grpc'
import { scheduleOn } from 'conclave/node-cron'
import { instrument } from 'conclave/opentelemetry'
import { startReplica } from 'conclave/raft'
import { Mutex } from 'conclave/recipes'
import { startCluster } from 'conclave/server'
import { startTestCluster, startTestCoordinator } from 'conclave/testing'
import { registryDispatcher } from 'conclave/undici'

const directory = mkdtempSync(join(tmpdir(), 'lock-spec-'))
afterAll(() => rmSync(directory, { recursive: true }))

async function expectLock(client: Client): Promise<void> {
  await new Mutex(client, 'lock').using(async () => {
    expect(await new Mutex(client, 'lock').tryAcquire()).toBeUndefined()
    await client.kv.put(Buffer.from('key'), new TextEncoder().encode('value'))
  })
  expect((await client.kv.get('key'))?.text()).toBe('value')
}

test('loads the adapters', () => {
  for (const adapter of [registerConclaveResolver, scheduleOn, instrument, registryDispatcher])
    expect(typeof adapter).toBe('function')
})

test('runs a nightly job at once', async () => {
  const { app, clock, stop } = await startTestCoordinator()
  await app.schedule('report', '0 3 * * *', () => app.lock('report', () => {}))
  expect((await clock.runNext('report')).outcome).toBe('success')
  await stop()
})

test('takes a lock in memory, after the leader was killed', async () => {
  const cluster = await startTestCluster()
  const client = connect({ endpoints: cluster.endpoints, transport: cluster.transport })
  await (await cluster.leader()).kill()
  await expectLock(client)
  client.close()
  await expect(client.kv.get('key')).rejects.toBeInstanceOf(ConclaveError)
  await cluster.stop()
}, 60_000)

test('takes a lock on disk, with self-signed certificates, as a user with a JSON web token', async () => {
  const secret = join(directory, 'secret')
  writeFileSync(secret, 'a secret of at least thirty-two bytes')
  const cluster = await startCluster({
    dataDir: join(directory, 'data'),
    authToken: `jwt,sign-method=HS256,priv-key=${secret}`,
    bcryptCost: 4,
    peerAutoTls: true,
  })
  const { endpoints } = cluster
  const admin = connect({ endpoints })
  await admin.auth.users.add('root', 'secret')
  await admin.auth.users.grantRole('root', 'root')
  await admin.auth.enable()
  const client = connect({ endpoints, auth: { username: 'root', password: 'secret' } })
  await expectLock(client)
  const status = await new Promise((resolve) =>
    get(`${endpoints[0]}/metrics`, { agent: false }, (answer) =>
      resolve(answer.resume().statusCode),
    ),
  )
  expect(status).toBe(200)
  admin.close()
  client.close()
  await cluster.stop()
}, 60_000)

test('replicates a state machine', async () => {
  const machine = { apply: (text: string) => text.length, snapshot: () => 0, restore: () => {} }
  const replica = await startReplica(machine, {
    name: 'a',
    storage: 'memory',
    initialCluster: { a: ['http://127.0.0.1:0'] },
  })
  expect(await replica.propose('four')).toBe(4)
  await replica.stop()
}, 60_000)
