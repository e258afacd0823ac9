/** Topics: order, replay, dropped messages, cursors, failed requests and invalid arguments. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { bytes } from '../../client/index.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { type SubscribeOptions, Topic, type TopicMessage, type TopicOptions } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

/** Starts a process that uses the topic `t`. */
function user(name: string, options: TopicOptions<string> = {}) {
  const worker = sim.worker(name)
  return { worker, topic: new Topic<string>(worker.client, 't', options) }
}

/** Publishes messages one at a time. Returns their revisions. */
async function publish({ topic }: { topic: Topic<string> }, ...values: string[]) {
  const revisions = []
  for (const value of values) revisions.push(await sim.settle(topic.publish(value)))
  return revisions
}

/** Starts a subscriber that records its messages. */
function follow({ topic }: { topic: Topic<string> }, options: SubscribeOptions = {}) {
  const received: TopicMessage<string>[] = []
  const messages = topic.subscribe(options)
  const reading = (async () => {
    for await (const message of messages) received.push(message)
  })()
  const failed = reading.then(
    () => undefined,
    (error: Error & { code?: string }) => error,
  )
  const values = () => received.map(({ value }) => value)
  return { received, values, failed, leave: () => messages.return() }
}

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)

describe('a subscriber', () => {
  test('receives all messages after a disconnection and a compaction', async () => {
    const [a, b] = [user('a'), user('b')]
    const reader = follow(a)
    await sim.run(100)
    await publish(b, 'x')
    await sim.run(100)
    sim.cut(a.worker)
    const revisions = await publish(b, ...numbers(20))
    await sim.settle(b.worker.client.kv.compact(revisions.at(-1)!))
    await sim.run(3_000)
    sim.heal()
    await sim.until('all messages are received', () => reader.received.length === 21, 30_000)
    expect(reader.values()).toEqual(['x', ...numbers(20)])
    expect(reader.received.every(({ missed }) => missed === undefined)).toBe(true)
  })

  test('finds out which messages were dropped before it subscribed', async () => {
    const a = user('a', { retention: { count: 5 } })
    const revisions = await publish(a, ...numbers(12))
    expect(await sim.settle(a.topic.length())).toBe(5)
    const reader = follow(a, { from: revisions[2]! })
    await sim.run(100)
    expect(reader.values()).toEqual(['7', '8', '9', '10', '11'])
    expect(reader.received[0]!.missed).toEqual({ from: revisions[2], to: revisions[6] })
    expect(reader.received.slice(1).every(({ missed }) => missed === undefined)).toBe(true)
    const oldest = follow(a, { from: 'oldest' })
    await sim.run(100)
    expect(oldest.received[0]!.missed).toBeUndefined()
  })

  test('finds out which messages were dropped because it read them too slowly', async () => {
    const a = user('a', { retention: { count: 20 } })
    await publish(a, ...numbers(20))
    const messages = a.topic.subscribe({ from: 'oldest' })
    const read = async (count: number) => {
      const some: TopicMessage<string>[] = []
      while (some.length < count) some.push((await sim.settle(messages.next())).value!)
      return some
    }
    await read(1)
    const later = await publish(a, ...numbers(50).map((i) => `later ${i}`))
    await sim.settle(a.worker.client.kv.compact(later.at(-1)!))
    const rest = await read(28)
    const gaps = rest.filter(({ missed }) => missed !== undefined)
    expect(rest.slice(0, 7).map(({ value }) => value)).toEqual(numbers(8).slice(1))
    expect(gaps).toHaveLength(1)
    expect(gaps[0]!.value).toBe('later 29')
    expect(rest.at(-1)!.value).toBe('later 49')
    await sim.settle(messages.return())
  })

  test('can stop while it waits for a message, and fails when its signal aborts', async () => {
    const a = user('a')
    const left = follow(a)
    const controller = new AbortController()
    const aborted = follow(a, { signal: controller.signal })
    await sim.run(100)
    await sim.settle(left.leave())
    expect(await sim.settle(left.failed)).toBeUndefined()
    controller.abort()
    expect((await sim.settle(aborted.failed))!.code).toBe('cancelled')
  })

  test('continues after a message that it cannot decode', async () => {
    const a = user('a')
    await sim.settle(
      new Topic(a.worker.client, 't', { codec: bytes }).publish(Buffer.from('{ no JSON')),
    )
    await publish(a, 'good')
    const reader = follow(a, { from: 'oldest' })
    await sim.run(100)
    expect(() => reader.received[0]!.value).toThrow(
      expect.objectContaining({ code: 'invalid-value' }),
    )
    expect(reader.received[1]!.value).toBe('good')
  })
})

describe('a cursor', () => {
  test('starts after the last acknowledged message, and never moves back', async () => {
    const a = user('a')
    const cursor = a.topic.cursor('billing')
    const revisions = await publish(a, ...numbers(5))
    const first = follow(a, { from: cursor })
    await sim.run(100)
    expect(first.values()).toEqual(numbers(5))
    await sim.settle(cursor.ack(first.received[3]!))
    await sim.settle(cursor.ack(first.received[1]!))
    expect(await sim.settle(cursor.position())).toBe(revisions[3])
    const second = follow(user('b'), { from: cursor })
    await sim.run(100)
    expect(second.values()).toEqual(['4'])
    await sim.settle(cursor.forget())
    expect(await sim.settle(cursor.position())).toBe(0)
  })

  test('is stored even if the response to ack() is lost', async () => {
    const a = user('a')
    const cursor = a.topic.cursor('billing')
    void a.worker.injectFault('Txn', 'answerLost')
    await sim.settle(cursor.ack({ revision: 7 }))
    expect(await sim.settle(cursor.position())).toBe(7)
  })
})

describe('the retention', () => {
  test('limits the number of messages, plus a twentieth per publisher', async () => {
    const users = ['a', 'b', 'c'].map((name) => user(name, { retention: { count: 40 } }))
    let most = 0
    for (let i = 0; i < 200; i++) {
      await publish(users[i % 3]!, `${i}`)
      most = Math.max(most, await sim.settle(users[0]!.topic.length()))
    }
    expect(most).toBeLessThanOrEqual(40 + 3 * 3)
    const reader = follow(users[0]!, { from: 'oldest' })
    await sim.run(100)
    expect(reader.values().at(-1)).toBe('199')
    expect(reader.values()).toEqual(numbers(200).slice(-reader.received.length))
  })

  test('also applies if every publisher publishes only once', async () => {
    for (let i = 0; i < 10; i++) await publish(user(`p${i}`, { retention: { count: 3 } }), `${i}`)
    expect(await sim.settle(user('observer').topic.length())).toBe(3)
  })

  test('limits the age of messages', async () => {
    const a = user('a', { retention: { ageMs: 10_000 } })
    await publish(a, 'old', 'old too')
    await sim.run(8_000)
    await publish(a, 'young')
    expect(await sim.settle(a.topic.length())).toBe(3)
    await sim.run(4_000)
    await publish(a, 'new')
    const reader = follow(a, { from: 'oldest' })
    await sim.run(100)
    expect(reader.values()).toEqual(['young', 'new'])
  })

  test('does not add a round trip to each publish', async () => {
    const a = user('a')
    await publish(a, 'warm')
    const before = a.worker.calls.get('Txn')!
    await publish(a, ...numbers(10))
    expect(a.worker.calls.get('Txn')! - before).toBe(10)
  })
})

describe('a call to publish', () => {
  test('publishes the message only once if a delayed request arrives after the message was dropped', async () => {
    const a = user('a', { retention: { count: 2 } })
    await publish(a, 'warm')
    const reader = follow(user('b'))
    await sim.run(100)
    const sent = a.worker.injectFault('Txn', 'arrivesLate')
    await publish(a, 'x')
    await publish(a, ...numbers(5))
    const deliver = await sent
    await sim.settle(deliver())
    await sim.run(100)
    expect(reader.values()).toEqual(['x', ...numbers(5)])
  })

  test('fails with outcome-unknown if the message may have been published and then dropped', async () => {
    const [a, b] = [user('a', { retention: { count: 1 } }), user('b', { retention: { count: 1 } })]
    await publish(a, 'warm')
    const reader = follow(user('c'))
    await sim.run(100)
    void a.worker.injectFault('Txn', 'answerLost').then(() => sim.cut(a.worker))
    const failing = sim.failure(a.topic.publish('x'))
    await sim.run(500)
    await publish(b, 'y', 'z')
    sim.heal()
    expect(await failing).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    await sim.run(100)
    expect(reader.values()).toEqual(['x', 'y', 'z'])
  })

  test('is retried if other publishers have dropped messages in the meantime', async () => {
    const [a, b] = [user('a', { retention: { count: 1 } }), user('b', { retention: { count: 1 } })]
    await publish(a, 'warm')
    await publish(b, 'y', 'z')
    await publish(a, 'x')
    const reader = follow(b, { from: 'oldest' })
    await sim.run(100)
    expect(reader.values()).toEqual(['x'])
  })

  test('fails with outcome-unknown if there is no response in time', async () => {
    const a = user('a')
    await publish(a, 'warm')
    void a.worker.injectFault('Txn', 'answerLost').then(() => sim.cut(a.worker))
    const failed = await sim.failure(a.topic.publish('x', { timeoutMs: 2_000 }))
    expect(failed).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
  })
})

describe('input validation', () => {
  const invalid = expect.objectContaining({ code: 'invalid-argument' })
  let worker: Worker

  beforeEach(() => {
    worker = sim.worker('a')
  })

  test.each(['', '/', 'a/'])("rejects the name '%s'", (name) => {
    expect(() => new Topic(worker.client, name)).toThrow(invalid)
  })

  test.each([{ count: 0 }, { count: 1.5 }, { count: 200_000 }, { ageMs: 999 }])(
    'rejects the retention %j',
    (retention) => {
      expect(() => new Topic(worker.client, 't', { retention })).toThrow(invalid)
    },
  )

  test('rejects an invalid start, an empty cursor name and an invalid value', async () => {
    const topic = new Topic<string>(worker.client, 't')
    for (const from of [0, -1, 1.5, 'newest', null])
      expect(() => topic.subscribe({ from: from as number })).toThrow(invalid)
    expect(() => topic.cursor('')).toThrow(invalid)
    expect(() => topic.cursor('a/b')).toThrow(invalid)
    expect(await sim.failure(topic.cursor('a').ack({ revision: 0 }))).toEqual(invalid)
    expect(await sim.failure(topic.publish(undefined as unknown as string))).toEqual(invalid)
    const large = await sim.failure(topic.publish('x'.repeat(1024 * 1024)))
    expect(large.code).toBe('request-too-large')
    expect(worker.calls.size).toBe(0)
  })

  test("values that other programs wrote to a topic's keys are ignored", async () => {
    const a = user('b', { retention: { ageMs: 5_000, count: 3 } })
    await sim.settle(a.worker.client.kv.put('t/message/alien', '"hello"'))
    await sim.settle(a.worker.client.kv.put('t/floor', 'nonsense'))
    await publish(a, ...numbers(5))
    const reader = follow(a, { from: 'oldest' })
    await sim.run(100)
    expect(reader.values()).toEqual(['2', '3', '4'])
  })
})
