/**
 * Generates random calls to the etcd API. They use few keys and leases, so that they conflict. They
 * include nested transactions, old, compacted and future revisions, and some invalid requests.
 *
 * The generator only needs the current and the compacted revision of the store, so it works with
 * the model, our store, our state machine and etcd. It avoids calls to which etcd has no defined
 * response: there are at most twelve keys, because etcd's sort is not stable for more of them; and
 * no transaction deletes a key and puts it with `ignore_value`, which makes etcd 3 panic. For a
 * transaction with several errors, etcd 3.4 and 3.7 may report different ones.
 */

import {
  type Compare,
  CompareTarget,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  SortTarget,
  type TxnRequest,
} from '../../../client/wire/generated/rpc.js'
import { SeededRandom } from '../random.js'
import type { Call, CallKind } from './call.js'
import { Model } from './model.js'

/** Relative frequency of each kind of call. */
export type Weights = Readonly<Record<CallKind, number>>

/** More writes than reads, and some compactions. */
export const DEFAULT_WEIGHTS: Weights = {
  range: 25,
  put: 30,
  deleteRange: 10,
  txn: 25,
  compaction: 3,
  leaseGrant: 4,
  leaseRevoke: 3,
}

/**
 * Keys that are prefixes of each other, and keys that consist of the smallest or the largest byte.
 */
export const DEFAULT_KEYS: readonly string[] = [
  'a',
  'a\0',
  'aa',
  'ab',
  'b',
  'ba',
  'c',
  '\0',
  '\xff',
]

/** Options for a {@link CallGenerator}. */
export interface CallGeneratorOptions {
  readonly weights?: Partial<Weights>
  /** Latin1 strings, at most twelve. Default {@link DEFAULT_KEYS}. */
  readonly keys?: readonly string[]
  /** Lease ids to grant and use; default 1 to 4. */
  readonly leases?: readonly bigint[]
  /** Maximum depth of transactions; 1 allows no nested ones. Default 3. */
  readonly depthMax?: number
  /** Maximum number of operations per branch; default 4. */
  readonly opsMax?: number
  /** Probability that a field is invalid; default 0.02. */
  readonly invalid?: number
  /**
   * Whether to generate unknown sort orders and targets, which etcd 3.4 does not check. Default
   * true.
   */
  readonly unknownSorts?: boolean
}

/** Revisions that calls can refer to. */
export interface StoreRevisions {
  readonly revision: number
  readonly compactRevision: number
}

/** Generates calls from a seed. */
export class CallGenerator {
  readonly #random: SeededRandom
  readonly #weights: Weights
  readonly #keys: readonly string[]
  readonly #leases: readonly bigint[]
  readonly #depthMax: number
  readonly #opsMax: number
  readonly #invalid: number
  readonly #unknownSorts: boolean

  constructor(random: SeededRandom, options: CallGeneratorOptions = {}) {
    this.#random = random
    this.#weights = { ...DEFAULT_WEIGHTS, ...options.weights }
    this.#keys = options.keys ?? DEFAULT_KEYS
    if (this.#keys.length > 12)
      throw new Error("Too many keys: etcd's sort is not stable for more than twelve")
    this.#leases = options.leases ?? [1n, 2n, 3n, 4n]
    this.#depthMax = options.depthMax ?? 3
    this.#opsMax = options.opsMax ?? 4
    this.#invalid = options.invalid ?? 0.02
    this.#unknownSorts = options.unknownSorts ?? true
  }

  /** Generates the next call for the current revisions of the store. */
  next(store: StoreRevisions): Call {
    const random = this.#random
    const kind = random.weighted(this.#weights)
    switch (kind) {
      case 'range':
        return { kind, request: this.range(store) }
      case 'put':
        return { kind, request: this.put() }
      case 'deleteRange':
        return { kind, request: this.deleteRange() }
      case 'txn':
        return { kind, request: this.txn(store) }
      case 'compaction':
        return { kind, request: { revision: this.#revision(store, 0.1), physical: false } }
      case 'leaseGrant': {
        const TTL = this.#drawInvalid() ? 9_000_000_001 : random.between(3600, 7200)
        return { kind, request: { ID: random.pick(this.#leases), TTL } }
      }
      case 'leaseRevoke':
        return { kind, request: { ID: random.pick(this.#leases) } }
    }
  }

  /** Generates a range request with random options. */
  range(store: StoreRevisions): RangeRequest {
    const random = this.#random
    const filtered = random.chance(0.15)
    const bound = () => (filtered && random.chance(0.4) ? random.between(0, store.revision + 1) : 0)
    return {
      ...RangeRequest.create(this.#keyRange(0.25)),
      limit: random.chance(0.3) ? random.between(-1, 4) : 0,
      revision: random.chance(0.3) ? this.#revision(store, 0.1) : 0,
      sortOrder: this.#sort(2),
      sortTarget: this.#sort(SortTarget.VALUE) as SortTarget,
      serializable: random.chance(0.2),
      keysOnly: random.chance(0.1),
      countOnly: random.chance(0.1),
      minModRevision: bound(),
      maxModRevision: bound(),
      minCreateRevision: bound(),
      maxCreateRevision: bound(),
    }
  }

  /** Generates a put, sometimes with a lease or with `ignore_value` or `ignore_lease`. */
  put(): PutRequest {
    const random = this.#random
    const ignoreValue = random.chance(0.05)
    const ignoreLease = random.chance(0.05)
    return PutRequest.create({
      key: this.#key(),
      value: ignoreValue !== this.#drawInvalid() ? new Uint8Array() : this.#value(),
      lease:
        ignoreLease === this.#drawInvalid() && random.chance(0.25) ? random.pick(this.#leases) : 0n,
      prevKv: random.chance(0.3),
      ignoreValue,
      ignoreLease,
    })
  }

  /** Generates a deletion of a key or a range. */
  deleteRange(): DeleteRangeRequest {
    const range = this.#keyRange(0.6)
    return DeleteRangeRequest.create({ ...range, prevKv: this.#random.chance(0.3) })
  }

  /** Generates a transaction that does not make etcd panic. */
  txn(store: StoreRevisions): TxnRequest {
    for (;;) {
      const request = this.#txn(store, 1)
      if (!deletesAndIgnores(request)) return request
    }
  }

  #txn(store: StoreRevisions, depth: number): TxnRequest {
    const branch = () => this.#list(this.#opsMax, () => this.#op(store, depth))
    const compare = this.#list(2, () => this.#compare(store))
    return {
      backlogPrefix: new Uint8Array(),
      backlogTerms: new Uint8Array(),
      rebase: '',
      compare,
      success: branch(),
      failure: branch(),
    }
  }

  #op(store: StoreRevisions, depth: number): RequestOp {
    const op = RequestOp.create()
    if (this.#drawInvalid()) return op
    const nested = depth < this.#depthMax ? 20 : 0
    const kind = this.#random.weighted({ put: 45, range: 20, deleteRange: 15, txn: nested })
    if (kind === 'put') op.requestPut = this.put()
    else if (kind === 'range') op.requestRange = this.range(store)
    else if (kind === 'deleteRange') op.requestDeleteRange = this.deleteRange()
    else op.requestTxn = this.#txn(store, depth + 1)
    return op
  }

  /** Generates a compare whose operand is close to the actual value, so that both results occur. */
  #compare(store: StoreRevisions): Compare {
    const random = this.#random
    const target = random.between(0, 4) as CompareTarget
    const revision = random.chance(0.3) ? 0 : random.between(1, store.revision)
    // Sometimes set the operand of another target. etcd accepts the compare and ignores this
    // operand.
    const operand = this.#drawInvalid() ? CompareTarget.VERSION : target
    return {
      ...this.#keyRange(0.7),
      result: random.between(0, 3) as Compare['result'],
      target,
      version: operand === CompareTarget.VERSION ? random.between(0, 3) : undefined,
      createRevision: operand === CompareTarget.CREATE ? revision : undefined,
      modRevision: operand === CompareTarget.MOD ? revision : undefined,
      value: operand === CompareTarget.VALUE ? this.#value() : undefined,
      lease: operand === CompareTarget.LEASE ? random.pick([0n, ...this.#leases]) : undefined,
    }
  }

  /** Chooses a single key with this probability, otherwise a range, which may be inverted. */
  #keyRange(single: number): { key: Uint8Array; rangeEnd: Uint8Array } {
    const random = this.#random
    const key = this.#key()
    if (random.chance(single)) return { key, rangeEnd: new Uint8Array() }
    if (random.chance(0.25)) return { key, rangeEnd: Uint8Array.of(0) }
    if (random.chance(0.2)) return { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }
    return { key, rangeEnd: bytes(random.pick(this.#keys)) }
  }

  #key(): Uint8Array {
    return this.#drawInvalid() ? new Uint8Array() : bytes(this.#random.pick(this.#keys))
  }

  /** Chooses from a few values, so that compares of values can succeed. */
  #value(): Uint8Array {
    return bytes(this.#random.pick(['', 'x', 'y', 'zz', '\0\xff']))
  }

  /**
   * Chooses a revision that is usually readable; `outside` is the probability of a compacted,
   * future or negative one.
   */
  #revision({ revision, compactRevision }: StoreRevisions, outside: number): number {
    const random = this.#random
    if (random.chance(outside)) {
      return random.pick([-2, -1, 0, compactRevision - 1, revision + 1, revision + 2])
    }
    return random.between(Math.max(1, compactRevision), revision)
  }

  /** Chooses a sort option: often the default 0, otherwise any value, possibly an unknown one. */
  #sort(max: number): 0 | 1 | 2 {
    if (this.#unknownSorts && this.#drawInvalid()) return (max + 1) as 0
    return (this.#random.chance(0.5) ? 0 : this.#random.between(0, max)) as 0 | 1 | 2
  }

  #list<T>(lengthMax: number, make: () => T): T[] {
    return Array.from({ length: this.#random.between(0, lengthMax) }, make)
  }

  #drawInvalid(): boolean {
    return this.#random.chance(this.#invalid)
  }
}

/** Whether some path may delete a key and then put it with `ignore_value` or `ignore_lease`. */
function deletesAndIgnores(request: TxnRequest): boolean {
  const ops = flattenOps(request)
  const ignores = ops.some(({ requestPut: put }) => put?.ignoreValue || put?.ignoreLease)
  return ignores && ops.some((op) => op.requestDeleteRange)
}

function flattenOps(request: TxnRequest): RequestOp[] {
  const ops = [...request.success, ...request.failure]
  return ops.flatMap((op) => (op.requestTxn ? [op, ...flattenOps(op.requestTxn)] : [op]))
}

function bytes(key: string): Uint8Array {
  return Uint8Array.from(Buffer.from(key, 'latin1'))
}

/**
 * Generates a sequence of calls and executes each on a model, so that revisions refer to existing
 * data.
 */
export function generateCalls(
  seed: number,
  count: number,
  options: CallGeneratorOptions = {},
): Call[] {
  const generator = new CallGenerator(new SeededRandom(seed), options)
  const model = new Model()
  return Array.from({ length: count }, () => {
    const call = generator.next(model)
    model.execute(call)
    return call
  })
}
