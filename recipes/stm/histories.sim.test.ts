/**
 * Concurrent transfers with few, some and many conflicts: the total is constant at every revision,
 * and the history is linearizable.
 */

import { describe, expect, test } from '@jest/globals'
import { sleep } from '../../client/internal.js'
import { checkLinearizability } from '../../test/checkers/linearizability/check-linearizability.js'
import type { SequentialSpec, TimedCall } from '../../test/checkers/linearizability/spec.js'
import { SeededRandom } from '../../test/support/random.js'
import {
  RecipeSimulation,
  type RequestFault,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { stm, type Transaction } from '../index.js'

const CLIENTS = 5
const TRANSFERS = 12
/** Balance of an account without a key. */
const START_BALANCE = 100
/** Longest pause between reads and writes, and between transfers, in milliseconds. */
const THINK_MS_MAX = 20
const FAULTS: readonly RequestFault[] = ['answerLost', 'arrivesLate']

interface Transfer {
  readonly from: number
  readonly to: number
  readonly amount: number
}
/** Both balances before the transfer. */
type Balances = readonly [number, number]

const bankSpec: SequentialSpec<readonly number[], Transfer, Balances> = {
  init: () => [],
  step(state, { from, to, amount }, output) {
    const [a, b] = [state[from] ?? START_BALANCE, state[to] ?? START_BALANCE]
    if (output !== undefined && (output[0] !== a || output[1] !== b)) return []
    const next = [...state]
    next[from] = a - amount
    next[to] = b + amount
    return [next]
  },
  equals: (a, b) => a.length === b.length && a.every((x, i) => x === b[i]),
  hash: (state) => state.reduce((sum, x, i) => (sum * 31 + (x ?? START_BALANCE) * (i + 1)) | 0, 7),
}

const key = (account: number) => `acc/${String(account).padStart(3, '0')}`

class Bank {
  readonly calls: TimedCall<Transfer, Balances>[] = []
  conflicts = 0
  #clock = 0
  readonly #delayedRequests: Promise<() => Promise<void>>[] = []

  constructor(
    readonly sim: RecipeSimulation,
    readonly random: SeededRandom,
    readonly accounts: number,
    readonly hasFaults: boolean,
  ) {}

  async work(worker: Worker): Promise<void> {
    for (let i = 0; i < TRANSFERS; i++) {
      const from = this.random.between(0, this.accounts - 1)
      const to = (from + this.random.between(1, this.accounts - 1)) % this.accounts
      const transfer = { from, to, amount: this.random.between(1, 9) }
      await sleep(worker.client.clock, this.random.between(0, THINK_MS_MAX))
      if (this.hasFaults && this.random.chance(0.3)) this.#injectFault(worker)
      const began = ++this.#clock
      const id = this.calls.length
      let output: Balances | undefined
      try {
        output = await stm(worker.client, (tx) => this.#move(worker, tx, transfer), {
          onConflict: () => this.conflicts++,
        })
      } catch (error) {
        if ((error as { outcomeUnknown?: boolean }).outcomeUnknown !== true) throw error
      }
      this.calls.push({ id, input: transfer, output, began, ended: ++this.#clock })
    }
  }

  /** Delivers the delayed requests. */
  async deliverLateRequests(): Promise<void> {
    for (const { clearFaults } of this.sim.workers) clearFaults()
    for (const sent of this.#delayedRequests.splice(0)) {
      const deliver = await Promise.race([sent, Promise.resolve(undefined)])
      if (deliver !== undefined) await deliver().catch(() => {})
    }
  }

  async #move(worker: Worker, tx: Transaction, { from, to, amount }: Transfer): Promise<Balances> {
    const seen = await Promise.all([tx.get<number>(key(from)), tx.get<number>(key(to))])
    const [a, b] = [seen[0] ?? START_BALANCE, seen[1] ?? START_BALANCE]
    await sleep(worker.client.clock, this.random.between(0, THINK_MS_MAX))
    tx.put(key(from), a - amount)
    tx.put(key(to), b + amount)
    return [a, b]
  }

  #injectFault(worker: Worker): void {
    const sent = worker.injectFault('Txn', this.random.pick(FAULTS))
    this.#delayedRequests.push(sent)
  }
}

/** Adds up all balances at every revision, and returns the distinct totals. */
async function readTotals(sim: RecipeSimulation, accounts: number): Promise<Set<number>> {
  const { client } = sim.workers[0]!
  const now = (await sim.settle(client.kv.getAll('acc/'))).revision
  const found = new Set<number>()
  for (let revision = 2; revision <= now; revision++) {
    const { kvs } = await sim.settle(client.kv.getAll('acc/', { revision }))
    const missing = (accounts - kvs.length) * START_BALANCE
    found.add(missing + kvs.reduce((sum, kv) => sum + kv.json<number>(), 0))
  }
  return found
}

describe('transfers between accounts', () => {
  // The fewer accounts there are, the more transfers conflict.
  for (const [accounts, hasFaults] of [
    [600, false],
    [60, false],
    [4, false],
    [60, true],
    [4, true],
  ] as const)
    test(`are neither lost nor applied twice with ${accounts} accounts${hasFaults ? ' and lost responses' : ''}`, async () => {
      const sim = await RecipeSimulation.start()
      try {
        const bank = new Bank(sim, new SeededRandom(accounts), accounts, hasFaults)
        const workers = Array.from({ length: CLIENTS }, (_, i) => sim.worker(`w${i}`))
        await sim.settle(Promise.all(workers.map((worker) => bank.work(worker))))
        await sim.settle(bank.deliverLateRequests())
        expect(await readTotals(sim, accounts)).toEqual(new Set([accounts * START_BALANCE]))
        expect(checkLinearizability(bankSpec, bank.calls)).toEqual([])
        expect(bank.calls).toHaveLength(CLIENTS * TRANSFERS)
        if (accounts === 4) expect(bank.conflicts).toBeGreaterThan(CLIENTS * TRANSFERS * 0.5)
      } finally {
        await sim.stop()
      }
    })

  test('are linearizable if several callers share a client and its pipeline', async () => {
    const sim = await RecipeSimulation.start()
    try {
      const accounts = 4
      const bank = new Bank(sim, new SeededRandom(7), accounts, false)
      const workers = ['a', 'b'].map((name) => sim.worker(name, undefined, 'auto'))
      await sim.settle(Promise.all(workers.map(({ client }) => client.ready())))
      const callers = workers.flatMap((worker) => [worker, worker, worker])
      await sim.settle(Promise.all(callers.map((worker) => bank.work(worker))))
      expect(await readTotals(sim, accounts)).toEqual(new Set([accounts * START_BALANCE]))
      expect(checkLinearizability(bankSpec, bank.calls)).toEqual([])
      expect(bank.calls).toHaveLength(callers.length * TRANSFERS)
    } finally {
      await sim.stop()
    }
  })
})
