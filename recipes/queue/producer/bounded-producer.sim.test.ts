/** Many callers on a queue with `lengthMax`: the limit is exact, and they do not race each other. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { QueueSimulation } from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { Worker } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { Queue } from '../../index.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

const countRequests = ({ calls }: Worker) => [...calls.values()].reduce((sum, n) => sum + n, 0)
const toOutcome = (call: Promise<unknown>) =>
  call.then(
    () => 'done',
    (error) => error.code,
  )
const NUMBERS = Array.from({ length: 200 }, (_, i) => `${i}`)

test.each([
  ['one object', 1_000],
  ['one object', 50],
  ['an object each', 1_000],
  ['an object each', 50],
])('200 callers with %s and room for %i share their requests', async (objects, lengthMax) => {
  const { worker, queue } = sim.createUser('a', { lengthMax })
  const pick = () =>
    objects === 'one object' ? queue : new Queue(worker.client, 'q', { lengthMax })
  const outcomes = await sim.settle(Promise.all(NUMBERS.map((n) => toOutcome(pick().enqueue(n)))))
  expect(outcomes).toEqual(NUMBERS.map((_, i) => (i < lengthMax ? 'done' : 'queue-full')))
  expect(countRequests(worker)).toBeLessThan(15)
  const items = await sim.settle(queue.claim({ max: 31 }))
  expect(items.map(({ value }) => value)).toEqual(NUMBERS.slice(0, 31))
})

test('200 callers that wait for room are served in order, with few requests each', async () => {
  const { worker, queue } = sim.createUser('a', { lengthMax: 3 })
  const all = Promise.all(NUMBERS.map((n) => queue.enqueue(n, { whenFull: 'wait' })))
  await sim.run(20_000)
  expect(await sim.settle(toOutcome(queue.enqueue('impatient')))).toBe('queue-full')
  const done: string[] = []
  sim.createUser('b').queue.consume(({ value }) => done.push(value))
  await sim.settle(all)
  await sim.until('all are done', () => done.length === 200)
  expect(done).toEqual(NUMBERS)
  expect(countRequests(worker)).toBeLessThanOrEqual(3 * 200)
})

test('a call that waits for much room does not block others after it has ended', async () => {
  const user = sim.createUser('a', { lengthMax: 2 })
  await sim.enqueue(user, 'x')
  const two = [{ value: 'y' }, { value: 'z' }]
  const large = toOutcome(user.queue.enqueueMany(two, { whenFull: 'wait', timeoutMs: 1_000 }))
  await sim.settle(user.queue.enqueue('small', { whenFull: 'wait' }))
  expect(await large).toBe('deadline-exceeded')
})

test('concurrent calls with the same id enqueue it once', async () => {
  const { queue } = sim.createUser('a', { lengthMax: 10 })
  const calls = [1, 2, 3].map(() => queue.enqueueMany([{ value: 'x', id: 'same' }]))
  const results = (await sim.settle(Promise.all(calls))).flat()
  expect(results.map(({ duplicate }) => duplicate)).toEqual([false, true, true])
})

test('processes fill a long queue exactly, and conflict only near its limit', async () => {
  const users = ['a', 'b', 'c'].map((owner) => sim.createUser(owner, { lengthMax: 1_500 }))
  let count = 0
  const fill = async (queue: Queue<string>) => {
    while ((await toOutcome(queue.enqueue('x'))) === 'done') count++
  }
  await sim.settle(Promise.all(users.map(({ queue }) => fill(queue))))
  expect([count, await sim.settle(users[0]!.queue.length())]).toEqual([1_500, 1_500])
  expect(users.reduce((sum, { worker }) => sum + countRequests(worker), 0)).toBeLessThan(1_700)
})

test('the limit holds if a request is delayed and another producer takes the room', async () => {
  const [a, b] = [sim.createUser('a', { lengthMax: 2 }), sim.createUser('b', { lengthMax: 2 })]
  await sim.enqueue(a, 'x')
  const late = a.worker.injectFault('Txn', 'arrivesLate')
  const retry = a.worker.injectFault('Txn', 'held')
  const outcome = toOutcome(a.queue.enqueue('y'))
  const deliver = await sim.settle(retry)
  await sim.enqueue(b, 'z')
  await deliver()
  expect(await sim.settle(outcome)).toBe('queue-full')
  await sim.settle((await late)())
  expect(await sim.settle(a.queue.length())).toBe(2)
})

test('requeued dead letters count towards the limit', async () => {
  const user = sim.createUser('a', { lengthMax: 2 })
  await sim.enqueue(user, 'x')
  await sim.settle((await sim.receive(user)).nack({ retry: false }))
  await sim.enqueue(user, 'y')
  await sim.settle(user.queue.dead.requeueAll())
  expect(await sim.settle(toOutcome(user.queue.enqueue('z')))).toBe('queue-full')
})
