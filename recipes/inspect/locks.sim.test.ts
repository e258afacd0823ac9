/** The age of a lock, the cost of finding it, and what else is listed as one. */

import { expect, jest, test } from '@jest/globals'
import { op } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Inspector, Mutex } from '../index.js'
import { listWork } from './instance-work.js'
import { Reader } from './reader.js'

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

test("a Coordinator's permits and running once() are listed, among many idle names", async () => {
  const sim = await CoordinatorSimulation.start()
  try {
    const [a, b] = [sim.createInstance('a').app, sim.createInstance('b').app]
    const { client } = a
    for (let i = 0; i < 3_000; i += 100) {
      const puts = Array.from({ length: 100 }, (_, j) =>
        op.put(`conclave/semaphores/orders/user,${i + j}/limit`, '1'),
      )
      await sim.settle(
        client
          .txn()
          .then(...puts)
          .commit(),
      )
    }
    for (const app of [a, b]) {
      app.once('migrate', () => new Promise(() => {})).catch(() => {})
      for (const id of [1, 777])
        app
          .semaphore(['user', id])
          .acquire()
          .catch(() => {})
      await sim.run(100)
    }
    await sim.settle(new Mutex(client, 'backup', { owner: 'c' }).acquire())
    const inspector = new Inspector(client)
    const rows: unknown[][] = []
    let after: string | undefined
    do {
      const { items, next } = await sim.settle(inspector.locks({ limit: 1, after }))
      rows.push(...items.map((one) => [one.name, one.kind, one.holders[0]!.owner, one.waiting]))
      after = next
    } while (after !== undefined)
    expect(rows).toEqual([
      ['orders/migrate@once', 'once', 'a', 1],
      ['orders/user,1@semaphore', 'semaphore', 'a', 1],
      ['orders/user,777@semaphore', 'semaphore', 'a', 1],
      ['backup', 'lock-or-leader', 'c', 0],
    ])
    const work = await sim.settle(listWork(new Reader(client, 'conclave', {}), 'orders'))
    expect(work).toEqual(rows.slice(0, 3).map(([name]) => ({ instance: 'a', kind: 'lock', name })))
    for (const name of ['migrate', 'user,1', 'orders/user,777@semaphore']) {
      await sim.settle(inspector.releaseLock(name))
      expect((await sim.settle(inspector.lock(name))).holders).toMatchObject([{ owner: 'b' }])
    }
  } finally {
    await sim.stop()
  }
})
