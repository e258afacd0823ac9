/** No reading call of the SDK, the commands or the dashboard adds an entry to the log, except to check health. */

import { PassThrough, Readable } from 'node:stream'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { runCommand } from '../../cli/run-command.js'
import { type Client, op } from '../../client/index.js'
import { isFixedLeaseId } from '../../client/wire/fixed-lease.js'
import { type Context, createContext } from '../../dashboard/api/context.js'
import { Params } from '../../dashboard/api/params.js'
import { SharedReads } from '../../dashboard/api/queues/shared-reads.js'
import { QUERIES } from '../../dashboard/api/table.js'
import * as recipes from '../../recipes/index.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { waitFor } from '../support/processes/process-cluster.js'

let cluster: Cluster
let client: Client
let app: recipes.Coordinator
let leases: bigint[]
let path: string
let run: string

const RATE = { limit: 5, intervalMs: 60_000 }
const IDS = ['done', 'dead', 'held', 'ready', 'delayed', 'grouped', 'unknown']

/** Uses the recipes, and then leaves a copy of their keys, at which no process works any more. */
async function fillStore(): Promise<void> {
  const writer = connectPatiently({ endpoints: cluster.endpoints, pipeline: 'off' })
  const shop = new recipes.Coordinator({ service: 'shop', client: writer, ttlSeconds: 600 })
  const queue = shop.queue<string>('mails', { attemptsMax: 1, keep: { done: {} } })
  path = queue.name
  await queue.enqueueMany(IDS.slice(0, 3).map((id) => ({ id, value: id, keepResult: true })))
  await (await queue.receive()).ack()
  await (await queue.receive()).nack()
  const item = await queue.receive()
  await queue.enqueue('x', { id: 'ready' })
  await queue.enqueue('x', { id: 'delayed', delayMs: 3_600_000 })
  await queue.enqueue('x', { id: 'grouped', group: 'g' })
  await shop.register({ address: '127.0.0.1', port: 1 })
  await shop.schedule('report', '0 0 1 1 *', () => {})
  const { cron } = await new recipes.Inspector(writer).openJob('shop/report')
  run = await cron.trigger('report')
  await waitFor('the run', async () => (await cron.history('report')).length > 0)
  await new Promise((resolve) => shop.lead('boss', () => resolve(true)))
  await shop.shards('tenants').add(['acme'])
  await new Promise((resolve) => shop.shards('tenants').run(resolve))
  const lock = await shop.lock('ledger')
  await shop.semaphore('slots', { limit: 2 }).using(() => {})
  await writer.kv.put('key', '1')
  await writer.auth.users.add('ann', 'secret')
  await writer.auth.roles.add('staff')
  const { kvs } = await writer.kv.getAll({ all: true })
  await Promise.all([item.release(), lock.release()])
  await shop.close()
  writer.close()
  for (const id of await client.lease.list()) await client.lease.revoke(id).catch(() => {})
  await client.kv.delete({ all: true })
  // The leader would write checkpoints of fixed leases at any time.
  const ids = new Set(kvs.map((kv) => kv.lease))
  leases = [...ids].filter((id): id is bigint => !!id && !isFixedLeaseId(id))
  for (const id of leases) await client.lease.grant(3_600, { id })
  for (const { key, value, lease } of kvs)
    await client.kv.put(key, value, leases.includes(lease!) ? { lease: lease! } : {})
}

beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory' })
  client = connectPatiently({ endpoints: cluster.endpoints })
  await fillStore()
  app = new recipes.Coordinator({ service: 'shop', client })
}, 60_000)

afterAll(async () => {
  await app?.close()
  client?.close()
  await cluster?.stop()
})

async function countEntries(read: () => Promise<unknown>): Promise<number> {
  // A renewal puts off the next checkpoint.
  await Promise.all(leases.map((id) => client.lease.keepAliveOnce(id)))
  const before = await client.maintenance.status()
  await read()
  return Number((await client.maintenance.status()).raftIndex) - Number(before.raftIndex)
}

const getQueue = () => new recipes.Queue(client, path)
const getInspector = () => new recipes.Inspector(client)
const getCron = () => getInspector().openCronGroup('shop')

async function readView(view: { ready(): Promise<unknown>; close(): unknown }): Promise<void> {
  await view.ready()
  await view.close()
}

const CALLS: readonly (() => Promise<unknown>)[] = [
  () => client.kv.get('key'),
  () => client.kv.getAll({ all: true }),
  () => client.kv.count({ all: true }),
  () => client.kv.pages({ all: true }).next(),
  () => Readable.from(client.kv.stream({ all: true })).toArray(),
  () =>
    client
      .txn()
      .then(op.txn({ success: [op.get('key')] }))
      .commit(),
  () => readView(client.cache({ prefix: 'key' })),
  () => client.lease.list(),
  () => client.lease.timeToLive(leases[0]!),
  () => client.cluster.list(),
  () => client.maintenance.hash(),
  () => client.maintenance.hashKv(),
  () => client.maintenance.revisionAt(Date.now()),
  () => client.auth.status(),
  () => client.auth.users.list(),
  () => client.auth.users.get('ann'),
  () => client.auth.roles.list(),
  () => client.auth.roles.get('staff'),
  () => Promise.all(IDS.map((id) => getQueue().get(id))),
  () => getQueue().result('done'),
  () => getQueue().length(),
  () => getQueue().inspect(),
  () => getQueue().participants(),
  () => getQueue().isPaused(),
  () => getQueue().getLimits(),
  () => getQueue().dead.count(),
  () => getQueue().dead.list(),
  async () => (await getCron()).jobs(),
  async () => (await getCron()).next('report'),
  async () => (await getCron()).history('report'),
  () => app.lockHolder('ledger'),
  () => app.instances('shop').ready(),
  () => app.resolve('shop'),
  () => app.semaphore('slots').limit(),
  () => app.semaphore('slots').participants(),
  () => new recipes.Mutex(client, 'a').participants(),
  () => new recipes.MultiLock(client, ['a', 'b']).participants(),
  () => new recipes.RWLock(client, 'a').participants(),
  () => new recipes.Election(client, 'a').leader(),
  () => new recipes.Election(client, 'a').participants(),
  () => new recipes.LeaderSelector(client, 'a').leader(),
  () => new recipes.WorkerIds(client, 'a').participants(),
  () => new recipes.Barrier(client, 'a').isHeld(),
  () => new recipes.Barrier(client, 'a').wait(),
  () => new recipes.DoubleBarrier(client, 'a', 2).participants(),
  () => new recipes.Latch(client, 'a', 2).count(),
  () => new recipes.Counter(client, 'a').get(),
  () => new recipes.RateLimiter(client, 'a', RATE).available(),
  () => new recipes.Topic(client, 'a').length(),
  () => new recipes.Topic(client, 'a').cursor('b').position(),
  () => readView(new recipes.Config(client, 'key', { default: 0 })),
  () => readView(new recipes.ConfigTree(client, 'a')),
  () => readView(new recipes.GroupMembership(client, 'a')),
  () => recipes.stm(client, (tx) => tx.get('key')),
  () => getInspector().locks(),
  () => getInspector().lock('shop/ledger'),
  () => getInspector().leaders(),
  () => getInspector().leader('shop/boss'),
  () => getInspector().shardSets(),
  () => getInspector().shards('shop/tenants'),
  () => app.shards('tenants').list(),
  () => getInspector().services(),
  () => getInspector().instances('shop'),
  () => getInspector().cronGroups(),
  () => getInspector().jobs(),
  () => getInspector().job('shop/report'),
  () => getInspector().runs('shop/report'),
  () => getInspector().queues(),
  () => getInspector().queue('mails'),
  () => getInspector().items('mails'),
  () => getInspector().item('mails', 'held'),
  () => getInspector().itemGroups('mails'),
  () => getInspector().deadLetters('mails'),
  () => getInspector().deadLetterErrors('mails'),
  () => getInspector().finishedItems('mails'),
  () => getInspector().queueStats('mails'),
]

test.each(CALLS.map((call) => [`${call}`.replace(/\s+/g, ' '), call] as const))(
  'the call %s',
  async (_, call) => expect(await countEntries(call)).toBe(0),
)

/** The list of alarms goes through the log, as in etcd, which shows that the cluster commits writes. */
const WRITING = ['doctor', 'endpoint health', 'alarm list']

test.each([
  ...WRITING,
  ...['get key', 'get --prefix conclave', 'du', 'lease list', 'member list'],
  ...['endpoint status', 'endpoint hashkv', 'auth status', 'user list'],
  ...['user get ann', 'role list', 'role get staff', 'locks', 'locks shop/ledger', 'leaders'],
  ...['shards', 'shards shop/tenants'],
  ...['services', 'services shop', 'cron ls', 'cron history shop/report', 'queue ls'],
  ...['peek', 'dead', 'done', 'groups', 'stats'].map((verb) => `queue ${verb} mails`),
  'queue get mails held',
])('the command %s', async (line) => {
  const stdout = new PassThrough()
  const terminal = { stdin: Readable.from([]), stdout, stderr: stdout, env: {} }
  const flags = [`--endpoints=${cluster.endpoints}`, '--command-timeout=60s', '--dial-timeout=60s']
  const execute = async () => {
    const code = await runCommand([...flags, ...line.split(' ')], terminal)
    // The doctor reports the dead letter.
    if (code !== 0 && line !== 'doctor') throw new Error(`${stdout.read()}`)
  }
  expect(await countEntries(execute)).toBe(WRITING.includes(line) ? 1 : 0)
})

test.each(Object.entries(QUERIES))('the query %s of the dashboard', async (query, read) => {
  const names: Record<string, string> = {
    lock: 'shop/ledger',
    terms: 'shop/boss',
    job: 'shop/report',
    runs: 'shop/report',
    run: 'shop/report',
    queue: 'mails',
    shards: 'shop/tenants',
    instances: 'shop',
    lease: leases[0]!.toString(16),
  }
  const id = query === 'lease' ? names.lease : 'held'
  const params = new Params({ name: names[query] ?? 'key', path, id, run, search: 'key' })
  const sharedReads = new SharedReads(client.clock)
  const settings = { isReadOnly: true, prefix: 'conclave', sharedReads }
  const ask = async () =>
    read(await createContext({ client, isLoggedIn: false }, settings, params, undefined), params)
  const isHealthCheck = query === 'cluster' || query === 'checkCluster'
  expect(await countEntries(ask)).toBeLessThanOrEqual(isHealthCheck ? 1 : 0)
})

test('the Cluster view writes once in 3 s for all its pages, and not while others write', async () => {
  const own = connectPatiently({ endpoints: cluster.endpoints })
  cleanups.push(() => own.close())
  let nowMs = 0
  const clock = Object.create(own.clock, { now: { value: () => nowMs }, wall: { value: Date.now } })
  const { endpoints, maintenance } = own
  const context = { client: { clock, endpoints, maintenance } } as Context
  const poll = (seconds: number, writes: boolean) =>
    countEntries(async () => {
      for (let i = 0; i < seconds; i++, nowMs += 1_000) {
        await Promise.all([QUERIES.cluster(context), QUERIES.cluster(context)])
        if (writes) await client.kv.put('key', '1')
      }
    })
  expect(await poll(9, false)).toBe(3)
  expect(await poll(9, true)).toBe(1 + 9)
})
