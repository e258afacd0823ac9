/** Reads the responses to the operations of a transaction. */

import type { KeyValue, OpResult } from '../../../client/index.js'

/** Returns the keys that a read has found. */
export function getKeyValues(result: OpResult | undefined): readonly KeyValue[] {
  return result?.type === 'get' ? result.kvs : []
}

/** Returns the first key that a read has found. */
export function getFirstKeyValue(result: OpResult | undefined): KeyValue | undefined {
  return getKeyValues(result)[0]
}

/** Returns the number of keys in the range of a read. */
export function getCount(result: OpResult | undefined): number {
  return result?.type === 'get' ? result.count : 0
}

/** Returns the sum of the counts of several reads. */
export function sumCounts(results: readonly OpResult[]): number {
  return results.reduce((sum, result) => sum + getCount(result), 0)
}

/** Returns the responses of a nested transaction. */
export function getNested(result: OpResult | undefined): readonly OpResult[] {
  return result?.type === 'txn' ? result.responses : []
}

/** Whether the conditions of a nested transaction have held. */
export function hasSucceeded(result: OpResult | undefined): boolean {
  return result?.type === 'txn' && result.succeeded
}
