/** Concurrent enqueues, claims and acknowledgements share transactions, but not their outcomes. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { json, op } from '../../client/index.js'
import {
  isClaim,
  QueueSimulation,
  type QueueUser,
} from '../../test/support/simulated-cluster/queue-simulation.js'
import { WaitContext } from '../core/waiting/wait-context.js'
import { LostError, Queue, type QueueItem } from '../index.js'
import { insertItems } from './producer/merged-inserts.js'
import { createNewItem, type ItemOptions } from './producer/new-item.js'
import { QueueKeys } from './store/keys.js'
import { getMarkerLeases } from './store/marker-lease.js'

let sim: QueueSimulation
let user: QueueUser

beforeEach(async () => {
  sim = await QueueSimulation.start()
  user = sim.createUser('a')
})
afterEach(() => sim.stop())

const createValues = (length: number) => Array.from({ length }, (_, i) => `v${i}`)

const fill = (values: string[]) =>
  sim.settle(user.queue.enqueueMany(values.map((value) => ({ value }))))

async function countTxns(run: () => Promise<unknown>): Promise<number> {
  const before = user.worker.calls.get('Txn') ?? 0
  await sim.settle(run())
  return user.worker.calls.get('Txn')! - before
}

/** Enqueues x, y and z in one transaction. `timeOut` ends only the call for x. */
function enqueueWithEarlyTimeout(toOptions: (value: string) => ItemOptions) {
  const { client } = user.worker
  const target = { client, keys: new QueueKeys('q'), markers: getMarkerLeases(client, 'q', 300) }
  const enqueue = (value: string, waiting = new WaitContext(client, { label: value })) =>
    insertItems(
      target,
      [createNewItem(client, { codec: json(), isRemembered: true }, value, toOptions(value))],
      waiting,
    )
  const waiting = new WaitContext(client, { label: 'x' })
  const first = enqueue('x', waiting)
  const others = Promise.all([enqueue('y'), enqueue('z')])
  return { first, others, timeOut: () => waiting.timeOut(1) }
}

function createSignalThatAbortsSoon(): AbortSignal {
  const controller = new AbortController()
  user.worker.clock.after(100, () => controller.abort())
  return controller.signal
}

/** Consumes the queue with one handler. Returns the values in the order of their delivery. */
async function drain(prefetch = 30): Promise<string[]> {
  const values: string[] = []
  const consumer = user.queue.consume(({ value }) => void values.push(value), { prefetch })
  do await sim.run(500)
  while ((await sim.settle(user.queue.length())) > 0)
  await sim.settle(consumer.close())
  return values
}

describe.each([
  ['generated ids', (_value: string) => ({})],
  ['chosen ids', (value: string) => ({ id: value })],
])('concurrent enqueues with %s', (_name, toOptions) => {
  const enqueueAll = (values: string[]) =>
    Promise.all(values.map((value) => user.queue.enqueue(value, toOptions(value))))

  test('share a transaction and keep their order, across Queue objects', async () => {
    const values = createValues(31)
    const enqueue = (value: string) =>
      new Queue<string>(user.worker.client, 'q').enqueue(value, toOptions(value))
    expect(await countTxns(() => Promise.all(values.map(enqueue)))).toBe(1)
    expect(await drain()).toEqual(values)
  })

  test('are split at the limits of a request', async () => {
    expect(await countTxns(() => enqueueAll(createValues(100)))).toBe(4)
    const large = 'x'.repeat(600_000)
    const enqueue = (id: string) => user.queue.enqueue(large, toOptions(id))
    expect(await countTxns(() => Promise.all(['a', 'b', 'c'].map(enqueue)))).toBe(3)
  })

  test('are applied once if the response is lost', async () => {
    void user.worker.injectFault('Txn', 'answerLost')
    const calls = ['x', 'y'].map((value) =>
      user.queue.enqueueMany([{ value, ...toOptions(value) }]),
    )
    const results = await sim.settle(Promise.all(calls))
    expect(results.flat().map(({ duplicate }) => duplicate)).toEqual([false, false])
    expect(await drain()).toEqual(['x', 'y'])
  })

  test('are applied once if a request arrives after its items were removed or consumed', async () => {
    const sent = user.worker.injectFault('Txn', 'arrivesLate')
    const [first] = await sim.settle(enqueueAll(['x', 'y']))
    await sim.settle(user.queue.remove(first!))
    expect(await drain()).toEqual(['y'])
    await sim.settle((await sent)())
    expect(await sim.leftovers()).toEqual([])
  })

  test('are applied once if the first caller gives up while a request is delayed', async () => {
    const sent = user.worker.injectFault('Txn', 'arrivesLate')
    void user.worker.injectFault('Txn', 'held').then((retry) => {
      timeOut()
      return retry()
    })
    const { first, others, timeOut } = enqueueWithEarlyTimeout(toOptions)
    expect(await sim.failure(first)).toMatchObject({ code: 'outcome-unknown' })
    await sim.settle(others)
    expect(await drain()).toEqual(['x', 'y', 'z'])
    await sim.settle((await sent)())
    expect(await sim.leftovers()).toEqual([])
  })

  test('leave out the item of a caller that gives up before the request is sent', async () => {
    const { first, others, timeOut } = enqueueWithEarlyTimeout(toOptions)
    // The client has yet to get the lease for its markers.
    user.worker.clock.soon(timeOut)
    const error = await sim.failure(first)
    expect(error).toMatchObject({ code: 'deadline-exceeded', outcomeUnknown: false })
    await sim.settle(others)
    expect(await drain()).toEqual(['y', 'z'])
  })

  test.each([
    ['is aborted', () => ({ signal: createSignalThatAbortsSoon() })],
    ['times out', () => ({ timeoutMs: 100 })],
  ])('keep their order if one %s while the client cannot send', async (_how, createLimit) => {
    sim.cut(user.worker)
    const values = createValues(100)
    const first = user.queue.enqueue('x', { ...toOptions('x'), ...createLimit() })
    const others = enqueueAll(values)
    expect(await sim.failure(first)).toMatchObject({ outcomeUnknown: false })
    await sim.run(100)
    sim.heal()
    await sim.settle(others)
    expect(await drain()).toEqual(values)
  })
})

describe('concurrent enqueues', () => {
  test('report a duplicate only to its caller', async () => {
    await sim.settle(user.queue.enqueue('old', { id: 'a' }))
    const items = [{ id: 'a' }, {}, { id: 'b' }, { id: 'b' }]
    const calls = items.map((item, i) => user.queue.enqueueMany([{ ...item, value: `v${i}` }]))
    const duplicates = (await sim.settle(Promise.all(calls))).map(([one]) => one!.duplicate)
    expect(duplicates.slice(0, 2)).toEqual([true, false])
    expect(duplicates.slice(2).sort()).toEqual([false, true])
    expect(await drain()).toHaveLength(3)
  })

  test('remember generated ids', async () => {
    const [, id] = await sim.settle(Promise.all(['x', 'y'].map((one) => user.queue.enqueue(one))))
    await drain()
    const again = user.queue.enqueueMany([{ value: 'y', id: id! }])
    expect(await sim.settle(again)).toEqual([{ id, duplicate: true }])
  })

  test('each have their own time limit', async () => {
    await sim.enqueue(user, 'first')
    sim.cut(user.worker)
    const hasty = user.queue.enqueue('x', { timeoutMs: 100 })
    const patient = user.queue.enqueue('y', { timeoutMs: 50_000 })
    const startMs = sim.now
    await sim.failure(hasty)
    expect(sim.now - startMs).toBeLessThan(200)
    await sim.run(20_000)
    sim.heal()
    await sim.settle(patient)
    expect((await drain()).filter((value) => value === 'y')).toEqual(['y'])
  })
})

describe('concurrent acknowledgements', () => {
  const claim = async (count: number) => {
    await fill(createValues(count))
    const calls = Array.from({ length: count }, () => user.queue.receive())
    return sim.settle(Promise.all(calls))
  }

  test('share transactions within the limit on operations', async () => {
    const items = await claim(300)
    expect(await countTxns(() => Promise.all(items.map((item) => item.ack())))).toBe(3)
    expect(await sim.leftovers()).toEqual([])
  })

  test.each(['answerLost', 'arrivesLate'] as const)('succeed after the fault %s', async (fault) => {
    const items = await claim(3)
    const sent = user.worker.injectFault('Txn', fault)
    await sim.settle(Promise.all(items.map((item) => item.ack())))
    await sim.settle(user.queue.upsert(items[0]!.id, 'new'))
    await sim.settle((await sent)())
    expect(await drain()).toEqual(['new'])
  })

  test('fail only for a lost item, and leave a replaced item in the queue', async () => {
    const items = await claim(4)
    await sim.settle(user.queue.upsert(items[1]!.id, 'new'))
    const sent = user.worker.injectFault('Txn', 'held')
    const acks = Promise.allSettled(items.map((item) => item.ack()))
    const deliver = await sim.settle(sent)
    await sim.settle(user.worker.client.kv.delete(`q/v2/held/${items[2]!.id}`))
    await deliver()
    const errors = (await sim.settle(acks)).map((one) => one.status === 'rejected' && one.reason)
    expect(errors).toEqual([false, false, expect.any(LostError), false])
    expect((await drain()).sort()).toEqual(['new'])
  })

  test('fail only for the caller whose operations are invalid', async () => {
    const [first, second] = await claim(2)
    const invalid = first!.ack({ also: [op.put('result', '', { lease: 7n })] })
    const valid = second!.ack()
    expect(await sim.failure(invalid)).toMatchObject({ code: 'lease-not-found' })
    await sim.settle(valid)
    expect([first!.held, await sim.settle(user.queue.length())]).toEqual([true, 1])
  })
})

describe('a consumer with room for several transactions', () => {
  const values = createValues(100)

  test.each(['answerLost', 'arrivesLate', 'refused'] as const)(
    'keeps the order after the fault %s',
    async (fault) => {
      await fill(values)
      const sent = user.worker.injectFault('Txn', fault, isClaim)
      expect(await drain(99)).toEqual(values)
      await sim.settle((await sent)())
      expect(await sim.leftovers()).toEqual([])
    },
  )

  test('claims no items ahead of a delayed transaction', async () => {
    await fill(values)
    const sent = user.worker.injectFault('Txn', 'held', isClaim)
    const tokens: number[] = []
    user.queue.consume(({ fencingToken }) => void tokens.push(fencingToken), { prefetch: 99 })
    const deliver = await sim.settle(sent)
    await sim.run(500)
    expect((await sim.settle(user.queue.inspect())).inflight).toEqual([])
    await deliver()
    await sim.until('all items are delivered', () => tokens.length === values.length)
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b))
  })

  test.each([0, 1, 41])('keeps the order if item %i is removed before it is claimed', async (i) => {
    const { id } = (await fill(values))[i]!
    const sent = user.worker.injectFault('Txn', 'held', isClaim)
    const items: QueueItem<string>[] = []
    user.queue.consume((item) => void items.push(item), { prefetch: 99 })
    const deliver = await sim.settle(sent)
    await sim.settle(user.queue.remove(id))
    await deliver()
    await sim.until('all items are delivered', () => items.length === values.length - 1)
    expect(items.map(({ value }) => value)).toEqual(values.toSpliced(i, 1))
    const tokens = items.map(({ fencingToken }) => fencingToken)
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b))
  })

  test('holds no more items than it has room for, and returns them uncounted', async () => {
    await fill(createValues(130))
    const consumer = user.queue.consume(() => new Promise(() => {}), { concurrency: 100 })
    await sim.run(1_000)
    expect((await sim.settle(user.queue.inspect())).inflight).toHaveLength(100)
    await sim.settle(consumer.close({ drainMs: 0 }))
    const { ready } = await sim.settle(user.queue.inspect())
    expect(ready.map(({ attempts }) => attempts)).toEqual(Array(130).fill(0))
  })

  test('returns the items of all transactions if it is closed while they are in flight', async () => {
    await fill(values)
    const sent = user.worker.injectFault('Txn', 'answerLost', isClaim)
    const consumer = user.queue.consume(() => {}, { concurrency: 100 })
    await sim.settle(sent.then(() => consumer.close()))
    const { ready } = await sim.settle(user.queue.inspect())
    expect(ready.map(({ attempts }) => attempts)).toEqual(Array(100).fill(0))
  })
})

describe('a consumer whose acknowledgement is in flight', () => {
  const values = createValues(6)

  /** Lets the first handler return, and delays its acknowledgement. The other handlers hang. */
  async function delayFirstAck(concurrency: number) {
    await fill(values)
    const started: string[] = []
    let finish = () => {}
    const handler = ({ value }: QueueItem<string>) =>
      new Promise<void>((resolve) => {
        if (started.push(value) === 1) finish = resolve
      })
    const consumer = user.queue.consume(handler, { concurrency })
    await sim.run(2_000)
    const sent = user.worker.injectFault('Txn', 'held')
    finish()
    const deliver = await sim.settle(sent)
    await sim.run(200)
    return { consumer, started, deliver }
  }

  const inspect = () => sim.settle(user.queue.inspect())

  test('claims the next item with it, and starts it after the response', async () => {
    const { started, deliver } = await delayFirstAck(2)
    expect((await inspect()).inflight).toHaveLength(2)
    expect(started).toEqual(['v0', 'v1'])
    await deliver()
    await sim.run(200)
    expect((await inspect()).inflight).toHaveLength(2)
    expect(started).toEqual(['v0', 'v1', 'v2'])
  })

  test('does not ask the other consumers for a larger share', async () => {
    await (await delayFirstAck(2)).deliver()
    await sim.run(200)
    expect((await inspect()).participants).toMatchObject([{ slots: 2, inflight: 2 }])
  })

  test('returns that item uncounted if it is closed first', async () => {
    const { consumer, started, deliver } = await delayFirstAck(2)
    const closing = consumer.close({ drainMs: 0 })
    await deliver()
    await sim.settle(closing)
    expect(started).toEqual(['v0', 'v1'])
    expect((await inspect()).ready.map(({ attempts }) => attempts)).toEqual(Array(5).fill(0))
  })

  test('needs one request for it, the other acknowledgements of the turn, and the next claims', async () => {
    await fill(values)
    const finishes: (() => void)[] = []
    user.queue.consume(() => new Promise<void>((end) => finishes.push(end)), { concurrency: 2 })
    await sim.run(2_000)
    const before = user.worker.calls.get('Txn')!
    for (const finish of finishes) finish()
    await sim.run(200)
    expect([user.worker.calls.get('Txn'), finishes.length]).toEqual([before + 1, 4])
  })

  test('claims nothing if it runs one handler at a time', async () => {
    await delayFirstAck(1)
    expect((await inspect()).inflight).toHaveLength(1)
  })
})
