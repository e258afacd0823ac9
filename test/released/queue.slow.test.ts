/** The queues of each release open whole, and a deploy from or to the last release loses no item. */

import { resolve } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Client, connect } from '../../client/index.js'
import { Queue } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { PATIENT_MS } from '../support/client/patient.js'
import { byDepth, IS_FULL, sampleCases } from '../support/depth.js'
import { startHolder } from '../support/processes/holder.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import type { QueueProgramSpec } from './queue-program.js'
import {
  buildRelease,
  describeReleased,
  LAST_RELEASE,
  listReleases,
  type Release,
} from './released-build.js'

const HOUR_MS = 3_600_000
const PROGRAM = 'dist/test/released/queue-program.js'

describeReleased('a queue', () => {
  let cluster: ProcessCluster
  let client: Client
  const getOptions = () => ({ endpoints: cluster.endpoints, log: silentLog, timeoutMs: PATIENT_MS })
  beforeAll(async () => {
    cluster = await ProcessCluster.start(1)
    client = connect(getOptions())
  })
  afterAll(() => {
    client?.close()
    return cluster?.stop()
  })

  /** Opens a queue with a client of the same release. */
  async function openReleased(
    release: Release,
    name: string,
    options = {},
  ): Promise<Queue<string>> {
    const build = await buildRelease(release)
    const own = (await build.importClient()).connect(getOptions())
    cleanups.push(() => own.close())
    return new (await build.importRecipes()).Queue<string>(own, name, {
      ttlSeconds: 60,
      ...options,
    })
  }

  /** Ends the sessions and roles of a queue's consumers, as their expiry would. */
  async function expireLeases(name: string): Promise<void> {
    for (const folder of ['control', 'status/worker', 'live/claim', 'live/consumer'])
      for (const { lease } of (await client.kv.getAll(`${name}/${folder}/`)).kvs)
        await client.lease.revoke(lease).catch(() => {})
  }

  /** Acknowledges items, and returns their values in the order of delivery. */
  async function take(queue: Queue<string>, count: number): Promise<string[]> {
    const values: string[] = []
    while (values.length < count) {
      const items = await queue.claim({ max: Math.min(100, count - values.length) })
      values.push(...items.map(({ value }) => value))
      await Promise.all(items.map((item) => item.ack()))
    }
    return values
  }

  const releases = byDepth<Release[]>(['0.2', '0.6', LAST_RELEASE], listReleases('0.1-first'))
  test.each(releases)('revives a dead letter of %s for an enqueue', async (release) => {
    const name = `letter-${release}`
    const earlier = await openReleased(release, name, { attemptsMax: 1 })
    await earlier.enqueue('bad', { id: 'x' })
    await (await earlier.receive()).nack()
    await earlier.close()
    await using queue = new Queue<string>(client, name, { ttlSeconds: 60, dedupSeconds: 0 })
    await queue.enqueue('good', { id: 'x' })
    expect([await take(queue, 1), await queue.dead.count()]).toEqual([['good'], 0])
  })

  test.each(releases)('that %s has filled is whole and in order', async (release) => {
    const worker = await openReleased(release, release, { attemptsMax: 1 })
    const earlier = await openReleased(release, release)
    await earlier.enqueueMany(['dead', 'running'].map((id) => ({ id, value: id })))
    await (await worker.receive()).nack({ reason: new Error('bounced') })
    await worker.receive()
    ;(worker.client as Client).close()
    await expireLeases(release)

    // From 0.3 to 0.6, the first 1,000 of these go to the old keys, and the rest to today's.
    const producer = await openReleased(release, release)
    await producer.enqueue('delayed', { id: 'delayed', delayMs: HOUR_MS })
    const waiting = Array.from({ length: 1_200 }, (_, i) => ({
      value: `${i}`.padEnd(i % 7 ? 0 : 600),
      priority: i % 3,
      ...(i % 2 && { id: `${9_999 - i}` }),
    }))
    await producer.enqueueMany(waiting)
    const grouped = listReleases('0.3').includes(release) ? ['c', 'b', 'a'] : []
    for (const id of grouped) await producer.enqueue(id, { id, group: 'a/b %', priority: -1 })

    await using queue = new Queue<string>(client, release, { ttlSeconds: 60 })
    expect(await queue.length()).toBe(waiting.length + grouped.length + 2)
    expect(await queue.get('9998')).toMatchObject({ state: 'ready', value: '1' })
    expect(await queue.dead.list()).toMatchObject([{ value: 'dead', error: 'Error: bounced' }])
    const [high, middle, low] = [2, 1, 0].map((priority) =>
      waiting.filter((one) => one.priority === priority).map(({ value }) => value),
    )
    const expected = [high!, middle!, 'running', low!, grouped].flat()
    expect(await take(queue, expected.length)).toEqual(expected)
    expect(await queue.get('delayed')).toMatchObject({ state: 'delayed' })
    await queue.changeDelay('delayed', 0)
    await queue.dead.requeue('dead')
    expect(await take(queue, 2)).toEqual(['delayed', 'dead'])
    const { kvs } = await client.kv.getAll(`${release}/`)
    expect(kvs.filter(({ lease }) => lease === 0n).map(({ keyString }) => keyString)).toEqual([])
  })

  const deploys = [
    [LAST_RELEASE, 'today', 'producer'],
    ['today', LAST_RELEASE, 'consumer'],
    [LAST_RELEASE, 'today', 'consumer'],
    ['today', LAST_RELEASE, 'producer'],
  ] as const
  test.each(sampleCases(deploys, 2))(
    'loses no item in a deploy from %s to %s, %ss first',
    async (from, to, first) => {
      const queue = `${from}-${first}`
      const dists: Record<string, string> = {
        [LAST_RELEASE]: (await buildRelease(LAST_RELEASE)).dist,
        today: resolve('dist'),
      }
      const read = async (kind: 'sent' | 'acked') =>
        (await client.kv.getAll(`${queue}-${kind}/`)).kvs
      let count = 0
      const start = async (role: QueueProgramSpec['role'], version: typeof from) => {
        const name = `${role}${count++}`
        const spec = { dist: dists[version]!, endpoints: cluster.endpoints, role, queue, name }
        const { kill } = await startHolder<QueueProgramSpec>(spec, PROGRAM)
        cleanups.push(kill)
        await waitFor(`the work of ${name}`, async () => {
          const work = await read(role === 'producer' ? 'sent' : 'acked')
          return work.filter((kv) => kv.text() === name).length >= 20
        })
        return kill
      }
      const kills = {
        producer: await start('producer', from),
        consumer: await start('consumer', from),
      }
      for (const role of [first, first === 'producer' ? 'consumer' : 'producer'] as const) {
        const killPrevious = kills[role]
        kills[role] = await start(role, to)
        await killPrevious()
        // A backlog grows while the queue has no dispatcher.
        await kills.consumer()
        await expireLeases(queue)
        const goal = (await read('sent')).length + 20
        await waitFor('a backlog', async () => (await read('sent')).length >= goal)
        kills.consumer = await start('consumer', role === 'producer' && first === role ? from : to)
      }
      await kills.producer()
      await waitFor('an empty queue', async () => (await new Queue(client, queue).length()) === 0)
      const acks = new Map((await read('acked')).map((kv) => [kv.keyString, kv.version]))
      const sent = (await read('sent')).map(({ keyString }) =>
        keyString.replace('-sent/', '-acked/'),
      )
      expect(sent.filter((key) => acks.get(key) !== 1)).toEqual([])
    },
  )

  if (IS_FULL)
    test('with 450,000 items of 0.2 is whole and in order', async () => {
      const values = Array.from({ length: 450_000 }, (_, i) => `${i}`)
      const producer = await openReleased('0.2', 'long')
      for (let i = 0; i < values.length; i += 10_000)
        await producer.enqueueMany(values.slice(i, i + 10_000).map((value) => ({ value })))
      await using queue = new Queue<string>(client, 'long', { ttlSeconds: 60 })
      expect(await queue.length()).toBe(values.length)
      let count = 0
      await new Promise<void>((done, reject) => {
        const handle = ({ value }: { value: string }) => {
          if (value !== values[count++]) reject(new Error(`Item ${value} came as number ${count}`))
          if (count === values.length) done()
        }
        queue.consume(handle, { concurrency: 200 })
      })
    }, 1_200_000)
})
