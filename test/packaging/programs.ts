/** Programs that use the packed package. */

/** Uses the cluster whose endpoint is its argument, and exits. */
export const USES_CLIENT = `
import { connect, op } from 'conclave'

const client = connect({ endpoints: process.argv[2] })
const watcher = client.watch('packed')
await watcher.created
await client.kv.put('packed', 'works')
for await (const { kv } of watcher) {
  console.log('watched', kv.text())
  break
}
await client.txn().then(op.put('packed', 'still works')).commit()
const lease = await client.lease.grant(60)
await client.lease.revoke(lease.id)
console.log((await client.kv.get('packed')).text())
client.close()
`

/** Writes to a member in the same process, which stores its data in the directory `data`. */
export const USES_SERVER = `
import { connect } from 'conclave'
import { startServer } from 'conclave/server'

const server = await startServer({ dataDir: 'data', listenClientUrls: [], listenPeerUrls: [] })
await server.ready()
const client = connect({ endpoints: ['http://embedded'], transport: server.transport })
await client.kv.put('packed', 'works')
console.log((await client.kv.get('packed')).text())
client.close()
await server.stop()
`

/** Uses a cluster from CommonJS and exits. */
export const USES_CLIENT_CJS = `
const { connect } = require('conclave')

async function main() {
  const client = connect({ endpoints: process.argv[2] })
  await client.kv.put('packed', 'works')
  console.log((await client.kv.get('packed')).text())
  client.close()
}
main()
`

/** Serves the dashboard, and prints the statuses of its page and of a query. */
export const USES_DASHBOARD = `
const { connect } = require('conclave')
const { createDashboard } = require('conclave/dashboard')

const client = connect({ endpoints: process.argv[2] })
const server = require('node:http').createServer(createDashboard({ client, allowAnonymous: true }))
server.listen(0, '127.0.0.1', async () => {
  const url = 'http://127.0.0.1:' + server.address().port
  for (const path of ['/', '/api/locks'])
    console.log((await fetch(url + path, { headers: { 'x-conclave-session': 'none' } })).status)
  server.close().closeAllConnections()
  client.close()
})
`

/** A module that is loaded before a program, and prints which .proto files the program opens. */
export const PROTO_SPY = `
const fs = require('node:fs')
const opened = []
const spied = (owner, names) => {
  for (const name of names) {
    const real = owner[name]
    owner[name] = function (path, ...rest) {
      if (String(path).endsWith('.proto')) opened.push(String(path))
      return real.call(this, path, ...rest)
    }
  }
}
spied(fs, ['openSync', 'open', 'readFileSync', 'readFile', 'createReadStream'])
spied(fs.promises, ['open', 'readFile'])
process.on('exit', () => console.log('opened', JSON.stringify(opened)))
`

/** Uses types from every entry point. It is compiled, but not run. */
export const USES_TYPES = `
import { metrics, trace } from '@opentelemetry/api'
import { type Client, ConclaveError, connect, type WatchEvent } from 'conclave'
import { createDashboard } from 'conclave/dashboard'
import { type ConclaveResolver, registerConclaveResolver } from 'conclave/grpc'
import { distribute, scheduleOn } from 'conclave/node-cron'
import { instrument } from 'conclave/opentelemetry'
import { startReplica } from 'conclave/raft'
import { Election, Mutex, Registry, Session } from 'conclave/recipes'
import { startCluster } from 'conclave/server'
import { startTestCluster } from 'conclave/testing'
import { registryDispatcher } from 'conclave/undici'
import { request } from 'undici'

export async function use(): Promise<string | undefined> {
  await using client: Client = connect({ endpoints: ['http://127.0.0.1:2379'], timeoutMs: 1_000 })
  const stop: () => void = instrument({
    tracerProvider: trace.getTracerProvider(),
    meterProvider: metrics.getMeterProvider(),
  })
  try {
    const { revision } = await client.kv.put('a', new Uint8Array(1))
    const seen: WatchEvent[] = []
    for await (const event of client.watch({ prefix: 'a' }, { startRevision: revision })) seen.push(event)
    const session = await Session.create(client, { ttlSeconds: 10 })
    const election = new Election(session, 'chief')
    await new Mutex(session, 'lock').using(async ({ fencingToken }) => fencingToken)
    void election
    const registry = new Registry(client, 'services')
    const resolver: ConclaveResolver = registerConclaveResolver(registry, { authority: 'eu' })
    void resolver.target('orders')
    await request('http://orders.conclave/', { dispatcher: registryDispatcher(registry) })
    createDashboard({ client, login: (auth) => connect({ auth }) }).close()
    distribute(client, { prefix: 'jobs' })
    await scheduleOn(client, '@daily', () => {}, { name: 'report' }).destroy()
    const machine = { apply: (text: string) => text.length, snapshot: () => 0, restore: () => {} }
    await using replica = await startReplica(machine, { name: 'a', initialCluster: {} })
    void (await replica.propose('a')).toFixed()
    // @ts-expect-error commands have the type that apply accepts.
    await replica.propose(1)
    // @ts-expect-error keys are text or bytes. Without working types, everything would be 'any'.
    await client.kv.get(1)
    return (await client.kv.get('a'))?.text()
  } catch (error) {
    if (error instanceof ConclaveError && error.code === 'closed') return undefined
    throw error
  } finally {
    stop()
    void [startCluster, startTestCluster]
  }
}
`

/** Takes a lock on three members, whose data is in the directory that its argument names. */
export const LOCKS_ON_DISK = `
import { connect } from 'conclave'
import { Mutex } from 'conclave/recipes'
import { startCluster } from 'conclave/server'

const cluster = await startCluster({ size: 3, storage: 'disk', dataDir: process.argv[2] })
const client = connect({ endpoints: cluster.endpoints })
await new Mutex(client, 'lock').using(async () => console.log('locked'))
client.close()
await cluster.stop()
`

/** Takes a lock with `conclave-client`, on the cluster whose endpoint is its argument. */
export const LOCKS_WITH_CLIENT = `
import { connect } from 'conclave-client'
import 'conclave-client/node-cron'
import { Mutex } from 'conclave-client/recipes'

const client = connect({ endpoints: process.argv[2] })
await new Mutex(client, 'lock').using(async () => console.log('locked'))
client.close()
`
