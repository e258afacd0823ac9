/** Counters: values, round trips, and lost responses. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { sleep } from '../../client/internal.js'
import { checkLinearizability } from '../../test/checkers/linearizability/check-linearizability.js'
import {
  type CounterInput,
  type CounterOutput,
  counterSpec,
} from '../../test/checkers/linearizability/counter-spec.js'
import type { TimedCall } from '../../test/checkers/linearizability/spec.js'
import { SeededRandom } from '../../test/support/random.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Counter, CounterOverflowError } from '../index.js'

let sim: RecipeSimulation
let worker: Worker
let counter: Counter

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('a')
  counter = new Counter(worker.client, 'c')
})
afterEach(() => sim.stop())

const add = (amount?: number) => sim.settle(counter.add(amount))
const get = () => sim.settle(counter.get())
const txns = () => worker.calls.get('Txn') ?? 0
const write = (text: string) => sim.settle(worker.client.kv.put('c/value', text))

describe('a counter', () => {
  test('starts at 0 and returns the new value', async () => {
    expect(await get()).toBe(0)
    expect(await add()).toBe(1)
    expect(await add(41)).toBe(42)
    expect(await add(-50)).toBe(-8)
    expect(await get()).toBe(-8)
  })

  test('is stored as a decimal number that other programs can read and write', async () => {
    await add(7)
    expect((await sim.settle(worker.client.kv.get('c/value')))!.text()).toBe('7')
    await write('100')
    expect(await add()).toBe(101)
  })

  test('can be set, with or without a condition, even if its cached value is stale', async () => {
    await add(5)
    await write('6')
    expect(await sim.settle(counter.compareAndSet(5, 1))).toBe(false)
    expect(await sim.settle(counter.compareAndSet(6, 1))).toBe(true)
    expect(await sim.settle(counter.set(9))).toBe(1)
    expect(await get()).toBe(9)
  })

  test('needs one round trip for one add, and one for a hundred concurrent ones', async () => {
    await add()
    const before = txns()
    await add()
    expect(txns() - before).toBe(1)
    const sums = await sim.settle(Promise.all(Array.from({ length: 100 }, () => counter.add())))
    expect(txns() - before).toBe(2)
    expect(sums).toEqual(Array.from({ length: 100 }, (_, i) => i + 3))
  })

  test('needs one more round trip if another process has changed it', async () => {
    const other = new Counter(sim.worker('b').client, 'c')
    await add()
    await sim.settle(other.add(10))
    const before = txns()
    expect(await add()).toBe(12)
    expect(txns() - before).toBe(2)
  })

  test('deletes its marker keys when it has not been used for a while', async () => {
    await add()
    await sim.run(70_000)
    expect(await sim.keys()).toEqual(['c/value'])
  })
})

describe('misuse and failures', () => {
  test('a value outside the safe integers is rejected, and the counter stays unchanged', async () => {
    await add(Number.MAX_SAFE_INTEGER - 1)
    const sums = await sim.settle(
      Promise.allSettled([counter.add(1), counter.add(1), counter.add(-5)]),
    )
    expect(sums).toMatchObject([
      { value: Number.MAX_SAFE_INTEGER },
      { reason: { code: 'overflow' } },
      { value: Number.MAX_SAFE_INTEGER - 5 },
    ])
    expect(await sim.failure(counter.add(6))).toBeInstanceOf(CounterOverflowError)
    expect(await get()).toBe(Number.MAX_SAFE_INTEGER - 5)
    for (const amount of [0.5, Number.NaN, 2 ** 53]) {
      expect((await sim.failure(counter.add(amount))).code).toBe('invalid-argument')
      expect((await sim.failure(counter.set(amount))).code).toBe('invalid-argument')
      expect((await sim.failure(counter.compareAndSet(amount, 1))).code).toBe('invalid-argument')
    }
  })

  test('invalid names, invalid stored values and aborted calls are errors', async () => {
    expect(() => new Counter(worker.client, '')).toThrow(/empty/)
    expect(() => new Counter(worker.client, 'a/')).toThrow(/end in/)
    await write('many')
    expect((await sim.failure(counter.add())).code).toBe('invalid-value')
    expect((await sim.failure(counter.get())).code).toBe('invalid-value')
    await write('5')
    expect(await add()).toBe(6)
    const signal = AbortSignal.abort('no')
    expect(await sim.failure(counter.add(1, { signal }))).toMatchObject({
      code: 'cancelled',
      outcomeUnknown: false,
    })
  })

  test('an add whose response is lost counts only once', async () => {
    await add()
    void worker.injectFault('Txn', 'answerLost')
    expect(await add()).toBe(2)
    expect(await get()).toBe(2)
  })

  test('an add whose first request arrives late counts only once', async () => {
    await add()
    const sent = worker.injectFault('Txn', 'arrivesLate')
    expect(await add()).toBe(2)
    await write('1')
    await sim.settle((await sent)())
    expect(await get()).toBe(1)
  })

  test('an add that gets no response in time fails with outcome-unknown', async () => {
    await add()
    const sent = worker.injectFault('Txn', 'held')
    const error = await sim.failure(counter.add(1, { timeoutMs: 1_000 }))
    expect(error).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    await sim.settle((await sent)())
    await sim.run(100)
    expect(await get()).toBe(2)
  })
})

test('every add counts exactly once, even if many processes lose responses', async () => {
  const random = new SeededRandom(5)
  const calls: TimedCall<CounterInput, CounterOutput>[] = []
  let time = 0
  const work = async (one: Worker) => {
    const mine = new Counter(one.client, 'c')
    for (let i = 0; i < 25; i++) {
      await sleep(one.client.clock, random.between(0, 5))
      if (random.chance(0.2))
        void one.injectFault('Txn', random.pick(['answerLost', 'arrivesLate']))
      const [began, amount] = [++time, random.between(0, 3)]
      const value = amount === 0 ? await mine.get() : await mine.add(amount)
      const output = { value }
      calls.push({ id: calls.length, input: { add: amount }, output, began, ended: ++time })
    }
  }
  const workers = ['w1', 'w2', 'w3', 'w4'].map((name) => sim.worker(name))
  await sim.settle(Promise.all(workers.map(work)))
  expect(checkLinearizability(counterSpec, calls)).toEqual([])
})
