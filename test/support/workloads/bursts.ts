/**
 * Bursts of concurrent calls from one client. Each call must be applied once, and in order.
 *
 * Each burst uses one of several prefixes below `p/<client>/`, with these keys:
 *
 *     count    its version is the number of writes
 *     chain    each write requires the value of the previous one
 *     mark/n   created and deleted
 *
 * Reads, deletions and leases are mixed in. Some calls are cancelled early. Clients are closed or
 * killed during bursts, and replaced by new ones with other keys.
 */

import { randomId } from '../../../client/internal.js'
import { CompareTarget } from '../../../client/wire/generated/rpc.js'
import type { PerformOptions } from '../../checkers/recorder.js'
import type { Call } from '../model/call.js'
import { bytesOf, compare, del, op, put, range, txn } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import type { DisposableClient } from './disposable-client.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const PREFIXES = 3
const MARKS = 6
const CALLS_MAX = 50
/** Maximum number of clients that one process uses, one after another. */
const CLIENTS_MAX = 30

const KINDS = { count: 20, put: 20, chain: 20, mark: 10, read: 15, check: 5, delete: 4, lease: 3 }

/** Probability that a call gets a short timeout or is aborted early. */
const EARLY_TIMEOUT_PROBABILITY = 0.05
const EARLY_TIMEOUT_MS_MAX = 60

class Bursts implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #client: DisposableClient | undefined
  #clientCount = 0
  #leases: bigint[] = []
  /** Last value that was written to each key. */
  readonly #last = new Map<string, string>()

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    const client = this.#getClient()
    const act = this.#random.weighted({ burst: 90, close: 5, kill: 5 })
    if (act === 'burst') {
      await this.#burst(client)
      return
    }
    if (this.#clientCount >= CLIENTS_MAX) return
    this.#client = undefined
    // End the client during a burst, so that it misses responses.
    const burst = this.#burst(client)
    if (this.#random.chance(0.5)) await this.#worker.sleep(this.#random.between(0, 50))
    if (act === 'close') client.close()
    else client.kill()
    await burst
  }

  #getClient(): DisposableClient {
    this.#client ??= this.#createClient()
    return this.#client
  }

  #createClient(): DisposableClient {
    this.#clientCount++
    this.#leases = []
    return this.#worker.createDisposableClient(this.#clientCount)
  }

  /** Resolves when all calls have settled or the client has ended. */
  async #burst(client: DisposableClient): Promise<void> {
    const prefix = `p/${client.process}/${this.#random.between(1, PREFIXES)}`
    const calls = Math.round(CALLS_MAX ** this.#random.next())
    const kinds = this.#random.chance(0.3) ? { [this.#random.pick(WRITES)]: 1 } : KINDS
    const responses: Promise<unknown>[] = []
    for (let i = 0; i < calls; i++) {
      const call = this.#call(prefix, this.#random.weighted(kinds) as keyof typeof KINDS)
      responses.push(this.#worker.performAs(client, call, this.#options()))
    }
    await Promise.race([Promise.all(responses), client.ended])
  }

  #options(): PerformOptions {
    if (!this.#random.chance(EARLY_TIMEOUT_PROBABILITY)) return {}
    const ms = this.#random.between(1, EARLY_TIMEOUT_MS_MAX)
    return this.#random.chance(0.5)
      ? { timeoutMs: ms }
      : { signal: this.#worker.createTimeoutSignal(ms) }
  }

  #call(prefix: string, kind: keyof typeof KINDS): Call {
    const value = this.#worker.createUniqueValue()
    const mark = `${prefix}/mark/${this.#random.between(1, MARKS)}`
    switch (kind) {
      case 'count':
        return { kind: 'txn', request: txn([], [op.put(`${prefix}/count`, value)]) }
      case 'put':
        return { kind: 'put', request: put(`${prefix}/count`, value, { prevKv: true }) }
      case 'chain':
        return this.#createChainedPut(`${prefix}/chain`, value)
      case 'mark':
        return { kind: 'put', request: put(mark, value, { lease: this.#someLease() }) }
      case 'read':
        return { kind: 'range', request: range(`${prefix}/`, `${prefix}0`) }
      case 'check':
        return { kind: 'txn', request: txn([], [op.range(mark), op.range(`${prefix}/count`)]) }
      case 'delete':
        return this.#deletion(mark, `${prefix}/count`, value)
      case 'lease':
        return this.#leaseCall()
    }
  }

  /** Creates a write that succeeds only if the previous one was the last that was applied. */
  #createChainedPut(key: string, value: string): Call {
    const before = this.#last.get(key)
    this.#last.set(key, value)
    const guard =
      before === undefined
        ? compare(key, { target: CompareTarget.VERSION, version: 0 })
        : compare(key, { target: CompareTarget.VALUE, value: bytesOf(before) })
    return { kind: 'txn', request: txn([guard], [op.put(key, value)], [op.put(key, `${value}!`)]) }
  }

  #deletion(mark: string, count: string, value: string): Call {
    if (this.#random.chance(0.5))
      return { kind: 'deleteRange', request: del(mark, '', { prevKv: true }) }
    return { kind: 'txn', request: txn([], [op.del(mark), op.put(count, value)]) }
  }

  #leaseCall(): Call {
    if (this.#leases.length > 0 && this.#random.chance(0.4))
      return { kind: 'leaseRevoke', request: { ID: this.#leases.shift()! } }
    const ID = randomId(this.#random)
    this.#leases.push(ID)
    const { leaseTtlSecondsMin, leaseTtlSecondsMax } = this.#worker.plan
    const TTL = this.#random.between(leaseTtlSecondsMin, leaseTtlSecondsMax)
    return { kind: 'leaseGrant', request: { ID, TTL } }
  }

  /** Sometimes picks a lease that this process has granted; usually returns 0n. */
  #someLease(): bigint {
    return this.#leases.length > 0 && this.#random.chance(0.3)
      ? this.#random.pick(this.#leases)
      : 0n
  }
}

const WRITES: readonly (keyof typeof KINDS)[] = ['count', 'put', 'chain', 'mark']

/** Bursts of pipelined calls. */
export const bursts: WorkloadRow = {
  usualWeight: 6,
  make: (worker, random) => new Bursts(worker, random),
}
