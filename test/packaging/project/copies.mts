/**
 * Gives the objects of `conclave` to the recipes of `conclave-client` while the leader is killed,
 * and the other way round. Prints `ok`.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import * as grpc from '@grpc/grpc-js'
import * as whole from 'conclave'
import * as wholeGrpc from 'conclave/grpc'
import * as wholeRecipes from 'conclave/recipes'
import { startTestCluster } from 'conclave/testing'
import * as light from 'conclave-client'
import * as lightGrpc from 'conclave-client/grpc'
import * as recipes from 'conclave-client/recipes'
import { registryDispatcher } from 'conclave-client/undici'
import { request } from 'undici'

const cluster = await startTestCluster()
const { endpoints, transport } = cluster

/** Uses recipes of one copy on a client of the other. The keys are in the namespace `name`. */
async function useRecipes(kit: typeof recipes, base: light.Client, name: string): Promise<void> {
  const client = base.namespace(`${name}/`)
  const counter = new kit.Counter(client, 'counter')
  const queue = new kit.Queue<number>(client, 'queue')
  const topic = new kit.Topic<number>(client, 'topic')
  const consumed = new Set<number>()
  const allConsumed = new EventTarget()
  const consumer = queue.consume(({ value }) => {
    if (consumed.add(value).size === 6) allConsumed.dispatchEvent(new Event('done'))
  })
  const done = once(allConsumed, 'done')
  const leader = await cluster.leader()
  const rounds = [0, 1, 2, 3, 4, 5].map((round) =>
    new kit.Mutex(client, 'mutex').using(async () => {
      if (round === 2) await leader.kill()
      await Promise.all([
        new kit.Semaphore(client, 'semaphore', { limit: 1 }).using(() => counter.add()),
        new kit.RWLock(client, 'rwlock').write.using(() => queue.enqueue(round)),
        new kit.MultiLock(client, ['a', 'b']).using(() => topic.publish(round)),
        new kit.Election(client, 'election').campaign('me').then((term) => term.resign()),
        new kit.RateLimiter(client, 'rate', { limit: 1000, intervalMs: 1000 }).acquire(),
        new kit.Sequence(client, 'sequence').next(),
        kit.stm(client, async (tx) => tx.put('stm', String(round))),
      ])
    }),
  )
  await Promise.all([...rounds, done])
  await leader.restart()
  assert.equal(await counter.get(), 6)
  for await (const { value } of topic.subscribe({ from: 'oldest' })) if (value === 5) break
  await consumer.close()
  await queue.close()

  const group = new kit.GroupMembership<number>(client, 'group', { memberId: 'me' })
  await group.join(1)
  assert.equal((await group.members({ consistent: true })).length, 1)
  await group.close()
  const config = new kit.Config(client, 'config', { default: 1 })
  await config.ready()
  await config.set(2)
  assert.equal(config.get(), 2)
  config.close()
  const cron = new kit.Cron(client, 'cron')
  const ran = new Promise<void>((resolve) => cron.handle('job', () => resolve()))
  await cron.start()
  await cron.put({ name: 'job', schedule: '@yearly' })
  await Promise.all([cron.trigger('job'), ran])
  await cron.close()
}

const wholeClient = whole.connect({ endpoints, transport })
const lightClient = light.connect({ endpoints, transport })
assert.notEqual(whole.Client, light.Client)
assert.ok((wholeClient as unknown) instanceof light.Client)
await useRecipes(recipes, wholeClient, 'light')
// Classes with protected members, such as Config, are different types in each copy.
await useRecipes(wholeRecipes as unknown as typeof recipes, lightClient, 'whole')

// The server's errors pass through the transport of one copy to the client of the other.
await assert.rejects(lightClient.lease.revoke(1n), { code: 'lease-not-found' })
const nested = light.op.txn(wholeClient.txn().then(whole.op.put('nested', '1')))
const absent = light.compare('nested').missing()
assert.ok((await wholeClient.txn().if(absent).then(nested).commit()).succeeded)

// Sessions, and the errors that tell of their loss.
const source = new wholeRecipes.SessionSource(lightClient)
const lock = await new recipes.Mutex(source, 'session').acquire()
const session = await wholeRecipes.Session.create(wholeClient)
const waiting = new recipes.Mutex(session, 'session').acquire().catch((error: unknown) => error)
await session.close()
assert.ok((await waiting) instanceof recipes.LostError)
assert.ok((await waiting) instanceof wholeRecipes.LostError)
await lock.release()
await source.close()

// Both copies register the gRPC scheme, each for a registry of the other.
const server = new grpc.Server()
const port = await new Promise<number>((resolve) =>
  server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, at) => resolve(at)),
)
const wholeRegistry = new wholeRecipes.Registry(lightClient, 'services')
const lightRegistry = new recipes.Registry(wholeClient, 'services')
await wholeRegistry.register({ name: 'grpc', address: '127.0.0.1', port })
const resolvers = [
  lightGrpc.registerConclaveResolver(wholeRegistry, { authority: 'one' }),
  wholeGrpc.registerConclaveResolver(lightRegistry, { authority: 'other' }),
]
for (const resolver of resolvers) {
  const caller = new grpc.Client(resolver.target('grpc'), grpc.credentials.createInsecure())
  const same = (bytes: Buffer) => bytes
  const status = await new Promise((resolve) =>
    caller.makeUnaryRequest('/a.B/C', same, same, Buffer.of(), (error) => resolve(error?.code)),
  )
  assert.equal(status, grpc.status.UNIMPLEMENTED)
  caller.close()
  resolver.close()
}
server.forceShutdown()

const web = createServer((_, response) => response.end('hello')).listen(0, '127.0.0.1')
await once(web, 'listening')
const webPort = (web.address() as AddressInfo).port
await wholeRegistry.register({ name: 'web', address: '127.0.0.1', port: webPort })
const dispatcher = registryDispatcher(wholeRegistry)
assert.equal(await (await request('http://web.conclave/', { dispatcher })).body.text(), 'hello')
await dispatcher.close()
web.close()

await Promise.all([wholeRegistry.close(), lightRegistry.close()])
wholeClient.close()
lightClient.close()
await cluster.stop()
console.log('ok')
