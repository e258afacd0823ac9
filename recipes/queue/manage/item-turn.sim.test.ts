/** Many processes change the same item. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { Queue } from '../../index.js'

let sim: QueueSimulation
let users: QueueUser[]

const upsert = (queue: Queue<string>) => queue.upsert('id', 'value', { delayMs: 600_000 })
const listLine = async () => (await sim.keys()).filter((key) => key.startsWith('q/line/'))
const callAll = (call: (queue: Queue<string>) => Promise<unknown>) =>
  sim.settle(Promise.all(users.map(({ queue }) => call(queue))))

beforeEach(async () => {
  sim = await QueueSimulation.start()
  users = Array.from({ length: 16 }, (_, i) => sim.createUser(`user${i}`))
  for (const { worker } of users) worker.link.distanceMs = 5
  await sim.settle(upsert(users[0]!.queue))
})
afterEach(() => sim.stop())

test.each<[string, number, (queue: Queue<string>) => Promise<unknown>]>([
  ['replace', 8, (queue) => queue.replace('id', 'other')],
  ['changeDelay', 8, (queue) => queue.changeDelay('id', 60_000)],
  ['remove', 4, (queue) => queue.remove('id')],
  ['upsert of a new id', 9, (queue) => queue.upsert('new', 'value')],
])('%s takes at most %i requests, and leaves no line', async (_, max, call) => {
  for (const { worker } of users) worker.calls.clear()
  await callAll(call)
  for (const { calls } of sim.workers)
    expect(calls.get('Txn')! + (calls.get('Range') ?? 0)).toBeLessThanOrEqual(max)
  expect(await listLine()).toEqual([])
})

test("calls may wait in line for longer than the client's time limit", async () => {
  for (const { worker } of users) worker.link.distanceMs = 300
  const startMs = sim.now
  await callAll(upsert)
  expect(sim.now - startMs).toBeGreaterThan(2 * users[0]!.worker.client.timeoutMs)
})

test('a process that is cut off in line times out, and the others go on', async () => {
  const calls = users.map(({ queue }) => upsert(queue).catch(({ code }) => code))
  const hasJoined = ({ worker }: QueueUser) => worker.calls.has('Watch')
  await sim.until('a line', () => users.some(hasJoined))
  sim.cut(users.find(hasJoined)!.worker)
  expect((await sim.settle(Promise.all(calls))).filter(Boolean)).toEqual(['unavailable'])
  expect(await listLine()).toEqual([])
})
