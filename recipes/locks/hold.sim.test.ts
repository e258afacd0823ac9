/** Holds on a simulated cluster: their queue, their end, and what failed calls leave behind. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { readFindingLines } from '../../test/support/simulated-cluster/findings.js'
import { Inspector, LostError } from '../index.js'
import { listWork } from '../inspect/instance-work.js'
import { Reader } from '../inspect/reader.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const TTL = { ttlSeconds: 60 }
const FOREVER = { waitMs: Number.POSITIVE_INFINITY }
const start = (name: string) => sim.createInstance(name).app
const listLocks = async () => (await sim.keys()).filter((key) => key.includes('/locks/'))

test('holds and locks get their turns in order, and the TTL starts at the grant', async () => {
  const [a, b] = [start('a'), start('b')]
  const turns: [string, number][] = []
  const startMs = sim.now
  const note = (name: string) => turns.push([name, Math.round((sim.now - startMs) / 10_000) * 10])
  for (const call of [
    () => a.hold('x', TTL).then(() => note('hold a')),
    () => a.hold('x', { ...TTL, ...FOREVER }).then(() => note('second hold a')),
    () => a.lock('x', () => note('lock a'), FOREVER),
    () => b.hold('x', { ...TTL, ...FOREVER }).then(() => note('hold b')),
    () => b.lock('x', () => note('lock b'), FOREVER),
  ]) {
    void call()
    await sim.run(100)
  }
  await sim.run(200_000)
  expect(turns).toEqual([
    ['hold a', 0],
    ['second hold a', 60],
    ['lock a', 120],
    ['hold b', 120],
    ['lock b', 180],
  ])
})

test('a caller that gives up passes its place only to another hold', async () => {
  const [a, b] = [start('a'), start('b')]
  const first = await sim.settle(a.hold('x', TTL))
  const brief = b.hold('x', { ...TTL, waitMs: 3_000 })
  const [hold, lock] = [b.hold('x', { ...TTL, ...FOREVER }), b.lock('x', FOREVER)]
  expect(await sim.failure(brief)).toMatchObject({ code: 'busy', heldBy: { owner: 'a' } })
  await sim.settle(first.release())
  const { id } = await sim.settle(hold)
  await sim.settle((await sim.settle(a.findHold('x', id)))!.release())
  await sim.settle((await sim.settle(lock)).release())
  expect(await listLocks()).toEqual([])
})

test('only its id, name and scope find a hold, and the store does not have the id', async () => {
  const [a, b] = [start('a'), sim.createInstance('b', { service: 'billing' }).app]
  const hold = await sim.settle(a.hold('x', { ...TTL, shared: true }))
  const { id, fencingToken } = hold
  expect(JSON.parse(JSON.stringify(hold))).toEqual({ id, fencingToken })
  expect(await sim.settle(b.findHold('x', id, { shared: true }))).toMatchObject({
    id,
    fencingToken,
  })
  const { kvs } = await sim.settle(a.client.kv.getAll({ all: true }))
  expect(kvs.map((kv) => kv.keyString + kv.text()).join()).not.toContain(id)
  const holder = (await sim.settle(b.lockHolder('x', { shared: true })))!
  expect(holder).toMatchObject({ owner: 'a', fencingToken })
  const wrong = ['', '../y', id.toUpperCase(), holder.key.split('-').at(-1), undefined, [id]]
  const lookups = [
    a.findHold('x', id),
    a.findHold('y', id, { shared: true }),
    ...wrong.map((one) => a.findHold('x', one as string, { shared: true })),
  ]
  expect(new Set(await sim.settle(Promise.all(lookups)))).toEqual(new Set([undefined]))
})

test.each([undefined, 0, 1.5, '60', 1e10])('ttlSeconds %j is refused', async (ttlSeconds) => {
  const error = await sim.failure(start('a').hold('x', { ttlSeconds } as never))
  expect([error.code, error.message]).toEqual([
    'invalid-argument',
    expect.stringMatching(/^ttlSeconds/),
  ])
})

test('the inspector shows the end, doctor finds nothing, and an operator can end the hold', async () => {
  const [a, b] = [start('a'), start('b')]
  const { client } = b
  const hold = await sim.settle(a.hold('x', { ttlSeconds: 3_600 }))
  const endsMs = client.clock.wall() + 3_600_000
  const next = b.lock('x', FOREVER)
  await sim.run(400_000)
  const inspector = new Inspector(client)
  expect((await sim.settle(inspector.locks())).items).toMatchObject([
    {
      name: 'orders/x',
      kind: 'hold',
      holders: [{ endsMs: expect.closeTo(endsMs, -3.5) }],
      waiting: 1,
    },
  ])
  expect(await sim.settle(readFindingLines(client))).toEqual([])
  expect(await sim.settle(listWork(new Reader(client, 'conclave', {}), 'orders'))).toEqual([])
  await sim.settle(inspector.releaseLock('orders/x'))
  const lock = await sim.settle(next)
  expect(await sim.failure(hold.renew())).toBeInstanceOf(LostError)
  await sim.settle(hold.release())
  expect(await listLocks()).toEqual([lock.key])
})

test.each(['answerLost', 'arrivesLate', 'held'] as const)(
  'a call that is aborted while its key moves (%s) leaves no key and no lease',
  async (fault) => {
    const { app, worker } = sim.createInstance('a')
    await sim.settle(app.ready())
    const leases = await sim.settle(app.client.lease.list())
    const controller = new AbortController()
    let count = 0
    const sent = worker.injectFault('Txn', fault, () => ++count === 2)
    const failed = app.hold('x', { ...TTL, signal: controller.signal }).catch(({ code }) => code)
    const proceed = await sim.settle(sent.finally(() => controller.abort()))
    expect(await sim.settle(failed)).toBe('cancelled')
    await sim.settle(proceed().catch(() => {}))
    await sim.run(1_000)
    expect([await listLocks(), await sim.settle(app.client.lease.list())]).toEqual([[], leases])
  },
)

test('a hold whose first lease has expired before the move lasts a whole TTL', async () => {
  const { app, worker } = sim.createInstance('a')
  let count = 0
  const sent = worker.injectFault('Txn', 'held', () => ++count === 2)
  const taking = app.hold('x', { ttlSeconds: 2 })
  const proceed = await sim.settle(sent)
  await sim.run(3_000)
  await proceed()
  await sim.settle(taking)
  expect(await sim.time(app.lock('x'))).toBeGreaterThan(1_000)
})

test('a call whose key is deleted before the move fails, and leaves the next holder alone', async () => {
  const [{ app, worker }, b] = [sim.createInstance('a'), start('b')]
  let count = 0
  const sent = worker.injectFault('Txn', 'held', () => ++count === 2)
  const taking = app.hold('x', TTL)
  const proceed = await sim.settle(sent)
  await sim.settle(new Inspector(b.client).releaseLock('orders/x'))
  const lock = await sim.settle(b.lock('x'))
  await proceed()
  expect(await sim.failure(taking)).toBeInstanceOf(LostError)
  expect(await listLocks()).toEqual([lock.key])
})
