/** What a topic keeps for its cursors, and what a forgotten cursor can cost. */

import { afterEach, expect, test } from '@jest/globals'
import type { TxnRequest } from '../../client/wire/generated/rpc.js'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'
import { readFindingLines } from '../../test/support/simulated-cluster/findings.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Mutex, Queue, Topic, type TopicOptions } from '../index.js'

const MiB = 2 ** 20

let sim: RecipeSimulation

afterEach(() => sim.stop())

async function start(quotaBackendBytes = 2_048 * MiB) {
  sim = new RecipeSimulation(await ClusterSimulation.start(1, { quotaBackendBytes }))
  return open()
}

function open(options: TopicOptions<string> = {}, name = 't') {
  return new Topic<string>(sim.worker(`w${sim.workers.length}`).client, name, options)
}

async function publish(topics: Topic<string>[], count: number, bytes = 0) {
  for (let i = 0; i < count; i += 20) {
    const calls = Array.from({ length: Math.min(20, count - i) }, (_, j) =>
      topics[j % topics.length]!.publish(`${i + j}`.padEnd(bytes)),
    )
    await sim.settle(Promise.all(calls))
  }
}

/** Subscribes with a cursor for a moment, and acknowledges nothing. Returns the first message. */
async function peek(topic: Topic<string>, name = 'mailer') {
  const messages = topic.subscribe({ from: topic.cursor(name) })
  const first = messages.next()
  await sim.run(1_000)
  await sim.settle(messages.return())
  return (await first).value || undefined
}

const length = (topic: Topic<string>) => sim.settle(topic.length())
const doctor = ({ client }: Topic<string>) => sim.settle(readFindingLines(client as never))

test.each([1, 4])('%i publishers keep what the slowest cursor has not read', async (count) => {
  const topic = await start()
  const publishers = Array.from({ length: count }, () => open())
  await peek(topic)
  const revision = await sim.settle(topic.publish('first'))
  await publish(publishers, 2_500)
  await sim.settle(topic.cursor('fast').ack({ revision: await sim.settle(topic.publish('')) }))
  await publish([open()], 1)
  expect(await length(topic)).toBe(2_503)
  expect(await peek(topic)).toMatchObject({ revision, missed: undefined })
  expect(await doctor(topic)).toEqual([expect.stringMatching(/far behind.*t\/cursor\/mailer/)])
  await sim.settle(topic.cursor('mailer').forget())
  expect(await length(topic)).toBe(1_000)
  await publish(publishers, 600)
  expect(await length(topic)).toBeLessThanOrEqual(1_000 + 50 * count)
  expect(await doctor(topic)).toEqual([])
})

test('a cursor that appears during a cleanup loses nothing', async () => {
  const topic = await start()
  await publish([topic], 1_010)
  const late = open()
  const held = sim.workers
    .at(-1)!
    .injectFault('Txn', 'held', (txn) =>
      (txn as TxnRequest).compare?.some(({ rangeEnd }) => rangeEnd?.length),
    )
  const published = late.publish('')
  const send = await sim.settle(held)
  const first = await peek(topic)
  await send()
  await sim.settle(published)
  expect(await peek(topic)).toMatchObject({ revision: first!.revision, missed: undefined })
})

test('publishers follow a stored retention, which ignores cursors', async () => {
  const topic = await start()
  await publish([open({ retention: { count: 1_500 } })], 1)
  await publish([topic], 1_400)
  expect(await length(topic)).toBe(1_401)
  await peek(topic)
  await publish([open({ retention: { count: 5 } })], 1)
  await publish([topic], 100)
  expect(await length(topic)).toBe(5)
  expect((await peek(topic))!.missed).toBeDefined()
  expect(await doctor(topic)).toEqual([expect.stringMatching(/mailer.*has dropped/)])
})

test('a forgotten cursor keeps about 64 MiB', async () => {
  const topic = await start()
  await peek(topic)
  await publish([topic], 1_800, MiB / 20)
  expect((await length(topic)) / 20).toBeGreaterThan(63)
  expect((await length(topic)) / 20).toBeLessThan(64 * 1.07)
  expect((await peek(topic))!.missed).toBeDefined()
})

test('a forgotten cursor takes only a sixteenth of a small quota', async () => {
  const topic = await start(64 * MiB)
  await peek(topic)
  await publish([topic], 2_500, 2_000)
  expect(await length(topic)).toBeGreaterThan(1_500)
  expect(await length(topic)).toBeLessThan(1_800)
  await sim.settle(new Queue(topic.client, 'q').enqueue('x'.repeat(MiB / 2)))
})

test('a refused message drops nothing that is unread, and forget() works in a full store', async () => {
  const topic = await start(16 * MiB)
  await peek(topic)
  await publish([topic], 1_400, 100)
  const fill = (i: number) => sim.settle(topic.client.kv.put(`${i}`, 'x'.repeat(MiB / 4)))
  const tryPublish = (one: Topic<string>) => sim.settle(one.publish('').catch(({ code }) => code))
  for (let i = 0; (await tryPublish(topic)) !== 'no-space'; i++) await fill(i)
  const before = await sim.keys()
  expect(await tryPublish(open())).toBe('no-space')
  expect(await sim.keys()).toEqual(before)
  expect(before.length).toBeGreaterThan(1_400)
  await sim.settle(new Mutex(topic.client, 'm').using(() => {}))
  await sim.settle(topic.cursor('mailer').forget())
  expect(await length(topic)).toBe(1_000)
})

test('a lower retention makes room if the topic is too large, but not if other data is', async () => {
  const topic = await start(MiB)
  const shorter = open({ retention: { count: 2 } })
  const tryPublish = (one: Topic<string>) =>
    sim.settle(one.publish('x'.repeat(20_000)).catch(({ code }) => code))
  while ((await tryPublish(topic)) !== 'no-space');
  expect(await tryPublish(shorter)).toEqual(expect.any(Number))
  expect(await length(topic)).toBe(2)
  const other = (i: number) => new Topic<string>(topic.client, `other${i}`)
  for (let i = 0; (await tryPublish(other(i))) !== 'no-space'; i++);
  expect(await tryPublish(open({ retention: { count: 1 } }))).toBe('no-space')
  expect(await length(topic)).toBe(2)
})

test('doctor names every forgotten cursor of a topic', async () => {
  const topic = await start()
  const revision = await sim.settle(topic.publish('first'))
  for (let i = 0; i < 25; i++) await sim.settle(topic.cursor(`pod-${i}`).ack({ revision }))
  await publish([open({ retention: { count: 1 } })], 2)
  expect(await doctor(topic)).toHaveLength(25)
})
