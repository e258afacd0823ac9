/** Anomalies that each isolation level allows or prevents. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { type Client, op } from '../../client/index.js'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { type Isolation, stm, type Transaction } from '../index.js'

const ALL: readonly Isolation[] = [
  'serializable-snapshot',
  'serializable',
  'repeatable-reads',
  'read-committed',
]

let sim: RecipeSimulation
let client: Client
let other: Client

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  client = sim.worker('a').client
  other = sim.worker('b').client
  await sim.settle(client.txn().then(op.put('a', '1'), op.put('b', '1')).commit())
})
afterEach(() => sim.stop())

/** Runs a transaction, and returns the number of attempts. */
async function attempts(
  isolation: Isolation,
  body: (tx: Transaction, attempt: number) => Promise<void>,
): Promise<number> {
  let attempt = 0
  await sim.settle(stm(client, (tx) => body(tx, ++attempt), { isolation }))
  return attempt
}
const number = async (key: string) => Number((await sim.settle(client.kv.get(key)))?.text())

/** Tests an anomaly at each level. `allowed` is in the order of {@link ALL}. */
const table = (
  name: string,
  allowed: readonly boolean[],
  happens: (level: Isolation) => Promise<boolean>,
) =>
  describe(name, () => {
    for (const [i, isolation] of ALL.entries())
      test(`${allowed[i] ? 'can happen' : 'does not happen'} at ${isolation}`, async () => {
        expect(await happens(isolation)).toBe(allowed[i])
      })
  })

table('seeing half of another transaction', [false, false, false, false], async (isolation) => {
  let seen: (number | undefined)[] = []
  await sim.settle(
    stm(
      client,
      async (tx) => {
        seen = await Promise.all([tx.get<number>('a'), tx.get<number>('b')])
        await stm(other, (their) => {
          their.put('a', seen[0]! + 1)
          their.put('b', seen[1]! + 1)
        })
      },
      { isolation, attemptsMax: 3 },
    ),
  )
  return seen[0] !== seen[1]
})

table('a lost update', [false, false, false, true], async (isolation) => {
  await attempts(isolation, async (tx, attempt) => {
    const a = await tx.get<number>('a')
    if (attempt === 1) await other.kv.put('a', '100')
    tx.put('a', a! + 1)
  })
  return (await number('a')) !== 101
})

table('an unrepeatable read', [false, false, false, true], async (isolation) => {
  const seen: unknown[] = []
  await attempts(isolation, async (tx, attempt) => {
    seen.push(await tx.get('a'))
    if (attempt === 1) await other.kv.put('a', '2')
    seen.push(await tx.get('a'))
  })
  return seen[0] !== seen[1]
})

table('reading at two revisions', [false, false, true, true], async (isolation) => {
  const sums: number[] = []
  await attempts(isolation, async (tx, attempt) => {
    const a = await tx.get<number>('a')
    if (attempt === 1) await other.txn().then(op.put('a', '0'), op.put('b', '2')).commit()
    sums.push(a! + (await tx.get<number>('b'))!)
    tx.put('c', 1)
  })
  return sums.some((sum) => sum !== 2)
})

/** Two doctors are on call. Each of them leaves only if the other one stays. */
table('write skew', [false, false, false, true], async (isolation) => {
  const leave = (mine: string) => async (tx: Transaction) => {
    const on = (await tx.get<number>('a'))! + (await tx.get<number>('b'))!
    if (on > 1) tx.put(mine, 0)
  }
  await attempts(isolation, async (tx, attempt) => {
    const on = (await tx.get<number>('a'))! + (await tx.get<number>('b'))!
    if (attempt === 1) await stm(other, leave('b'), { isolation })
    if (on > 1) tx.put('a', 0)
  })
  return (await number('a')) + (await number('b')) === 0
})

table('a phantom', [false, false, true, true], async (isolation) => {
  let written = 0
  await attempts(isolation, async (tx, attempt) => {
    const orders = await tx.getAll('orders/')
    if (attempt === 1) await other.kv.put('orders/1', '1')
    written = orders.length
    tx.put('total', orders.length)
  })
  expect(await number('total')).toBe(written)
  return written !== 1
})

table('missing a deletion in a range', [false, false, false, true], async (isolation) => {
  await attempts(isolation, async (tx, attempt) => {
    const keys = await tx.getAll({ from: 'a', to: 'c' })
    if (attempt === 1) await other.kv.delete('b')
    tx.put('total', keys.length)
  })
  return (await number('total')) !== 1
})

table(
  'overwriting a new value without reading it',
  [false, true, true, true],
  async (isolation) => {
    const count = await attempts(isolation, async (tx, attempt) => {
      await tx.get('a')
      if (attempt === 1) await other.kv.put('b', '100')
      tx.put('b', 5)
    })
    return count === 1
  },
)
