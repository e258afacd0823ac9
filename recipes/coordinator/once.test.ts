/** `Coordinator.once` on a simulated cluster. */

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import type { OnceOptions, OnceRun } from './once.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const KEY = 'conclave/once/orders/x'
const again = () => 'ran again'

/** Starts an instance whose work runs until the test ends it. */
async function startRunner(options: OnceOptions = {}) {
  const instance = sim.createInstance('runner')
  const started = Promise.withResolvers<OnceRun>()
  const { promise, resolve, reject } = Promise.withResolvers<unknown>()
  const work = (run: OnceRun) => {
    started.resolve(run)
    return promise
  }
  const result = instance.app.once('x', work, options)
  result.catch(() => {})
  return { ...instance, run: await sim.settle(started.promise), result, resolve, reject }
}

test('100 waiting instances get the result together, and leave only its key', async () => {
  const runner = await startRunner()
  const fleet = Array.from({ length: 100 }, (_, i) => sim.createInstance(`w${i}`))
  for (const { worker } of fleet) worker.link.distanceMs = 20
  const results = Promise.all(fleet.map(({ app }) => app.once('x', again)))
  await sim.run(1_000)
  runner.resolve({ rows: 7 })
  expect(await sim.time(results)).toBeLessThan(60)
  expect(await results).toEqual(Array(100).fill({ rows: 7 }))
  await sim.run(500)
  expect(await sim.keys()).toEqual([KEY])
  for (const { worker } of fleet) {
    expect(worker.calls.get('Txn')! + worker.calls.get('Range')!).toBeLessThanOrEqual(5)
    expect(worker.events.count).toBeLessThanOrEqual(2)
  }
})

test.each(['throws', 'dies'])('if the runner %s, one waiter takes over', async (fault) => {
  const runner = await startRunner()
  const work = jest.fn(({ fencingToken }: OnceRun) => fencingToken > runner.run.fencingToken)
  const results = Promise.all(
    ['a', 'b', 'c'].map((id) => sim.createInstance(id).app.once('x', work)),
  )
  await sim.run(15_000)
  if (fault === 'dies') sim.kill(runner.worker)
  else {
    runner.reject(new Error('no'))
    expect((await sim.failure(runner.result)).message).toBe('no')
  }
  expect(await sim.settle(results)).toEqual([true, true, true])
  expect(work).toHaveBeenCalledTimes(1)
})

test('the late result of a runner that has lost its lease replaces nothing', async () => {
  const runner = await startRunner()
  const held = runner.worker.injectFault('Txn', 'held')
  runner.resolve('stale')
  const send = await sim.settle(held)
  const { app } = sim.createInstance('b')
  const { kvs } = await sim.settle(app.client.kv.getAll('conclave/locks/'))
  await sim.settle(app.client.lease.revoke(kvs[0]!.lease))
  await sim.settle(app.once('x', () => 'new'))
  await send()
  expect((await sim.failure(runner.result)).code).toBe('lost')
  expect(await sim.settle(app.once('x', again))).toBe('new')
})

test.each([
  ['Txn', 'answerLost'],
  ['Txn', 'arrivesLate'],
  ['Txn', 'refused'],
  ['LeaseGrant', 'answerLost'],
  ['LeaseGrant', 'refused'],
] as const)('the result is stored despite a fault: %s %s', async (method, fault) => {
  const runner = await startRunner({ keepMs: 60_000 })
  const waiter = sim.createInstance('b').app.once('x', again)
  for (let i = 0; i < 2; i++) void runner.worker.injectFault(method, fault)
  runner.resolve(1)
  expect(await sim.settle(Promise.all([runner.result, waiter]))).toEqual([1, 1])
})

test.each([
  [undefined, undefined],
  [null, null],
  [new Date(0), '1970-01-01T00:00:00.000Z'],
])('every caller gets the result %p as %p', async (value, expected) => {
  const { app } = sim.createInstance('a')
  expect(await sim.settle(app.once('x', () => value))).toBe(expected)
  expect(await sim.settle(app.once('x', again))).toBe(expected)
})

test.each([
  ['BigInt', () => 1n],
  ['it is a function', () => () => 1],
  ['the limit is 1048576', () => 'x'.repeat(2 ** 20)],
])('work whose result cannot be stored does not run again: %s', async (reason, work) => {
  const { app } = sim.createInstance('a')
  const error = { code: 'invalid-value', message: expect.stringContaining(reason) }
  for (const one of [work, again])
    expect(await sim.failure(app.once<unknown>('x', one))).toMatchObject(error)
  await sim.settle(app.client.kv.put(KEY, '{}'))
  expect(await sim.settle(app.once('x', again))).toBeUndefined()
})

test("nor does work whose result exceeds the server's limit", async () => {
  await sim.stop()
  sim = new CoordinatorSimulation(await ClusterSimulation.start(1, { maxRequestBytes: 10_000 }))
  const { app } = sim.createInstance('a')
  for (const work of [() => 'x'.repeat(20_000), again])
    expect((await sim.failure(app.once('x', work))).message).toContain("server's size limit")
})

test('results share a lease, and are forgotten after keepMs', async () => {
  const { app } = sim.createInstance('a')
  const deliver = (value: number) =>
    sim.settle(
      Promise.all(
        Array.from({ length: 50 }, (_, i) =>
          app.once(['hook', i], () => value, { keepMs: 20_000 }),
        ),
      ),
    )
  await deliver(1)
  expect((await sim.settle(app.client.lease.list())).length).toBeLessThanOrEqual(3)
  await sim.run(19_800)
  expect(await deliver(2)).not.toContain(2)
  await sim.run(3_000)
  expect(await sim.keys()).toEqual([])
  expect(await deliver(3)).not.toContain(1)
})

test('a wait ends with busy, cancelled, closed or unavailable', async () => {
  await startRunner()
  const { app } = sim.createInstance('b')
  for (const waitMs of [0, 3_000])
    expect(await sim.failure(app.once('x', again, { waitMs }))).toMatchObject({
      code: 'busy',
      heldBy: { owner: 'runner' },
    })
  const stop = new AbortController()
  const cut = sim.createInstance('c')
  sim.cut(cut.worker)
  const calls = [
    app.once('x', again, { signal: stop.signal }),
    app.once('x', again),
    cut.app.once('x', again),
  ]
  const codes = Promise.all(calls.map((call) => call.catch(({ code }) => code)))
  await sim.run(500)
  stop.abort()
  await sim.run(500)
  await sim.settle(app.close())
  expect(await sim.settle(codes)).toEqual(['cancelled', 'closed', 'unavailable'])
  expect(await sim.keys()).toHaveLength(1)
})

test('work that waits for its own name gets an error that says so', async () => {
  const { app } = sim.createInstance('a')
  const { message } = await sim.failure(app.once('x', () => app.once('x', again)))
  expect(message).toContain('waits for itself')
})

test('a name belongs to its service unless it is shared, and does not block a lock', async () => {
  const results = []
  for (const service of ['orders', 'billing']) {
    const { app } = sim.createInstance(service, { service })
    for (const shared of [false, true])
      results.push(await sim.settle(app.once('x', () => app.lock('x', () => service), { shared })))
  }
  expect(results).toEqual(['orders', 'orders', 'billing', 'orders'])
})

test.each([
  [{ a: 1, b: [{ c: null, d: 'x' }] }, { b: [{ d: 'x', c: null }], e: undefined, a: 1 }, 'paid'],
  [{ at: new Date(0) }, { at: new Date(0).toJSON() }, 'paid'],
  [undefined, 900, 'paid'],
  [50, undefined, 'paid'],
  [{ amount: 50 }, { amount: 900 }, 'failed-precondition'],
  [[1, 2], [2, 1], 'failed-precondition'],
  [null, 0, 'failed-precondition'],
  [JSON.parse('{"__proto__":1}'), {}, 'failed-precondition'],
  [50, new Set([50]), 'invalid-argument'],
  [50, { amount: Object(50n) }, 'invalid-argument'],
])('a second input matches only the same JSON value, case %#', async (first, input, outcome) => {
  const runner = await startRunner({ input: first })
  const { app } = sim.createInstance('b')
  const call = () => app.once('x', again, { input }).catch(({ code }) => code)
  const waiting = call()
  await sim.run(1_000)
  runner.resolve('paid')
  expect([await sim.settle(waiting), await sim.settle(call())]).toEqual([outcome, outcome])
  expect(await sim.settle(app.once('x', again, { input: first }))).toBe('paid')
})
