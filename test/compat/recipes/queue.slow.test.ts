/** Queues and topics on real servers. */

import { once } from 'node:events'
import { expect, test } from '@jest/globals'
import { op } from '../../../client/index.js'
import {
  LostError,
  Queue,
  QueueFullError,
  Topic,
  UnrecoverableError,
} from '../../../recipes/index.js'
import { onServers } from './on-servers.js'

onServers((server) => {
  test('deleteFinished and purge delete more items than fit into one transaction', async () => {
    const queue = new Queue<number>(server.client(), 'bulk', { keep: { done: { count: 1_000 } } })
    await queue.enqueueMany(Array.from({ length: 300 }, (_, value) => ({ value, id: `${value}` })))
    for (let i = 0; i < 5; i++) {
      const items = await queue.claim({ max: 30 })
      await Promise.all(items.map((item) => item.ack()))
    }
    const left = await queue.length()
    expect(await queue.deleteFinished({ olderThanMs: 0 })).toBe(300 - left)
    await queue.close()
    expect(await new Queue(server.client(), 'bulk').purge()).toBe(left)
  })

  test('a queue gives each item to one consumer, by priority, and keeps dead letters', async () => {
    const queues = [1, 2, 3].map(() => new Queue<number>(server.client(), 'queue'))
    const [queue] = queues
    // Enqueue more items than fit into one transaction.
    const values = Array.from({ length: 70 }, (_, value) => ({ value, priority: value % 3 }))
    const answers = await queue!.enqueueMany(values)
    expect(new Set(answers.map(({ id }) => id)).size).toBe(70)
    const first = await queue!.claim({ max: 31 })
    const wanted = values.map(({ value }) => value).sort((a, b) => (b % 3) - (a % 3) || a - b)
    expect(first.map(({ value }) => value)).toEqual(wanted.slice(0, first.length))
    await Promise.all(first.map((item) => item.release()))
    const done: number[] = []
    const failed: number[] = []
    const all = new Promise<void>((resolve) => {
      for (const one of queues) {
        const consumer = one.consume(
          ({ value }) => {
            if (value === 7) throw new Error('poison')
          },
          { concurrency: 5 },
        )
        consumer.on('failed', ({ item }) => failed.push(item.value))
        consumer.on('acked', ({ value }) => {
          done.push(value)
          if (done.length === 69) resolve()
        })
      }
    })
    await all
    expect(new Set(done).size).toBe(69)
    await Promise.all(queues.map((one) => one.close()))
    expect(new Set(failed)).toEqual(new Set([7]))
  })

  test('full transactions of enqueues, claims and acknowledgements fit the limits of the server', async () => {
    await using queue = new Queue<number>(server.client(), 'merged')
    const values = Array.from({ length: 200 }, (_, value) => value)
    await Promise.all(
      values.map((value) => queue.enqueue(value, value < 100 ? {} : { id: `${value}` })),
    )
    const done: number[] = []
    await new Promise<void>((resolve, reject) => {
      queue
        .consume(() => {}, { concurrency: 100 })
        .on('acked', ({ value }) => done.push(value) === values.length && resolve())
        .on('error', reject)
    })
    expect(done.sort((a, b) => a - b)).toEqual(values)
    expect(await queue.length()).toBe(0)
  })

  test('a queue accepts each id once, rejects items beyond its limit, and stores a result with an acknowledgement', async () => {
    const queue = new Queue<string>(server.client(), 'bounded', { lengthMax: 2, attemptsMax: 1 })
    const once = { value: 'x', id: 'order-7' }
    expect(await queue.enqueueMany([once])).toEqual([{ id: 'order-7', duplicate: false }])
    expect(await queue.enqueueMany([once])).toEqual([{ id: 'order-7', duplicate: true }])
    await queue.enqueue('y')
    await expect(queue.enqueue('z')).rejects.toBeInstanceOf(QueueFullError)
    const item = await queue.receive()
    await item.ack({ also: [op.put('bounded-result', 'done')] })
    expect((await queue.client.kv.get('bounded-result'))?.text()).toBe('done')
    expect(await (await queue.receive()).nack({ reason: 'no' })).toBe(true)
    expect(await queue.dead.list()).toMatchObject([{ value: 'y', error: 'no' }])
    await queue.close()
  })

  test('when a session ends, its items return to the queue and it can no longer acknowledge them', async () => {
    const [a, b] = [server.client(), server.client()].map(
      (client) => new Queue<string>(client, 'lost', { backoffMs: () => 0 }),
    )
    await a!.enqueue('x')
    const item = await a!.receive()
    await a!.close({ drainMs: 0 })
    await expect(item.ack()).rejects.toBeInstanceOf(LostError)
    const again = await b!.receive()
    expect([again.value, again.attempt]).toEqual(['x', 1])
    expect(again.fencingToken).toBeGreaterThan(item.fencingToken)
    await again.ack()
    await b!.close()
  })

  test('items can be changed by id, and a queue can be paused, purged and requeued in bulk', async () => {
    const queue = new Queue<number>(server.client(), 'managed', { lengthMax: 1_000 })
    const enqueueAll = () =>
      Promise.all(Array.from({ length: 250 }, (_, i) => queue.enqueue(i, { id: `${i}` })))
    await queue.pause()
    await enqueueAll()
    expect(await queue.replace('7', 70, { priority: 1 })).toBe(true)
    expect(await queue.changeDelay('7', 5 * 365 * 86_400_000)).toBe(true)
    expect(await queue.get('7')).toMatchObject({ state: 'delayed', value: 70, priority: 1 })
    expect(await queue.remove('7')).toBe(true)
    expect(await queue.purge()).toBe(249)
    await enqueueAll()
    const fail = () => Promise.reject(new UnrecoverableError('no'))
    const consumer = queue.consume(fail, { concurrency: 40, prefetch: 40 }).on('failed', () => {})
    let count = 0
    const waitForDead = (goal: number) =>
      new Promise<void>((resolve) => {
        const listener = () => {
          if (++count < goal) return
          consumer.off('dead', listener)
          resolve()
        }
        consumer.on('dead', listener)
      })
    await Promise.all([waitForDead(250), queue.resume()])
    expect((await Promise.all([waitForDead(500), queue.dead.requeueAll()]))[1]).toBe(250)
    expect(await queue.dead.purgeAll()).toBe(250)
    await queue.close()
    const { kvs } = await queue.client.kv.getAll('managed/')
    expect(kvs.filter(({ lease }) => lease === 0n)).toEqual([])
  })

  test('groups, limits, results and cancelling work across processes', async () => {
    const open = () =>
      new Queue<number, number, number>(server.client(), 'groups', {
        backoffMs: () => 5,
        keep: { done: { count: 100 } },
      })
    const [queue, ...workers] = [open(), open(), open()] as const
    await queue.setLimits({ concurrency: 40, rate: { limit: 100, intervalMs: 100 } })
    const values = Array.from({ length: 150 }, (_, value) => value)
    const all = await queue.enqueueMany(
      values.map((value) => ({ value, group: `${value % 70}`, keepResult: true })),
    )
    const done: number[] = []
    for (const worker of workers)
      worker
        .consume(
          async ({ id, value, attempt }, signal) => {
            if (value < 0) await Promise.all([once(signal, 'abort'), queue.cancel(id)])
            if (value % 9 === 0 && attempt === 1) throw new Error('no')
            return done.push(value) && value
          },
          { concurrency: 30 },
        )
        .on('failed', () => {})
    expect(await Promise.all(all.map(({ id }) => queue.result(id)))).toEqual(values)
    expect(values.filter((value) => done.indexOf(value) < done.indexOf(value - 70))).toEqual([])
    await expect(queue.run(-1)).rejects.toMatchObject({ code: 'cancelled' })
    await Promise.all(workers.map((worker) => worker.close()))
  })

  test('a topic delivers its messages in order, and reports which ones it has dropped', async () => {
    const [a, b] = [server.client(), server.client()].map(
      (client) => new Topic<number>(client, 'topic', { retention: { count: 50 } }),
    )
    const revisions: number[] = []
    for (let i = 0; i < 150; i += 3) {
      const three = [0, 1, 2].map((k) => (k === 1 ? b! : a!).publish(i + k))
      revisions.push(...(await Promise.all(three)))
    }
    revisions.sort((x, y) => x - y)
    const kept = await a!.length()
    // Publishers drop messages only now and then, so the topic may be slightly longer than 50.
    expect(kept).toBeLessThanOrEqual(56)
    const reported = []
    for await (const message of b!.subscribe({ from: revisions[0]! })) {
      reported.push(message)
      if (message.revision === revisions.at(-1)) break
    }
    expect(reported.map(({ revision }) => revision)).toEqual(revisions.slice(-kept))
    expect(reported[0]!.missed).toEqual({ from: revisions[0], to: revisions.at(-kept - 1) })
    const cursor = a!.cursor('me')
    await cursor.ack(reported.at(-1)!)
    await a!.publish(1_000)
    for await (const { value } of b!.subscribe({ from: cursor })) {
      expect(value).toBe(1_000)
      break
    }
  })
})
