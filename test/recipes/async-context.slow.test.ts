/** Tests which `AsyncLocalStorage` each kind of callback sees, with real timers and sockets. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { tracingChannel } from 'node:diagnostics_channel'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { Config, Coordinator, RWLock, Semaphore, stm } from '../../recipes/index.js'
import { startCluster } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { recordTelemetry } from '../support/client/recorded-telemetry.js'

const TENANTS = ['red', 'blue']
const tenant = new AsyncLocalStorage<string>()
let cluster: Awaited<ReturnType<typeof startCluster>>
let client: Client
let serviceCount = 0

beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory', sockets: true })
  client = connect({ endpoints: cluster.endpoints })
})
afterAll(async () => {
  tenant.disable()
  client.close()
  await cluster.stop()
})

function createApp(): Coordinator {
  const app = new Coordinator({
    service: `service-${++serviceCount}`,
    endpoints: cluster.endpoints,
  })
  cleanups.push(() => app.close())
  return app
}

/** Starts work that calls `callback` at least twice. */
type Start = (app: Coordinator, name: string, callback: () => void) => unknown

const BACKGROUND: Record<string, Start> = {
  job: (app, name, callback) => app.schedule(name, '* * * * * *', callback),
  item: async (app, name, callback) => {
    app.queue(name).consume(callback, { concurrency: 2 })
    await Promise.all([1, 2].map((value) => app.queue(name).enqueue(value)))
  },
  leader: (app, name, callback) => {
    const fail = () => {
      callback()
      throw new Error('Campaign again.')
    }
    app.lead(name, fail).on('error', () => {})
  },
  shard: async (app, name, callback) => {
    app.shards(name).run(() => {
      callback()
      throw new Error('Start again.')
    })
    await app.shards(name).add(['a'])
  },
  'health check': (_, __, health) =>
    createApp().register({ address: '127.0.0.1', port: 1, health, healthOptions: { everyMs: 10 } }),
  'listener of a watch': async ({ client }, name, callback) => {
    await client.watch(name).on('put', callback).created
    for (const value of ['1', '2']) await client.kv.put(name, value)
  },
}

test.each(Object.keys(BACKGROUND))('each %s starts in a clean context', async (kind) => {
  const app = createApp()
  const observe = async (name: string) => {
    const seen: unknown[] = []
    const { promise, resolve } = Promise.withResolvers<string>()
    await tenant.run(name, BACKGROUND[kind]!, app, name, () => {
      if (seen.push(tenant.getStore() ?? 'none') === 2) resolve(seen.join())
      tenant.enterWith('the run before')
    })
    return promise
  }
  expect(await Promise.all(TENANTS.map(observe))).toEqual(['none,none', 'none,none'])
})

test('background requests start no traces, and the calls of a listener do', async () => {
  const telemetry = recordTelemetry()
  const app = new Coordinator({ service: 'traced', endpoints: cluster.endpoints, ttlSeconds: 2 })
  cleanups.push(() => app.close())
  let onTick = () => {}
  const nextTick = () => new Promise<void>((resolve) => (onTick = resolve))
  await app.register({ address: '127.0.0.1', port: 1 })
  await app.shards('tenants').add(['acme'])
  app.shards('tenants').run(() => {})
  app.lead('outbox', () => {})
  app.instances('traced')
  app.config('limits', { default: 1 })
  app.queue('traced').consume(() => onTick())
  await app.schedule('tick', '* * * * * *', () => app.queue('traced').enqueue(1))
  const counted = Promise.withResolvers<unknown>()
  const watcher = app.client
    .watch('traced')
    .on('put', () => counted.resolve(app.client.lease.list()))
  await Promise.all([app.ready(), watcher.created])
  await nextTick()
  const before = telemetry.roots().length
  for (let ticks = 0; ticks < 4; ticks++) await Promise.all([nextTick(), telemetry.collect()])
  await app.client.kv.put('traced', '')
  await counted.promise
  const started = telemetry.roots().slice(before)
  expect(new Set(started.map(({ name }) => name))).toEqual(
    new Set(['conclave.job.run', 'conclave.queue.handler', 'KV/Put', 'Lease/LeaseLeases']),
  )
}, 30_000)

test('background requests are no part of the request that started them', async () => {
  const app = createApp()
  let onItem = () => {}
  const nextItem = () => new Promise<void>((resolve) => (onItem = resolve))
  await tenant.run('red', async () => {
    app.queue('mails').consume(() => onItem())
    await app.schedule('mail', '* * * * * *', () => app.queue('mails').enqueue(1))
  })
  await nextItem()
  const seen = new Set<unknown>()
  const onCall = () => seen.add(tenant.getStore())
  const { start } = tracingChannel('conclave:call')
  start.subscribe(onCall)
  await nextItem()
  start.unsubscribe(onCall)
  expect([...seen]).toEqual([undefined])
})

test('the callback of a call keeps the context of its caller, also after a wait', async () => {
  const app = createApp()
  const config = new Config(client, 'config', { default: 0 })
  await config.ready()
  const calls: ((callback: () => number) => Promise<unknown>)[] = [
    (callback) => app.lock('order', callback),
    (callback) => app.semaphore('permits', { limit: 1 }).using(callback),
    (callback) => new RWLock(client, 'rw').write.using(callback),
    (callback) => new Semaphore(client, 'permits', { limit: 1 }).using(callback),
    (callback) => config.update(callback),
    (callback) => stm(client, async (tx) => tx.put('n', `${await tx.get('n')}${callback()}`)),
  ]
  for (const call of calls) {
    const seen = new Set<string>()
    const note = (name: string) => seen.add(`${name} saw ${tenant.getStore()}`).size
    await Promise.all(TENANTS.map((name) => tenant.run(name, call, () => note(name))))
    expect([...seen].sort()).toEqual(['blue saw blue', 'red saw red'])
  }
  config.close()
})

test('the context is clean even if a request has loaded the package', async () => {
  const program = `
    const tenant = new (require('node:async_hooks').AsyncLocalStorage)()
    tenant.run('red', () => {
      const { Coordinator } = require('conclave/recipes')
      const app = new Coordinator({ service: 'late', endpoints: ${JSON.stringify(cluster.endpoints)} })
      app.lead('sync', () => app.close(console.log(String(tenant.getStore()))))
    })`
  expect((await promisify(execFile)(process.execPath, ['-e', program])).stdout).toBe('undefined\n')
})
