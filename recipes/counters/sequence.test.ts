/** Sequences: unique and ascending numbers, and gaps as documented. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { sleep } from '../../client/internal.js'
import { SeededRandom } from '../../test/support/random.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Sequence } from '../index.js'

let sim: RecipeSimulation
let worker: Worker

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('a')
})
afterEach(() => sim.stop())

const txns = () => worker.calls.get('Txn') ?? 0
const next = (sequence: Sequence, count?: number) => sim.settle(sequence.next(count))
const many = (sequence: Sequence, times: number) =>
  sim.settle(Promise.all(Array.from({ length: times }, () => sequence.next())))

describe('a sequence', () => {
  test('starts at 1, or at the given number', async () => {
    const sequence = new Sequence(worker.client, 's')
    expect([await next(sequence), await next(sequence), await next(sequence)]).toEqual([1, 2, 3])
    expect(await next(new Sequence(worker.client, 's', { first: 100 }))).toBe(4)
    expect(await next(new Sequence(worker.client, 't', { first: 100 }))).toBe(100)
  })

  test('hands out the numbers of a block from memory, in call order', async () => {
    const sequence = new Sequence(worker.client, 's', { blockSize: 100 })
    expect(await many(sequence, 60)).toEqual(Array.from({ length: 60 }, (_, i) => i + 1))
    const before = txns()
    expect(await many(sequence, 40)).toEqual(Array.from({ length: 40 }, (_, i) => i + 61))
    expect(txns()).toBe(before)
    expect(await next(sequence)).toBe(101)
    expect(txns() - before).toBe(1)
  })

  test('reserves numbers for all waiting callers at once if there is no block', async () => {
    const sequence = new Sequence(worker.client, 's')
    await next(sequence)
    const before = txns()
    expect(await many(sequence, 50)).toEqual(Array.from({ length: 50 }, (_, i) => i + 2))
    expect(txns() - before).toBe(2)
  })

  test('returns several consecutive numbers on request', async () => {
    const sequence = new Sequence(worker.client, 's', { blockSize: 10 })
    expect(await next(sequence, 3)).toBe(1)
    // The blocks are adjacent, because no other client reserves one.
    expect(await next(sequence, 20)).toBe(4)
    expect(await next(sequence)).toBe(24)
  })

  test('skips the rest of its block if that is too small and cannot be extended', async () => {
    const [mine, other] = [1, 2].map(() => new Sequence(worker.client, 's', { blockSize: 10 }))
    expect(await next(mine!)).toBe(1)
    expect(await next(other!)).toBe(11)
    expect(await next(mine!, 10)).toBe(21)
    expect(await next(mine!)).toBe(31)
  })
})

describe('misuse and failures', () => {
  test('invalid arguments are rejected', async () => {
    expect(() => new Sequence(worker.client, '')).toThrow(/empty/)
    expect(() => new Sequence(worker.client, 's', { blockSize: 0 })).toThrow(/blockSize/)
    expect(() => new Sequence(worker.client, 's', { first: 0.5 })).toThrow(/first/)
    const sequence = new Sequence(worker.client, 's')
    expect((await sim.failure(sequence.next(0))).code).toBe('invalid-argument')
    await sim.settle(worker.client.kv.put('s/next', 'soon'))
    expect((await sim.failure(sequence.next())).code).toBe('invalid-value')
  })

  test('next() fails before the numbers exceed the safe integers', async () => {
    await sim.settle(worker.client.kv.put('s/next', String(Number.MAX_SAFE_INTEGER - 1)))
    const sequence = new Sequence(worker.client, 's')
    expect(await next(sequence)).toBe(Number.MAX_SAFE_INTEGER - 1)
    expect((await sim.failure(sequence.next())).code).toBe('failed-precondition')
  })

  test('next() fails if the stored number is lower than one that was already handed out', async () => {
    const sequence = new Sequence(worker.client, 's')
    await many(sequence, 5)
    await sim.settle(worker.client.kv.delete('s/next'))
    expect((await sim.failure(sequence.next())).code).toBe('failed-precondition')
  })

  test('a reservation whose response is lost can leave a gap, but repeats no number', async () => {
    const sequence = new Sequence(worker.client, 's')
    expect(await next(sequence)).toBe(1)
    void worker.injectFault('Txn', 'answerLost')
    expect(await next(sequence)).toBe(3)
    const sent = worker.injectFault('Txn', 'arrivesLate')
    expect(await next(sequence)).toBe(4)
    await sim.settle((await sent)())
    expect(await next(sequence)).toBe(6)
  })

  test('next() keeps waiting during an outage, until its timeout', async () => {
    const sequence = new Sequence(worker.client, 's')
    sim.cut(worker)
    const error = await sim.failure(sequence.next(1, { timeoutMs: 3_000 }))
    expect(error.code).toBe('unavailable')
    const later = sequence.next(1, { timeoutMs: Number.POSITIVE_INFINITY })
    await sim.run(5_000)
    sim.heal()
    expect(await sim.settle(later)).toBeGreaterThanOrEqual(1)
  })
})

test('numbers are unique, and ascending in each process, even if many processes lose responses', async () => {
  const random = new SeededRandom(9)
  const all: number[] = []
  const work = async (one: Worker, i: number) => {
    const sequence = new Sequence(one.client, 's', { blockSize: i })
    let last = 0
    for (let turn = 0; turn < 30; turn++) {
      await sleep(one.client.clock, random.between(0, 5))
      if (random.chance(0.2))
        void one.injectFault('Txn', random.pick(['answerLost', 'arrivesLate']))
      const count = random.between(1, 4)
      const first = await sequence.next(count)
      expect(first).toBeGreaterThan(last)
      last = first + count - 1
      for (let n = first; n <= last; n++) all.push(n)
    }
  }
  const workers = ['w1', 'w2', 'w3', 'w4'].map((name) => sim.worker(name))
  await sim.settle(Promise.all(workers.map((one, i) => work(one, i + 1))))
  expect(new Set(all).size).toBe(all.length)
})
