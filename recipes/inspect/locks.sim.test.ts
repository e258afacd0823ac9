/** The age of a lock, the cost of finding it, and what else is listed as one. */

import { expect, jest, test } from '@jest/globals'
import { type Client, op } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { readFindingLines } from '../../test/support/simulated-cluster/findings.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Inspector, Mutex, RWLock, Semaphore } from '../index.js'
import { listWork } from './instance-work.js'
import { Reader } from './reader.js'

type Acquire = () => Promise<{ release(): Promise<unknown> }>

/** Each step makes a contender ask, releases the one with that index, or changes a limit. */
const HISTORIES: Record<
  string,
  (connect: () => Client) => (Acquire | number | { run(): Promise<unknown> })[]
> = {
  mutex(connect) {
    const take = () => new Mutex(connect(), 'm').acquire()
    return [take, take, take, 0, 1]
  },
  'read-write lock'(connect) {
    const read = () => new RWLock(connect(), 'm').read.acquire()
    const write = () => new RWLock(connect(), 'm').write.acquire()
    return [read, write, read, read, 0, 1, read, 2, write]
  },
  semaphore(connect) {
    const open = () => new Semaphore(connect(), 'm', { limit: 3 })
    const take = (permits: number) => () => open().acquire({ permits })
    const raise = { run: () => open().setLimit(5) }
    return [take(1), take(2), take(1), take(1), take(2), take(1), 1, 0, raise, 2]
  },
}

test.each(Object.keys(HISTORIES))('each holder of a %s holds it since its grant', async (kind) => {
  const sim = await RecipeSimulation.start()
  try {
    const { client } = sim.worker('a')
    const inspector = new Inspector(client)
    const holds: ReturnType<Acquire>[] = []
    const held = new Map<number, { requestedMs: number; sinceMs: number }>()
    for (const step of HISTORIES[kind]!(() => sim.worker(`w${holds.length}`).client)) {
      if (typeof step === 'function') {
        const [i, requestedMs] = [holds.length, client.clock.wall()]
        holds.push(step())
        holds[i]!.then(
          () => held.set(i, { requestedMs, sinceMs: client.clock.wall() }),
          () => {},
        )
      } else if (typeof step === 'object') await sim.settle(step.run())
      else await sim.settle(holds[step]!.then((one) => held.delete(step) && one.release()))
      await sim.run(4_000)
      await sim.settle(client.kv.put('other', ''))
      await sim.run(4_000)
      const { holders } = await sim.settle(inspector.lock('m'))
      const near = (ms: number) => expect.closeTo(ms, -3.5)
      expect(holders).toMatchObject(
        [...held]
          .sort(([a], [b]) => a - b)
          .map(([, one]) => ({ requestedMs: near(one.requestedMs), sinceMs: near(one.sinceMs) })),
      )
      expect(holders.filter((one) => one.isGrantUnknown)).toEqual([])
      expect((await sim.settle(inspector.locks())).items[0]!.holders).toEqual(holders)
    }
    await sim.settle(client.kv.compact((await sim.settle(client.kv.put('other', ''))).revision))
    for (const one of (await sim.settle(inspector.lock('m'))).holders)
      expect(one).toMatchObject({ isGrantUnknown: true, sinceMs: one.requestedMs })
  } finally {
    await sim.stop()
  }
})

test('doctor counts a hold from its grant, and says if it knows only a bound', async () => {
  const sim = await CoordinatorSimulation.start()
  try {
    const { app } = sim.createInstance('a')
    const { kv } = app.client
    const doctor = () => sim.settle(readFindingLines(app.client))
    const semaphore = app.semaphore('uploads', { limit: 1 })
    const first = await sim.settle(semaphore.acquire())
    const second = semaphore.acquire({ waitMs: Number.POSITIVE_INFINITY })
    await sim.run(330_000)
    await sim.settle(first.release().then(() => second))
    expect(await doctor()).toEqual([])
    await sim.settle(kv.compact((await sim.settle(kv.put('other', ''))).revision))
    expect(await doctor()).toEqual([expect.stringContaining('held for up to 5m')])
  } finally {
    await sim.stop()
  }
})

test('doctor does not take the end of an earlier hold for its whole length', async () => {
  const sim = await CoordinatorSimulation.start()
  try {
    const { app } = sim.createInstance('a')
    const { kv } = app.client
    const long = await sim.settle(app.lock('report'))
    await sim.run(20_000)
    await sim.settle(kv.compact((await sim.settle(kv.put('other', ''))).revision))
    await sim.settle(long.release())
    for (const _ of [1, 2, 3]) await sim.settle(app.lock('report', () => {}))
    await sim.settle(app.lock('report'))
    sim
      .createInstance('b')
      .app.lock('report', { waitMs: 60_000 })
      .catch(() => {})
    await sim.run(20_000)
    expect(await sim.settle(readFindingLines(app.client))).toEqual([])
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
