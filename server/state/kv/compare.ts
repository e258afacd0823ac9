/**
 * Evaluates the compares in a transaction.
 *
 * A compare with a range must hold for every key in it. If there is no key, its fields count as 0,
 * but a compare with its value never holds.
 */

import { NO_BYTES } from '../../../client/wire/codec.js'
import { type Compare, CompareResult, CompareTarget } from '../../../client/wire/generated/rpc.js'
import { toInterval } from '../../mvcc/interval.js'
import { type RangeSource, readFewKeys, visitSteps } from '../../mvcc/range-query.js'
import type { Steps } from '../../mvcc/steps.js'
import type { StoredKv } from '../../mvcc/store.js'

const WITH_VALUES = { keysOnly: false, uncounted: true }
const WITHOUT_VALUES = { keysOnly: true, uncounted: true }

/** Whether the compare holds for the data that `reader` returns. */
export function* compareHolds(
  reader: RangeSource,
  compare: Compare,
  stepKeys: number,
): Steps<boolean> {
  const query = compare.target === CompareTarget.VALUE ? WITH_VALUES : WITHOUT_VALUES
  const interval = toInterval(compare.key, compare.rangeEnd)
  let holds: boolean | undefined
  yield* visitSteps(reader, interval, query, stepKeys, (kv) => {
    holds = holdsFor(compare, kv)
    return holds
  })
  return holds ?? holdsFor(compare, undefined)
}

/** Like {@link compareHolds}, without steps. Undefined if the compare covers more than a few keys. */
export function smallCompareHolds(reader: RangeSource, compare: Compare): boolean | undefined {
  const wantsValue = compare.target === CompareTarget.VALUE
  if (wantsValue && compare.rangeEnd.length > 0) return undefined
  const interval = toInterval(compare.key, compare.rangeEnd)
  const kvs = wantsValue ? reader.range(interval, WITH_VALUES).kvs : readFewKeys(reader, interval)
  if (kvs === undefined) return undefined
  for (const kv of kvs) if (!holdsFor(compare, kv)) return false
  return kvs.length > 0 || holdsFor(compare, undefined)
}

/** @param kv undefined if there is no key. */
function holdsFor(compare: Compare, kv: StoredKv | undefined): boolean {
  if (kv === undefined && compare.target === CompareTarget.VALUE) return false
  return resultHolds(compare.result, compareToOperand(compare, kv))
}

/**
 * Returns a negative number, 0 or a positive number if the key's field is less than, equal to or
 * greater than the operand. If the request has no operand for its target, 0 or an empty value is
 * used.
 */
function compareToOperand(compare: Compare, kv: StoredKv | undefined): number {
  switch (compare.target) {
    case CompareTarget.VERSION:
      return (kv?.version ?? 0) - (compare.version ?? 0)
    case CompareTarget.CREATE:
      return (kv?.createRevision ?? 0) - (compare.createRevision ?? 0)
    case CompareTarget.MOD:
      return (kv?.modRevision ?? 0) - (compare.modRevision ?? 0)
    case CompareTarget.VALUE:
      return Buffer.compare(kv?.value ?? NO_BYTES, compare.value ?? NO_BYTES)
    case CompareTarget.LEASE: {
      const lease = kv?.lease ?? 0n
      const operand = compare.lease ?? 0n
      return lease < operand ? -1 : lease > operand ? 1 : 0
    }
    default:
      return 0
  }
}

/** A compare with an unknown operator always holds, as in etcd. */
function resultHolds(result: CompareResult, sign: number): boolean {
  switch (result) {
    case CompareResult.EQUAL:
      return sign === 0
    case CompareResult.NOT_EQUAL:
      return sign !== 0
    case CompareResult.GREATER:
      return sign > 0
    case CompareResult.LESS:
      return sign < 0
    default:
      return true
  }
}
