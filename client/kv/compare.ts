/** Conditions for transactions, on a key or on every key in a range. */

import { toCount } from '../checks.js'
import { recognizeCopies } from '../copies.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import type { Lease } from '../lease/granted-lease.js'
import type { Init } from '../wire/codec.js'
import { CompareResult, CompareTarget, type Compare as WireCompare } from '../wire/generated/rpc.js'
import { type Bytes, toBytes, toLeaseId } from './bytes.js'
import { type Range, toRange, type WireRange } from './range.js'

/** Comparison operator. */
export type Operator = '=' | '!=' | '>' | '<'

const RESULT_BY_OPERATOR: Readonly<Record<Operator, CompareResult>> = {
  '=': CompareResult.EQUAL,
  '!=': CompareResult.NOT_EQUAL,
  '>': CompareResult.GREATER,
  '<': CompareResult.LESS,
}

/**
 * Condition for a transaction, created by {@link compare}.
 *
 * @example
 * const unclaimed: Compare = compare('leader').missing()
 * await client.txn().if(unclaimed).then(op.put('leader', 'me')).commit()
 */
export class Compare {
  /** @internal */
  readonly wire: Init<WireCompare>
  /** Tells the compiler that no other object will do. It does not exist at run time. */
  declare readonly '~kind': 'compare'

  /** @internal */
  constructor(wire: Init<WireCompare>) {
    this.wire = wire
  }
}
recognizeCopies({ Compare })

/**
 * Properties of a key, or of every key in a range, that a condition can compare.
 *
 * @example
 * const unchanged = compare('config').modRevision('=', 7)
 * const allOld = compare({ prefix: 'jobs/' }).version('<', 3)
 */
export class CompareTargets {
  readonly #range: WireRange

  /** @internal */
  constructor(range: WireRange) {
    this.#range = range
  }

  /** Compares the number of puts since the key was created; 0 if the key does not exist. */
  version(operator: Operator, version: number): Compare {
    const wire = this.#createWire(operator, CompareTarget.VERSION)
    wire.version = toCount(version, 'version')
    return new Compare(wire)
  }

  /** Compares the revision of the first put; 0 if the key does not exist. */
  createRevision(operator: Operator, revision: number): Compare {
    const wire = this.#createWire(operator, CompareTarget.CREATE)
    wire.createRevision = toCount(revision, 'revision')
    return new Compare(wire)
  }

  /** Compares the revision of the last put; 0 if the key does not exist. */
  modRevision(operator: Operator, revision: number): Compare {
    const wire = this.#createWire(operator, CompareTarget.MOD)
    wire.modRevision = toCount(revision, 'revision')
    return new Compare(wire)
  }

  /** Compares the value. Always false if the key does not exist. */
  value(operator: Operator, value: Bytes): Compare {
    const wire = this.#createWire(operator, CompareTarget.VALUE)
    wire.value = toBytes(value, 'value')
    return new Compare(wire)
  }

  /** Compares the lease; 0n if the key has none or does not exist. */
  lease(operator: Operator, lease: Lease | bigint): Compare {
    const wire = this.#createWire(operator, CompareTarget.LEASE)
    wire.lease = toLeaseId(lease)
    return new Compare(wire)
  }

  /** True if the key exists. */
  exists(): Compare {
    return this.createRevision('>', 0)
  }

  /** True if the key does not exist. */
  missing(): Compare {
    return this.createRevision('=', 0)
  }

  /** Creates a condition, to which the caller must add the value to compare with. */
  #createWire(operator: Operator, target: CompareTarget): Init<WireCompare> {
    if (!Object.hasOwn(RESULT_BY_OPERATOR, operator))
      throw invalidArgument(
        `The operator must be '=', '!=', '>' or '<', not ${describeValue(operator)}.`,
      )
    const { key, rangeEnd } = this.#range
    return { result: RESULT_BY_OPERATOR[operator], target, key, rangeEnd }
  }
}

/**
 * Starts a condition, such as `compare('a').modRevision('=', 7)`. A condition on a range is true if
 * it is true for every key in the range.
 *
 * A range without keys is compared like a key that does not exist.
 *
 * @example
 * await client.txn().if(compare('config').exists()).then(op.delete('config')).commit()
 */
export function compare(keyOrRange: Bytes | Range): CompareTargets {
  return new CompareTargets(toRange(keyOrRange))
}
