/** The keys of a session with `releaseOn` are freed when its process ends, and only then. */

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { type Client, type ConnectOptions, connect } from '../../client/index.js'
import { Cron, Mutex, Registry, Session } from '../../recipes/index.js'
import { enableUsers, ROOT, USER } from '../support/auth/enable-users.js'
import { cleanups } from '../support/cleanups.js'
import { startHolder } from '../support/processes/holder.js'
import type { HolderSpec } from '../support/processes/holder-program.js'
import { Link } from '../support/processes/link.js'
import {
  createDirectory,
  scrape,
  scrapeUntil,
  start,
} from '../support/processes/monitored-cluster.js'
import { etcdServer, ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { TcpProxy } from '../support/processes/proxy.js'
import { testWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import {
  clientFiles,
  describeTls,
  recordWarnings,
  startMember,
} from '../support/tools/tls-setup.js'

const TIMEOUT_MS = 90_000
const EXIT = { releaseOn: 'exit' } as const
const DISCONNECT = { releaseOn: 'disconnect' } as const
/** A job that goes to the node `holder` while that is alive. */
const JOB = 'tick'
const MARKER = /\/control\/dispatcher$|^app\/(queue\/seen\/|semaphore\/limit)/

async function hold(spec: HolderSpec) {
  const holder = await startHolder(spec)
  cleanups.push(holder.kill)
  const waitForState = (state: string) =>
    waitFor(`the state ${state}`, async () => (await holder.ask()) === state)
  return { ...holder, waitForState }
}

function open(options: ConnectOptions): Client {
  const client = connect({ env: {}, pipeline: 'off', ...options })
  cleanups.push(() => client.close())
  return client
}

async function readLeasedKeys(client: Client): Promise<string[]> {
  const { kvs } = await client.kv.getAll({ prefix: 'app/' })
  return kvs.filter(({ lease }) => lease !== 0n).map(({ keyString }) => keyString)
}

async function expectHandOver(client: Client): Promise<void> {
  await new Mutex(client, 'app/lock').using(() => {}, { waitMs: 30_000 })
}

async function openProxies(urls: readonly string[]) {
  const link = new Link('holder', 'members')
  const ports = urls.map((url) => Number(new URL(url).port))
  const proxies = await Promise.all(ports.map((port) => TcpProxy.open(port, () => link)))
  cleanups.push(() => Promise.all(proxies.map((proxy) => proxy.close())))
  return { link, endpoints: proxies.map(({ url }) => url) }
}

describe('on three members', () => {
  let cluster: ProcessCluster
  beforeAll(async () => {
    cluster = await ProcessCluster.start(3)
  }, TIMEOUT_MS)
  afterAll(() => cluster.stop())

  async function countLifelines(): Promise<number> {
    const samples = await Promise.all(cluster.endpoints.map(scrape))
    return samples.reduce((sum, one) => sum + one['conclave_lifelines']!, 0)
  }

  test(
    'kills and restarts of members release nothing; a kill of the holder does',
    async () => {
      const { endpoints } = cluster
      const client = open({ endpoints })
      const holder = await hold({ connect: { endpoints }, release: EXIT })
      const keys = await readLeasedKeys(client)
      for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
        const samples = await Promise.all(endpoints.map(scrape))
        const member = cluster.members[samples.findIndex((one) => one['conclave_lifelines'] === 1)]!
        await member.end(signal)
        member.start()
        await cluster.leader()
        await holder.waitForState('exit')
        expect(await readLeasedKeys(client)).toEqual(keys)
      }
      await holder.kill()
      await expectHandOver(client)
    },
    TIMEOUT_MS,
  )

  test(
    'through a proxy, only disconnect takes effect, with a pair of lifelines',
    async () => {
      const { endpoints } = await openProxies(cluster.endpoints)
      const session = await Session.create(open({ endpoints }), EXIT)
      expect(session.releaseOn).toBe('expiry')
      await session.close()
      const holder = await hold({ connect: { endpoints }, release: DISCONNECT })
      await holder.waitForState('disconnect')
      expect(await countLifelines()).toBe(2)
      await holder.kill()
      await expectHandOver(open({ endpoints: cluster.endpoints }))
    },
    TIMEOUT_MS,
  )

  test(
    'a cron job whose node is killed misses at most one tick',
    async () => {
      const { endpoints } = cluster
      const app = open({ endpoints }).namespace('app/')
      const holder = await hold({ connect: { endpoints }, release: EXIT, holds: 'cron' })
      // Without stand-ins, only the end of the holder's lease moves the job.
      const cron = new Cron(app, 'group', { node: 'heir', standInMs: 600_000 })
      cleanups.push(() => cron.close())
      cron.handle('tick', ({ scheduledMs }) => void app.kv.put(`ticks/${scheduledMs}`, 'heir'))
      await cron.start()
      await cron.put({ name: JOB, handler: 'tick', schedule: '* * * * * *' })
      const readTicks = async (node: string) =>
        (await app.kv.getAll({ prefix: 'ticks/' })).kvs
          .filter((kv) => kv.text() === node)
          .map(({ keyString }) => Number(keyString.slice('ticks/'.length)))
      await waitFor('a tick on the holder', async () => (await readTicks('holder')).length > 0)
      await holder.kill()
      await waitFor('a tick on the heir', async () => (await readTicks('heir')).length > 0)
      const gapMs = (await readTicks('heir'))[0]! - (await readTicks('holder')).at(-1)!
      expect([1_000, 2_000]).toContain(gapMs)
    },
    TIMEOUT_MS,
  )
})

test(
  'one lifeline frees what every recipe holds, and is counted and audited',
  async () => {
    const auditLog = join(await createDirectory(), 'audit.log')
    const { url, createClient } = await start({ auditLog })
    const client = createClient()
    const holder = await hold({ connect: { endpoints: [url] }, release: EXIT, holds: 'everything' })
    const { kvs } = await client.kv.getAll({ prefix: 'app/' })
    // Markers, limits and the role of a queue's dispatcher have leases of their own, which only expire.
    const held = kvs.filter(({ lease, keyString }) => lease !== 0n && !MARKER.test(keyString))
    const leases = new Set(held.map(({ lease }) => lease))
    expect(new Set(held.map(({ keyString }) => keyString.split('/')[1])).size).toBe(16)
    expect((await scrape(url))['conclave_lifelines']).toBe(1)

    await holder.kill()
    const series = 'conclave_lifeline_revocations_total{result="ok"}'
    const samples = await scrapeUntil(url, series, (count) => count === leases.size)
    expect(samples).toMatchObject({ conclave_lifelines: 0, conclave_lifeline_hang_ups_total: 1 })
    expect((await client.lease.list()).filter((id) => leases.has(id))).toEqual([])
    const lease = held[0]!.lease.toString(16).padStart(16, '0')
    await waitFor('the audit record', async () =>
      (await readFile(auditLog, 'utf8')).includes(`"operation":"HangUp","lease":"${lease}"`),
    )
  },
  TIMEOUT_MS,
)

test(
  'a reset of the connections aborts a proxied session, and releases nothing',
  async () => {
    const { url, createClient } = await start()
    const { link, endpoints } = await openProxies([url])
    const holder = await hold({
      connect: { endpoints },
      release: { ...DISCONNECT, releaseDelayMs: 0 },
    })
    await holder.waitForState('disconnect')
    link.reset()
    await holder.waitForState('disconnected')
    await scrapeUntil(url, 'conclave_lifelines', (count) => count === 0)
    expect(await readLeasedKeys(createClient())).toHaveLength(1)
    expect((await scrape(url))['conclave_lifeline_hang_ups_total']).toBe(0)
  },
  TIMEOUT_MS,
)

test(
  'a process ends by itself once its session is closed',
  async () => {
    const { url } = await start()
    const holder = await hold({ connect: { endpoints: [url], pipeline: 'off' }, release: EXIT })
    await expect(holder.ask('close')).rejects.toThrow('exited with 0')
  },
  TIMEOUT_MS,
)

test(
  'the lease of a registration outlives its closed client, and can be resumed',
  async () => {
    const { url, createClient } = await start()
    const [before, after] = [createClient(), createClient()]
    const instance = { name: 'orders', address: '10.0.0.7', port: 80 }
    const { key } = await new Registry(before, 'services').register(instance)
    await scrapeUntil(url, 'conclave_lifelines')
    before.close()
    await scrapeUntil(url, 'conclave_lifelines', (count) => count === 0)
    const { lease } = (await after.kv.get(key))!
    const session = await Session.resume(after, lease)
    session.orphan()
    expect((await after.kv.get(key))?.lease).toBe(lease)
  },
  TIMEOUT_MS,
)

describeTls('with TLS and users', ({ ca, server }) => {
  test(
    'the member revokes the lease as the user who holds it',
    async () => {
      const { url } = await startMember({ ...clientFiles(server), bcryptCost: 4 })
      const options = { endpoints: [url], tls: { ca: Buffer.from(ca.cert).toString() } }
      await enableUsers(options)
      const holder = await hold({ connect: { ...options, auth: USER }, release: EXIT })
      await holder.waitForState('exit')
      const root = open({ ...options, auth: ROOT })
      // The lifeline outlives changes to other users and roles.
      await root.auth.roles.add('other')
      await holder.kill()
      await expectHandOver(root)
    },
    TIMEOUT_MS,
  )
})

async function expectExpiry(endpoints: string[]): Promise<void> {
  const { log, waitForWarning } = recordWarnings()
  const client = open({ endpoints, log })
  const holder = await hold({ connect: { endpoints }, release: DISCONNECT })
  expect(await holder.ask()).toBe('expiry')
  await holder.kill()
  expect(await new Mutex(client, 'app/lock', { releaseOn: 'exit' }).tryAcquire()).toBeUndefined()
  await waitForWarning(/'exit' has no effect.*offers no lifelines/)
}

test(
  'the TTL applies on a member that refuses lifelines',
  async () => {
    await expectExpiry([(await start({ enableLifelines: false })).url])
  },
  TIMEOUT_MS,
)

const etcd = findEtcd()
testWithTools(
  { etcd },
  'the TTL applies on etcd',
  async () => {
    const cluster = await ProcessCluster.start(1, { server: etcdServer(etcd!) })
    cleanups.push(() => cluster.stop())
    await expectExpiry(cluster.endpoints)
  },
  TIMEOUT_MS,
)
