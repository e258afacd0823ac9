/** The age of a lock, and the cost of finding it. */

import { expect, jest, test } from '@jest/globals'
import { op } from '../../client/index.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Inspector, Mutex } from '../index.js'

test('a holder that has waited holds the lock since the release before it', async () => {
  const sim = await RecipeSimulation.start()
  try {
    const [a, b] = [sim.worker('a').client, sim.worker('b').client]
    const first = await sim.settle(new Mutex(a, 'm').acquire())
    const second = new Mutex(b, 'm').acquire()
    const requestedMs = a.clock.wall()
    const work = async () => {
      for (let i = 0; i < 4; i++) {
        await sim.run(3_000)
        await sim.settle(a.kv.put('other', 'x'))
      }
    }
    await work()
    await sim.run(3_000)
    await sim.settle(first.release().then(() => second))
    const grantedMs = a.clock.wall()
    await work()
    const [holder] = (await sim.settle(new Inspector(a).lock('m'))).holders
    expect(Math.abs(holder!.requestedMs! - requestedMs)).toBeLessThan(1_500)
    expect(Math.abs(holder!.sinceMs! - grantedMs)).toBeLessThan(1_500)
  } finally {
    await sim.stop()
  }
})

test('finds a lock without reading all keys of large leases', async () => {
  const sim = await RecipeSimulation.start()
  try {
    const { client } = sim.worker('a')
    const fill = async (n: number) => {
      const lease = await client.lease.grant(600)
      for (let from = 0; from < 5_100; from += 100) {
        const keys = Array.from({ length: 100 }, (_, i) => `markers/${n}-${from + i}`)
        await client
          .txn()
          .then(...keys.map((key) => op.put(key, '', { lease })))
          .commit()
      }
    }
    await sim.settle(Promise.all([1, 2, 3, 4, 5].map(fill)))
    await sim.settle(new Mutex(client, 'orders').acquire())
    const reads = jest.spyOn(client.lease, 'timeToLive')
    const { items } = await sim.settle(new Inspector(client).locks())
    expect(items.map(({ name }) => name)).toEqual(['orders'])
    expect(reads.mock.calls.length).toBeLessThan(6)
  } finally {
    await sim.stop()
  }
})
