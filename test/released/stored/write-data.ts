/**
 * Creates the data directory that `data.slow.test.ts` opens, by running a released version.
 *
 *     node dist/test/released/stored/write-data.js BUILD DIRECTORY
 *
 * BUILD is the `dist` folder of the released version. The program writes two files to DIRECTORY:
 * `data.tar.gz`, the data directory of a member that was killed, and `data.json`, the keys that the
 * member returned before it was killed.
 */

import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { storedKeys } from '../stored-keys.js'

type Client = typeof import('../../../client/index.js')
type Recipes = typeof import('../../../recipes/index.js')

const [build, directory] = process.argv.slice(2).map((path) => resolve(path))
if (build === undefined || directory === undefined)
  throw new Error('Usage: node dist/test/released/stored/write-data.js BUILD DIRECTORY')

const load = (file: string) => import(pathToFileURL(join(build, file)).href)
const { connect, op } = (await load('client/index.js')) as Client
const recipes = (await load('recipes/index.js')) as Recipes

mkdirSync(directory, { recursive: true })
const data = join(directory, 'data')
const [clientPort, peerPort] = await findFreePorts(2)
const url = `http://127.0.0.1:${clientPort}`
const peerUrl = `http://127.0.0.1:${peerPort}`
const server = spawn(
  process.execPath,
  [
    join(build, 'server/cli/main.js'),
    ...['server', '--name', 'released', '--data-dir', data, '--snapshot-count', '50'],
    ...['--listen-client-urls', url, '--advertise-client-urls', url],
    ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
    ...['--initial-cluster', `released=${peerUrl}`],
  ],
  { stdio: ['ignore', 'ignore', 'inherit'] },
)
const client = connect({ endpoints: url })

// Put different kinds of keys, some with history, and compact.
for (let i = 0; i < 60; i++) await client.kv.put(`config/${i % 10}`, `value ${i}`)
await client.kv.put(Uint8Array.of(0, 255, 128), Uint8Array.of(1, 0, 2))
await client.kv.put('ключ', 'значение')
await client.kv.put('large', 'x'.repeat(2_000))
await client.kv.delete('config/3')
const { revision } = await client.kv.put('config/5', 'before the compaction')
await client.kv.compact(revision)
await client.kv.put('config/5', 'after the compaction')
await client.txn().then(op.put('txn/a', '1'), op.put('txn/b', '2'), op.delete('config/4')).commit()
const lease = await client.lease.grant(2_000_000_000)
await client.kv.put('leased', '1', { lease })

// Let the recipes store data.
const cron = new recipes.Cron(client, 'nightly', { node: 'writer' })
await cron.put({ name: 'report', schedule: '0 3 * * *', timeZone: 'Europe/Berlin', data: { a: 1 } })
await cron.put({ name: 'once', runAtMs: 4_000_000_000_000 })
const queue = new recipes.Queue<string>(client, 'mails')
await queue.enqueue('first')
await queue.enqueue('urgent', { priority: 5 })
await new recipes.Counter(client, 'visits').add(41)
await new recipes.Sequence(client, 'orders', { blockSize: 10 }).next()
const topic = new recipes.Topic<string>(client, 'news')
await topic.publish('one')
await topic.publish('two')
await client.kv.put('settings/limits', '{"perSecond":100}')

writeFileSync(
  join(directory, 'data.json'),
  `${JSON.stringify(await storedKeys(client), null, 1)}\n`,
)
client.close()
const ended = new Promise((done) => server.once('exit', done))
server.kill('SIGKILL')
await ended
execFileSync('tar', [
  'czf',
  join(directory, 'data.tar.gz'),
  '--exclude=LOCK*',
  '-C',
  directory,
  'data',
])
rmSync(data, { recursive: true })
