/** Queues: order, round trips, exclusive claims, dead letters, bounds, ids and input validation. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { bytes, op, text } from '../../client/index.js'
import { QueueSimulation } from '../../test/support/simulated-cluster/queue-simulation.js'
import { LostError, NotHeldError, Queue, QueueFullError, type QueueItem } from '../index.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

/** Sets the wall clock of this client an hour ahead. */
function jumpAhead({ worker }: ReturnType<QueueSimulation['createUser']>): void {
  worker.clock.wall = () => sim.members.clock.wall() + 3_600_000
}

describe('items', () => {
  test('are delivered by priority, then in the order in which they were enqueued', async () => {
    const user = sim.createUser('a')
    const enqueue = (value: string, options = {}) => sim.settle(user.queue.enqueue(value, options))
    await enqueue('second', { id: 'z' })
    await enqueue('third', { id: 'a' })
    await enqueue('last', { priority: -1 })
    await enqueue('first', { priority: 7 })
    const many = await sim.settle(
      user.queue.enqueueMany(['fourth', 'fifth', 'sixth'].map((value) => ({ value }))),
    )
    expect(many.every(({ duplicate }) => !duplicate)).toBe(true)
    const items = await sim.settle(user.queue.claim({ max: 10 }))
    expect(items.map(({ value }) => value)).toEqual([
      'first',
      'second',
      'third',
      'fourth',
      'fifth',
      'sixth',
      'last',
    ])
  })

  test('take one round trip each to enqueue, claim and acknowledge, and leave nothing behind', async () => {
    const [producer, consumer] = [sim.createUser('p'), sim.createUser('c')]
    const waiting = consumer.queue.receive()
    await sim.run(1_000)
    await sim.enqueue(producer, 'warm')
    await sim.settle((await sim.settle(waiting)).ack())
    const txns = ({ worker }: typeof producer) => worker.calls.get('Txn')
    const before = { p: txns(producer)!, c: txns(consumer)! }
    await sim.enqueue(producer, 'x')
    const item = await sim.receive(consumer)
    expect([item.value, item.attempt, item.held]).toEqual(['x', 1, true])
    await sim.settle(item.ack())
    expect(txns(producer)! - before.p).toBe(1)
    expect(txns(consumer)! - before.c).toBe(2)
    expect(item.held).toBe(false)
    expect(await sim.leftovers()).toEqual([])
  })

  test('are held by one consumer at a time, with increasing fencing tokens', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    await sim.enqueue(a, 'x')
    const first = await sim.receive(a)
    const failed = await sim.failure(b.queue.receive({ waitMs: 3_000 }))
    expect(failed.code).toBe('deadline-exceeded')
    await sim.settle(first.release())
    const second = await sim.receive(b)
    expect([second.id, second.attempt]).toEqual([first.id, 1])
    expect(second.fencingToken).toBeGreaterThan(first.fencingToken)
  })

  test('are delivered again after a delay if they are returned with nack()', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x', 'y')
    const x = await sim.receive(user)
    expect(await sim.settle(x.nack({ delayMs: 5_000, reason: new RangeError('mine') }))).toBe(false)
    const { delayed } = await sim.settle(user.queue.inspect())
    expect(delayed).toMatchObject([{ id: x.id, attempts: 1, error: 'RangeError: mine' }])
    const y = await sim.receive(user)
    expect(y.value).toBe('y')
    await sim.settle(y.release())
    await sim.run(5_000)
    const again = await sim.receive(user)
    expect([again.value, again.attempt]).toEqual(['x', 2])
  })

  test('are delayed correctly even if the wall clocks are wrong', async () => {
    const [ahead, behind] = [sim.createUser('ahead'), sim.createUser('behind')]
    jumpAhead(ahead)
    const waiting = behind.queue.receive()
    await sim.run(1_000)
    const beganMs = sim.now
    await sim.settle(ahead.queue.enqueue('x', { delayMs: 4_000 }))
    await sim.settle(waiting)
    expect(sim.now - beganMs).toBeGreaterThanOrEqual(4_000)
    expect(sim.now - beganMs).toBeLessThan(4_200)
  })

  test('wait at most their full delay if the consumer starts late and the wall clocks are wrong', async () => {
    const [ahead, late] = [sim.createUser('ahead'), sim.createUser('late')]
    jumpAhead(ahead)
    await sim.settle(ahead.queue.enqueue('x', { delayMs: 4_000 }))
    await sim.run(3_000)
    const beganMs = sim.now
    await sim.receive(late)
    expect(sim.now - beganMs).toBeLessThan(4_200)
  })

  test('are acknowledged atomically with their result', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    const item = await sim.receive(user)
    await sim.settle(item.ack({ also: [op.put('result', 'done')] }))
    expect(await sim.leftovers()).toEqual(['result'])
  })

  test('are still held if the server rejects an ack', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    const item = await sim.receive(user)
    const twice = [op.put('result', '1'), op.put('result', '2')]
    expect((await sim.failure(item.ack({ also: twice }))).code).toBe('duplicate-key')
    expect(item.held).toBe(true)
    await sim.settle(item.ack())
  })

  test('can be settled only once', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    const item = await sim.receive(user)
    await sim.settle(item.ack())
    expect(await sim.failure(item.ack())).toBeInstanceOf(NotHeldError)
    const error = await sim.failure(item.nack())
    expect(error).toBeInstanceOf(NotHeldError)
    expect(String(error)).toMatch(/already been acknowledged or returned/)
    expect(String(error)).not.toMatch(/Acquire/)
  })

  test('are lost and delivered again if an operator deletes their claim', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    const item = await sim.receive(user)
    await sim.settle(user.worker.client.kv.delete({ prefix: 'q/status/worker/' }))
    await sim.run(100)
    expect(item.signal.aborted).toBe(true)
    const lost = await sim.failure(item.ack())
    expect(lost).toBeInstanceOf(LostError)
    expect(lost.reason).toBe('deleted')
    expect((await sim.receive(user)).attempt).toBe(1)
  })

  test('are claimed together as long as their values have at most 1 MiB in total', async () => {
    const user = sim.createUser('a')
    const big = 'x'.repeat(700_000)
    await sim.enqueue(user, big, big, 'small')
    const items = await sim.settle(user.queue.claim({ max: 3 }))
    expect(items.map(({ value }) => value.length)).toEqual([700_000])
    const before = user.worker.calls.get('Txn')!
    const rest = await sim.settle(user.queue.claim({ max: 3 }))
    expect(rest.map(({ value }) => value.length)).toEqual([700_000, 5])
    expect(user.worker.calls.get('Txn')! - before).toBe(1)
  })
})

describe('an id', () => {
  test('cannot be enqueued again while its item is in the queue, or soon afterwards', async () => {
    const user = sim.createUser('a', { dedupSeconds: 10 })
    const enqueue = () => sim.settle(user.queue.enqueueMany([{ value: 'x', id: 'order-7' }]))
    expect(await enqueue()).toEqual([{ id: 'order-7', duplicate: false }])
    expect(await enqueue()).toEqual([{ id: 'order-7', duplicate: true }])
    await sim.settle((await sim.receive(user)).ack())
    expect(await enqueue()).toEqual([{ id: 'order-7', duplicate: true }])
    await sim.run(9_000)
    expect(await enqueue()).toEqual([{ id: 'order-7', duplicate: true }])
    await sim.run(14_000)
    expect(await enqueue()).toEqual([{ id: 'order-7', duplicate: false }])
    expect(await sim.settle(user.queue.length())).toBe(1)
  })

  test('is enqueued once if it occurs twice in one call', async () => {
    const user = sim.createUser('a')
    const twice = [
      { value: 'x', id: 'same' },
      { value: 'y', id: 'same' },
    ]
    expect(await sim.settle(user.queue.enqueueMany(twice))).toEqual([
      { id: 'same', duplicate: false },
      { id: 'same', duplicate: true },
    ])
    expect((await sim.receive(user)).value).toBe('x')
  })

  test('leaves no permanent marker, receipt or tail', async () => {
    const user = sim.createUser('a', { dedupSeconds: 10, lengthMax: 5 })
    const [, removed] = await sim.enqueue(user, 'x', 'y')
    await sim.settle(user.queue.remove(removed!))
    await sim.settle((await sim.receive(user)).ack())
    await sim.settle(user.queue.close())
    expect(await sim.keys()).toHaveLength(6)
    await sim.run(25_000)
    expect(await sim.keys()).toEqual([])
  })
})

describe('a queue with lengthMax', () => {
  test('rejects an item when it is full, and accepts it once another item is done', async () => {
    const user = sim.createUser('a', { lengthMax: 2 })
    await sim.enqueue(user, 'x', 'y')
    const full = await sim.failure(user.queue.enqueue('z'))
    expect(full).toBeInstanceOf(QueueFullError)
    expect(full.code).toBe('queue-full')
    await sim.settle((await sim.receive(user)).ack())
    await sim.enqueue(user, 'z')
    expect(await sim.settle(user.queue.length())).toBe(2)
  })

  test('says that a batch does not fit', async () => {
    const user = sim.createUser('a', { lengthMax: 2 })
    await sim.enqueue(user, 'x')
    const { message } = await sim.failure(user.queue.enqueueMany([{ value: 'y' }, { value: 'z' }]))
    expect(message).toContain('would exceed its lengthMax of 2')
  })

  test('makes producers wait until there is room', async () => {
    const user = sim.createUser('a', { lengthMax: 1 })
    await sim.enqueue(user, 'x')
    const waiting = user.queue.enqueue('y', { whenFull: 'wait' })
    const impatient = user.queue.enqueue('z', { whenFull: 'wait', timeoutMs: 500 })
    expect((await sim.failure(impatient)).code).toBe('deadline-exceeded')
    expect(await sim.settle(user.queue.length())).toBe(1)
    await sim.settle((await sim.receive(user)).ack())
    await sim.settle(waiting)
    expect((await sim.receive(user)).value).toBe('y')
  })

  test('is filled exactly to its limit by concurrent producers', async () => {
    const users = Array.from({ length: 5 }, (_, i) => sim.createUser(`p${i}`, { lengthMax: 7 }))
    const all = users.flatMap(({ queue }) =>
      Array.from({ length: 4 }, () => queue.enqueue('x').then(...[() => 1, () => 0])),
    )
    const taken = await sim.settle(Promise.all(all))
    expect(taken.filter((one) => one === 1)).toHaveLength(7)
    expect(await sim.settle(users[0]!.queue.length())).toBe(7)
  })

  test('takes one round trip per enqueue with a single producer', async () => {
    const user = sim.createUser('a', { lengthMax: 100 })
    await sim.enqueue(user, 'x')
    const before = user.worker.calls.get('Txn')!
    await sim.enqueue(user, 'y', 'z')
    expect(user.worker.calls.get('Txn')! - before).toBe(2)
  })
})

describe('dead letters', () => {
  const fail = async (user: ReturnType<QueueSimulation['createUser']>, times: number) => {
    for (let i = 0; i < times; i++)
      await sim.settle((await sim.receive(user)).nack({ delayMs: 0, reason: `no ${i + 1}` }))
  }

  test('are items whose last attempt failed; they can be requeued or purged', async () => {
    const user = sim.createUser('a', { attemptsMax: 3 })
    const [id] = await sim.enqueue(user, 'poison')
    await fail(user, 3)
    const { dead } = user.queue
    expect(await sim.settle(user.queue.length())).toBe(0)
    expect(await sim.settle(dead.list())).toMatchObject([
      { id, value: 'poison', attempts: 3, error: 'no 3', priority: 0 },
    ])
    expect(await sim.settle(dead.requeue(id!))).toBe(true)
    expect(await sim.settle(dead.requeue(id!))).toBe(false)
    expect(await sim.settle(dead.count())).toBe(0)
    const again = await sim.receive(user)
    expect([again.id, again.value, again.attempt]).toEqual([id, 'poison', 1])
    await sim.settle(again.nack({ delayMs: 0 }))
    await fail(user, 2)
    expect(await sim.settle(dead.purge(id!))).toBe(true)
    expect(await sim.settle(dead.purge(id!))).toBe(false)
    expect(await sim.leftovers()).toEqual([])
  })

  test('are listed in pages', async () => {
    const user = sim.createUser('a', { attemptsMax: 1 })
    for (const id of ['a', 'b', 'c']) await sim.settle(user.queue.enqueue(id, { id }))
    await fail(user, 3)
    const { dead } = user.queue
    const first = await sim.settle(dead.list({ limit: 2 }))
    expect(first.map(({ id }) => id)).toEqual(['a', 'b'])
    expect(await sim.settle(dead.list({ after: 'b' }))).toMatchObject([{ id: 'c' }])
  })

  test('do not delay other items', async () => {
    const user = sim.createUser('a', { attemptsMax: 2 })
    await sim.enqueue(user, 'poison', 'good', 'better')
    const done: string[] = []
    const consumer = user.queue.consume(({ value }) => {
      if (value === 'poison') throw new Error('indigestible')
      done.push(value)
    })
    await sim.until('the other items are done', () => done.length === 2, 1_000)
    await sim.run(5_000)
    expect(await sim.settle(user.queue.dead.list())).toMatchObject([
      { value: 'poison', error: 'Error: indigestible', attempts: 2 },
    ])
    await sim.settle(consumer.close())
  })

  test('include items whose workers all crashed', async () => {
    const options = { attemptsMax: 2, backoffMs: () => 0 }
    const users = ['a', 'b'].map((owner) => sim.createUser(owner, options))
    await sim.enqueue(users[0]!, 'poison')
    for (const user of users) {
      await sim.receive(user)
      sim.kill(user.worker)
    }
    const observer = sim.createUser('observer', options)
    const waiting = observer.queue.receive({ waitMs: 30_000 })
    await sim.run(15_000)
    expect(await sim.settle(observer.queue.dead.list())).toMatchObject([
      { value: 'poison', attempts: 2, error: expect.stringMatching(/crashed/) },
    ])
    expect((await sim.failure(waiting)).code).toBe('deadline-exceeded')
  })

  test('include items that cannot be decoded or have no value', async () => {
    const { client } = sim.createUser('a').worker
    const raw = new Queue(client, 'q', { codec: bytes })
    await sim.settle(raw.enqueue('{ no json', { id: 'invalid' }))
    await sim.settle(raw.enqueue('"x"'.padEnd(1_000), { id: 'gone' }))
    await sim.settle(client.kv.delete('q/value/gone'))
    const user = sim.createUser('b', { attemptsMax: 1 })
    const waiting = user.queue.receive({ waitMs: 2_000 })
    expect((await sim.failure(waiting)).code).toBe('deadline-exceeded')
    const letters = await sim.settle(user.queue.dead.list())
    expect(letters.map(({ id, value }) => [id, value])).toEqual([
      ['gone', undefined],
      ['invalid', undefined],
    ])
    expect(letters[0]!.error).toMatch(/key that held the value was deleted/)
    expect(letters[1]!.error).toMatch(/invalid|JSON/)
  })
})

describe('inspect', () => {
  test('lists ready, delayed and claimed items, and counts dead letters', async () => {
    const user = sim.createUser('a', { attemptsMax: 1 })
    await sim.enqueue(user, 'dead', 'inflight', 'ready')
    await sim.settle(user.queue.enqueue('later', { delayMs: 60_000, priority: 3 }))
    await sim.settle((await sim.receive(user)).nack())
    const item = await sim.receive(user)
    const report = await sim.settle(user.queue.inspect())
    expect(report.inflight).toMatchObject([
      { id: item.id, owner: 'a', attempt: 1, fencingToken: item.fencingToken },
    ])
    expect(report.ready).toMatchObject([{ attempts: 0, bytes: 7 }])
    expect(report.delayed).toMatchObject([{ priority: 3 }])
    expect(report.dead).toBe(1)
    expect(await sim.settle(user.queue.participants())).toMatchObject([
      { owner: 'a', slots: 1, inflight: 1 },
    ])
  })
})

describe('input validation', () => {
  const invalid = expect.objectContaining({ code: 'invalid-argument' })

  test.each(['', '/', 'a/'])("rejects the name '%s'", (name) => {
    expect(() => new Queue(sim.createUser('a').worker.client, name)).toThrow(invalid)
  })

  test.each([
    { lengthMax: 0 },
    { attemptsMax: 0 },
    { dedupSeconds: 9 },
    { dedupSeconds: 1.5 },
    { backoffMs: 7 as unknown as () => number },
  ])('rejects the options %j', (options) => {
    expect(() => sim.createUser('a', options)).toThrow(invalid)
  })

  test.each([
    { id: '' },
    { id: 'a/b' },
    { id: 'x'.repeat(257) },
    { priority: 0.5 },
    { priority: 1_001 },
    { delayMs: Number.NEGATIVE_INFINITY },
    { delayMs: Number.NaN },
    { delayMs: 101 * 366 * 24 * 3_600_000 },
    { timeoutMs: 0 },
    { whenFull: 'drop' as unknown as 'wait' },
  ])('rejects an enqueue with %j, and sends nothing', async (options) => {
    const { queue, worker } = sim.createUser('a')
    expect(await sim.failure(queue.enqueue('x', options))).toMatchObject({
      code: 'invalid-argument',
    })
    expect(worker.calls.size).toBe(0)
  })

  test.each(['id', 'value'])('enqueues no item if a late %s has half an emoji', async (field) => {
    const { queue, worker } = sim.createUser('a', { codec: text })
    const items = [...Array(80).fill({ value: 'x' }), { value: 'x', [field]: 'a\ud83d' }]
    const error = await sim.failure(queue.enqueueMany(items))
    expect([error.code, worker.calls.size]).toEqual(['invalid-argument', 0])
    expect(error.message).toContain(`The ${field} contains a lone surrogate`)
  })

  test('rejects a value over 1 MiB and an invalid one before anything is sent', async () => {
    const { queue, worker } = sim.createUser('a')
    const large = await sim.failure(queue.enqueue('x'.repeat(1024 * 1024)))
    expect(large.code).toBe('request-too-large')
    const none = await sim.failure(queue.enqueue(undefined as unknown as string))
    expect(none.code).toBe('invalid-argument')
    expect(worker.calls.size).toBe(0)
  })

  test('rejects an invalid number of items and an invalid handler', async () => {
    const { queue } = sim.createUser('a')
    expect(() => queue.claim({ max: 0 })).toThrow(invalid)
    expect(() => queue.consume(1 as unknown as () => void)).toThrow(invalid)
    expect(() => queue.consume(() => {}, { concurrency: 0 })).toThrow(invalid)
    expect(() => queue.consume(() => {}, { prefetch: -1 })).toThrow(invalid)
    await sim.settle(queue.close())
    expect(() => queue.consume(() => {})).toThrow(expect.objectContaining({ code: 'closed' }))
    expect((await sim.failure(queue.enqueue('x'))).code).toBe('closed')
  })

  test("values that other programs wrote to the queue's keys are ignored", async () => {
    const user = sim.createUser('a')
    const { client } = user.worker
    await sim.settle(client.kv.put('q/live/item/alien', 'foreign'))
    await sim.settle(client.kv.put('q/live/claim/alien', ''))
    await sim.settle(client.kv.put('q/live/some/thing', ''))
    for (const folder of ['v2/ready', 'v2/later', 'v2/held', 'status/worker', 'status/group'])
      await sim.settle(client.kv.put(`q/${folder}/alien`, 'foreign'))
    await sim.settle(client.kv.put('q/dead/alien', 'nor this'))
    await sim.enqueue(user, 'x')
    expect((await sim.receive(user)).value).toBe('x')
    await sim.settle(user.queue.inspect())
    expect(await sim.settle(user.queue.dead.requeue('alien'))).toBe(false)
  })
})

test('an item that is claimed after its caller stopped waiting is returned to the queue', async () => {
  const user = sim.createUser('a')
  const controller = new AbortController()
  const waiting = user.queue.receive({ signal: controller.signal })
  await sim.run(1_000)
  const sent = user.worker.injectFault('Txn', 'held')
  await sim.settle(sim.createUser('p').queue.enqueue('x'))
  const deliver = await sim.settle(sent)
  controller.abort()
  expect((await sim.failure(waiting)).code).toBe('cancelled')
  await deliver()
  const item: QueueItem<string> = await sim.receive(user)
  expect([item.value, item.attempt]).toEqual(['x', 1])
})
