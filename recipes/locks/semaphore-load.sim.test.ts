/** Semaphores with many callers in one process, and with many names that come and go. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { sleep } from '../../client/host/clock.js'
import type { TxnRequest } from '../../client/wire/generated/rpc.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Semaphore } from '../index.js'

const MINUTE_MS = 60_000

let sim: RecipeSimulation
let worker: Worker

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('a')
})
afterEach(() => sim.stop())

const tryMany = ({ client }: Worker, count: number, limit: number) =>
  Array.from({ length: count }, () => new Semaphore(client, 's', { limit }).tryAcquire())

test.each([10, 200])('200 calls of tryAcquire get %d permits in a request each', async (limit) => {
  const permits = await sim.settle(Promise.all(tryMany(worker, 200, limit)))
  expect(permits.filter(Boolean)).toHaveLength(limit)
  expect(worker.calls.get('Txn')).toBeLessThanOrEqual(limit + 3)
})

test('processes that try at once get exactly the limit, and leave no other claim', async () => {
  const workers = ['b', 'c', 'd'].map((name) => sim.worker(name))
  const permits = await sim.settle(Promise.all(workers.flatMap((one) => tryMany(one, 50, 20))))
  expect(permits.filter(Boolean)).toHaveLength(20)
  expect(await sim.keys()).toHaveLength(21)
  for (const { calls } of workers) expect(calls.get('Txn')).toBeLessThanOrEqual(43)
})

describe('the stored limit', () => {
  const use = (name: string, options = {}) =>
    sim.settle(new Semaphore(worker.client, name, options).using(() => {}))

  test('expires when idle, unless it was set', async () => {
    for (const name of ['idle', 'busy', 'set', 'relied-on']) await use(name, { limit: 2 })
    await sim.settle(new Semaphore(worker.client, 'set').setLimit(3))
    const created = (await sim.settle(worker.client.kv.get('busy/limit')))!.createRevision
    for (let i = 0; i < 3; i++) {
      await sim.run(30 * MINUTE_MS)
      await use('busy', { limit: 2 })
      await use('relied-on')
    }
    expect(await sim.keys()).toEqual(['busy/limit', 'relied-on/limit', 'set/limit'])
    expect((await sim.settle(worker.client.kv.get('busy/limit')))!.createRevision).toBe(created)
  })

  test('is written at most once in ten minutes by a client whose callers wait', async () => {
    const semaphore = new Semaphore(worker.client, 's', { limit: 1 })
    const hold = () => semaphore.using(() => sleep(worker.client.clock, 100))
    for (let i = 0; i < 10; i++) {
      await sim.settle(Promise.all([hold(), hold()]))
      await sim.run(3 * MINUTE_MS)
    }
    expect((await sim.settle(worker.client.kv.get('s/limit')))!.version).toBeLessThanOrEqual(4)
  })

  test('is written again by the next caller after a failed write', async () => {
    const semaphore = new Semaphore(worker.client, 's', { limit: 1 })
    const readVersion = async () => (await sim.settle(worker.client.kv.get('s/limit')))!.version
    await sim.settle(semaphore.using(() => {}))
    await sim.settle(semaphore.using(() => {}))
    await sim.run(11 * MINUTE_MS)
    void worker.injectFault('Txn', 'refused', (request) =>
      (request as TxnRequest).success.some(({ requestPut }) => `${requestPut?.key}` === 's/limit'),
    )
    await sim.settle(semaphore.using(() => sleep(worker.client.clock, 100)))
    expect(await readVersion()).toBe(1)
    await sim.settle(semaphore.using(() => sleep(worker.client.clock, 100)))
    expect(await readVersion()).toBe(2)
  })

  test('can expire while a client waits', async () => {
    const semaphore = new Semaphore(worker.client, 's', { limit: 1 })
    const held = await sim.settle(semaphore.acquire())
    const waits = [semaphore.acquire(), semaphore.acquire()]
    await sim.run(100)
    const { lease } = (await sim.settle(worker.client.kv.get('s/limit')))!
    await sim.settle(worker.client.lease.revoke(lease))
    await sim.settle(held.release())
    for (const wait of waits) await sim.settle((await sim.settle(wait)).release())
    await use('s', { limit: 1 })
  })
})
