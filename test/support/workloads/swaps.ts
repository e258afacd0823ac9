/**
 * Recipes based on compare-and-swap: transfers between accounts, a counter, sequences and worker
 * ids.
 *
 * There are few accounts, so transfers conflict. They use only isolation levels that keep the total
 * constant. Some calls have short timeouts, so that their outcome is unknown.
 */

import { ConclaveError } from '../../../client/index.js'
import {
  Counter,
  type Isolation,
  LostError,
  Sequence,
  stm,
  type Transaction,
  type WaitOptions,
  WorkerIds,
} from '../../../recipes/index.js'
import {
  BANK_PREFIX,
  COUNTER_NAME,
  INITIAL_BALANCE,
  type SwapOutcome,
} from '../../checkers/swap-record.js'
import type { SeededRandom } from '../random.js'
import { SessionProvider } from './session-provider.js'
import { toWaitLimit, type Worker, type Workload, type WorkloadRow } from './worker.js'

const ACCOUNTS_MAX = 5
const AMOUNT_MAX = 9
const WAIT_MS_MAX = 10_000
const HOLD_MS_MAX = 5_000
/** Maximum number of concurrent worker ids per process. */
const WORKERS_MAX = 2
const IDS_MAX = 3
const LEVELS: readonly Isolation[] = ['serializable-snapshot', 'serializable', 'repeatable-reads']

class Swaps implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #sessions: SessionProvider
  readonly #counter: Counter
  readonly #sequences: readonly Sequence[]
  readonly #accounts: number
  #workers = 0

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#sessions = new SessionProvider(worker, random)
    this.#counter = new Counter(worker.client, COUNTER_NAME)
    this.#sequences = [1, 10].map(
      (blockSize) => new Sequence(worker.client, 'swap/sequence', { blockSize }),
    )
    this.#accounts = Math.min(ACCOUNTS_MAX, Math.max(2, worker.plan.keys))
  }

  async step(): Promise<void> {
    const kind = this.#random.weighted({ transfer: 5, add: 3, number: 2, workerId: 1 })
    if (kind === 'transfer') return this.#transfer()
    if (kind === 'add') return this.#add()
    if (kind === 'number') return this.#number()
    if (this.#workers >= WORKERS_MAX) return
    this.#workers++
    this.#worker.trackUntilStop(this.#workerId().finally(() => this.#workers--))
  }

  get #options(): WaitOptions {
    const timeoutMs = this.#random.between(10, WAIT_MS_MAX)
    return { signal: this.#worker.stopping, timeoutMs }
  }

  async #transfer(): Promise<void> {
    const random = this.#random
    const id = this.#worker.createUniqueName()
    const from = random.between(1, this.#accounts)
    const to = ((from + random.between(0, this.#accounts - 2)) % this.#accounts) + 1
    const amount = random.between(1, AMOUNT_MAX)
    const isolation = random.pick(LEVELS)
    const body = (tx: Transaction) => transferAmount(tx, id, [from, to], amount)
    const run = stm(this.#worker.client, body, { ...this.#options, isolation })
    const { outcome } = await toOutcome(run)
    const record = { id, from: String(from), to: String(to), amount, outcome }
    this.#worker.material.swaps.transfers.push(record)
    this.#worker.log(`transfer ${id} ${from} -> ${to} of ${amount}: ${outcome}`)
  }

  async #add(): Promise<void> {
    const { process, recorder, material } = this.#worker
    const amount = this.#random.between(1, AMOUNT_MAX)
    const began = recorder.nextMoment().at
    const { outcome, value } = await toOutcome(this.#counter.add(amount, this.#options))
    const ended = recorder.nextMoment().at
    const result = outcome === 'done' ? value! : outcome
    material.swaps.adds.push({ process, amount, began, ended, outcome: result })
    this.#worker.log(`counter + ${amount}: ${result}`)
  }

  async #number(): Promise<void> {
    const i = this.#random.between(0, 1)
    const count = this.#random.between(1, 3)
    const handle = `${this.#worker.process}.${i}`
    // Record the numbers as soon as they are returned, so that the records are in the order of the
    // results.
    const { value: first } = await toOutcome(this.#sequences[i]!.next(count, this.#options))
    if (first === undefined) return
    this.#worker.material.swaps.numbers.push({ handle, first, count })
    this.#worker.log(`${handle} returned ${count} from ${first}`)
  }

  async #workerId(): Promise<void> {
    const session = await this.#sessions.get()
    if (session === undefined) return
    const quarantineMs = this.#random.chance(0.3) ? 1_000 : 0
    const ids = new WorkerIds(session, 'swap/ids', { max: IDS_MAX, quarantineMs })
    try {
      const id = await ids.acquire(toWaitLimit(this.#options))
      const { key, fencingToken } = id
      const { process, material } = this.#worker
      material.swaps.workerIds.push({ process, key, leaseId: id.leaseId, fencingToken })
      this.#worker.log(`id ${id.id} granted, token ${fencingToken}`)
      await this.#worker.sleep(this.#random.between(0, HOLD_MS_MAX))
      await id[Symbol.asyncDispose]()
    } catch (error) {
      if (!(error instanceof ConclaveError || error instanceof LostError)) throw error
    }
  }
}

async function transferAmount(
  tx: Transaction,
  id: string,
  accounts: readonly [number, number],
  amount: number,
): Promise<void> {
  const [from, to] = accounts.map((account) => `${BANK_PREFIX}/account/${account}`) as [
    string,
    string,
  ]
  const [a, b] = await Promise.all([tx.get<number>(from), tx.get<number>(to)])
  tx.put(from, (a ?? INITIAL_BALANCE) - amount)
  tx.put(to, (b ?? INITIAL_BALANCE) + amount)
  tx.put(`${BANK_PREFIX}/done/${id}`, amount)
}

/** Converts the result of a call to an outcome. */
async function toOutcome<T>(
  run: Promise<T>,
): Promise<{ readonly outcome: SwapOutcome; readonly value?: T }> {
  try {
    return { outcome: 'done', value: await run }
  } catch (error) {
    if (!(error instanceof ConclaveError)) throw error
    return { outcome: error.outcomeUnknown ? 'unknown' : 'failed' }
  }
}

/** Transfers, counters, sequences and worker ids. */
export const swaps: WorkloadRow = {
  usualWeight: 4,
  make: (worker, random) => new Swaps(worker, random),
}
