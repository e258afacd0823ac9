/** A lock passes between callers on one session, also if its requests fail or are late. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { MutexSimulation } from '../../test/support/simulated-cluster/mutex-simulation.js'
import type { RequestFault } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Mutex } from '../index.js'

const FAULTS: RequestFault[] = ['answerLost', 'arrivesLate', 'held', 'refused']

let sim: MutexSimulation

beforeEach(async () => {
  sim = await MutexSimulation.start()
})
afterEach(() => sim.stop())

async function createHolder() {
  const { mutex, worker } = await sim.createContestant('a')
  return { mutex, worker, lock: await sim.acquire(mutex) }
}

test('each caller sends two messages, and gets a higher token', async () => {
  const { client } = sim.worker('a', undefined, 'auto')
  const mutex = new Mutex(client, 'm')
  await sim.settle(mutex.using(() => {}))
  const before = client.metrics().pipeline.batches
  const use = () => mutex.using((lock) => lock.fencingToken)
  const tokens = await sim.settle(Promise.all(Array.from({ length: 10 }, use)))
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
  expect(client.metrics().pipeline.batches - before).toBe(20)
})

test.each(FAULTS.flatMap((deletion) => FAULTS.map((following) => [deletion, following])))(
  'the next caller gets a new key and token: deletion %s, next request %s',
  async (deletion, following) => {
    const { mutex, worker, lock } = await createHolder()
    const next = mutex.acquire().catch(() => mutex.acquire())
    await sim.run(10)
    const faults = [deletion, following].map((fault) => worker.injectFault('Txn', fault!))
    const released = lock.release().catch((error) => error.code)
    for (const fault of faults) {
      const proceed = await sim.settle(fault)
      await sim.run(20)
      await sim.settle(proceed())
    }
    const second = await sim.settle(next)
    await sim.run(2_000)
    // After a deletion without a response, the next request is its retry.
    const isRefused = deletion === 'refused' || (deletion !== 'held' && following === 'refused')
    expect(await sim.settle(released)).toBe(isRefused ? 'no-space' : undefined)
    expect(second.fencingToken).toBeGreaterThan(lock.fencingToken)
    const stored = await sim.settle(worker.client.kv.get(second.key))
    expect([second.held, stored?.createRevision]).toEqual([true, second.fencingToken])
  },
)

test('a caller that gives up does not let a later one delete the key of the holder', async () => {
  const { mutex, worker, lock } = await createHolder()
  const controller = new AbortController()
  const abandoned = mutex.acquire({ signal: controller.signal }).catch((error) => error.code)
  await sim.run(10)
  const deletion = worker.injectFault('Txn', 'held')
  const released = lock.release()
  controller.abort()
  expect(await sim.settle(abandoned)).toBe('cancelled')
  const next = mutex.acquire()
  await sim.run(100)
  await (await deletion)()
  await sim.settle(released)
  expect((await sim.settle(next)).held).toBe(true)
})

test('a caller does not adopt a key that the late deletion of a waiter will remove', async () => {
  const { lock } = await createHolder()
  const { mutex, worker } = await sim.createContestant('b')
  const controller = new AbortController()
  mutex.acquire({ signal: controller.signal }).catch(() => {})
  await sim.run(100)
  const deletion = worker.injectFault('Txn', 'arrivesLate')
  // The retry of the deletion, and the join of the next caller.
  for (const fault of ['refused', 'answerLost'] as const) void worker.injectFault('Txn', fault)
  controller.abort()
  const next = mutex.acquire()
  await sim.run(1_000)
  await sim.settle(lock.release())
  const { key, fencingToken } = await sim.settle(next)
  await sim.settle((await deletion)())
  expect((await sim.settle(worker.client.kv.get(key)))?.createRevision).toBe(fencingToken)
})
