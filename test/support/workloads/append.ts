/**
 * Append-only lists. Each step reads a list and appends an element, unless the list has changed in
 * the meantime.
 *
 * Elements are unique and never removed, so lost updates, duplicated writes and reads of
 * uncommitted values are visible in all later values. When a list is full, the next elements go to
 * a new one, whose key has the next generation number.
 */

import type { KeyValue } from '../../../client/wire/generated/kv.js'
import { CompareTarget, type RangeResponse } from '../../../client/wire/generated/rpc.js'
import { compare, op, range, txn } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

/** Maximum number of elements in a list. */
const ELEMENTS_MAX = 40
/** The number of lists is the plan's number of keys divided by this. */
const KEYS_PER_LIST = 4

class Lists implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  /** The current generation of each list. Another process may already have filled it. */
  readonly #generations = new Map<number, number>()

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    const list = this.#random.between(1, Math.ceil(this.#worker.plan.keys / KEYS_PER_LIST))
    const key = `l/${list}.${this.#generations.get(list) ?? 0}`
    const { answer } = await this.#worker.perform({ kind: 'range', request: range(key) })
    if (answer.kind !== 'ok') return
    const [kv] = (answer.response as RangeResponse).kvs
    if (elementsOf(kv).length >= ELEMENTS_MAX)
      this.#generations.set(list, (this.#generations.get(list) ?? 0) + 1)
    else await this.#append(key, kv)
  }

  async #append(key: string, kv: KeyValue | undefined): Promise<void> {
    const value = [...elementsOf(kv), this.#worker.createUniqueName()].join(',')
    const modRevision = kv?.modRevision ?? 0
    const guard = compare(key, { target: CompareTarget.MOD, modRevision })
    const request = txn([guard], [op.put(key, value)], [op.range(key)])
    await this.#worker.perform({ kind: 'txn', request })
  }
}

function elementsOf(kv: KeyValue | undefined): string[] {
  return kv === undefined ? [] : Buffer.from(kv.value).toString('latin1').split(',')
}

/** Append-only lists. */
export const append: WorkloadRow = {
  usualWeight: 20,
  make: (worker, random) => new Lists(worker, random),
}
