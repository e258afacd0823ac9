/**
 * Random calls on the keys below `t/`: nested transactions, ranges, all kinds of compares, invalid
 * requests, and leases that other processes have granted.
 *
 * The calls come from the model's generator, with three changes: they are limited to `t/`; values
 * are unique, so that writes with an unknown outcome can be identified; and lease ids are usually
 * those of leases in this run.
 */

import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../client/wire/generated/rpc.js'
import type { Call } from '../model/call.js'
import { CallGenerator, DEFAULT_KEYS } from '../model/generate.js'
import { bytesOf } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const PREFIX = 't/'
/** First key after those with the prefix. */
const PREFIX_END = bytesOf('t0')
/** Maximum number of values used in compares. */
const VALUES_MAX = 16
/** The id of a lease that is never granted. */
const NO_LEASE = 7n

class Transactions implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #generator: CallGenerator
  /** The last values that this process has written. */
  readonly #values: Uint8Array[] = []

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#generator = new CallGenerator(random, {
      weights: { range: 20, put: 15, deleteRange: 5, txn: 60, ...LEFT_OUT },
      keys: DEFAULT_KEYS.map((key) => PREFIX + key),
      depthMax: 3,
      opsMax: 3,
      invalid: 0.003,
    })
  }

  async step(): Promise<void> {
    await this.#worker.perform(this.#adapt(this.#generator.next(this.#worker.known)))
  }

  #adapt(call: Call): Call {
    switch (call.kind) {
      case 'range':
        return { ...call, request: this.#readable(call.request) }
      case 'put':
        return { ...call, request: this.#put(call.request) }
      case 'deleteRange':
        return { ...call, request: confined(call.request) }
      case 'txn':
        return { ...call, request: this.#txn(call.request) }
      default:
        throw new Error(`${call.kind} was drawn even though its weight is 0`)
    }
  }

  #txn({ compare, success, failure }: TxnRequest): TxnRequest {
    return {
      backlogPrefix: new Uint8Array(),
      backlogTerms: new Uint8Array(),
      rebase: '',
      compare: compare.map((one) => this.#compare(one)),
      success: success.map((one) => this.#op(one)),
      failure: failure.map((one) => this.#op(one)),
    }
  }

  #op(op: RequestOp): RequestOp {
    const { requestPut, requestRange, requestDeleteRange, requestTxn } = op
    return {
      requestPut: requestPut && this.#put(requestPut),
      requestRange: requestRange && this.#readable(requestRange),
      requestDeleteRange: requestDeleteRange && confined(requestDeleteRange),
      requestTxn: requestTxn && this.#txn(requestTxn),
    }
  }

  #compare(compare: Compare): Compare {
    const value = compare.value && this.#values.length > 0 ? this.#someValue() : compare.value
    const lease = compare.lease && this.#worker.known.someLease(this.#random)
    return confined({ ...compare, value, lease })
  }

  #put(request: PutRequest): PutRequest {
    const { known } = this.#worker
    const lease =
      request.lease && (this.#random.chance(0.9) ? known.someLease(this.#random) : NO_LEASE)
    // Values of puts with `ignore_value` stay as drawn: empty, or invalid on purpose.
    const value = request.ignoreValue ? request.value : bytesOf(this.#worker.createUniqueValue())
    this.#values.push(value)
    if (this.#values.length > VALUES_MAX) this.#values.shift()
    return { ...request, lease, value }
  }

  /**
   * Limits most reads to the prefix. Some cover the whole store, but only if they are unsorted: in
   * a large result, etcd does not define the order of keys with equal sort values.
   */
  #readable(request: RangeRequest): RangeRequest {
    const plain = request.sortOrder === 0 && request.sortTarget === 0
    return plain && this.#random.chance(0.1) ? request : confined(request)
  }

  #someValue(): Uint8Array {
    return this.#random.pick(this.#values)
  }
}

/** Disables the kinds of calls that other workloads make. */
const LEFT_OUT = { compaction: 0, leaseGrant: 0, leaseRevoke: 0 }

/** Limits a request to the prefix. */
function confined<T extends RangeRequest | DeleteRangeRequest | Compare>(request: T): T {
  const { key, rangeEnd } = request
  return {
    ...request,
    key: isZero(key) ? bytesOf(PREFIX) : key,
    rangeEnd: isZero(rangeEnd) ? PREFIX_END : rangeEnd,
  }
}

function isZero(bytes: Uint8Array): boolean {
  return bytes.length === 1 && bytes[0] === 0
}

/** Random transactions. */
export const transactions: WorkloadRow = {
  usualWeight: 20,
  make: (worker, random) => new Transactions(worker, random),
}
