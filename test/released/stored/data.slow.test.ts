/** The server and the recipes can read a data directory that a released version wrote. */

import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { Config, Counter, Cron, Queue, Sequence, Topic } from '../../../recipes/index.js'
import { type Server, startServer } from '../../../server/index.js'
import { connectPatiently } from '../../support/client/patient.js'
import { storedKeys } from './stored-keys.js'

let directory: string
let server: Server
let client: Client

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'conclave-released-'))
  execFileSync('tar', ['xzf', 'test/released/stored/data.tar.gz', '-C', directory])
  server = await startServer({
    name: 'released',
    dataDir: join(directory, 'data'),
    listenClientUrls: [],
    listenPeerUrls: [],
  })
  await server.ready()
  client = connectPatiently({ endpoints: 'http://released', transport: server.transport })
})
afterAll(async () => {
  client?.close()
  await server?.stop()
  await rm(directory, { recursive: true, force: true })
})

test('every key has its value, revisions and lease', async () => {
  const written = JSON.parse(await readFile('test/released/stored/data.json', 'utf8')) as unknown
  expect(await storedKeys(client)).toEqual(written)
})

test('history can be read from the compacted revision on, but not before it', async () => {
  const now = await client.kv.get('config/5')
  expect(now?.text()).toBe('after the compaction')
  const old = await client.kv.get('config/5', { revision: now!.modRevision - 1 })
  expect(old?.text()).toBe('before the compaction')
  await expect(client.kv.get('config/5', { revision: 2 })).rejects.toMatchObject({
    code: 'compacted',
  })
})

test('the lease still exists with its TTL', async () => {
  const { lease } = (await client.kv.get('leased'))!
  const { ttlSeconds } = (await client.lease.timeToLive(lease))!
  expect(ttlSeconds).toBe(2_000_000_000)
})

test('recipes can read the data that the released version stored', async () => {
  const cron = new Cron(client, 'nightly', { node: 'reader' })
  const jobs = await cron.jobs()
  expect(jobs.map(({ job }) => job.name).sort()).toEqual(['once', 'report'])
  expect(await cron.next('report', 1)).toHaveLength(1)
  expect(await new Counter(client, 'visits').get()).toBe(41)
  expect(await new Sequence(client, 'orders', { blockSize: 10 }).next()).toBe(11)
  const items = new Queue<string>(client, 'mails')
  const item = await items.receive()
  expect(item.value).toBe('urgent')
  await item.ack()
  await items.close()
  const messages: string[] = []
  for await (const { value } of new Topic<string>(client, 'news').subscribe({ from: 'oldest' }))
    if (messages.push(value) === 2) break
  expect(messages).toEqual(['one', 'two'])
  const config = new Config(client, 'settings/limits')
  await config.ready()
  expect(config.get()).toEqual({ perSecond: 100 })
  await config.close()
})
