/** Producers are refused while there is still room for all other writes. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import type { Keyspace } from '../../client/index.js'
import type { MemberOptions } from '../../server/config/config.js'
import { SpaceAlarm } from '../../server/member/space/space-alarm.js'
import { Store } from '../../server/mvcc/store.js'
import { sampleCases } from '../../test/support/depth.js'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Cron, Mutex, Queue, Topic } from '../index.js'

const VALUE = 'x'.repeat(40_000)

let sim: RecipeSimulation
let raise: jest.Spied<SpaceAlarm['raise']>

async function start(size = 1, options: MemberOptions = {}) {
  raise = jest.spyOn(SpaceAlarm.prototype, 'raise')
  const members = await ClusterSimulation.start(size, { quotaBackendBytes: 2 ** 20, ...options })
  sim = new RecipeSimulation(members)
  return connect()
}

const connect = (pipeline: 'auto' | 'off' = 'auto') =>
  sim.worker(`w${sim.workers.length}`, silentLog, pipeline).client

afterEach(async () => {
  const alarms = raise.mock.calls.length
  jest.restoreAllMocks()
  await sim.stop()
  expect(alarms).toBe(0)
})

async function fill(add: (i: number) => Promise<unknown>) {
  let count = 0
  const repeat = async () => {
    for (; count < 2_000; count++) await add(count)
  }
  const error = await sim.failure(repeat())
  expect(error).toMatchObject({ code: 'no-space', outcomeUnknown: false })
  await sim.settle(new Mutex(connect(), 'lock').using(() => {}))
  return { count, message: error.message }
}

async function drain(queue: Queue<string>, count: number): Promise<string[]> {
  const values: string[] = []
  const consumer = queue.consume(({ value }) => void values.push(value))
  await sim.until('an empty queue', () => values.length === count)
  await sim.settle(consumer.close())
  return values
}

test.each<[string, string, (client: Keyspace, i: number) => Promise<unknown>]>([
  ['enqueue', "queue 'q'", (client) => new Queue(client, 'q').enqueue(VALUE)],
  ['lengthMax', "queue 'q'", (client) => new Queue(client, 'q', { lengthMax: 99 }).enqueue(VALUE)],
  ['upsert', "queue 'q'", (client, i) => new Queue(client, 'q').upsert(`${i}`, VALUE)],
  ['publish', "topic 't'", (client) => new Topic(client, 't').publish(VALUE)],
  ['new jobs', "job 'j", (client, i) => new Cron(client, 'g').put({ name: `j${i}`, data: VALUE })],
  ['trigger', "job 'j'", (client) => new Cron(client, 'g').trigger('j', { data: VALUE })],
])('%s in a namespace takes half of the quota, and other queues go on', async (_, name, add) => {
  const client = (await start()).namespace('shop/')
  await sim.settle(new Cron(client, 'g').put({ name: 'j' }))
  const { count, message } = await fill((i) => add(client, i))
  expect([12, 13]).toContain(count)
  expect(message).toMatch(new RegExp(`no room for .*${name}.*--quota-backend-bytes`))
  await sim.settle(new Queue(client, 'other').enqueue(VALUE))
})

test('a new queue for each item cannot fill the store', async () => {
  const client = await start()
  const { message } = await fill((i) => new Queue(client, `q${i}`).enqueue(VALUE))
  expect(message).toMatch(/queue 'q\d+'\. Data would fill 8\d%/)
})

test('a refusal of tiny items says how much they need', async () => {
  const queue = new Queue(await start(), 'q')
  const { count, message } = await fill(() => queue.enqueue(''))
  expect(message).toMatch(new RegExp(`work off.* ${count} entries.* needs \\d+%.* free, now \\d+%`))
})

function failAtLength(): never {
  throw new Error(`502 ${'x'.repeat(3_000)}`)
}

test('a full queue whose items all fail leaves room', async () => {
  const client = await start()
  const queue = new Queue(client, 'q', { attemptsMax: 3, backoffMinMs: 10 })
  const { count } = await fill(() => queue.enqueue(''))
  let dead = 0
  queue.consume(failAtLength, { concurrency: 32 }).on('dead', () => dead++)
  await sim.until('only dead letters', () => dead === count || raise.mock.calls.length > 0)
  expect(raise).not.toHaveBeenCalled()
  const letters = await sim.settle(queue.dead.list({ limit: count }))
  for (const { error } of letters) expect(error).toMatch(/^Error: 502 x+…$/)
  await sim.settle(new Queue(client, 'other').enqueue(VALUE))
})

test('a producer whose items all fail for good leaves room', async () => {
  const client = await start()
  const queue = new Queue(client, 'q', { attemptsMax: 1 })
  queue.consume(failAtLength)
  await fill(() => queue.enqueueMany(Array.from({ length: 10 }, () => ({ value: '' }))))
  await sim.run(20_000)
  expect(await sim.settle(queue.length())).toBe(0)
  await sim.settle(new Queue(client, 'other').enqueue(VALUE))
})

test('values cannot grow without limit, but can shrink and be removed', async () => {
  const queue = new Queue<string>(await start(), 'q')
  for (let i = 0; i < 30; i++) await sim.settle(queue.enqueue('', { id: `${i}` }))
  await fill((i) => queue.replace(`${i}`, VALUE))
  expect(await sim.settle(queue.replace('0', VALUE.slice(1)))).toBe(true)
  expect(await sim.settle(queue.purge())).toBe(30)
})

test.each(sampleCases([10, 500, 40_000], 1))(
  'a full queue of %i-byte items is drained and refilled',
  async (bytes) => {
    const queue = new Queue<string>(await start(), 'q')
    const counts = []
    for (let round = 0; round < 3; round++) {
      const { count } = await fill(() => queue.enqueue('x'.repeat(bytes)))
      await drain(queue, count)
      counts.push(count)
    }
    expect(Math.min(...counts)).toBeGreaterThan(0.8 * counts[0]!)
  },
)

test('bursts of many clients raise no alarm', async () => {
  const client = await start(3)
  const calls = Array.from({ length: 30 }, (_, i) => {
    const queue = new Queue(connect(i % 2 ? 'off' : 'auto'), 'q')
    return [1, 2, 3].map(() =>
      queue.enqueue(VALUE).then(
        () => 'done',
        ({ code }) => code,
      ),
    )
  })
  const outcomes = await sim.settle(Promise.all(calls.flat()))
  expect(new Set(outcomes)).toEqual(new Set(['done', 'no-space']))
  await drain(new Queue(client, 'q'), outcomes.filter((one) => one === 'done').length)
})

test('the smallest heap of any member limits a queue', async () => {
  const queue = new Queue<string>(await start(3, { quotaBackendBytes: 0 }), 'q')
  const leader = await sim.members.leader()
  const small = sim.members.machines.findLast((machine) => machine !== leader)!
  await sim.members.kill(small)
  await sim.members.boot(Object.assign(small, { heapBytes: 4_000_000 }))
  await sim.run(3_000)
  const { count, message } = await fill(() => queue.enqueue(''))
  expect(message).toContain('a larger heap')
  await drain(queue, count)
  await sim.settle(queue.enqueue(''))
})

test('a queue has at most 4,000,000 items', async () => {
  const count = 4_000_000
  const queue = new Queue<string>(await start(1, { quotaBackendBytes: -1 }), 'q')
  jest.spyOn(Store.prototype, 'keyCount', 'get').mockReturnValue(2 * count)
  jest.spyOn(Store.prototype, 'estimateLive').mockReturnValue({ count, bytes: 0 })
  expect((await fill(() => queue.enqueue(''))).message).toContain(`the limit is ${count}`)
})

test('old revisions are no reason to refuse, and a restart does not forget the data', async () => {
  const client = await start()
  for (let i = 0; i < 24; i++) await sim.settle(client.kv.put('k', VALUE))
  const queue = new Queue<string>(client, 'q')
  expect((await fill(() => queue.enqueue(VALUE))).count).toBe(12)
  await sim.members.kill(sim.members.machines[0]!)
  await sim.members.boot(sim.members.machines[0]!)
  await sim.run(5_000)
  expect((await fill(() => queue.enqueue(VALUE))).count).toBe(0)
})

test('if a retention keeps the history, the error asks for a compaction', async () => {
  const client = await start(1, { autoCompactionRetention: '1h' })
  for (let i = 0; i < 20; i++) await sim.settle(client.kv.put('k', VALUE))
  await sim.run(1_000)
  const { count, message } = await fill(() => new Queue(client, 'q').enqueue(VALUE))
  expect(count).toBeGreaterThan(1)
  expect(message).toContain('compact the history')
})

test("whenFull: 'wait' outlasts the client's timeout, and keeps the order", async () => {
  const queue = new Queue<string>(await start(), 'q')
  const { count } = await fill(() => queue.enqueue(VALUE))
  for (const waitMs of [0, 700])
    expect(await sim.failure(queue.enqueue(VALUE, { waitMs }))).toMatchObject({
      code: 'deadline-exceeded',
      timeoutReason: 'busy',
    })
  const late = await sim.failure(queue.enqueue(VALUE, { whenFull: 'wait', timeoutMs: 2_000 }))
  expect(late.message).toContain('the queue is full')
  const calls = Promise.all([1, 2, 3].map((n) => queue.enqueue(n + VALUE, { whenFull: 'wait' })))
  await sim.run(20_000)
  const values = await drain(queue, count + 3)
  await calls
  expect(values.slice(count).map((value) => value[0])).toEqual(['1', '2', '3'])
})

test('a topic without room still applies its retention', async () => {
  const topic = new Topic(await start(), 't', { retention: { ageMs: 10_000 } })
  await fill(() => topic.publish(VALUE))
  await sim.run(11_000)
  await sim.settle(topic.publish(VALUE))
  expect(await sim.settle(topic.length())).toBe(1)
})
