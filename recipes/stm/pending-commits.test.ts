/** Transactions that run on the result of a commit which has no response yet. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { flushPromises } from '../../test/support/client/fake-members.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { stm, type Transaction } from '../index.js'

const CALLERS = 20

let sim: RecipeSimulation
let client: Client
let other: Client

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  client = sim.worker('a', undefined, 'auto').client
  other = sim.worker('b').client
  await sim.settle(client.ready())
})
afterEach(() => sim.stop())

const value = async (key: string) => (await sim.settle(other.kv.get(key)))?.json()
const addOne = async (tx: Transaction) => {
  const next = ((await tx.get<number>('n')) ?? 0) + 1
  tx.put('n', next)
  return next
}
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1)

describe('transactions of one client on the same key', () => {
  test('do not conflict, and run the body a few times at most', async () => {
    let runs = 0
    let conflicts = 0
    const add = (tx: Transaction) => {
      runs++
      return addOne(tx)
    }
    const results = await sim.settle(
      Promise.all(upTo(CALLERS).map(() => stm(client, add, { onConflict: () => conflicts++ }))),
    )
    expect(results.sort((a, b) => a - b)).toEqual(upTo(CALLERS))
    expect(await value('n')).toBe(CALLERS)
    expect(conflicts).toBe(0)
    expect(runs).toBeLessThanOrEqual(2 * CALLERS)
  })

  test('are all written, each at its own revision', async () => {
    await sim.settle(Promise.all(upTo(CALLERS).map(() => stm(client, addOne))))
    const kv = await sim.settle(other.kv.get('n'))
    expect(kv!.version).toBe(CALLERS)
  })

  test('count correctly if another client writes the key in between', async () => {
    const added = upTo(CALLERS).map(() => stm(client, addOne))
    const others = upTo(5).map(() => stm(other, addOne))
    const results = await sim.settle(Promise.all([...added, ...others]))
    expect(results.sort((a, b) => a - b)).toEqual(upTo(CALLERS + 5))
    expect(await value('n')).toBe(CALLERS + 5)
  })

  test('do not wait for a slow body', async () => {
    let resume = () => {}
    const isSlow = new Promise<void>((resolve) => {
      resume = resolve
    })
    const slow = stm(client, async (tx) => {
      const next = await addOne(tx)
      await isSlow
      return next
    })
    await sim.settle(Promise.all(upTo(CALLERS).map(() => stm(client, addOne))))
    resume()
    expect(await sim.settle(slow)).toBe(CALLERS + 1)
  })
})

describe('a state that another commit would leave', () => {
  test('is not reported by a body that throws or only reads', async () => {
    await sim.settle(other.kv.put('seats', '1'))
    let runs = 0
    let reportRead = () => {}
    const hasRead = new Promise<void>((resolve) => {
      reportRead = resolve
    })
    let resume = () => {}
    const mayCommit = new Promise<void>((resolve) => {
      resume = resolve
    })
    const failing = stm(client, async (tx) => {
      const seats = (await tx.get<number>('seats'))!
      if (runs++ > 0) return
      reportRead()
      await mayCommit
      tx.put('seats', seats - 1)
    })
    await sim.settle(hasRead)
    // The commit will fail, because another client has written the key that it checks.
    await sim.settle(other.kv.put('seats', '5'))
    resume()
    // The simulated clock is not advanced, so the commit gets no response yet.
    await flushPromises()
    const seen: unknown[] = []
    const booking = stm(client, async (tx) => {
      const seats = (await tx.get<number>('seats'))!
      seen.push(seats)
      if (seats === 0) throw new Error('sold out')
      tx.put('seats', seats - 1)
      return seats
    })
    const reading = stm(client, (tx) => tx.get<number>('seats'))
    expect(await sim.settle(booking)).toBe(5)
    expect([4, 5]).toContain(await sim.settle(reading))
    expect(seen).toEqual([0, 5])
    await sim.settle(failing)
    expect(await value('seats')).toBe(4)
  })

  test('has no revision, so rev() returns the one of the store', async () => {
    const writing = stm(client, (tx) => tx.put('n', 1))
    // The simulated clock is not advanced, so the commit gets no response yet.
    await flushPromises()
    const revision = stm(client, async (tx) => {
      const found = await tx.rev('n')
      tx.put('seen', found)
      return found
    })
    await sim.settle(writing)
    const kv = await sim.settle(other.kv.get('n'))
    expect(await sim.settle(revision)).toBe(kv!.modRevision)
  })
})

describe('a key that is written without being read', () => {
  test('causes a conflict if another client puts it after a read from a pending commit', async () => {
    const writing = stm(client, (tx) => tx.put('n', 1))
    await flushPromises()
    const overwrite = async (tx: Transaction) => {
      await addOne(tx)
      await other.kv.put('last', '"other"')
      tx.put('last', 'own')
    }
    expect((await sim.failure(stm(client, overwrite, { attemptsMax: 1 }))).code).toBe('conflict')
    await sim.settle(writing)
    expect(await value('last')).toBe('other')
  })

  test('causes no conflict between the transactions of one client', async () => {
    await sim.settle(other.kv.put('orders/5', '0'))
    const order = async (tx: Transaction) => {
      const next = await addOne(tx)
      tx.put(`orders/${next}`, next)
      tx.put('last', next)
    }
    await sim.settle(Promise.all(upTo(CALLERS).map(() => stm(client, order, { attemptsMax: 1 }))))
    expect(await value('last')).toBe(CALLERS)
  })
})
