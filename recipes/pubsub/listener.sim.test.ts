/** How `ready()` and `listen()` fail and end. test/recipes/topic-model checks what they deliver. */

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ConclaveError } from '../../client/index.js'
import {
  CoordinatorSimulation,
  type ServiceInstance,
} from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { waitForAbort } from '../core/retry/abort.js'
import { Topic } from '../index.js'

let sim: CoordinatorSimulation
let a: ServiceInstance
let reader: Topic<number>
let writer: Topic<number>
let seen: number[]

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  a = sim.createInstance('a')
  a.worker.link.distanceMs = 100
  reader = a.app.topic('t')
  writer = sim.createInstance('b').app.topic('t')
  seen = []
})
afterEach(() => sim.stop())

const note = ({ value }: { value: number }) => seen.push(value)
const publish = (...values: number[]) =>
  sim.settle(Promise.all(values.map((v) => writer.publish(v))))
const refuseReads = () =>
  jest.spyOn(a.app.client, 'txn').mockImplementation(() => {
    throw new ConclaveError('permission-denied', 'Refused.')
  })

test('a listener gets messages in order, through its own errors and an outage of 40 s', async () => {
  await sim.settle(
    reader.listen(async (message) => {
      await a.sleep(500 - 100 * message.value)
      note(message)
      if (message.value === 1) throw new Error('Bad message.')
    }),
  )
  await publish(1, 2)
  await sim.run(2_000)
  sim.cut(a.worker)
  await publish(3)
  await sim.run(40_000)
  sim.heal()
  await publish(4)
  await sim.until('the last message', () => seen.includes(4))
  expect(seen).toEqual([1, 2, 3, 4])
  expect(sim.logged.join()).toMatch(/A handler of the topic 'conclave\/topics\/t' failed.*Bad mess/)
})

test('a listener that is refused shows in health(), and then catches up', async () => {
  const gate = Promise.withResolvers<void>()
  await publish(...Array.from({ length: 20 }, (_, i) => i))
  await sim.settle(reader.listen((m) => note(m) && gate.promise, { from: 'oldest' }))
  await sim.until('the first message', () => seen.length > 0)
  const spy = refuseReads()
  gate.resolve()
  await sim.run(5_000)
  const { problems } = await sim.settle(a.app.health())
  expect(problems).toContain("Listening to 'conclave/topics/t' failed: Refused.")
  spy.mockRestore()
  await sim.run(5_000)
  expect(seen).toEqual(Array.from({ length: 20 }, (_, i) => i))
  expect((await sim.settle(a.app.health())).ok).toBe(true)
})

test('a listener without a coordinator reports a gap', async () => {
  writer = new Topic(writer.client, 'small', { retention: { count: 1 } })
  const [from] = await publish(0)
  for (let i = 1; i < 30; i++) await publish(i)
  await sim.settle(new Topic<number>(a.app.client, 'small').listen(note, { from: from! }))
  await sim.until('the last message', () => seen.includes(29))
  expect(sim.logged.join()).toContain("A subscriber of 'small' has missed messages")
})

test.each(['listener', 'coordinator'])('closing the %s awaits the running handler', async (who) => {
  const listener = await sim.settle(
    reader.listen(async (message, signal) => {
      await a.sleep(4_000, signal)
      if (!signal.aborted) note(message)
    }),
  )
  await publish(1, 2)
  await sim.run(1_000)
  await sim.settle((who === 'listener' ? listener : a.app).close())
  expect(seen).toEqual([1])
  await sim.run(10_000)
  expect([seen, sim.logged]).toEqual([[1], []])
})

test.each(['listener', 'coordinator'])('closing the %s gives up a stuck handler', async (who) => {
  const listener = await sim.settle(
    reader.listen((message, signal) =>
      waitForAbort(signal).then(() => note(message) && new Promise(() => {})),
    ),
  )
  await publish(1)
  await sim.run(1_000)
  await sim.settle((who === 'listener' ? listener : a.app).close())
  expect(seen).toEqual([1])
  expect(sim.logged.join()).toContain("This process lost a message of 'conclave/topics/t'")
})

test('a signal stops a listener without an error', async () => {
  const controller = new AbortController()
  await publish(1, 2)
  const handler = (message: { value: number }) => note(message) && controller.abort()
  await sim.settle(reader.listen(handler, { from: 'oldest', signal: controller.signal }))
  await sim.run(5_000)
  expect([seen, sim.logged]).toEqual([[1], []])
})

test('a subscription that is aborted before its first read delivers nothing', async () => {
  const controller = new AbortController()
  await publish(1)
  const subscription = reader.subscribe({ from: 'oldest', signal: controller.signal })
  await sim.run(1_000)
  controller.abort()
  expect((await sim.failure(subscription.next())).code).toBe('cancelled')
})

test('a listener whose acknowledgements are refused reports that, and goes on', async () => {
  const from = reader.cursor('c')
  await sim.settle(reader.listen(note, { from }))
  void a.worker.injectFault('Txn', 'refused')
  const [, last] = await publish(1, 2)
  await sim.run(2_000)
  expect([seen, await sim.settle(from.position())]).toEqual([[1, 2], last])
  expect(sim.logged.join()).toMatch(/Listening to 'conclave\/topics\/t' failed/)
})

test('a message that keeps failing is repeated less and less often, and delays no closing', async () => {
  const handler = (message: { value: number }) => Promise.reject(new Error(`${note(message)}`))
  await sim.settle(reader.listen(handler, { from: reader.cursor('c') }))
  await publish(1, 2)
  await sim.run(60_000)
  expect(new Set(seen)).toEqual(new Set([1]))
  expect(seen.length).toBeGreaterThan(12)
  expect(seen.length).toBeLessThan(32)
  expect(await sim.time(a.app.close())).toBeLessThan(1_000)
})

test('a listener does not store a cursor again that its handler has forgotten', async () => {
  const topic = new Topic(sim.worker('retiring').client, 'retired')
  const from = topic.cursor('c')
  await sim.settle(topic.listen(() => from.forget(), { from }))
  await sim.settle(topic.publish(1))
  await sim.run(1_000)
  expect(await sim.keys()).not.toContain('retired/cursor/c')
})
