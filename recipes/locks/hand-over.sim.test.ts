/** The second waiter gets the lock from an event, but only if the event proves that it may. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { op } from '../../client/index.js'
import { Txn } from '../../client/kv/txn.js'
import { MutexSimulation } from '../../test/support/simulated-cluster/mutex-simulation.js'

let sim: MutexSimulation
beforeEach(async () => {
  sim = await MutexSimulation.start()
})
afterEach(() => sim.stop())

test('a contended mutex passes on once for each round trip', async () => {
  const all = await sim.createContestants(8)
  for (const { worker } of all) worker.link.distanceMs = 100
  const startMs = sim.now
  await sim.settle(Promise.all([...all, ...all, ...all].map(({ mutex }) => mutex.using(() => {}))))
  expect((sim.now - startMs) / 24).toBeLessThan(130)
})

test('a contender receives only the keys in front of its own, and at most two', async () => {
  const all = await sim.createContestants(4)
  const keys = all.map(({ session }) => session.keyUnder('m'))
  const received = []
  for (const { mutex } of all) {
    const commit = jest.spyOn(Txn.prototype, 'commit')
    mutex.acquire().catch(() => {})
    await sim.run(100)
    const join = commit.mock.results[0]!.value as ReturnType<Txn['commit']>
    commit.mockRestore()
    const kvs = (await join).responses.flatMap((one) => (one.type === 'get' ? one.kvs : []))
    received.push(kvs.map(({ keyString }) => keys.indexOf(keyString)))
  }
  expect(received).toEqual([[], [0], [1, 0], [2, 1]])
})

describe.each([
  ['has joined as the second', 2],
  ['has moved up', 3],
])('a waiter that %s', (_, count) => {
  async function queue() {
    const all = await sim.createContestants(count)
    const waits = []
    for (const { mutex } of all) {
      waits.push(mutex.acquire())
      await sim.run(100)
    }
    if (count === 3) await sim.release(await waits.shift()!)
    await sim.run(100)
    const { session, worker } = all.at(-1)!
    const outcome = waits[1]!.then(
      () => 'granted',
      (error) => error.reason,
    )
    const { client } = sim.worker('operator')
    return { held: await waits[0]!, outcome, key: session.keyUnder('m'), worker, client }
  }

  test('gets the lock without a request', async () => {
    const { held, outcome, worker } = await queue()
    const before = worker.calls.get('Txn')
    await sim.release(held)
    expect([await sim.settle(outcome), worker.calls.get('Txn')]).toEqual(['granted', before])
  })

  test('fails if its key was deleted before the release', async () => {
    const { held, outcome, key, client } = await queue()
    await sim.settle(client.kv.delete(key))
    await sim.release(held)
    expect(await sim.settle(outcome)).toBe('deleted')
  })

  test('fails if its key is deleted together with that of the holder', async () => {
    const { held, outcome, key, client } = await queue()
    await sim.settle(client.txn().then(op.delete(held.key), op.delete(key)).commit())
    expect(await sim.settle(outcome)).toBe('deleted')
  })

  test('fails if a compaction hides the deletion of its key', async () => {
    const { held, outcome, key, worker, client } = await queue()
    sim.cut(worker)
    await sim.settle(client.kv.delete(key))
    const { revision } = await sim.settle(client.kv.put('other', ''))
    await sim.settle(client.kv.compact(revision))
    await sim.release(held)
    sim.heal()
    expect(await sim.settle(outcome)).toBe('deleted')
  })

  test('keeps waiting when a later key is deleted', async () => {
    const { held, outcome, client } = await queue()
    await sim.settle(client.kv.put('m/later', ''))
    await sim.settle(client.kv.delete('m/later'))
    await sim.run(100)
    expect(await Promise.race([outcome, 'waiting'])).toBe('waiting')
    await sim.release(held)
    expect(await sim.settle(outcome)).toBe('granted')
  })
})
