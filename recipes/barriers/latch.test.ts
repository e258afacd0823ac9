/** Latches: counting each caller once, waiting, and resetting. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Latch } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

const createWorker = (name: string, count = 2) => {
  const worker = sim.worker(name)
  return { worker, latch: new Latch(worker.client, 'l', count, { id: name }) }
}
/** Starts waiting, and tracks whether the wait is over. */
const trackWait = (latch: Latch) => {
  const tracked = { isOver: false, done: latch.wait() }
  void tracked.done.then(() => {
    tracked.isOver = true
  })
  return tracked
}

describe('a latch', () => {
  test('refuses to count without an id, and needs none to wait or to read', async () => {
    const latch = new Latch(sim.worker('a').client, 'l', 1)
    for (const options of [undefined, {}, { id: undefined as unknown as string }])
      expect(await sim.failure(latch.countDown(options))).toMatchObject({
        code: 'invalid-argument',
        message: expect.stringContaining('countDown({ id:'),
      })
    expect(await sim.settle(latch.count())).toBe(1)
    await sim.settle(Promise.all([latch.wait(), latch.countDown({ id: 'a' })]))
  })

  test('opens when the last caller has counted down, and stays open', async () => {
    const [a, b, c] = [createWorker('a'), createWorker('b'), createWorker('c')]
    expect(await sim.settle(c.latch.count())).toBe(2)
    const wait = trackWait(c.latch)
    expect(await sim.settle(a.latch.countDown())).toBe(1)
    await sim.run(500)
    expect(wait.isOver).toBe(false)
    expect(await sim.settle(b.latch.countDown())).toBe(0)
    await sim.settle(wait.done)
    await sim.settle(a.latch.wait())
    expect(await sim.settle(c.latch.countDown())).toBe(0)
  })

  test('counts each id once, even if one process uses several', async () => {
    const { worker, latch } = createWorker('a', 3)
    for (let i = 0; i < 3; i++) expect(await sim.settle(latch.countDown())).toBe(2)
    // A new object with the same id, as after a restart of the process.
    const again = new Latch(worker.client, 'l', 3, { id: 'a' })
    expect(await sim.settle(again.countDown())).toBe(2)
    expect(await sim.settle(again.countDown({ id: 'a2' }))).toBe(1)
  })

  test.each([
    ['the response is lost', 'answerLost'],
    ['the first request arrives after the retry', 'arrivesLate'],
  ] as const)('counts the caller only once if %s', async (_description, fault) => {
    const { worker, latch } = createWorker('a')
    await sim.settle(latch.countDown({ id: 'first' }))
    const sent = worker.injectFault('Txn', fault)
    expect(await sim.settle(latch.countDown())).toBe(0)
    await sim.settle((await sent)())
    expect(await sim.settle(latch.count())).toBe(0)
    expect((await sim.keys()).filter((key) => key.startsWith('l/down/'))).toHaveLength(2)
  })

  test('does not count a request that is applied after a reset', async () => {
    const [a, b] = [createWorker('a'), createWorker('b')]
    await sim.settle(b.latch.countDown())
    const join = a.worker.injectFault('Txn', 'held')
    const counting = a.latch.countDown()
    await (await join)()
    const sent = a.worker.injectFault('Txn', 'arrivesLate')
    const arrive = await sent
    await sim.settle(b.latch.reset())
    await sim.settle(b.latch.countDown())
    expect(await sim.failure(counting)).toMatchObject({ code: 'failed-precondition' })
    await sim.settle(arrive())
    expect(await sim.settle(b.latch.count())).toBe(1)
  })

  test('can be counted down again after another client has reset it', async () => {
    const [a, b] = [createWorker('a'), createWorker('b')]
    await sim.settle(a.latch.countDown())
    await sim.settle(b.latch.reset())
    expect(await sim.settle(a.latch.count())).toBe(2)
    expect(await sim.settle(a.latch.countDown())).toBe(1)
    await sim.settle(b.latch.reset())
    await sim.settle(b.latch.reset())
    expect(await sim.keys()).toEqual([])
  })

  test('releases clients that were waiting when it opened, even if it has been reset since', async () => {
    const [a, b, c] = [createWorker('a'), createWorker('b'), createWorker('c')]
    const wait = trackWait(c.latch)
    await sim.run(500)
    sim.cut(c.worker)
    await sim.settle(a.latch.countDown())
    await sim.settle(b.latch.countDown())
    await sim.settle(a.latch.reset())
    await sim.run(500)
    expect(wait.isOver).toBe(false)
    sim.heal()
    await sim.settle(wait.done)
  })

  test('does not open too early after a reset or a compaction', async () => {
    const [a, b, c] = [createWorker('a'), createWorker('b'), createWorker('c')]
    const wait = trackWait(c.latch)
    await sim.settle(a.latch.countDown())
    await sim.settle(a.latch.reset())
    await sim.settle(b.latch.countDown())
    sim.cut(c.worker)
    const { revision } = await sim.settle(a.worker.client.kv.put('other', ''))
    await sim.settle(a.worker.client.kv.compact(revision))
    sim.heal()
    await sim.run(3_000)
    expect(wait.isOver).toBe(false)
    await sim.settle(a.latch.countDown())
    await sim.settle(wait.done)
  })

  test('keeps retrying during an outage, until the timeout', async () => {
    const { worker, latch } = createWorker('a')
    sim.cut(worker)
    for (const call of [latch.wait({ waitMs: 500 }), latch.countDown({ timeoutMs: 500 })])
      expect(await sim.failure(call)).toMatchObject({ code: 'unavailable' })
    const controller = new AbortController()
    const counting = latch.countDown({ signal: controller.signal })
    await sim.run(500)
    controller.abort()
    expect(await sim.failure(counting)).toMatchObject({ code: 'cancelled' })
    const healed = latch.countDown({ timeoutMs: Number.POSITIVE_INFINITY })
    await sim.run(8_000)
    sim.heal()
    expect(await sim.settle(healed)).toBe(1)
  })

  test('rejects a count that differs from the one that other clients use', async () => {
    const [a, b] = [createWorker('a', 2), createWorker('b', 3)]
    await sim.settle(a.latch.countDown())
    for (const call of [b.latch.countDown(), b.latch.wait(), b.latch.count()])
      expect(await sim.failure(call)).toMatchObject({ code: 'failed-precondition' })
  })

  test.each([
    ['', 1, 'a'],
    ['a/', 1, 'a'],
    ['a', 0, 'a'],
    ['a', 1.5, 'a'],
    ['a', Number.NaN, 'a'],
    ['a', 1, ''],
    ['a', 1, 'a/b'],
  ])('rejects the name %j with the count %d and the id %j', (name, count, id) => {
    const { client } = sim.worker('a')
    expect(() => new Latch(client, name, count, { id })).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})
