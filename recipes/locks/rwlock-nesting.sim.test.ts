/** Calls for a read-write lock from one of its own callbacks, awaited or not, and `app.rwLock`. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  CoordinatorSimulation,
  type ServiceInstance,
} from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { Inspector, RWLock } from '../index.js'

let sim: CoordinatorSimulation
let a: ServiceInstance
let b: ServiceInstance

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(1)
  ;[a, b] = [sim.createInstance('a'), sim.createInstance('b')]
})
afterEach(() => sim.stop())

type Side = 'read' | 'write'
type Call = () => Promise<unknown>

const SIDES = ['read', 'write'] as const
const OWN_CALLBACK = {
  code: 'busy',
  message: expect.stringMatching(/This process holds the lock/),
  heldBy: { key: expect.any(String) },
}
const open = ({ app }: ServiceInstance) => new RWLock(app.client, 'x')

describe.each<[string, (instance: ServiceInstance) => RWLock, { waitMs?: number }]>([
  ['RWLock with waitMs', open, { waitMs: 5_000 }],
  ['app.rwLock', ({ app }) => app.rwLock('x'), {}],
])('%s', (_, create, limit) => {
  const take = (side: Side) => create(a)[side].using(() => {}, limit)

  describe.each<[string, (call: Call) => unknown]>([
    ['returns', (call) => call()],
    ['awaits', async (call) => void (await call())],
    ['wraps', (call) => new Promise((resolve, reject) => call().then(resolve, reject))],
    ['awaits under another lock', (call) => a.app.lock('other', call)],
  ])('fails a call that a callback %s', (_, wait) => {
    test.each(SIDES)('for the %s lock inside a write, and stays usable', async (side) => {
      const nested = create(a).write.using(() => wait(() => take(side)))
      expect(await sim.failure(nested)).toMatchObject(OWN_CALLBACK)
      await sim.settle(create(b).write.using(() => {}))
      expect(await sim.settle(create(a).participants())).toEqual([])
    })

    test.each(SIDES)('for the %s lock inside a shared read, behind a writer', async (side) => {
      await sim.settle(create(b).read.acquire())
      const nested = create(a).read.using(async () => {
        create(b)
          .write.acquire({ waitMs: 60_000 })
          .catch(() => {})
        await a.sleep(500)
        await wait(() => take(side))
      })
      expect(await sim.failure(nested)).toMatchObject(OWN_CALLBACK)
    })
  })

  test.each(SIDES)('fails a write while this process has a handle to %s', async (side) => {
    await sim.settle(create(a)[side].acquire())
    expect(await sim.failure(take('write'))).toMatchObject(OWN_CALLBACK)
    const other = await sim.failure(create(b).write.acquire(limit))
    expect(other.message).not.toMatch(/This process/)
  })

  test('fails a write after a downgrade', async () => {
    const nested = create(a).write.using(async (lock) => {
      await using _reader = await lock.downgrade()
      await take('write')
    })
    expect(await sim.failure(nested)).toMatchObject(OWN_CALLBACK)
  })

  test('grants a read inside a read while no writer waits', async () => {
    expect(await sim.settle(create(a).read.using(() => create(a).read.using(() => 7)))).toBe(7)
  })
})

describe('RWLock', () => {
  test.each(SIDES)('grants the write that a long %s starts after its end', async (side) => {
    let value = 'half'
    const { later } = await sim.settle(
      open(a)[side].using(async () => {
        const later = open(a).write.using(() => value)
        await a.sleep(30_000)
        value = 'whole'
        return { later }
      }),
    )
    expect([await sim.settle(later), sim.logged]).toEqual(['whole', []])
  })

  test('lets a nested call wait until its signal aborts', async () => {
    const stop = new AbortController()
    const nested = open(a).write.using(() => open(a).read.acquire({ signal: stop.signal }))
    await sim.run(30_000)
    stop.abort()
    expect((await sim.failure(nested)).code).toBe('cancelled')
  })

  test('does not blame the caller for the same name in a namespace', async () => {
    const other = new RWLock(a.app.client.namespace('other/'), 'x')
    await sim.settle(other.write.acquire())
    const nested = open(a).read.using(() => other.read.acquire({ waitMs: 1_000 }))
    expect((await sim.failure(nested)).message).not.toMatch(/in the callback/)
  })
})

describe('app.rwLock', () => {
  test('waits 10 s, and is apart from app.lock and from other services unless shared', async () => {
    const other = sim.createInstance('c', { service: 'billing' }).app
    for (const shared of [false, true])
      await sim.settle(a.app.rwLock('x', { shared }).write.acquire())
    await sim.settle(Promise.all([b.app.lock('x'), other.rwLock('x').write.acquire()]))
    const startMs = sim.now
    for (const lock of [b.app.rwLock('x'), other.rwLock('x', { shared: true })])
      expect(await sim.failure(lock.read.acquire())).toMatchObject({
        code: 'busy',
        heldBy: { owner: 'a' },
      })
    expect(Math.round((sim.now - startMs) / 1_000)).toBe(20)
  })

  test('releases a downgraded lock, unless the callback returns it', async () => {
    const lock = a.app.rwLock('x')
    await sim.settle(lock.write.using(async (writer) => void (await writer.downgrade())))
    expect(await sim.settle(lock.participants())).toEqual([])
    expect((await sim.settle(lock.write.using((writer) => writer.downgrade()))).held).toBe(true)
  })

  test('is refused after close()', async () => {
    const { read, write } = a.app.rwLock('x')
    await sim.settle(a.app.close())
    for (const call of [() => read.acquire(), () => write.tryAcquire()])
      expect((await sim.failure(call())).message).toMatch(/coordinator of 'orders' is closed/)
  })

  test('is one lock for the inspector', async () => {
    for (const { app } of [a, b]) await sim.settle(app.rwLock('x').read.acquire())
    b.app
      .rwLock('x')
      .write.acquire()
      .catch(() => {})
    await sim.run(100)
    const inspector = new Inspector(a.app.client)
    const holders = [
      { owner: 'a', access: 'read' },
      { owner: 'b', access: 'read' },
    ]
    const expected = { name: 'orders/x,@rw', kind: 'rwlock', holders, waiting: 1 }
    expect((await sim.settle(inspector.locks())).items).toMatchObject([expected])
    for (const name of ['x', expected.name])
      expect(await sim.settle(inspector.lock(name))).toMatchObject(expected)
  })
})
