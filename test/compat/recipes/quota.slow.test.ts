/** On an etcd that reports its quota, the client refuses items before the store is full. */

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { type Client, type ConnectOptions, connect } from '../../../client/index.js'
import { Coordinator, Mutex, Queue, Topic } from '../../../recipes/index.js'
import { byDepth } from '../../support/depth.js'
import { etcdServer, ProcessCluster } from '../../support/processes/process-cluster.js'
import { currentEtcd, describeWithCurrentEtcd } from '../../support/tools/current-etcd.js'

jest.setTimeout(60_000)

const VALUE = 'x'.repeat(200_000)

describeWithCurrentEtcd('etcd with a quota of 16 MiB', () => {
  let cluster: ProcessCluster
  const clients: Client[] = []
  const open = (options: ConnectOptions = {}) => {
    clients.push(connect({ endpoints: cluster.endpoints, timeoutMs: 30_000, ...options }))
    return clients.at(-1)!
  }

  beforeEach(async () => {
    const flags = [`--quota-backend-bytes=${16 * 2 ** 20}`, '--bcrypt-cost=4']
    cluster = await ProcessCluster.start(1, { server: etcdServer(currentEtcd.etcd), flags })
  })
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close()
    await cluster.stop()
  })

  test('bursts of users with one prefix leave room for locks and consumers', async () => {
    const { auth } = open()
    for (const name of ['root', 'shop']) {
      await auth.users.add(name, 'secret')
      await auth.roles.add(name)
      await auth.users.grantRole(name, name)
    }
    await auth.roles.grant('shop', 'readwrite', { prefix: 'shop/' })
    await auth.enable()
    const shop = () => open({ auth: { username: 'shop', password: 'secret' }, namespace: 'shop/' })
    const queues = Array.from({ length: 6 }, () => new Queue<string>(shop(), 'events'))
    const results = await Promise.allSettled(
      queues.flatMap((queue) => Array.from({ length: 20 }, () => queue.enqueue(VALUE))),
    )
    const errors = results.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
    expect(errors.length).toBeLessThan(95)
    for (const error of errors) expect(error.message).toMatch(/queue 'events'.*is kept for locks/)
    await new Mutex(shop(), 'lock').using(() => {})
    await using queue = queues[0]!
    for (let i = errors.length; i < results.length; i++) await (await queue.receive()).ack()
    await queue.enqueue(VALUE)
  })

  test('a burst of large values to many names leaves room in the file', async () => {
    const client = open()
    const results = await Promise.allSettled(
      Array.from({ length: 60 }, (_, i) => new Queue(client, `q${i}`).enqueue(VALUE.repeat(3))),
    )
    const errors = results.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
    expect(errors.length).toBeLessThan(55)
    for (const error of errors) expect(error.message).toContain('a value of this size')
    await new Mutex(client, 'lock').using(() => {})
    expect((await client.maintenance.status()).dbSizeBytes).toBeLessThan(14 * 2 ** 20)
  })

  test('new work for `once` and new limiters are refused, while known ones go on', async () => {
    const rate = { limit: 100, intervalMs: 3_600_000 }
    const createApp = () => new Coordinator({ service: 'shop', client: open() })
    await using first = createApp()
    await first.once('old', () => 'stored')
    await first.limiter('old', rate).take()
    const { kv, maintenance } = first.client
    for (let i = 0; i < 60; i++) await kv.put(`large/${i}`, VALUE)
    // Well above the limit of 90%, since the size in use varies by some pages.
    for (let i = 0; (await maintenance.status()).dbSizeInUseBytes < 0.92 * 16 * 2 ** 20; i++) {
      await kv.put(`filler/${i}`, VALUE.slice(0, 50_000))
      // Makes etcd commit, so that it reports its size.
      await maintenance.hash()
    }
    await using app = createApp()
    const work = jest.fn()
    const refusal = { code: 'no-space', outcomeUnknown: false }
    await expect(app.once('new', work)).rejects.toMatchObject(refusal)
    await expect(app.limiter('new', rate).take()).rejects.toMatchObject(refusal)
    expect(await app.once('old', work)).toBe('stored')
    expect(work).not.toHaveBeenCalled()
    expect(await app.limiter('old', rate).take()).toMatchObject({ granted: true, remaining: 98 })
    await app.lock('invoice', () => {})
  })

  if (byDepth(false, true))
    test('a forgotten cursor stops neither publishers nor locks', async () => {
      const client = open()
      const topic = new Topic<string>(client, 'news')
      await topic.publish('first')
      for await (const _ of topic.subscribe({ from: topic.cursor('forgotten') })) break
      const publishers = Array.from({ length: 10 }, () => new Topic<string>(open(), 'news'))
      const publish = (_: unknown, i: number) => publishers[i % 10]!.publish('x'.repeat(2_700))
      // More than a backlog may take. The compactions stand for etcd's automatic ones.
      for (let round = 0; round < 5; round++) {
        const revisions = await Promise.all(Array.from({ length: 500 }, publish))
        await client.kv.compact(Math.max(...revisions), { physical: true })
      }
      expect(await topic.length()).toBeGreaterThanOrEqual(1_000)
      await new Mutex(client, 'lock').using(() => {})
    }, 300_000)

  test('old revisions are no reason to refuse a short queue', async () => {
    const client = open()
    for (let i = 0; i < 60; i++) await client.kv.put('k', VALUE)
    const queue = new Queue<string>(client, 'events')
    for (let i = 0; i < 3; i++) await queue.enqueue(VALUE)
    expect(await queue.length()).toBe(3)
  })
})
