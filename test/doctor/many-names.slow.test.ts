/** No number of names hides a finding, or a running service from a list. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type Client, op } from '../../client/index.js'
import { checkRecipes } from '../../doctor/recipe-checks.js'
import { Coordinator, Inspector, type ServiceSummary, Topic } from '../../recipes/index.js'
import { toBatches } from '../../recipes/inspect/reader.js'
import { formatRevision } from '../../recipes/pubsub/topic-store.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { runInProcess } from '../support/tools/own-command.js'
import { doctor } from './run-doctor.js'

const NAMES = 10_500
const PATIENT = '--command-timeout=60s'

let cluster: Cluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory' })
  client = connectPatiently({ endpoints: cluster.endpoints })
})
afterAll(async () => {
  client?.close()
  await cluster?.stop()
})

const times = <T>(count: number, create: (name: string) => T) =>
  Array.from({ length: count }, (_, i) => create(`n${10_000 + i}`))

/** Stores keys under `conclave/` until the end of the test. */
async function store(pairs: readonly (readonly [string, string])[]): Promise<void> {
  cleanups.push(() => client.kv.delete({ all: true }))
  const puts = pairs.map(([key, value]) => op.put(`conclave/${key}`, value))
  await Promise.all(
    toBatches(puts, 100).map((batch) =>
      client
        .txn()
        .then(...batch)
        .commit(),
    ),
  )
}

function start(service: string): Coordinator {
  const app = new Coordinator({ service, instance: 'z', client, ttlSeconds: 120 })
  cleanups.push(() => app.close())
  return app
}

function toProblems(kind: string, name: string): string {
  const nowMs = Date.now()
  return JSON.stringify([
    { kind, name, failure: { message: 'no' }, count: 3, sinceMs: nowMs, atMs: nowMs },
  ])
}

async function find(check: string): Promise<string[]> {
  const { findings, unchecked } = await doctor(cluster.endpoints, PATIENT)
  expect(unchecked).not.toContain(check)
  return findings.filter((one) => one.check === check).map(({ subject }) => subject)
}

test('services that have ended hide no dead service, failing leader, lost work or worker', async () => {
  await store([
    ...times(NAMES, (name) => [`once/${name}/@service/closed`, 'true'] as const),
    ...times(3_000, (name) => [`once/shop/0${name}`, ''] as const),
    ['once/shop/@service/closed', 'false'],
    ['once/web/@problems/a', toProblems('leader', 'conclave/leaders/web/sync')],
  ])
  const app = start('worker')
  app.lead('sync', () => {})
  await client.kv.delete((await app.lock('page')).key)
  await waitFor(
    'the loss',
    async () => (await client.kv.count({ prefix: 'conclave/once/worker/@losses/' })) > 0,
  )
  await app.ready()
  const { found } = await doctor(cluster.endpoints, PATIENT, '--skip=backups,authentication')
  expect(found).toEqual(['error leaders web/sync', 'error services shop', 'warning losses worker'])
  const flags = [`--endpoints=${cluster.endpoints}`, PATIENT, '-w', 'json']
  const { items, unregistered } = JSON.parse((await runInProcess(['services', ...flags])).stdout)
  expect([items[0].name, unregistered]).toMatchObject(['worker', [{ id: 'z' }]])
})

test('the reports of other instances hide no problem', async () => {
  await store([
    ...times(250, (name) => [`once/web/@problems/${name}`, toProblems('config', 'a')] as const),
    ['once/web/@problems/z', toProblems('leader', 'conclave/leaders/web/sync')],
  ])
  expect(await find('leaders')).toEqual(['web/sync'])
})

test('the names of a service do not hide that it runs', async () => {
  await store([
    ...times(NAMES, (name) => [`once/web/@service/address/${name}`, ''] as const),
    ['once/web/@service/instance/a', '{}'],
  ])
  const [{ workers, unserved }] = (await new Inspector(client).services()).items as [ServiceSummary]
  expect([workers, unserved.length]).toEqual([1, NAMES])
})

test('each cursor of a topic that is far behind is a finding', async () => {
  const topic = new Topic<number>(client, 'conclave/topics/news', { retention: { count: 1 } })
  await topic.publish(0)
  await store(times(30, (name) => [`topics/news/cursor/${name}`, formatRevision(1)] as const))
  await waitFor('a dropped message', async () => {
    await topic.publish(1)
    return (await client.kv.count({ prefix: 'conclave/topics/news/floor' })) > 0
  })
  expect(await find('topics')).toHaveLength(30)
})

test('idle semaphores hide no held one', async () => {
  await store(times(2 * NAMES, (name) => [`semaphores/a/${name}/limit`, '1'] as const))
  await using _permit = await start('web').semaphore('slots', { limit: 1 }).acquire()
  expect((await new Inspector(client).locks()).items).toMatchObject([
    { name: 'web/slots@semaphore' },
  ])
})

test('each lock that is held for much longer than usual is a finding', async () => {
  await store([])
  const names = times(12, String)
  const [holder, waiter] = [start('web'), new Coordinator({ service: 'web', client })]
  const ended = new AbortController()
  cleanups.push(() => waiter.close())
  for (let i = 0; i < 3; i++) await Promise.all(names.map((name) => holder.lock(name, () => {})))
  const held = await Promise.all(names.map((name) => holder.lock(name)))
  const options = { waitMs: 60_000, signal: ended.signal }
  const waits = Promise.allSettled(names.map((name) => waiter.lock(name, options)))
  await waitFor(
    'the waiters',
    async () => (await client.kv.count({ prefix: 'conclave/locks/' })) === 24,
  )
  const { findings } = await checkRecipes(new Inspector(client), 'locks', {}, Date.now() + 240_000)
  ended.abort()
  await Promise.all([waits, ...held.map((lock) => lock.release())])
  expect(findings).toHaveLength(12)
})
