/** A queue of version 0.2 is upgraded under load, in either order, and rolled back. */

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Client, connect, op } from '../../client/index.js'
import { Queue } from '../../recipes/index.js'
import { LegacyQueue } from '../../recipes/queue/legacy/legacy-queue.js'
import { QueueKeys } from '../../recipes/queue/store/keys.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { buildRelease, describeReleased } from './released-build.js'

type Version = 'old' | 'new'

describeReleased('a queue of version 0.2', () => {
  const apis = { old: { connect, op, Queue }, new: { connect, op, Queue } }
  const clients: Client[] = []
  let cluster: ProcessCluster

  beforeAll(async () => {
    const build = await buildRelease('0.2')
    apis.old = { ...(await build.importClient()), ...(await build.importRecipes()) }
    cluster = await ProcessCluster.start(1, { flags: ['--storage=memory'] })
  })
  afterEach(() => {
    for (const client of clients.splice(0)) client.close()
  })
  afterAll(() => cluster?.stop())

  function open(version: Version, name: string): Queue<string> {
    clients.push(
      apis[version].connect({ endpoints: cluster.endpoints, log: silentLog, timeoutMs: 30_000 }),
    )
    return new apis[version].Queue<string>(clients.at(-1)!, name, {
      owner: version,
      ttlSeconds: 60,
      backoffMs: () => 20,
    })
  }

  const rollBack = (name: string) =>
    new LegacyQueue(new QueueKeys(name)).rollBack(open('new', name).client, ({ group }) => !group)

  async function claim(queue: Queue<string>, count: number): Promise<string[]> {
    const values: string[] = []
    while (values.length < count)
      for (const { value } of await queue.claim({ max: count - values.length })) values.push(value)
    return values
  }

  test.each(['producers', 'consumers'])(
    'loses and repeats nothing if its %s go first',
    async (first) => {
      let producer = open('old', first)
      const expected = ['dead', 'claimed', 'delayed', 'ready']
      await producer.enqueueMany(
        expected.map((id) => ({ id, value: id, delayMs: id === 'delayed' ? 3_600_000 : 0 })),
      )
      const holder = open('old', first)
      await (await holder.receive()).nack({ retry: false })
      await holder.receive()

      const counts = { old: 0, new: 0 }
      const consume = (version: Version) => {
        const queue = open(version, first)
        queue.consume(
          async (item) => {
            const name = item.value.trim()
            if (name.endsWith('7') && item.attempt === 1) throw new Error('no')
            await item.ack({ also: [apis[version].op.put(`${first}-acked/${name}`, '')] })
            counts[version]++
          },
          { concurrency: 2 },
        )
        return queue
      }
      const waitForWork = (version: Version, goal = counts[version] + 20) =>
        waitFor(`items for the ${version} consumer`, async () => counts[version] >= goal)
      let isLoaded = true
      const produce = async () => {
        for (
          let i = 0;
          isLoaded;
          await waitFor('room', async () => !isLoaded || (await operator.length()) < 300)
        ) {
          const names = Array.from({ length: 10 }, () => `${i++}`)
          expected.push(...names)
          await producer.enqueueMany(
            names.map((id, k) => ({
              value: id.padEnd(100 * k),
              delayMs: k % 3,
              ...(k % 2 && { id }),
            })),
          )
        }
      }
      const operator = open('new', first)
      const oldConsumer = consume('old')
      const producing = produce()
      await waitForWork('old')
      if (first === 'producers') producer = open('new', first)
      await waitForWork('old', expected.length + 20)
      const newConsumer = consume('new')
      await waitForWork('new')
      await waitForWork('old')
      await Promise.all([oldConsumer.close(), holder.close()])
      await waitForWork('new')
      producer = open('new', first)
      await waitFor('the import', async () => (await holder.length()) === 0)
      await waitForWork('new')

      await expect(rollBack(first)).rejects.toMatchObject({ code: 'failed-precondition' })
      await newConsumer.close()
      isLoaded = false
      await producing
      expect(await rollBack(first)).toEqual({ moved: await operator.length(), left: 0 })
      const restored = consume('old')
      expect(await restored.get('delayed')).toMatchObject({ state: 'delayed', value: 'delayed' })
      await Promise.all([restored.changeDelay('delayed', 0), restored.dead.requeue('dead')])
      await waitFor('an empty queue', async () => (await operator.length()) === 0)
      const { kv } = operator.client
      const acks = (await kv.getAll(`${first}-acked/`)).kvs
      expect(acks.map(({ keyString }) => keyString.split('/')[1])).toEqual(expected.sort())
      expect(acks.filter(({ version }) => version > 1)).toEqual([])
      expect((await kv.getAll(`${first}/`)).kvs.filter(({ lease }) => lease === 0n)).toEqual([])
    },
  )

  test('keeps its order through an upgrade and a rollback, which leaves groups', async () => {
    const [old, queue] = [open('old', 'order'), open('new', 'order')]
    const items = Array.from({ length: 400 }, (_, i) => ({
      id: `${(i * 7) % 400}`,
      value: `${i}`,
      priority: i % 2,
    }))
    await old.enqueueMany(items.slice(0, 300))
    await queue.enqueueMany([...items.slice(300), { value: 'grouped', group: 'g', priority: -1 }])
    const expected = items.sort((a, b) => b.priority - a.priority).map(({ value }) => value)
    expect(await claim(queue, 400)).toEqual(expected)
    await queue.close()
    await open('new', 'order').enqueue('last')
    expect(await rollBack('order')).toEqual({ moved: 401, left: 1 })
    expect(await claim(old, 401)).toEqual([...expected, 'last'])
  })

  test.each([
    ['a marker', 'old', 2_000],
    ['a note of a new producer', 'new', 2_000],
    ['no trace', undefined, 1_000],
  ] as const)('gets a backlog from while it was down, with %s', async (name, version, count) => {
    if (version !== undefined) {
      const before = open('old', name)
      const receiving = before.receive()
      await waitFor('the consumer', async () => (await before.participants()).length === 1)
      await open(version, name).enqueue('earlier', { id: 'earlier' })
      await (await receiving).ack()
      await before.close()
    }
    const values = Array.from({ length: count }, (_, i) => `${i}`)
    await open('new', name).enqueueMany(values.map((value) => ({ value })))
    const { ready } = await open('old', name).inspect()
    expect([ready.length, await claim(open('old', name), 3)]).toEqual([count, ['0', '1', '2']])
  })

  test('gets all of a long backlog without a trace or a further enqueue', async () => {
    const values = Array.from({ length: 1_500 }, (_, i) => `${i}`)
    const producer = open('new', 'untraced')
    await producer.enqueueMany(values.map((value) => ({ value })))
    await producer.close()
    const seen: string[] = []
    const old = open('old', 'untraced')
    old.consume(({ value }) => void seen.push(value), { concurrency: 30 })
    await waitFor('all items', async () => seen.length >= values.length)
    await old.close()
    expect(seen.toSorted()).toEqual(values.toSorted())
  })

  test('keeps old producers within lengthMax, besides what new consumers hold', async () => {
    const queue = open('new', 'bounded')
    const old = new apis.old.Queue<string>(open('old', 'bounded').client, 'bounded', {
      lengthMax: 10,
    })
    const values = [...'abcdefghijk']
    await old.enqueueMany(values.slice(0, 10).map((value) => ({ value })))
    await queue.receive()
    await old.enqueue('k')
    await expect(old.enqueue('l')).rejects.toMatchObject({ code: 'queue-full' })
    expect(await claim(queue, 10)).toEqual(values.slice(1))
  })

  test('gets what a new consumer has left behind, with the next item', async () => {
    const [old, queue] = [open('old', 'gap'), open('new', 'gap')]
    await queue.enqueue('a')
    const consumer = open('new', 'gap')
    await consumer.receive()
    await consumer.close()
    const claiming = claim(old, 2)
    await waitFor('the consumer', async () => (await queue.participants()).length === 1)
    await queue.enqueueMany([{ value: 'grouped', group: 'g' }, { value: 'b' }])
    expect([await claiming, await old.length()]).toEqual([['a', 'b'], 2])
  })

  test.each(['old', 'new'] as const)(
    'gets a requeued letter of the %s version, even if its consumers are down',
    async (version) => {
      const name = `requeue-${version}`
      const queue = open(version, name)
      await queue.enqueue('x')
      await (await queue.receive()).nack({ retry: false })
      await queue.close()
      if (version === 'new') await rollBack(name)
      await open('new', name).dead.requeueAll()
      expect(await open('old', name).length()).toBe(1)
    },
  )

  test('delivers the last value that an old producer upserts while a new consumer has the item', async () => {
    const [old, queue] = [open('old', 'upsert'), open('new', 'upsert')]
    await old.upsert('x', 'first')
    const item = await queue.receive()
    await old.upsert('x', 'second')
    await waitFor('the import', async () => (await old.length()) === 0)
    await item.ack()
    expect([await claim(queue, 1), await queue.length()]).toEqual([['second'], 1])
  })
})
