/** With `outageMsMax`, `enqueue` and `publish` wait for the cluster, on a simulated one. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Coordinator } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'stored',
    ({ code }) => code,
  )
const countTo = (length: number) => Array.from({ length }, (_, i) => i)

function open(pipeline: 'auto' | 'off' = 'auto') {
  const worker = sim.worker('a', silentLog, pipeline)
  const app = new Coordinator({ service: 'orders', client: worker.client, outageMsMax: 40_000 })
  return { app, worker }
}

describe.each(['auto', 'off'] as const)('with the pipeline %s', (pipeline) => {
  test.each([
    ['from the start', 0, {}],
    ['while requests are under way', 3, {}],
    ['with lengthMax', 3, { lengthMax: 1_000 }],
  ])('writes are stored once and in order after an outage %s', async (_, cutAt, options) => {
    const { app, worker } = open(pipeline)
    worker.link.distanceMs = 20
    const [queue, topic] = [app.queue<number>('q', options), app.topic<number>('t')]
    const [calls, published] = [[] as Promise<unknown>[], [] as Promise<number>[]]
    let count = 0
    for (const step of countTo(12)) {
      for (const _ of countTo(35)) calls.push(queue.enqueue(count++))
      for (const i of countTo(5)) published.push(topic.publish(i))
      if (step === 6) calls.push(queue.enqueueMany(countTo(40).map(() => ({ value: count++ }))))
      if (step > 8) for (const _ of countTo(2)) calls.push(queue.upsert(`id${count}`, count++))
      // The first message goes alone, and the other four are sent when it has been stored.
      if (step === cutAt && step > 0) void published.at(-5)!.then(() => sim.cut(worker))
      else if (step === cutAt) sim.cut(worker)
      await sim.run(3_000)
    }
    sim.heal()
    const [revisions] = await sim.settle(Promise.all([Promise.all(published), ...calls]))
    expect(revisions).toEqual([...revisions].sort((a, b) => a - b))
    expect(await sim.settle(Promise.all([topic.length(), queue.length()]))).toEqual([60, count])
    const values: number[] = []
    while (values.length < count)
      values.push(...(await sim.settle(queue.claim({ max: 1_000 }))).map(({ value }) => value))
    expect(values).toEqual(countTo(count))
  })
})

test('a call ends with its own limit or signal, and otherwise after outageMsMax', async () => {
  const { app, worker } = open()
  sim.cut(worker)
  const [ended, controller] = [[] as string[], new AbortController()]
  for (const options of [
    {},
    { timeoutMs: 1_000 },
    { signal: controller.signal },
    { timeoutMs: 90_000 },
  ])
    for (const call of [app.queue('q').enqueue(1, options), app.topic('t').publish(1, options)])
      void outcomeOf(call).then((outcome) => ended.push(outcome))
  const expectAfter = async (ms: number, outcome: string) => {
    await sim.run(ms)
    expect(ended.splice(0)).toEqual([outcome, outcome])
  }
  await expectAfter(1_100, 'unavailable')
  controller.abort()
  await expectAfter(38_000, 'cancelled')
  await expectAfter(2_000, 'unavailable')
  sim.heal()
  await expectAfter(20_000, 'stored')
  expect(await sim.settle(app.queue('q').length())).toBe(1)
})

test.each([
  ['10,000 calls', 10_000, 'x'],
  ['64 MiB', 67, 'x'.repeat(1_000_000)],
])('at most %s wait', async (_, countMax, value) => {
  const { app, worker } = open()
  sim.cut(worker)
  const ended: string[] = []
  const note = (i: number, call: Promise<unknown>) =>
    call.catch(({ code }) => ended.push(`${i} ${code}`))
  for (const i of countTo(countMax + 1)) void note(i, app.queue('q').enqueue(value))
  await sim.run(2_100)
  await note(-1, app.topic('t').publish(value))
  expect(ended).toEqual([`${countMax} too-many-requests`, '-1 too-many-requests'])
})

test('close() waits for calls until the cluster is back', async () => {
  const { app, worker } = open()
  sim.cut(worker)
  const call = outcomeOf(app.queue('q').enqueue(1))
  void app.close().then(() => app.client.close())
  await sim.run(10_000)
  sim.heal()
  expect(await sim.settle(call)).toBe('stored')
})

test('writes that were sent together keep their order although the pipeline loses its session', async () => {
  const worker = sim.worker('a', silentLog, 'auto')
  const app = new Coordinator({ service: 'orders', client: worker.client, outageMsMax: 200_000 })
  await sim.settle(app.topic('t').publish(0))
  const published = countTo(20).map((i) => app.topic('t').publish(i))
  await sim.settle(published[0]!.then(() => sim.cut(worker)))
  await sim.run(100_000)
  sim.heal()
  const revisions = await sim.settle(Promise.all(published))
  expect(revisions).toEqual([...revisions].sort((a, b) => a - b))
  expect(await sim.settle(app.topic('t').length())).toBe(21)
})
