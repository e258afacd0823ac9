/** Reading, changing and removing items by id; pausing and purging a queue; long delays. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { AlarmAction, AlarmType } from '../../../client/wire/generated/rpc.js'
import { Maintenance } from '../../../client/wire/methods.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import { Queue, type QueueItem } from '../../index.js'

let sim: QueueSimulation
let user: QueueUser
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  user = sim.createUser('a')
  queue = user.queue
})
afterEach(() => sim.stop())

const YEAR_MS = 365 * 86_400_000
const enqueue = (id: string, options = {}) => sim.settle(queue.enqueue(id, { id, ...options }))
const get = (id: string) => sim.settle(queue.get(id))

/** Starts a consumer in another process. Returns the values that it gets. */
function consume(): string[] {
  const values: string[] = []
  sim.createUser('consumer').queue.consume(({ value }) => values.push(value))
  return values
}

test('get returns the state and value of an item', async () => {
  for (const id of ['dead', 'inflight', 'ready']) await enqueue(id)
  await enqueue('delayed', { delayMs: 3 * YEAR_MS })
  await sim.settle((await sim.receive(user)).nack({ retry: false, reason: 'no' }))
  await sim.receive(user)
  for (const id of ['dead', 'inflight', 'ready', 'delayed'])
    expect(await get(id)).toMatchObject({ id, state: id, value: id })
  expect(await get('dead')).toMatchObject({ attempts: 1, error: 'no', failure: { message: 'no' } })
  expect(await get('missing')).toBeUndefined()
})

describe('a change by id', () => {
  const changes = {
    remove: (id: string) => queue.remove(id),
    replace: (id: string) => queue.replace(id, 'new'),
    changeDelay: (id: string) => queue.changeDelay(id, YEAR_MS),
  }

  describe.each(Object.entries(changes))('%s', (_name, change) => {
    /** Lets the read pass, and applies a fault to the write. */
    const injectIntoWrite = (fault: 'held' | 'answerLost') => {
      void user.worker.injectFault('Txn', 'held').then((deliver) => deliver())
      return user.worker.injectFault('Txn', fault)
    }

    test('returns false if the item is missing, or is claimed before the write', async () => {
      expect(await sim.settle(change('x'))).toBe(false)
      await enqueue('x')
      const sent = injectIntoWrite('held')
      const changing = change('x')
      const deliver = await sim.settle(sent)
      const item = await sim.receive(sim.createUser('b'))
      await deliver()
      expect(await sim.settle(changing)).toBe(false)
      await sim.settle(item.ack())
      expect(await sim.leftovers()).toEqual([])
    })

    test('returns true if the response is lost', async () => {
      await enqueue('x', { delayMs: 60_000 })
      void injectIntoWrite('answerLost')
      expect(await sim.settle(change('x'))).toBe(true)
    })
  })

  test('remove frees the id, and a late copy of the first enqueue has no effect', async () => {
    await enqueue('warm')
    const sent = user.worker.injectFault('Txn', 'arrivesLate')
    await enqueue('x')
    expect(await sim.settle(queue.remove('x'))).toBe(true)
    await sim.settle((await sent)())
    expect(await get('x')).toBeUndefined()
    await enqueue('x')
    expect(await get('x')).toMatchObject({ state: 'ready' })
  })

  test('replace keeps the position and the due time, unless they are given', async () => {
    for (const id of ['a', 'b', 'c']) await enqueue(id)
    await sim.settle(queue.pause())
    const values = consume()
    await enqueue('later', { delayMs: 10_000 })
    await sim.run(6_000)
    for (const id of ['a', 'later']) await sim.settle(queue.replace(id, id.toUpperCase()))
    await sim.settle(queue.replace('c', 'C', { priority: 1 }))
    await sim.settle(queue.resume())
    await sim.run(3_500)
    expect(values).toEqual(['C', 'A', 'b'])
    await sim.run(1_000)
    expect(values.at(-1)).toBe('LATER')
  })

  test('changeDelay postpones an item, or makes it ready', async () => {
    const values = consume()
    await enqueue('sooner', { delayMs: 10 * YEAR_MS })
    await enqueue('later', { delayMs: 2_000 })
    await sim.run(1_000)
    await sim.settle(queue.changeDelay('later', 5_000))
    await sim.run(4_000)
    expect(values).toEqual([])
    await sim.settle(queue.changeDelay('sooner', 0))
    await sim.run(1_500)
    expect(values).toEqual(['sooner', 'later'])
  })
})

describe('concurrent calls for one id', () => {
  test.each<[string, (queue: Queue<string>, i: number) => Promise<unknown>, object | undefined]>([
    ['replace', (one, i) => one.replace('x', `${i}`), { value: '99' }],
    ['upsert', (one, i) => one.upsert('x', `${i}`), { value: '99' }],
    ['changeDelay', (one, i) => one.changeDelay('x', (99 - i) * YEAR_MS), { state: 'ready' }],
    ['remove', (one) => one.remove('x'), undefined],
  ])('to %s cost two requests each, and the last one wins', async (_name, call, expected) => {
    await enqueue('x', { delayMs: 60_000 })
    const { client, calls, injectFault } = user.worker
    const before = calls.get('Txn')!
    const sent = injectFault('Txn', 'held')
    const all = Array.from({ length: 100 }, (_, i) => call(new Queue(client, 'q'), i))
    const deliver = await sim.settle(sent)
    await sim.run(1_500)
    await deliver()
    await sim.settle(Promise.all(all))
    expect(calls.get('Txn')! - before).toBeLessThanOrEqual(200)
    expect(await get('x')).toEqual(expected && expect.objectContaining({ ...expected }))
  })

  test('to requeue and to change a dead letter apply in order', async () => {
    await enqueue('x')
    await sim.settle((await sim.receive(user)).nack({ retry: false }))
    const { dead } = queue
    const all = [dead.requeue('x'), dead.purge('x'), queue.replace('x', 'new'), dead.requeue('x')]
    expect(await sim.settle(Promise.all(all))).toEqual([true, false, true, false])
  })

  test('can time out while they wait, and then change nothing', async () => {
    await enqueue('x')
    const sent = user.worker.injectFault('Txn', 'held')
    const first = queue.replace('x', 'first')
    const { code } = await sim.failure(queue.replace('x', 'second', { timeoutMs: 100 }))
    await (await sent)()
    await sim.settle(first)
    await sim.run(500)
    expect([code, (await get('x'))?.value]).toEqual(['deadline-exceeded', 'first'])
  })
})

describe('upsert', () => {
  const upsert = (value: string, delayMs = 0) => sim.settle(queue.upsert('x', value, { delayMs }))

  test('debounces, also right after the item is done', async () => {
    const values = consume()
    for (const burst of ['abc', 'de']) {
      for (const value of burst) await upsert(value, 500)
      await sim.run(1_000)
    }
    expect([values, await sim.leftovers()]).toEqual([['c', 'e'], []])
  })

  test.each<[string, (item: QueueItem<string>) => Promise<unknown>]>([
    ['ack', (item) => item.ack()],
    ['nack', (item) => item.nack()],
    ['release', (item) => item.release()],
    ['a last nack', async (item) => expect(await item.nack({ retry: false })).toBe(false)],
  ])('of a claimed item delivers the last value after %s', async (_name, settle) => {
    await upsert('old')
    const item = await sim.receive(user)
    const values = consume()
    for (const value of ['new', 'newest']) await upsert(value, 5_000)
    await sim.run(2_000)
    expect(item.held).toBe(true)
    void user.worker.injectFault('Txn', 'answerLost')
    await sim.settle(settle(item))
    await sim.run(2_000)
    expect(values).toEqual([])
    await sim.run(1_500)
    expect([values, await sim.leftovers(), sim.warnings]).toEqual([['newest'], [], []])
  })

  test('of a claimed item keeps the result of its ack, and survives a crash', async () => {
    const worker = sim.createUser('worker', { attemptsMax: 1 })
    await upsert('a')
    const item = await sim.receive(worker)
    await upsert('b')
    await sim.settle(item.ack({ also: [op.put('result', 'a')] }))
    expect((await sim.receive(worker)).value).toBe('b')
    await upsert('c')
    sim.kill(worker.worker)
    expect(await sim.receive(user)).toMatchObject({ value: 'c', attempt: 1 })
    expect(await sim.keys()).toContain('result')
  })

  test('replaces a dead letter, and respects lengthMax', async () => {
    queue = sim.createUser('bounded', { lengthMax: 1 }).queue
    await upsert('a')
    await sim.settle((await sim.receive(user)).nack({ retry: false }))
    for (const value of ['b', 'c']) await upsert(value)
    expect(await get('x')).toMatchObject({ state: 'ready', value: 'c', attempts: 0 })
    expect(await sim.settle(queue.dead.count())).toBe(0)
    expect((await sim.failure(queue.upsert('y', 'y'))).code).toBe('queue-full')
  })
})

test.each(['pause', 'resume', 'isPaused', 'length', 'inspect', 'participants'] as const)(
  'the error for %s(true) names that call',
  async (name) => {
    const { message } = await sim.failure(queue[name](true as never))
    expect(message).toContain(`The options of queue.${name}() must be an object`)
  },
)

test('release can delay an item without counting the attempt', async () => {
  await enqueue('x')
  await sim.settle((await sim.receive(user)).release({ delayMs: 5_000 }))
  const beganMs = sim.now
  expect((await sim.receive(user)).attempt).toBe(1)
  expect(sim.now - beganMs).toBeGreaterThanOrEqual(4_900)
})

test('a consumer that starts years later delivers a delayed item on time', async () => {
  await enqueue('x', { delayMs: 3 * YEAR_MS })
  const late = sim.createUser('late')
  late.worker.clock.stepWall(3 * YEAR_MS - 5_000)
  const beganMs = sim.now
  await sim.receive(late)
  expect(Math.round((sim.now - beganMs) / 1_000)).toBe(5)
})

test('purge removes ready and delayed items, and frees their ids', async () => {
  for (const id of ['dead', 'inflight']) await enqueue(id)
  await sim.settle((await sim.receive(user)).nack({ retry: false }))
  const item = await sim.receive(user)
  const items = Array.from({ length: 250 }, (_, i) => ({ value: 'x', id: `${i}`, delayMs: i % 2 }))
  await sim.settle(queue.enqueueMany(items))
  expect(await sim.settle(queue.purge())).toBe(250)
  await sim.settle(item.ack())
  expect(await sim.leftovers()).toEqual(['q/dead/dead', 'q/value/dead'])
  expect(await sim.settle(queue.enqueueMany([items[0]!]))).toEqual([{ id: '0', duplicate: false }])
})

test('items can be removed, but not replaced, while the database is full', async () => {
  for (const id of ['a', 'b', 'c']) await enqueue(id)
  const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE, memberID: 1n }
  await sim.settle(sim.members.client(sim.members.machines[0]!).call(Maintenance.alarm, alarm))
  expect((await sim.failure(queue.replace('a', 'new'))).code).toBe('no-space')
  expect([await sim.settle(queue.remove('a')), await sim.settle(queue.purge())]).toEqual([true, 2])
})

describe('a paused queue', () => {
  test('accepts items, but delivers none to any process until it is resumed', async () => {
    const early = consume()
    await sim.run(500)
    await sim.settle(queue.pause())
    await sim.enqueue(user, 'x', 'y')
    const late = sim.createUser('late')
    const { message } = await sim.failure(late.queue.receive({ waitMs: 5_000 }))
    expect([early, message]).toEqual([[], expect.stringContaining('the queue is paused')])
    expect(await sim.settle(queue.isPaused())).toBe(true)
    expect(await sim.settle(queue.inspect())).toMatchObject({ paused: true, inflight: [] })
    for (let i = 0; i < 2; i++) await sim.settle(queue.resume())
    await sim.until('both are done', () => early.length === 2, 1_000)
    expect([await sim.leftovers(), sim.warnings]).toEqual([[], []])
  })

  test('rejects a claim that was sent before the pause', async () => {
    const other = sim.createUser('b')
    const waiting = other.queue.receive()
    await sim.run(500)
    const sent = other.worker.injectFault('Txn', 'held')
    await enqueue('x')
    const deliver = await sim.settle(sent)
    await sim.settle(queue.pause())
    await deliver()
    await sim.run(1_000)
    expect(await get('x')).toMatchObject({ state: 'ready' })
    await sim.settle(queue.resume())
    expect((await sim.settle(waiting)).attempt).toBe(1)
  })

  test('lets running handlers finish, and takes prefetched items back', async () => {
    for (const id of ['x', 'y']) await enqueue(id)
    queue.consume(() => sleep(user.worker.client.clock, 3_000), { prefetch: 1 })
    await sim.run(500)
    await sim.settle(sim.createUser('operator').queue.pause())
    await sim.run(500)
    expect(await get('y')).toMatchObject({ state: 'ready', attempts: 0 })
    await sim.run(10_000)
    expect([await get('x'), (await get('y'))?.state]).toEqual([undefined, 'ready'])
  })
})
