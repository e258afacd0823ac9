/** How items end: results, progress, cancelling, options for retries, and what is kept. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { bytes } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import { waitForAbort } from '../../core/retry/abort.js'
import {
  Inspector,
  ItemFailedError,
  Queue,
  type QueueItem,
  UnrecoverableError,
} from '../../index.js'

let sim: QueueSimulation
let producer: QueueUser
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  producer = sim.createUser('producer')
  queue = producer.queue
})
afterEach(() => sim.stop())

const get = (id: string) => sim.settle(queue.get(id))

describe('get', () => {
  const keep = { done: { count: 100 } }

  test('has the facts of Inspector.item in every state', async () => {
    const { queue: kept } = sim.createUser('worker', { keep, attemptsMax: 1 })
    const ids = ['done', 'dead', 'running', 'cancelling', 'grouped', 'delayed']
    for (const id of ids) {
      const group = id === 'grouped' ? 'running' : id
      await sim.settle(kept.enqueue(id, { id, group, delayMs: id === 'delayed' ? 60_000 : 0 }))
    }
    const items = new Map<string, QueueItem<string>>()
    while (items.size < 4) for (const one of await sim.settle(kept.claim())) items.set(one.id, one)
    await sim.settle(items.get('done')!.ack({ result: 7 }))
    await sim.settle(items.get('dead')!.nack())
    await sim.settle(kept.cancel('cancelling'))
    for (const id of ids) {
      const facts = await sim.settle(new Inspector(queue.client).item('./q', id))
      expect(await get(id)).toEqual({ ...facts, value: id })
    }
  })

  test('says why a value is missing, but reports no problem beside a result', async () => {
    const { queue: kept } = sim.createUser('worker', { keep })
    await sim.settle(kept.enqueue('x'.repeat(600), { id: 'cancelled' }))
    await sim.settle(kept.cancel('cancelled'))
    await sim.settle(kept.enqueue('x'.repeat(600), { id: 'damaged', delayMs: 60_000 }))
    await sim.settle(queue.client.kv.delete('q/value/damaged'))
    kept.consume(() => 7)
    await sim.settle(kept.run('x'.repeat(20_000), { id: 'wide' }))
    await sim.settle(kept.run('x', { id: 'small' }))
    const codec = { encode: String, decode: () => JSON.parse('') }
    const rejected = await sim.settle(new Queue(queue.client, 'q', { codec }).get('small'))
    const all = [await get('cancelled'), await get('damaged'), await get('wide'), rejected]
    expect(all.map((one) => one!.valueProblem)).toEqual(
      [/602 bytes.*512/, /was deleted/, /20002 bytes.*16384/, /JSON/].map(expect.stringMatching),
    )
    expect(all[2]).not.toHaveProperty('problem')
    expect(await get('small')).not.toHaveProperty('valueProblem')
  })
})

describe('a result', () => {
  test('is what the last attempt returned or threw', async () => {
    await sim.startConsumers(2, ({ value, attempt }) =>
      value === 'bad' || attempt === 1
        ? Promise.reject(new RangeError(`no ${attempt}`))
        : { attempt },
    )
    const typed = new Queue<string, string, { attempt: number }>(producer.worker.client, 'q')
    expect((await sim.settle(typed.run('good'))).attempt).toBe(2)
    const error = await sim.failure(typed.run('bad', { id: 'x', attemptsMax: 2 }))
    expect(error).toBeInstanceOf(ItemFailedError)
    expect(error).toMatchObject({ id: 'x', failure: { name: 'RangeError', message: 'no 2' } })
    expect(await sim.failure(queue.result('x'))).toEqual(error)
  })

  test('reaches a caller that was cut off beyond a compaction, and then expires', async () => {
    const [user] = await sim.startConsumers(1, (_item, { worker }) =>
      sleep(worker.clock, 2_000).then(() => 7),
    )
    const running = queue.run('x', { id: 'x' })
    await sim.run(500)
    sim.cut(producer.worker)
    await sim.run(30_000)
    await sim.settle(user!.queue.close())
    await sim.settle(
      user!.worker.client.kv.compact((await sim.settle(user!.queue.inspect())).revision),
    )
    sim.heal()
    expect([await sim.settle(running), await sim.settle(queue.run('again', { id: 'x' }))]).toEqual([
      7, 7,
    ])
    await sim.run(360_000)
    expect([(await sim.failure(queue.result('x'))).code, await sim.keys()]).toEqual([
      'not-found',
      [],
    ])
  })

  test('can be asked for while the item is claimed, ready, delayed or behind its group', async () => {
    await sim.startConsumers(1, ({ value }, { worker }) =>
      sleep(worker.clock, 1_000).then(() => value),
    )
    const items = [{}, {}, { delayMs: 500 }, { group: 'g' }, { group: 'g' }].map((one, i) => ({
      ...one,
      value: `${i}`,
    }))
    const all = await sim.settle(queue.enqueueMany(items))
    await sim.run(100)
    expect(await sim.settle(Promise.all(all.map(({ id }) => queue.result(id))))).toEqual([
      ...'01234',
    ])
  })

  test('rejects for an item whose keys were deleted', async () => {
    const running = queue.run('x')
    await sim.run(500)
    await sim.settle(queue.client.kv.delete({ prefix: 'q/' }))
    expect((await sim.failure(running)).code).toBe('not-found')
  })

  test('ends its wait at the time limit and when the queue closes, and leaves the item', async () => {
    expect((await sim.failure(queue.run('x', { id: 'x', waitMs: 500 }))).message).toMatch(
      /item x .*has not ended/,
    )
    const waiting = queue.result('x')
    void queue.close()
    expect([(await sim.failure(waiting)).code, (await get('x'))?.state]).toEqual([
      'closed',
      'ready',
    ])
  })

  test.each<[string, unknown, RegExp]>([
    ['too large', 'x'.repeat(70_000), /has 70002 bytes/],
    ['a bigint', 1n, /cannot be stored as JSON/],
    ['a function', () => {}, /cannot be stored as JSON/],
  ])(
    'or a progress value that is %s gives an error, and no retry',
    async (_name, value, message) => {
      let count = 0
      await sim.startConsumers(1, async (item, { worker }) => {
        count++
        item.progress(value)
        return sleep(worker.clock, 1_000).then(() => value)
      })
      const running = queue.run('x', { id: 'x' })
      await sim.run(500)
      expect([(await get('x'))?.problem, ...sim.warnings]).toEqual(
        Array(2).fill(expect.stringMatching(message)),
      )
      expect(await sim.failure(running)).toMatchObject({
        code: 'invalid-value',
        message: expect.stringMatching(message),
      })
      await sim.run(10_000)
      expect([count, (await get('x'))?.state]).toEqual([1, 'done'])
    },
  )
})

test('progress shows the last value, with two writes a second', async () => {
  await sim.enqueue(producer, 'x')
  const item = await sim.receive(producer)
  const before = producer.worker.calls.get('Txn')!
  for (let percent = 1; percent <= 100; percent++) {
    item.progress({ percent })
    await sim.run(20)
  }
  await sim.run(500)
  expect(producer.worker.calls.get('Txn')! - before).toBeLessThanOrEqual(6)
  expect((await get(item.id))?.progress).toEqual({ percent: 100 })
  await sim.settle(item.ack())
  expect(await sim.leftovers()).toEqual([])
})

describe('cancel', () => {
  test.each(['returns', 'throws', 'crashes'])(
    'aborts a handler that then %s, and no retry follows',
    async (end) => {
      const log: string[] = []
      await sim.startConsumers(2, async ({ value }, { worker }, signal) => {
        if (log.push(value) > 1) return
        await waitForAbort(signal)
        await sleep(worker.clock, 1_000)
        log.push(signal.reason.code)
        if (end === 'crashes') sim.kill(worker)
        if (end === 'throws') throw signal.reason
      })
      const running = queue.run('a', { id: 'a', group: 'g' })
      await sim.settle(queue.enqueue('b', { group: 'g' }))
      await sim.run(500)
      expect(await sim.settle(queue.cancel('a'))).toBe(true)
      expect((await sim.failure(running)).code).toBe('cancelled')
      await sim.run(5_000)
      expect([log, await sim.leftovers(), sim.warnings]).toEqual([
        ['a', 'cancelled', 'b'],
        ['q/result/a'],
        [],
      ])
      expect(await sim.settle(queue.cancel('a'))).toBe(false)
    },
  )

  test('removes a waiting item, and frees its generated id', async () => {
    const id = await sim.settle(queue.enqueue('x', { keepResult: true }))
    expect([await sim.settle(queue.cancel(id)), (await get(id))?.state]).toEqual([
      true,
      'cancelled',
    ])
    for (const duplicate of [false, true])
      expect(await sim.settle(queue.enqueueMany([{ id, value: 'y' }]))).toEqual([{ id, duplicate }])
  })
})

describe.each(['producer', 'consumer'])('keep, as an option of the %s,', (side) => {
  test.each(['done', 'dead'] as const)('bounds what is %s by count and by age', async (state) => {
    const options = { keep: { [state]: { count: 3, ageMs: 20_000 } } }
    const user = sim.createUser('a', side === 'producer' ? options : {})
    await sim.startConsumers(
      2,
      ({ value }) => (state === 'done' ? value : Promise.reject(new UnrecoverableError())),
      side === 'consumer' ? options : {},
    )
    for (const id of 'edcba')
      await sim.settle(user.queue.enqueue(id.repeat(600), { id })).then(() => sim.run(50))
    await sim.run(19_000)
    expect([await get('d'), await get('c')]).toMatchObject([
      undefined,
      { state, value: 'c'.repeat(600) },
    ])
    if (state === 'done') expect(await sim.settle(queue.result('a'))).toBe('a'.repeat(600))
    await sim.run(5_000)
    expect(await sim.leftovers()).toEqual([])
  })
})

test.each([
  [{ attemptsMax: 2 }, {}, {}, 2, 0],
  [{ attemptsMax: 2 }, { attemptsMax: 3 }, {}, 3, 1],
  [{ attemptsMax: 2 }, { attemptsMax: 3 }, { attemptsMax: 4 }, 4, 0],
])(
  'a producer with %j, a consumer with %j and an item with %j give %i attempts',
  async (theirs, own, item, attempts, warningCount) => {
    const starts: number[] = []
    await sim.startConsumers(1, () => Promise.reject(starts.push(sim.now)), {
      ...own,
      backoffMs: () => 0,
    })
    await sim.failure(sim.createUser('a', theirs).queue.run('x', { ...item, backoffMinMs: 4_000 }))
    expect([
      starts.length,
      sim.warnings.filter((line) => line.includes('attemptsMax')).length,
    ]).toEqual([attempts, warningCount])
    expect(starts[1]! - starts[0]!).toBeGreaterThanOrEqual(2_000)
  },
)

test('if no dead letters are kept, a failed id can run again at once', async () => {
  let count = 0
  await sim.startConsumers(1, () => Promise.reject(new UnrecoverableError(`run ${++count}`)))
  const user = sim.createUser('a', { dedupSeconds: 0, keep: { dead: { count: 0 } } })
  for (const run of [1, 2, 3])
    expect((await sim.failure(user.queue.run('x', { id: 'x' }))).message).toContain(`run ${run}`)
})

test('with dedupSeconds: 0, an id is free once its item has ended, but a late request has no effect', async () => {
  const user = sim.createUser('a', { dedupSeconds: 0 })
  const isDuplicate = async () =>
    (await sim.settle(user.queue.enqueueMany([{ id: 'x', value: 'x' }])))[0]!.duplicate
  for (const fault of ['arrivesLate', 'answerLost'] as const) {
    const sent = user.worker.injectFault('Txn', fault)
    expect([await isDuplicate(), await isDuplicate()]).toEqual([false, true])
    const item = await sim.receive(producer)
    expect(await isDuplicate()).toBe(true)
    await sim.settle(item.ack())
    await sim.settle((await sent)())
    expect(await sim.leftovers()).toEqual([])
  }
})

test.each(['büro/📬', 'a/v2/held'])(
  'any bytes and ids survive all moves in the queue %s',
  async (name) => {
    const raw = new Queue(producer.worker.client, name, { codec: bytes })
    await sim.settle(raw.setLimits({ concurrency: 1 }))
    const values = [[], [0xff, 0], [0xef, 0xbb, 0xbf, 0x22], Array(513).fill(0x80)]
    for (const [i, id] of ['1', 'größe-📦', '\ufeffid', 'held'].entries()) {
      await sim.settle(raw.enqueue(Uint8Array.from(values[i]!), { id, delayMs: 10 }))
      await sim.settle((await sim.settle(raw.receive())).nack({ retry: false }))
      await sim.settle(raw.dead.requeue(id))
      const item = await sim.settle(raw.receive())
      expect([item.id, [...item.value]]).toEqual([id, values[i]])
      await sim.settle(item.ack())
    }
  },
)

test('keep also bounds the items that end after their worker has crashed', async () => {
  const options = { keep: { done: { count: 1 } } }
  const [survivor, victim] = [sim.createUser('a', options), sim.createUser('b', options)]
  const hang = () => new Promise<void>(() => {})
  await sim.settle(survivor.queue.enqueue('own'))
  survivor.queue.consume(hang)
  await sim.run(1_000)
  const ids = ['x', 'y', 'z']
  for (const id of ids) await sim.settle(survivor.queue.enqueue(id, { id }))
  victim.queue.consume(hang, { concurrency: 3 })
  await sim.run(1_000)
  sim.kill(victim.worker)
  for (const id of ids) await sim.settle(survivor.queue.cancel(id))
  await sim.run(30_000)
  expect((await sim.keys()).filter((key) => key.includes('/done/'))).toHaveLength(1)
})
